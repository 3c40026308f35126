//! The archived entries that a server cannot replay. The times from each to the next backup are a gap.
//!
//! The archiver records those that it recognizes, and a drill or a restore records the one at which it fails. As with a
//! segment, the name says everything, so a listing is enough.

use super::route::Route;
use super::segment::{Log, parse_number};
use super::walk::Walk;
use super::{Base, Point};
use crate::backup::single::Task;
use crate::backup::{Backup, Repository, Result, budget};
use policies::job::backup::time;
use protocol::backup::Failure;

/// An entry that no replay gets past.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Barrier {
    pub(super) position: u64,
    pub(super) time: u64,
    /// The last time that a replay reaches without it.
    pub(super) until: u64,
    /// The backup whose replay has failed there. `None` if the archiver has recognized the entry.
    backup: Option<String>,
}

impl Barrier {
    /// The barrier for the entry that follows `previous`.
    pub(super) fn at(previous: Point, entry: Point, backup: Option<&str>) -> Self {
        // An entry may have transactions from any time since the entry before.
        let until = previous.time.min(entry.time.saturating_sub(1));
        Self { position: entry.position, time: entry.time, until, backup: backup.map(str::to_owned) }
    }

    fn parse(name: &str) -> Option<Self> {
        let mut parts = name.splitn(4, '-');
        let position = parse_number(parts.next()?)?;
        let time = parse_number(parts.next()?)?;
        let until = parse_number(parts.next()?)?;
        Some(Self { position, time, until, backup: parts.next().map(str::to_owned) })
    }

    fn name(&self) -> String {
        let numbers = format!("{:016x}-{:016x}-{:016x}", self.position, self.time, self.until);
        match &self.backup {
            Some(backup) => format!("{numbers}-{backup}"),
            None => numbers,
        }
    }

    /// The refusal of a target behind it. `backup` is the newest before that target.
    pub(super) fn refusal(&self, backup: &str, target: u64) -> Failure {
        Failure::permanent(format!(
            "cannot restore to {}: the archived transaction of {} cannot be replayed. Choose a time that `pilot backup \
             list` shows as restorable. If you have removed the cause, name backup {backup} to try again",
            time::format(target),
            time::format(self.time)
        ))
    }
}

fn barriers_folder(log: Log<'_>) -> String {
    format!("{}/log/barriers/{}", log.home, log.history)
}

/// The barriers of a history, in the order of the log.
pub(super) async fn list(log: Log<'_>) -> Result<Vec<Barrier>> {
    let names = log.repository.store.names(&barriers_folder(log)).await?;
    let mut barriers: Vec<Barrier> = names.iter().filter_map(|name| Barrier::parse(name)).collect();
    barriers.sort();
    Ok(barriers)
}

/// Stores a barrier. It can be repeated.
pub(super) async fn record(log: Log<'_>, barrier: &Barrier) -> Result<()> {
    log.repository.store.put(&format!("{}/{}", barriers_folder(log), barrier.name()), Vec::new()).await?;
    let committed = time::format(barrier.time);
    tracing::warn!(committed, "an archived transaction cannot be replayed, so later times need a new backup");
    Ok(())
}

/// Deletes the barriers of a history that the function selects.
pub(super) async fn delete(log: Log<'_>, is_selected: impl Fn(&Barrier) -> bool) -> Result<()> {
    let mut barriers = list(log).await?;
    barriers.retain(is_selected);
    if barriers.is_empty() {
        return Ok(());
    }
    log.repository.store.delete(barriers_folder(log), barriers.iter().map(Barrier::name).collect()).await
}

/// Records in the archive what the replay of a drill or a restore has proved. `result` is that of its temporary instance.
///
/// A failure to do so is only logged, because it must not replace that result.
pub async fn note_replay<D, T>(task: &Task<'_, D>, result: &Result<T>) {
    if let Err(error) = note_result(task, result.as_ref().err()).await {
        tracing::warn!(%error, "cannot record the result of a replay in the log archive");
    }
}

async fn note_result<D>(task: &Task<'_, D>, failure: Option<&Failure>) -> Result<()> {
    let work = &task.run.task.work;
    let refused_after = failure.and_then(|failure| failure.refused_after);
    if work.log_target()?.is_none() || (failure.is_some() && refused_after.is_none()) {
        return Ok(());
    }
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    // A cluster writes only to its own folder.
    if backup.home != task.home() {
        return Ok(());
    }
    match (refused_after, work.target_time()?) {
        (Some(position), _) => repository.note_refused_entry(&backup, position).await,
        (None, Some(target)) => repository.note_replayed(&backup, target).await,
        (None, None) => Ok(()),
    }
}

impl Repository {
    /// The first barrier that a replay from this base meets.
    pub(super) async fn barrier_after(&self, home: &str, base: &Base) -> Result<Option<Barrier>> {
        let barriers = list(Log { repository: self, home, history: &base.history }).await?;
        Ok(barriers.into_iter().find(|barrier| barrier.position > base.point.position))
    }

    /// Records that a replay from this backup has failed at the first entry after a position.
    pub(super) async fn note_refused_entry(&self, backup: &Backup, after: u64) -> Result<()> {
        let Some(base) = self.base(backup).await? else { return Ok(()) };
        let log = Log { repository: self, home: &backup.home, history: &base.history };
        let after = after.max(base.point.position);
        let walk = Walk::near(log, base.point).await?;
        let route = Route::up_to(log, walk, after.saturating_add(1)).await?;
        let Some(segment) = route.and_then(|route| route.last) else { return Ok(()) };
        let memory = budget::reserve(segment.memory()).await?;
        let entries = log.read(&segment).await?.unwrap_or_default();
        let points: Vec<Point> = entries.into_iter().map(|entry| entry.point).collect();
        drop(memory);
        let Some(pair) = points.windows(2).find(|pair| pair[1].position > after) else { return Ok(()) };
        record(log, &Barrier::at(pair[0], pair[1], Some(backup.marker.name.as_str()))).await
    }

    /// Withdraws what earlier replays from this backup have recorded, as far as one has now reached the target.
    pub(super) async fn note_replayed(&self, backup: &Backup, target: u64) -> Result<()> {
        let Some(base) = self.base(backup).await? else { return Ok(()) };
        let log = Log { repository: self, home: &backup.home, history: &base.history };
        // Several entries can have the target's own time, and a replay may stop between them.
        delete(log, |barrier| barrier.backup.as_ref() == Some(&backup.marker.name) && barrier.time < target).await
    }
}
