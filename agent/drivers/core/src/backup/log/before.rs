//! Plans a replay that stops just before one entry. Positions alone decide, so no clock can move that end.

use super::route::Route;
use super::segment::{Log, Segment};
use super::walk::Walk;
use super::{Base, Point, Replay};
use crate::backup::{Backup, Repository, Result, budget};
use policies::job::backup::mark::format_mark;
use protocol::backup::{Failure, LATEST};
use protocol::restore::log_target::{LogTarget, Mark};

/// Whether a backup that ends here lacks the entry. A backup may have entries beyond its position, but none beyond its time.
pub(super) fn precedes(base: Point, mark: Mark) -> bool {
    base.position < mark.position && base.time < mark.time
}

impl Repository {
    /// Plans the replay of the log from a backup to a restore's target.
    ///
    /// # Errors
    /// If the archive does not lead from the backup to there, or a key is not configured.
    pub async fn replay_to(&self, backup: &Backup, target: LogTarget) -> Result<Replay<'_>> {
        let mark = match target {
            LogTarget::Time(time) => return self.replay(backup, time).await,
            LogTarget::Before(mark) => mark,
        };
        if let Some(base) = self.base(backup).await?
            && let Some(route) = self.route_before(&backup.home, &base, mark).await?
        {
            let mut replay = self.replay_along(route, &backup.home, base, u64::MAX).await?;
            replay.stop_before = Some(mark.position);
            return Ok(replay);
        }
        Err(refusal(&backup.marker.name, mark))
    }

    /// The backup with this name, or else the newest, from which the log leads to the entry.
    pub(in crate::backup) async fn find_base_before(&self, home: &str, name: &str, mark: Mark) -> Result<Backup> {
        let mut bases = self.complete_bases(home).await?;
        bases.retain(|(other, base)| (name == LATEST || other == name) && precedes(base.point, mark));
        let mut first_failure = None;
        let mut ruled_out = Vec::new();
        for (candidate, base) in bases.iter().rev() {
            if ruled_out.contains(&&base.history) {
                continue;
            }
            let Some(route) = self.route_before(home, base, mark).await? else {
                // The earlier backups of this history meet the same gap, or the same other entry.
                ruled_out.push(&base.history);
                continue;
            };
            match self.check_base(home, candidate, base, route, u64::MAX).await {
                Err(failure) if failure.permanent => first_failure = first_failure.or(Some(failure)),
                result => return result,
            }
        }
        Err(first_failure.unwrap_or_else(|| refusal(name, mark)))
    }

    /// `None` unless the log leads from the base to that very entry.
    async fn route_before(&self, home: &str, base: &Base, mark: Mark) -> Result<Option<Route>> {
        if !precedes(base.point, mark) {
            return Ok(None);
        }
        let log = Log { repository: self, home, history: &base.history };
        let mut route = Route::up_to(log, Walk::near(log, base.point).await?, mark.position).await?;
        if route.is_none() {
            route = Route::up_to(log, Walk::through_all(log, base.point).await?, mark.position).await?;
        }
        let Some(Route { last: Some(last), missing_key: None, .. }) = &route else { return Ok(route) };
        let has_entry = may_hold(log, last, mark).await?;
        Ok(route.filter(|_| has_entry))
    }
}

/// A segment that cannot be read may hold the entry. The replay then reports the damage.
async fn may_hold(log: Log<'_>, segment: &Segment, mark: Mark) -> Result<bool> {
    let _memory = budget::reserve(segment.memory()).await?;
    let Some(entries) = log.read(segment).await? else { return Ok(true) };
    Ok(entries.iter().any(|entry| entry.point.position == mark.position && entry.point.time == mark.time))
}

fn refusal(name: &str, mark: Mark) -> Failure {
    let start = if name == LATEST { "any backup".to_owned() } else { format!("backup {name}") };
    Failure::permanent(format!(
        "cannot restore to just before {}: the log archive does not lead from {start} to that entry. Copy the command from \
         `pilot backup drops`, or choose a time that `pilot backup list` shows as restorable",
        format_mark(mark)
    ))
}
