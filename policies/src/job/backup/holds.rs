//! Which backups stay beyond `keep` and `keepFor`: the weekly, monthly and yearly ones, and those that a user keeps.

use super::{Backups, Next, automatic, outcome, schedule};
use crate::plan::{Decision, Plan};
use protocol::backup::findings::Note;
use protocol::backup::retention::{Hold, Tier};
use protocol::backup::{Action, BackupTask, LATEST, Outcome, Summary};
use protocol::cause::Cause;
use std::collections::{BTreeMap, BTreeSet};

/// The most backups that users can keep, because the cluster state lists them all.
const MOST_KEPT_BY_USERS: usize = 100;

/// Records which backups stand for the tiers' periods. It must not run beside a deletion.
pub(super) fn assign_tiers(backups: &Backups<'_>, plan: Plan) -> Decision {
    let mut holds = backups.retention.holds.clone();
    let mut changes = Vec::new();
    for (tier, count) in backups.cx.world.policy.backup.tiers() {
        // A rollback removes the setting while this release still runs, and must not cost the backups of years.
        if count == 0 {
            continue;
        }
        let members = members(backups, tier, count);
        let (joined, left) = relabel(&mut holds, tier, &members);
        changes.extend(joined.last().map(|name| format!("backup {name} is now a {tier} one")));
        changes.extend(left.last().map(|name| format!("backup {name} is no longer a {tier} one")));
    }
    if changes.is_empty() {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.retention.holds = holds;
    backups.write(plan, next, Action::Delete, changes.join("; "))
}

/// Gives a tier exactly these members. Returns those that have joined it, and those that have left it.
fn relabel(holds: &mut BTreeMap<String, Hold>, tier: Tier, members: &BTreeSet<&str>) -> (Vec<String>, Vec<String>) {
    let mut joined = Vec::new();
    for name in members {
        if holds.entry((*name).to_owned()).or_default().tiers.insert(tier) {
            joined.push((*name).to_owned());
        }
    }
    let mut left = Vec::new();
    for (name, hold) in holds {
        if !members.contains(name.as_str()) && hold.tiers.remove(&tier) {
            left.push(name.clone());
        }
    }
    (joined, left)
}

/// The backups of a tier. Each stays until `count` later periods have a good one, so time alone removes none.
fn members<'a>(backups: &Backups<'a>, tier: Tier, count: u32) -> BTreeSet<&'a str> {
    let candidates = candidates(backups, tier);
    let covered: BTreeSet<i32> = candidates.iter().filter(|(it, _)| !it.damaged).map(|(_, period)| *period).collect();
    let now = backups.trusted_now();
    let mut later = BTreeSet::new();
    let mut members = BTreeSet::new();
    for (backup, period) in candidates.into_iter().rev() {
        let is_replaced = backup.damaged && covered.contains(&period);
        let is_displaced = later.range(period + 1..).count() >= count as usize;
        if !is_replaced && !is_displaced {
            members.insert(backup.name.as_str());
        }
        // A clock that was ahead has made up a period, which must displace no real one.
        if !backup.damaged && !schedule::is_ahead(backup.created, now) {
            later.insert(period);
        }
    }
    members
}

/// The tier's present members, and the first good backup of each period, with their periods and oldest first.
///
/// A wrong date interrupts a period, and the next backup then starts it again. So that date takes no real backup's place.
fn candidates<'a>(backups: &Backups<'a>, tier: Tier) -> Vec<(&'a Summary, i32)> {
    let zone = &backups.cx.world.policy.backup.time_zone;
    let mut candidates = Vec::new();
    let mut covered = None;
    for backup in &backups.state.complete {
        let period = period(tier, zone.date(backup.created).unwrap_or(jiff::civil::Date::MAX));
        let is_member = backups.retention.holds.get(&backup.name).is_some_and(|hold| hold.tiers.contains(&tier));
        let is_first = !backup.damaged && !automatic::is_automatic(&backup.name) && covered != Some(period);
        if !is_member && !is_first {
            continue;
        }
        candidates.push((backup, period));
        if !backup.damaged {
            covered = Some(period);
        }
    }
    candidates
}

/// A number that rises from one period of the tier to the next.
fn period(tier: Tier, date: jiff::civil::Date) -> i32 {
    let (year, part) = match tier {
        Tier::Weekly => (date.iso_week_date().year(), date.iso_week_date().week()),
        Tier::Monthly => (date.year(), date.month()),
        Tier::Yearly => (date.year(), 0),
    };
    i32::from(year) * 100 + i32::from(part)
}

/// Grants or refuses a user's request to keep a backup, or to release it.
pub(super) fn keep(
    backups: &Backups<'_>,
    plan: Plan,
    mut next: Next,
    id: String,
    wanted: &str,
    keeps: bool,
) -> Decision {
    let found = backups.state.complete.iter().rfind(|backup| wanted == LATEST || backup.name == wanted);
    let name = found.map_or(wanted, |backup| &backup.name);
    let is_kept = backups.retention.is_kept(name);
    let kept = backups.retention.holds.values().filter(|hold| hold.kept).count();
    let error = if found.is_none() {
        Some(format!("the cluster has no complete backup `{name}`: run `pilot backup list`"))
    } else if keeps && !is_kept && kept >= MOST_KEPT_BY_USERS {
        Some(format!("{kept} backups are kept already, which is the limit: release one first"))
    } else if !keeps && !is_kept {
        Some(format!("backup {name} is not kept until released: `pilot backup list` shows why it stays"))
    } else {
        next.retention.holds.entry(name.to_owned()).or_default().kept = keeps;
        None
    };
    let fact = match &error {
        Some(error) => format!("the request to keep or release a backup is refused: {error}"),
        None if keeps => format!("backup {name} is kept until it is released"),
        None => format!("backup {name} is released"),
    };
    let cause = error.is_some().then_some(Cause::Other);
    let work = BackupTask::Keep { backup: name.to_owned(), keeps };
    let ended = Outcome { request: Some(id), work, ended: backups.now, error: error.map(Note::from), cause };
    outcome::add(&mut next.state, ended);
    backups.write(plan, next, Action::Delete, fact)
}
