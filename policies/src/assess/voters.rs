//! Queries for a database that serves while a majority of its voters does. For any other, none of them objects.

use super::loss::Lost;
use super::peers::{line_of, rings};
use super::spares;
use crate::world::ObservedState;
use crate::world::traits::Quorum;
use protocol::database::{RingMember, RingStatus};
use protocol::id::OperationPurpose;
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::spares::vacancies;
use protocol::record::{ClusterState, Retirement};
use std::collections::BTreeSet;

fn applies(world: &ObservedState) -> bool {
    world.traits.quorum == Quorum::Voters
}

/// Whether this member's volume is not lost, and yet has nothing to vote with or to recover from.
pub(crate) fn lacks_data(world: &ObservedState, name: &PilotName) -> bool {
    world.admin(name).is_some_and(|report| world.database_rules().lacks_data(report))
}

/// Whether half of the voters or more are among these members, or lack data. A survivor may report a leader for some seconds after that.
pub(crate) fn majority_is_lost(world: &ObservedState, lost: &[Lost<'_>]) -> bool {
    if !applies(world) {
        return false;
    }
    // A group forgets the members that are gone, and whatever group runs has all data.
    if world.traits.regroups {
        return world.available().is_none();
    }
    let Some(facts) = &world.record else { return false };
    let voters = world.database_rules().voters(world, &facts.record);
    let is_gone = |voter: &PilotName| lost.iter().any(|lost| lost.name == voter) || lacks_data(world, voter);
    let gone = voters.iter().filter(|voter| is_gone(voter)).count();
    // A retired member counts as a lost voter until the database has removed it.
    let rings = facts.record.members.keys().filter_map(|name| world.live_report(name)?.ring.as_deref());
    let is_retired =
        |line: &&RingMember| line.status.is_of_a_member() && facts.record.retired.contains_key(&line.identity);
    let retired: BTreeSet<&DatabaseIdentity> = rings.flatten().filter(is_retired).map(|line| &line.identity).collect();
    (gone + retired.len()) * 2 >= voters.len() + retired.len()
}

/// Why joins and restarts wait: the database still lists a retired member. Its vote is missing, and an empty member could get it.
pub(crate) fn retired_member_is_listed(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let (name, identity) = listed_retired_member(world, record)?;
    Some(format!("waiting until {name} no longer lists the retired member {identity}"))
}

/// A member whose database still lists a retired one, and that one's identity.
pub(crate) fn listed_retired_member<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
) -> Option<(&'a PilotName, &'a DatabaseIdentity)> {
    if spares::take_over(world) {
        return replaced_member_in_ring(world, record);
    }
    // Other databases drop a member when it is decommissioned, or when its replacement takes its place.
    let must_be_removed =
        |retirement: &Retirement| applies(world) || retirement.operation.purpose() == OperationPurpose::Retire;
    if !record.retired.values().any(must_be_removed) {
        return None;
    }
    for name in record.members.keys() {
        let ring = world.live_report(name).and_then(|report| report.ring.as_deref()).unwrap_or_default();
        for line in ring {
            if line.status != RingStatus::Left && record.retired.get(&line.identity).is_some_and(must_be_removed) {
                return Some((name, &line.identity));
            }
        }
    }
    None
}

/// The same in a token ring. The takeover itself needs the retired member's tokens, and only waits for its server to stop.
fn replaced_member_in_ring<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
) -> Option<(&'a PilotName, &'a DatabaseIdentity)> {
    let taken_over = record.intent.as_ref().and_then(|intent| intent.kind.replaces());
    vacancies(record).into_iter().find_map(|(name, (identity, _))| {
        let is_in_the_way = |line: &RingMember| match taken_over {
            Some(taken_over) => taken_over == identity && line.up == Some(true),
            None => line.status != RingStatus::Left,
        };
        let (peer, _) =
            rings(world, record, name).find(|(_, ring)| line_of(ring, identity).is_some_and(is_in_the_way))?;
        Some((peer, identity))
    })
}

/// Why this member cannot leave: no other is known to vote and to hold data.
pub(crate) fn needs_member(world: &ObservedState, record: &ClusterState, leaver: &PilotName) -> Option<String> {
    let can_be_elected = |name| world.admin(name).is_some_and(|report| report.voter && !report.holds_no_data);
    if !applies(world) || record.members.keys().filter(|name| *name != leaver).any(can_be_elected) {
        return None;
    }
    Some(format!("no member besides {leaver} reports that it votes and holds data"))
}

/// Why a serving voter does not count towards the majority that must stay up while `restarted` is down.
pub(crate) fn why_not_counted(world: &ObservedState, voter: &PilotName, restarted: &PilotName) -> Option<String> {
    let lags = |name| world.admin(name).and_then(|report| report.lag).is_some_and(|lag| !lag.caught_up);
    if !world.admin(voter).is_some_and(|report| report.voter) {
        return Some(format!("it is unknown whether {voter} votes"));
    }
    if world.admin(voter).is_some_and(|report| report.busy) {
        return Some(format!("{voter} is busy with maintenance"));
    }
    // A member that lags acknowledges no write in time, so its own restart takes nothing away, and may be what it needs.
    if lags(voter) && !lags(restarted) {
        return Some(format!("{voter} has not caught up"));
    }
    None
}
