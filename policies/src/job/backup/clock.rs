//! The time by which backups and old data expire.
//!
//! A wall clock that is ahead would shorten every age. So the coordinator records its clock at intervals, and time that has
//! passed between two records unseen counts only once the clock has run for another day without going back.

use super::Backups;
use super::schedule::is_ahead;
use crate::plan::{Decision, Plan};
use crate::policy::Policy;
use humantime::format_duration;
use protocol::backup::Action;
use protocol::backup::retention::{ClockRecord, Leap};
use std::time::Duration;

/// The bounds of the interval, in seconds. An idle coordinator decides every 90.
const SHORTEST_INTERVAL: u64 = 150;
const LONGEST_INTERVAL: u64 = 3600;
/// The shortest age in the policy has this many intervals. A leap of up to two goes unnoticed.
const INTERVALS_PER_AGE: u64 = 24;
/// For how many seconds a leap does not count.
const DOUBTED_FOR: u64 = 86_400;
/// Further leaps are added to the last.
const MOST_LEAPS: usize = 16;

/// How often the clock is recorded. `None` if nothing expires with time.
fn interval(policy: &Policy) -> Option<u64> {
    let ages = [policy.backup.keep_for, policy.backup.keep_old_data_for];
    let for_ages = ages.into_iter().flatten().map(|age| age.as_secs() / INTERVALS_PER_AGE);
    let for_tiers = policy.backup.tiers().any(|(_, count)| count > 0).then_some(LONGEST_INTERVAL);
    let shortest = for_ages.chain(for_tiers).min()?;
    Some(shortest.clamp(SHORTEST_INTERVAL, LONGEST_INTERVAL))
}

fn has_leapt(recorded: &ClockRecord, now: u64) -> bool {
    now.saturating_sub(recorded.seen) > recorded.interval.saturating_mul(2)
}

/// The record that reflects this reading of the clock.
fn follow(recorded: &ClockRecord, now: u64) -> ClockRecord {
    let mut leaps = recorded.leaps.clone();
    let passed = now.saturating_sub(recorded.seen);
    if has_leapt(recorded, now) {
        let merged = if leaps.len() >= MOST_LEAPS { leaps.pop() } else { None };
        let seconds = passed.saturating_add(merged.map_or(0, |leap| leap.seconds));
        leaps.push(Leap { seconds, doubted_for: DOUBTED_FOR });
    } else {
        // A clock that goes back takes back its latest leaps.
        let mut fall = recorded.seen.saturating_sub(now);
        for leap in leaps.iter_mut().rev() {
            let undone = fall.min(leap.seconds);
            fall -= undone;
            leap.seconds -= undone;
            leap.doubted_for = leap.doubted_for.saturating_sub(passed);
        }
        leaps.retain(|leap| leap.seconds > 0 && leap.doubted_for > 0);
    }
    ClockRecord { seen: now, interval: recorded.interval, leaps }
}

/// The wall clock without the leaps that are still in doubt.
pub(crate) fn trusted(recorded: Option<&ClockRecord>, now: u64) -> u64 {
    let leaps = recorded.map(|recorded| follow(recorded, now).leaps).unwrap_or_default();
    leaps.iter().fold(now, |time, leap| time.saturating_sub(leap.seconds))
}

/// Records the clock, if that is due. Only a leap gets an Event.
pub(super) fn record(backups: &Backups<'_>, plan: Plan) -> Decision {
    let now = backups.now;
    let recorded = backups.retention.clock.as_ref();
    let interval = interval(&backups.cx.world.policy);
    let is_current =
        |recorded: &ClockRecord| now < recorded.seen.saturating_add(recorded.interval) && !is_ahead(recorded.seen, now);
    if recorded.map(|recorded| recorded.interval) == interval && recorded.is_none_or(is_current) {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    let leaps = recorded.map(|recorded| follow(recorded, now).leaps).unwrap_or_default();
    next.retention.clock = interval.map(|interval| ClockRecord { seen: now, interval, leaps });
    let Some(before) = recorded.filter(|recorded| interval.is_some() && has_leapt(recorded, now)) else {
        return backups.write(plan, next, Action::Delete, String::new()).map(Plan::without_event);
    };
    let fact = format!(
        "the clock is {} later than when it was last recorded, so retention counts that time only after another day. If the \
         cluster was neither stopped nor paused, check the clocks of the nodes",
        format_duration(Duration::from_secs(now - before.seen))
    );
    backups.write(plan, next, Action::Delete, fact)
}
