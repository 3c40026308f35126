//! Chooses the backup from which a restore reaches its target time.

use super::clock::{Ambiguous, LOOKAHEAD};
use super::inventory::{Inventory, Keyless};
use super::route::Route;
use super::segment::Log;
use super::{Base, now, thinned};
use crate::backup::{Backup, Meter, Repository, Result};
use policies::job::backup::time;
use protocol::backup::{Failure, LATEST};

/// A target this close to now, in milliseconds, may be on its way into the archive.
const RECENT: u64 = 60_000;

impl Repository {
    /// The backup with this name, or else the newest, from which the log leads to the target.
    pub(in crate::backup) async fn find_base(&self, home: &str, name: &str, target: u64) -> Result<Backup> {
        let all = self.complete_bases(home).await?;
        let mut bases = all.clone();
        bases.retain(|(other, _)| name == LATEST || other == name);
        let mut ambiguous = None;
        // This one nearly always does, and trying it lists only the log that follows it.
        if let Some((candidate, base)) = newest_before(&bases, target) {
            // A named backup is tried in any case, because the cause of a failed replay may be gone.
            if name == LATEST
                && let Some(barrier) = self.barrier_after(home, base).await?
                && barrier.time <= target
            {
                return Err(barrier.refusal(candidate, target));
            }
            let route = self.route_among(home, base, target, &all).await?;
            ambiguous = route.ambiguous;
            // A leap may be the end of a time in which the clock was behind, and only the log before the backup shows that.
            if route.reaches(target) && !route.ends_in_leap {
                match self.check_base(home, candidate, base, route, target).await {
                    Err(failure) if failure.permanent && bases.len() > 1 => {}
                    result => return result,
                }
            }
        }
        let inventory = self.inventory_of(home, bases, None, Keyless::Included).await?;
        let mut first_failure = None;
        for (candidate, base) in inventory.bases.iter().rev() {
            if !inventory.reach(base).iter().any(|range| range.from <= target && target <= range.to) {
                continue;
            }
            let route = self.route_among(home, base, target, &all).await?;
            if !route.reaches(target) {
                continue;
            }
            match self.check_base(home, candidate, base, route, target).await {
                Err(failure) if failure.permanent => first_failure = first_failure.or(Some(failure)),
                result => return result,
            }
        }
        if let Some(failure) = first_failure {
            return Err(failure);
        }
        let mut refusal = refusal(&inventory, name, target, ambiguous);
        if name == LATEST
            && let Some(nearest) = thinned::nearest(self, home, &inventory.ranges(), target).await?
        {
            refusal.message = format!("{}. {nearest}", refusal.message);
        }
        Err(refusal)
    }

    /// The route from one of `all` bases. One that is late in the log but has an early date shows a clock that has gone back.
    async fn route_among(&self, home: &str, base: &Base, target: u64, all: &[(String, Base)]) -> Result<Route> {
        let points = all.iter().filter(|(_, other)| other.history == base.history).map(|(_, other)| other.point);
        let early = points.filter(|point| point.time <= target.saturating_add(LOOKAHEAD));
        let through = early.map(|point| point.position).max().unwrap_or_default();
        Route::find_through(Log { repository: self, home, history: &base.history }, base.point, target, through).await
    }

    /// Listings do not tell whether a failover has undone the entry at which a backup ends.
    pub(super) async fn check_base(
        &self,
        home: &str,
        name: &str,
        base: &Base,
        route: Route,
        target: u64,
    ) -> Result<Backup> {
        let backup = self.find(&[home.to_owned()], name).await?;
        self.check_key(&backup)?;
        self.replay_along(route, home, base.clone(), target).await?.next_entries(&Meter::new(None)).await?;
        Ok(backup)
    }
}

/// The last backup that is dated at or before the target. Names start with the time, so within a history the position decides.
fn newest_before(bases: &[(String, Base)], target: u64) -> Option<&(String, Base)> {
    let dated_before = bases.iter().filter(|(_, base)| base.point.time <= target);
    let (_, last) = dated_before.clone().next_back()?;
    dated_before.filter(|(_, base)| base.history == last.history).max_by_key(|(_, base)| base.point.position)
}

fn refusal(inventory: &Inventory, name: &str, target: u64, ambiguous: Option<Ambiguous>) -> Failure {
    if let Some(elsewhere) = inventory.timeline.refuse_time(target) {
        return Failure::permanent(elsewhere);
    }
    let what = if name == LATEST { String::new() } else { format!(" backup {name}") };
    let message = |problem: &str| format!("cannot restore{what} to {}: {problem}", time::format(target));
    if let Some(ambiguous) = ambiguous {
        let problem = format!("{ambiguous}. Choose a time that `pilot backup list` shows as restorable");
        return Failure::permanent(message(&problem));
    }
    let may_arrive = !inventory.bases.is_empty() && now().abs_diff(target) < RECENT;
    let ranges = inventory.ranges();
    let next = ranges.iter().map(|range| range.from).find(|from| *from > target);
    let Some(end) = ranges.iter().map(|range| range.to).rfind(|to| *to < target) else {
        if let Some(earliest) = next.map(time::format) {
            let problem =
                format!("the earliest time that can be restored is {earliest}. Choose that time or a later one");
            return Failure::permanent(message(&problem));
        }
        let message = message("no log is archived after it. Restore the backup without a time");
        return Failure { permanent: !may_arrive, ..Failure::permanent(message) };
    };
    let later = inventory.spans.all().filter(|span| span.first.time >= end && span.last.time > end);
    let resumed = later.map(|span| span.first.time).min();
    let end = time::format(end);
    if let Some(resumed) = next.or(resumed).map(time::format) {
        let choices = if next.is_some() { "one of these two times" } else { "the first of these times" };
        return Failure::permanent(message(&format!(
            "the log archive has a gap from {end} to {resumed}. Choose {choices}, or another that `pilot backup list` shows \
             as restorable"
        )));
    }
    let message = message(&format!("the log archive ends at {end}. Choose that time or an earlier one"));
    Failure { permanent: !may_arrive, ..Failure::permanent(message) }
}
