//! What the retention policy deletes next.
//!
//! `keep` and `keepFor` define a window of recent backups, and the log archive covers only that. A backup that leaves the
//! window is deleted, unless it is [held](super::holds). Then only the log after it is.
//!
//! The backups of the default schedule have a window of their own. They take the place of no backup that a user has asked for,
//! and such a backup takes the place of none of them.

use super::{Backups, automatic, damage, schedule};
use crate::policy::recurrence::Recurrence;
use protocol::backup::{BackupTask, Summary};

/// The most backups in the window, because the cluster state lists them all.
const MOST_KEPT: usize = 1000;
/// The most damaged and partial ones, unless `keep` is higher. Their warnings take far more room there.
const MOST_FAULTY: usize = 100;

pub(super) fn next_deletion(backups: &Backups<'_>) -> Option<BackupTask> {
    let (name, stays) = match expired(backups) {
        Some(backup) => (&backup.name, false),
        None => {
            let backup = before_daily_window(backups)?;
            (&backup.name, is_users(backups, backup))
        }
    };
    if stays || backups.retention.is_held(name) {
        return Some(BackupTask::Thin { after: name.clone() });
    }
    Some(BackupTask::delete(name))
}

fn keep(backups: &Backups<'_>) -> usize {
    usize::try_from(backups.cx.world.policy.backup.keep).unwrap_or(MOST_KEPT).max(1)
}

fn is_daily(backups: &Backups<'_>, backup: &Summary) -> bool {
    backups.defaults.daily.contains(&backup.name)
}

/// Whether a request or the user's own schedule has started this backup.
fn is_users(backups: &Backups<'_>, backup: &Summary) -> bool {
    !automatic::is_automatic(&backup.name) && !is_daily(backups, backup)
}

fn has_log(backups: &Backups<'_>, backup: &Summary) -> bool {
    backups.details.archives_log && !backups.retention.holds.get(&backup.name).is_some_and(|hold| hold.thinned)
}

/// Whether a held backup has nothing left that retention could delete.
fn has_left(backups: &Backups<'_>, backup: &Summary) -> bool {
    backups.retention.is_held(&backup.name) && !has_log(backups, backup)
}

/// The backup that leaves the window next.
///
/// Damaged backups do not count towards `keep`. Nor do automatic backups, or an accident would displace those from before it.
fn expired<'a>(backups: &Backups<'a>) -> Option<&'a Summary> {
    let listed = &backups.state.complete;
    let mut faulty = listed.iter().filter(|backup| backup.damaged && !backups.retention.is_held(&backup.name));
    if faulty.clone().count() > MOST_FAULTY.max(keep(backups)) {
        return faulty.next();
    }
    let mut window = listed.iter().filter(|backup| !has_left(backups, backup));
    if window.clone().count() > MOST_KEPT {
        let last_good = damage::newest_good(backups.state);
        return window.find(|backup| Some(*backup) != last_good);
    }
    // Once the user has chosen a schedule, its backups replace the daily ones.
    let has_own_window = backups.cx.world.policy.backup.schedule == Recurrence::Default;
    let is_exempt = |backup: &Summary| has_left(backups, backup) || has_own_window && is_daily(backups, backup);
    let start = listed.iter().position(|backup| !is_exempt(backup))?;
    uncovered(backups, &listed[start..], |backup| is_users(backups, backup))
}

/// The oldest backup that `keep` daily ones have followed, and that still has something to delete. Of a user's backup that is
/// only the log, which would otherwise grow without limit.
fn before_daily_window<'a>(backups: &Backups<'a>) -> Option<&'a Summary> {
    let listed = &backups.state.complete;
    let is_exempt =
        |backup: &Summary| has_left(backups, backup) || is_users(backups, backup) && !has_log(backups, backup);
    let start = listed.iter().position(|backup| !is_exempt(backup))?;
    uncovered(backups, &listed[start..], |backup| is_daily(backups, backup))
}

/// The first of these backups, if `keep` good ones for which `counts` holds have followed it, and `keepFor` does not cover it. The clock can
/// only keep more.
fn uncovered<'a>(
    backups: &Backups<'a>,
    listed: &'a [Summary],
    counts: impl Fn(&Summary) -> bool,
) -> Option<&'a Summary> {
    let (oldest, newer) = listed.split_first()?;
    let is_surplus = newer.iter().filter(|backup| !backup.damaged && counts(backup)).count() >= keep(backups);
    // With a log archive, a backup restores the times up to the next one.
    let next = if backups.details.archives_log { newer.iter().position(|backup| !backup.damaged) } else { None };
    let now = backups.trusted_now();
    let taken = taken_by(listed, now);
    let needed_until = next.map_or(taken, |next| taken_by(&newer[next..], now).max(taken));
    let keep_for = backups.cx.world.policy.backup.keep_for;
    let is_recent = keep_for.is_some_and(|age| now.saturating_sub(needed_until) < age.as_secs());
    (is_surplus && !is_recent && !damage::holds_retention(backups)).then_some(oldest)
}

/// When the first of these consecutive backups was taken at the latest. If its date is in the future, a later one's tells.
fn taken_by(consecutive: &[Summary], now: u64) -> u64 {
    let mut dates = consecutive.iter().map(|backup| backup.created);
    dates.find(|date| !schedule::is_ahead(*date, now)).unwrap_or(now)
}
