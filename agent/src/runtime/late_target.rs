//! Warns if the restore of a part has replayed a drop or truncation in that part. The user may be looking for just that data.

use crate::driver::registry;
use driver_core::backup::drops::{Finding, Loss, Scan, Verb};
use driver_core::backup::notes::listed;
use driver_core::backup::{Backup, Meter, Repository, Result, name_matches};
use driver_core::{BackupDriver, JobContext};
use policies::job::backup::time;
use protocol::backup::findings::Note;
use protocol::backup::{Failure, StepResult};
use protocol::restore::RestoreStep;
use protocol::restore::log_target::LogTarget;
use steps::backup::StepRun;

/// Starts the note, which the CLI repeats with the result.
pub(crate) const LATE_TARGET: &str = "warning: the target is after the";

/// Runs [`RestoreStep::Fetch`]. A user who has named an entry of the log has seen the drops before it.
pub(super) async fn fetch(
    driver: &dyn BackupDriver,
    run: &StepRun,
    context: JobContext<'_>,
    meter: &Meter,
) -> Result<StepResult> {
    let mut result = driver.restore(RestoreStep::Fetch, run, context, meter).await?;
    let work = &run.task.work;
    let (Some(LogTarget::Time(target)), false) = (work.log_target()?, work.is_whole()) else {
        return Ok(result);
    };
    let warning = match last_loss(driver, run, target, meter).await {
        Ok(None) => return Ok(result),
        Ok(Some(loss)) => describe(&loss),
        Err(error) => format!("cannot tell whether the replayed log drops a part of the data: {error}"),
    };
    let notes = result.take_notes();
    Ok(result.with_notes([Note::from(warning)].into_iter().chain(notes)))
}

async fn last_loss(driver: &dyn BackupDriver, run: &StepRun, target: u64, meter: &Meter) -> Result<Option<Loss>> {
    let settings = driver.settings();
    let repository = Repository::open(settings.storage_for(&run.task.work))?;
    let backup = repository.find_for(&settings.cluster, &run.task).await?;
    let Some(base) = repository.base(&backup).await? else { return Ok(None) };
    let only = &run.task.work.selection().only;
    let scanner_for = |backup: &Backup| {
        registry::drop_scanner(&backup.marker).ok_or_else(|| Failure::permanent("the backup is of another database"))
    };
    let mut last = None;
    let mut is_replayed = false;
    let mut report = |finding: Finding| {
        match finding {
            Finding::History { id, .. } => is_replayed = id == base.history,
            Finding::Loss { mut loss, .. } => {
                loss.objects.retain(|object| only.iter().any(|pattern| overlaps(pattern, &object.name)));
                if is_replayed && !loss.objects.is_empty() {
                    last = Some(loss);
                }
            }
            Finding::Gap(_) | Finding::NoNames(_) | Finding::Reached(_) => {}
        }
        Ok(())
    };
    let scan = Scan { repository: &repository, home: &backup.home, times: base.point.time..=target, meter };
    scan.run(&scanner_for, &mut report).await?;
    Ok(last)
}

/// Whether an entry of `--only` names the object, something that holds it, or something in it.
fn overlaps(pattern: &str, name: &str) -> bool {
    let holds = |outer: &str, inner: &str| inner.strip_prefix(outer).is_some_and(|rest| rest.starts_with('.'));
    name_matches(pattern, name) || holds(pattern, name) || holds(name, pattern)
}

fn describe(loss: &Loss) -> String {
    let what = match loss.verb {
        Verb::Drop => "drop",
        Verb::Truncate => "truncation",
    };
    format!(
        "{LATE_TARGET} {what} of {} at {}. For that data, restore to an earlier time: `pilot backup drops` prints the command",
        listed(loss.objects.iter().map(|object| object.name.escape_debug())),
        time::format(loss.time)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_losses_in_the_restored_part_count() {
        for (pattern, name) in [("shop", "shop.public.orders"), ("shop.orders", "shop"), ("sh*", "shop.orders")] {
            assert!(overlaps(pattern, name), "{pattern} {name}");
        }
        assert!(!overlaps("shop", "shops.orders") && !overlaps("shop.orders", "shop.order"));
    }
}
