//! The first step of a restore: what `latest` stands for as its backup and as its time, and which archived commits it leaves out.

mod ambiguous;
mod damaged;
mod outdated;

use crate::access::import::ImportStore;
use damaged::skip_damaged_base;
use driver_core::backup::{ArchiveEnd, Backup, Meter, Repository, Result};
use driver_core::standby::has_fence;
use driver_core::{BackupDriver, JobContext};
use outdated::{later_cluster_note, other_site_note};
use policies::job::backup::time;
use protocol::backup::findings::{LEFT_OUT, Note};
use protocol::backup::protection::is_first_backup;
use protocol::backup::{Failure, LATEST, StepResult};
use protocol::restore::RestoreStep;
use protocol::restore::log_target::LogTarget;
use steps::backup::StepRun;

/// Runs [`RestoreStep::Pin`]. The driver never sees `latest` as a time.
pub(super) async fn pin(
    driver: &dyn BackupDriver,
    backs_up_itself: bool,
    run: &StepRun,
    context: JobContext<'_>,
    meter: &Meter,
    state: &ImportStore,
) -> Result<StepResult> {
    let task = &run.task;
    let requested = &task.work;
    // It would have to log in and write as a client does.
    if !requested.is_whole() && driver.standby().is_some_and(has_fence) {
        return Err(Failure::permanent(
            "the cluster admits no client until `restoreFrom` has its data, so a part cannot be restored yet: restore without \
             --only. For only a part, first remove `restoreFrom`, or run `pilot backup release` if you have cancelled it",
        ));
    }
    let has_log = driver.log_source(context.address).is_some();
    let replays = has_log && requested.source().target.is_some();
    let mut run = run.clone();
    if requested.is_to_latest() {
        run.task.work.set_target(None);
    }
    let open = || Repository::open(driver.settings().storage_for(requested));
    let mut notes = Vec::new();
    if !backs_up_itself {
        ambiguous::choose_cluster(&open()?, &driver.settings().cluster, &mut run.task).await?;
    }
    if replays && requested.backup() == LATEST {
        notes.extend(skip_damaged_base(&open()?, &driver.settings().cluster, &mut run.task, state).await?);
    }
    let mut result = driver.restore(RestoreStep::Pin, &run, context, meter).await?;
    let name = result.summary.name.as_str();
    let id = result.cluster_id.as_deref();
    // An earlier backup lacks the later writes, so only the user can choose.
    if requested.backup() == LATEST
        && let Some(missing) = result.notes().iter().find_map(Note::missing)
    {
        return Err(Failure::permanent(format!(
            "the newest backup, {name}, is partial: name it to restore what it has, or name an earlier one from `pilot \
             backup list`. Note that {missing}"
        )));
    }
    // A drop was found in this cluster's own log.
    let undoes_drop = matches!(requested.log_target(), Ok(Some(LogTarget::Before(_))));
    if requested.backup() == LATEST && is_first_backup(name) && !undoes_drop {
        notes.push(first_backup_note(name, replays)?);
    }
    if !has_log && !backs_up_itself {
        let taken = result.summary.created.saturating_mul(1000);
        notes.extend(later_cluster_note(driver.settings(), task, id, taken, taken, None).await?);
    }
    let (true, Some(id)) = (has_log, id) else { return Ok(result.with_notes(notes)) };

    let repository = open()?;
    let cluster = requested.source().cluster.as_ref().unwrap_or(&driver.settings().cluster);
    let backup = repository.find(&[format!("{cluster}/{id}")], name).await?;
    let end = repository.archive_end(&backup).await;
    let reach = end.as_ref().ok().copied().flatten().map(|end| end.time);
    let target = if requested.is_to_latest() { reach } else { requested.target_time()? };
    let taken = backup.marker.created.saturating_mul(1000);
    let archived = Some((&repository, &backup));
    let restored = target.unwrap_or(taken);
    notes.splice(..0, later_cluster_note(driver.settings(), task, Some(id), taken, restored, archived).await?);
    let other_site = other_site_note(&repository, &backup, requested, target, reach.unwrap_or(taken)).await?;
    if requested.is_to_latest() {
        result = pin_to_end(&backup, end?)?;
    } else {
        // A backup can be restored without its archive, even if that is damaged.
        let note = match end {
            Ok(end) if undoes_drop => end.map(after_drop_note),
            Ok(end) => left_out_note(&backup.marker.name, end, requested.target_time()?),
            Err(error) => Some(format!("cannot tell whether the log archive has later commits: {error}")),
        };
        notes.splice(..0, note);
    }
    match later_history_note(&repository, &backup).await {
        Ok(note) => drop(notes.splice(..0, note)),
        Err(error) => notes.push(format!("cannot tell whether a later backup has another history: {error}")),
    }
    notes.splice(..0, other_site);
    Ok(result.with_notes(notes))
}

/// A whole restore, a recovery or a major upgrade starts a log that no earlier backup leads to.
async fn later_history_note(repository: &Repository, backup: &Backup) -> Result<Option<String>> {
    let Some(newest) = repository.list(&backup.home).await?.pop() else { return Ok(None) };
    let own = repository.place_in_log(backup).await?.map(|base| base.history);
    let Some(base) = repository.base(&newest).await?.filter(|base| Some(&base.history) != own.as_ref()) else {
        return Ok(None);
    };
    let end = repository.archive_end(&newest).await?;
    let last = end.map_or(base.point.time, |end| end.beyond_gap.unwrap_or(end.time));
    Ok(Some(format!(
        "{LEFT_OUT} {} in a new history, which only a later backup such as {} restores",
        time::format(last),
        newest.marker.name
    )))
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

fn pin_to_end(backup: &Backup, end: Option<ArchiveEnd>) -> Result<StepResult> {
    let summary = backup.marker.summary();
    let Some(end) = end else {
        let note = "no log is archived after this backup, so it is restored as it was taken".to_owned();
        return Ok(StepResult::pinned(summary, backup.cluster_id()).with_notes([note]));
    };
    let Some(beyond) = end.beyond_gap else {
        return Ok(StepResult::pinned_until(summary, backup.cluster_id(), end.time));
    };
    Err(Failure::permanent(format!(
        "{LEFT_OUT} {}, but backup {} reaches only a gap at {}: use a later backup, or restore to the time of the gap and \
         lose the rest",
        time::format(beyond),
        summary.name,
        time::format(end.time)
    )))
}

/// It has no remedy, because replaying the rest would repeat the drop.
fn after_drop_note(end: ArchiveEnd) -> String {
    let last = time::format(end.beyond_gap.unwrap_or(end.time));
    format!("{LEFT_OUT} {last}, and this restore leaves out the drop and all commits after it")
}

/// The remedy names the backup, because after a whole restore `latest` is a backup of the new history.
fn left_out_note(backup: &str, end: Option<ArchiveEnd>, target: Option<u64>) -> Option<String> {
    let end = end?;
    let last = end.beyond_gap.unwrap_or(end.time);
    let remedy = match end.beyond_gap {
        Some(_) => format!("this backup reaches only a gap at {}", time::format(end.time)),
        None => format!("backup {backup} with `--to latest` or `restoreFrom.time: latest` replays them"),
    };
    let since = if target.is_some() { "its target" } else { "the backup" };
    (target < Some(last)).then(|| {
        format!("{LEFT_OUT} {}, and this restore leaves out the commits after {since}: {remedy}", time::format(last))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedy_for_left_out_commits_names_the_backup() {
        let end = Some(ArchiveEnd { time: 9000, beyond_gap: None });
        let note = left_out_note("20300101-020000-35", end, Some(5000)).expect("a note");
        assert!(note.contains("backup 20300101-020000-35 with `--to latest`"), "{note}");
        assert_eq!(left_out_note("20300101-020000-35", end, Some(9000)), None);
    }

    #[test]
    fn restore_to_before_a_drop_is_not_told_to_replay_it() {
        let note = after_drop_note(ArchiveEnd { time: 9000, beyond_gap: None });
        assert!(note.starts_with(LEFT_OUT) && !note.contains("--to"), "{note}");
    }
}
