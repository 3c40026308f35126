//! Members that were away for longer than the others keep tombstones.
//!
//! What is deleted while a member is away leaves a tombstone on the others, and the member learns of it when it is back: at once, or,
//! where it was away for longer than hints are kept, by a repair. Tombstones are dropped after a while (Cassandra: `gc_grace_seconds`,
//! ten days). A member that comes back later still has the row, and gives it to all others: what was deleted is there again. So such a
//! member is not started on its data; a person decides.
//!
//! For how long the others have served without it is counted by coordinators, on their own clocks, and kept in the record. No wall clock
//! has a say in it, and a cluster that was switched off as a whole has missed nothing.

use crate::assess::availability::{Presence, presence};
use crate::assess::recovery::repair_after_absence;
use crate::plan::{Plan, Rule};
use crate::world::{Context, ObservedState, Outranked};
use humantime::{FormattedDuration, format_duration};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::{ClusterState, Missed};
use std::collections::BTreeMap;
use std::time::Duration;

/// An absence is written down in so many steps: a change of the coordinator loses one of them at most.
const STEPS: u32 = 100;
/// So many of them are too many, as some were lost.
const TOO_MANY: u32 = 90;

/// The time for which hints are kept is written down in so many steps. The last counts as passed, as part of one may be lost.
const HINT_STEPS: u32 = 10;
/// With a shorter one, or without hints, the cluster state would be written every second while a member restarts.
const SHORTEST_HINT_WINDOW: Duration = Duration::from_mins(1);

/// For how long the others keep the writes that a member misses, at least. `None` if no member reports that.
fn hint_window(world: &ObservedState, record: &ClusterState) -> Option<Duration> {
    let reported = record.members.keys().filter_map(|name| world.maintenance_facts(name)?.hint_window_seconds);
    Some(Duration::from_secs(reported.min()?).max(SHORTEST_HINT_WINDOW))
}

/// Whether only a repair can bring the member what it has missed.
fn has_outlived_hints(window: Duration, missed: Missed) -> bool {
    Duration::from(missed.time) >= window - window / HINT_STEPS
}

/// Part of the write that ends a member's absence: orders a repair if its hints do not cover all of it.
pub(crate) fn repair_if_needed(world: &ObservedState, record: &mut ClusterState, name: &PilotName, missed: Missed) {
    if hint_window(world, record).is_some_and(|window| has_outlived_hints(window, missed)) {
        repair_after_absence(world, record, name);
    }
}

/// For how long tombstones are kept at least, as live members tell; `None` where nobody does, or nothing is deleted.
fn tombstones_kept(world: &ObservedState, record: &ClusterState) -> Option<Duration> {
    let told = record.members.keys().filter_map(|name| world.live_report(name)?.database.tombstones_kept);
    told.min().map(Duration::from_secs)
}

/// Writes down for how long others have served without a member: now and then while one is away, and once when it is back.
pub(crate) fn count<L>(cx: &Context<'_, L>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let kept = tombstones_kept(world, record);
    let hints = hint_window(world, record);
    let mut returned = Vec::new();
    let mut missed: BTreeMap<DatabaseIdentity, Missed> = BTreeMap::new();
    for (name, member) in &record.members {
        let counted = record.missed.get(&member.identity).copied();
        if let Some(counted) = counted
            && presence(world, record, name, member) == Presence::Serves
        {
            returned.push((name, counted));
            continue;
        }
        let since = world.uncounted.get(&member.identity).copied().unwrap_or_default();
        missed.extend(more(kept, hints, counted, since).map(|missed| (member.identity.clone(), missed)));
    }
    if missed == record.missed {
        return Ok(None);
    }
    let back = record.members.values().find_map(|member| {
        let before = record.missed.get(&member.identity)?;
        (!missed.contains_key(&member.identity)).then_some((&member.identity, before))
    });
    let longest = missed.iter().max_by_key(|(_, missed)| missed.time);
    let name_of = |identity: &DatabaseIdentity| {
        let found = record.members.iter().find(|(_, member)| member.identity == *identity);
        found.map_or_else(|| identity.to_string(), |(name, _)| name.to_string())
    };
    let fact = match (back, longest) {
        (Some((identity, before)), _) if before.too_long => format!(
            "{} is serving on old data after at least {} of downtime: rows deleted during that time may reappear",
            name_of(identity),
            for_people(before)
        ),
        (Some((identity, before)), _) if hints.is_some() => {
            format!("{} is serving again after at least {} of downtime", name_of(identity), for_people(before))
        }
        (Some((identity, before)), _) => format!(
            "{} is serving again after at least {} of downtime: run {} on it before {} has passed",
            name_of(identity),
            for_people(before),
            world.wording().repair,
            world.wording().tombstone_lifetime
        ),
        (None, Some((identity, missed))) => {
            format!("{} has been down for {}", name_of(identity), for_people(missed))
        }
        (None, None) => "clearing the recorded downtime of a former member".to_owned(),
    };
    let change = |record: &mut ClusterState| {
        record.missed = missed;
        for (name, counted) in returned {
            repair_if_needed(world, record, name, counted);
        }
    };
    cx.write(plan.clone(), change, Rule::TombstonesGone, fact).map(Some)
}

/// How long that was, in whole seconds.
pub(crate) fn for_people(missed: &Missed) -> FormattedDuration {
    format_duration(Duration::from_secs(Duration::from(missed.time).as_secs()))
}

/// What is to be written of an absence after what is written, with so much more of it.
fn more(kept: Option<Duration>, hints: Option<Duration>, counted: Option<Missed>, since: Duration) -> Option<Missed> {
    let before = counted.unwrap_or_default();
    if before.too_long {
        return counted;
    }
    let Some(kept) = kept else { return counted };
    let step = kept / STEPS;
    let hint_step = hints.filter(|window| !has_outlived_hints(*window, before)).map(|window| window / HINT_STEPS);
    if since < step.min(hint_step.unwrap_or(step)).max(Duration::from_secs(1)) {
        return counted;
    }
    let time = Duration::from(before.time).saturating_add(since);
    Some(Missed { time: time.into(), too_long: time >= step * TOO_MANY })
}
