//! Which backup the retention policy deletes next.

use super::{Backups, automatic, damage, schedule};
use protocol::backup::Summary;

/// The most backups that are kept, because the cluster state lists them all.
const MOST_KEPT: usize = 1000;
/// The most damaged and partial ones, unless `keep` is higher. Their warnings take far more room there.
const MOST_FAULTY: usize = 100;

pub(super) fn expired<'a>(backups: &Backups<'a>) -> Option<&'a Summary> {
    let listed = &backups.state.complete;
    let keep = usize::try_from(backups.cx.world.policy.backup.keep).unwrap_or(MOST_KEPT).max(1);
    let mut faulty = listed.iter().filter(|backup| backup.damaged);
    if faulty.clone().count() > MOST_FAULTY.max(keep) {
        return faulty.next();
    }
    if listed.len() > MOST_KEPT {
        let last_good = damage::newest_good(backups.state);
        return listed.iter().find(|backup| Some(*backup) != last_good);
    }
    uncovered(backups, keep).filter(|_| !damage::holds_retention(backups))
}

/// The oldest backup, if neither `keep` nor `keepFor` covers it. Damaged backups do not count towards `keep`, and the clock
/// can only keep more. Nor do automatic backups count, or an accident would displace the backups from before it.
fn uncovered<'a>(backups: &Backups<'a>, keep: usize) -> Option<&'a Summary> {
    let (oldest, newer) = backups.state.complete.split_first()?;
    let counts = |backup: &&Summary| !backup.damaged && !automatic::is_automatic(&backup.name);
    let is_surplus = newer.iter().filter(counts).count() >= keep;
    // With a log archive, a backup restores the times up to the next one.
    let next = if backups.details.archives_log { newer.iter().position(|backup| !backup.damaged) } else { None };
    let taken = taken_by(&backups.state.complete, backups.now);
    let needed_until = next.map_or(taken, |next| taken_by(&newer[next..], backups.now).max(taken));
    let keep_for = backups.cx.world.policy.backup.keep_for;
    let is_recent = keep_for.is_some_and(|age| backups.now.saturating_sub(needed_until) < age.as_secs());
    (is_surplus && !is_recent).then_some(oldest)
}

/// When the first of these consecutive backups was taken at the latest. If its date is in the future, a later one's tells.
fn taken_by(consecutive: &[Summary], now: u64) -> u64 {
    let mut dates = consecutive.iter().map(|backup| backup.created);
    dates.find(|date| !schedule::is_ahead(*date, now)).unwrap_or(now)
}
