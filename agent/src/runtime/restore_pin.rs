//! The first step of a restore: what `latest` stands for as its backup and as its time, and which archived commits it leaves out.

use crate::backup::{Backup, BackupSettings, Meter, Repository, Result};
use crate::driver::JobContext;
use driver_core::BackupDriver;
use driver_core::internal::backup::{ArchiveEnd, Wanted, archive_end, check_sites, earlier_clusters};
use driver_core::internal::restore_source::storage_for;
use policies::job::backup::time;
use protocol::archive::target_time;
use protocol::backup::{Action, Assignment, Failure, LATEST, Summary, Work};
use protocol::internal::protection::is_first_backup;
use protocol::internal::restore_target::{LEFT_OUT, is_to_latest, pinned_until, set_target};
use protocol::restore::{self, RestoreStep, Source, pinned, with_notes};
use steps::backup::StepRun;

/// Runs [`RestoreStep::Pin`]. The driver never sees `latest` as a time.
pub(super) async fn pin(
    driver: &dyn BackupDriver,
    backs_up_itself: bool,
    run: &StepRun,
    context: JobContext<'_>,
    meter: &Meter,
) -> Result<Summary> {
    let task = &run.task;
    let requested = &task.work;
    let has_log = driver.log_source(context.address).is_some();
    let replays = has_log && Source::of(requested).target.is_some();
    let mut run = run.clone();
    if is_to_latest(requested) {
        set_target(&mut run.task.work, None);
    }
    let open = || Repository::open(storage_for(driver.settings(), requested));
    let mut notes = Vec::new();
    if !backs_up_itself {
        notes.extend(skip_new_clusters(&open()?, &mut run, replays).await?);
    }
    let mut result = driver.restore(RestoreStep::Pin, &run, context, meter).await?;
    let (name, id) = restore::pin(&result);
    if requested.backup == LATEST && is_first_backup(name) {
        notes.push(first_backup_note(name, replays)?);
    }
    if !has_log && !backs_up_itself {
        require_no_later_cluster(driver.settings(), task, id, result.created.saturating_mul(1000)).await?;
    }
    let (true, Some(id)) = (has_log, id) else { return Ok(with_notes(result, notes)) };

    let repository = open()?;
    let cluster = Source::of(requested).cluster.unwrap_or(&driver.settings().cluster);
    let backup = repository.find(&[format!("{cluster}/{id}")], name).await?;
    let end = archive_end(&repository, &backup).await;
    let reach = end.as_ref().ok().copied().flatten().map(|end| end.time);
    let target = if is_to_latest(requested) { reach } else { target_time(requested)? };
    let taken = backup.marker.created.saturating_mul(1000);
    require_no_later_cluster(driver.settings(), task, Some(id), target.unwrap_or(taken)).await?;
    let other_site = other_site_note(&repository, &backup, requested, target, reach.unwrap_or(taken)).await?;
    if is_to_latest(requested) {
        result = pin_to_end(&backup, end?)?;
    } else {
        // A backup can be restored without its archive, even if that is damaged.
        let note = match end {
            Ok(end) => left_out_note(end, target_time(requested)?),
            Err(error) => Some(format!("cannot tell whether the log archive has later commits: {error}")),
        };
        notes.splice(..0, note);
    }
    match later_history_note(&repository, &backup).await {
        Ok(note) => drop(notes.splice(..0, note)),
        Err(error) => notes.push(format!("cannot tell whether a later backup has another history: {error}")),
    }
    notes.splice(..0, other_site);
    Ok(with_notes(result, notes))
}

/// Refuses a restore that lacks another site's writes, and warns of one that may. The backup's log ends at `end`.
async fn other_site_note(
    repository: &Repository,
    backup: &Backup,
    requested: &Work,
    target: Option<u64>,
    end: u64,
) -> Result<Option<String>> {
    let wanted = match target {
        _ if is_to_latest(requested) => Wanted::Latest(target),
        Some(target) => Wanted::Time(target),
        None if requested.backup == LATEST => Wanted::Latest(None),
        None => Wanted::Backup,
    };
    let Some(doubt) = check_sites(repository, backup, wanted).await? else { return Ok(None) };
    // Only a restore that replaces data waits for an approval, before which the user reads the note.
    if doubt.needs_consent() && requested.action != Action::Replace && requested.backup == LATEST {
        return Err(Failure::permanent(format!(
            "cannot restore to {}: {doubt}. Restore from the other site's destination, or name backup {} to go on without them",
            target.map_or_else(|| "`latest`".to_owned(), time::format),
            backup.marker.name
        )));
    }
    Ok(Some(format!("{LEFT_OUT} {}, but {doubt}", time::format(end))))
}

/// Refuses a `restoreFrom` that was left in the values, if the cluster that it once made has stored newer data.
///
/// The restore has the data of the cluster with the ID `chosen`, at the time `restored`.
async fn require_no_later_cluster(
    settings: &BackupSettings,
    task: &Assignment,
    chosen: Option<&str>,
    restored: u64,
) -> Result<()> {
    let (Some(from), Some(chosen)) = (&task.work.from, chosen) else { return Ok(()) };
    let backup = &task.work.backup;
    if settings.restore_from != Some(format!("{from}/{backup}")) || !task.work.only.is_empty() {
        return Ok(());
    }
    let clusters = earlier_clusters(settings, task.cluster.as_str()).await?;
    let later = clusters.iter().rfind(|cluster| {
        let began_empty = is_first_backup(&cluster.oldest.name);
        let is_chosen = cluster.home.rsplit('/').next() == Some(chosen);
        !is_chosen && !began_empty && cluster.oldest.created.saturating_mul(1000) > restored
    });
    let Some(later) = later else { return Ok(()) };
    Err(Failure::permanent(format!(
        "`restoreFrom` names data of {}, but {} has later data in this cluster's destination, up to {}: set `restoreFrom: \
         {{ cluster: {}, backup: {}, time: latest }}`. For the older data, run `pilot backup restore` with `--from {}/{chosen}`",
        time::format(restored),
        later.home,
        time::format(later.last_write),
        settings.cluster,
        later.newest.name,
        Source::of(&task.work).cluster.unwrap_or_default(),
    )))
}

/// A whole restore, a recovery or a major upgrade starts a log that no earlier backup leads to.
async fn later_history_note(repository: &Repository, backup: &Backup) -> Result<Option<String>> {
    let Some(newest) = repository.list(&backup.home).await?.pop() else { return Ok(None) };
    let own = repository.base(backup).await?.map(|base| base.history);
    let Some(base) = repository.base(&newest).await?.filter(|base| Some(&base.history) != own.as_ref()) else {
        return Ok(None);
    };
    let end = archive_end(repository, &newest).await?;
    let last = end.map_or(base.point.time, |end| end.beyond_gap.unwrap_or(end.time));
    Ok(Some(format!(
        "{LEFT_OUT} {} in a new history, which only a later backup such as {} restores",
        time::format(last),
        newest.marker.name
    )))
}

/// Of the clusters that have had one name, chooses the only one with more than the backup from its creation. Returns a note then.
///
/// Another cluster's log may hold data that its first backup lacks, so a restore that `replays` skips only this cluster.
async fn skip_new_clusters(repository: &Repository, run: &mut StepRun, replays: bool) -> Result<Option<String>> {
    let source = Source::of(&run.task.work);
    let (Some(cluster), None, LATEST) = (source.cluster, source.id, run.task.work.backup.as_str()) else {
        return Ok(None);
    };
    let mut newest = Vec::new();
    for home in repository.homes(cluster).await? {
        newest.extend(repository.list(&home).await?.pop());
    }
    let is_new = |backup: &Backup| {
        is_first_backup(&backup.marker.name) && (!replays || backup.cluster_id() == run.task.cluster.as_str())
    };
    let (new, others): (Vec<Backup>, Vec<Backup>) = newest.into_iter().partition(is_new);
    let ([skipped, ..], [chosen]) = (new.as_slice(), others.as_slice()) else { return Ok(None) };
    run.task.work.from = Some(source.pinned_to(chosen.cluster_id()));
    Ok(Some(format!("`latest` skips cluster {}, which has only the backup from its creation", skipped.home)))
}

/// Without its log, a cluster's first backup is restored only by name.
fn first_backup_note(name: &str, replays: bool) -> Result<String> {
    const EARLIER: &str = "For the data of an earlier cluster, use --from";
    if replays {
        return Ok(format!("this backup is from the creation of its cluster. {EARLIER}"));
    }
    Err(Failure::permanent(format!(
        "the only backup, {name}, is from the creation of its cluster and may hold no data: name it to restore it, or \
         restore to the time `latest` if the database has a log archive. {EARLIER}"
    )))
}

fn pin_to_end(backup: &Backup, end: Option<ArchiveEnd>) -> Result<Summary> {
    let summary = backup.marker.summary();
    let Some(end) = end else {
        let note = "no log is archived after this backup, so it is restored as it was taken".to_owned();
        return Ok(with_notes(pinned(summary, backup.cluster_id()), [note]));
    };
    let Some(beyond) = end.beyond_gap else { return Ok(pinned_until(summary, backup.cluster_id(), end.time)) };
    Err(Failure::permanent(format!(
        "{LEFT_OUT} {}, but backup {} reaches only a gap at {}: use a later backup, or restore to the time of the gap and \
         lose the rest",
        time::format(beyond),
        summary.name,
        time::format(end.time)
    )))
}

fn left_out_note(end: Option<ArchiveEnd>, target: Option<u64>) -> Option<String> {
    let end = end?;
    let last = end.beyond_gap.unwrap_or(end.time);
    let remedy = match end.beyond_gap {
        Some(_) => format!("this backup reaches only a gap at {}", time::format(end.time)),
        None => "`--to latest` or `restoreFrom.time: latest` replays them".to_owned(),
    };
    let since = if target.is_some() { "its target" } else { "the backup" };
    (target < Some(last)).then(|| {
        format!("{LEFT_OUT} {}, and this restore leaves out the commits after {since}: {remedy}", time::format(last))
    })
}
