//! What lies on the claim of who joins: nothing, data that nobody needs any more and that is moved aside, or data that stays.

use super::Joining;
use crate::assess::peers::line_of;
use crate::assess::upgrade;
use crate::guard::Blocked;
use crate::plan::Rule;
use crate::world::ObservedState;
use protocol::command::OldData;
use protocol::database::{RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, Uid, Voter};
use protocol::record::ClusterState;
use protocol::report::Report;
use std::collections::BTreeSet;

/// What of who asks to join has to be moved aside before it begins, or why it may not.
///
/// # Errors
///
/// Data that may be needed lies there, or nobody has looked yet.
pub(super) fn of_who_asks(
    world: &ObservedState,
    record: &ClusterState,
    report: &Report,
    claim: &Uid,
) -> Result<Option<OldData>, Blocked> {
    let refused = |why: &str| Err(Blocked::refuse(Rule::UnknownDataStays, why));
    match &report.database.volume {
        Some(VolumeState::Empty) => Ok(None),
        Some(VolumeState::Holds(identity)) if record.retired.contains_key(identity) => {
            Ok(Some(OldData::Of(identity.clone())))
        }
        // Begun under an operation of this cluster that was given up before it was a member: nothing is lost with it.
        Some(VolumeState::Holds(identity)) if never_was_a_member(world, record, report, identity) => {
            Ok(Some(OldData::Of(identity.clone())))
        }
        // Likewise, and its identity is not known. Who in the ring is nobody's stops every join.
        Some(VolumeState::Begun(operation)) if is_of_no_member(record, report, claim) => {
            Ok(Some(OldData::BegunUnder(operation.clone())))
        }
        // The join itself moves aside what its pilot cannot name, see `of_a_joiner`.
        Some(VolumeState::HoldsUnknown) if is_of_no_member(record, report, claim) => Ok(None),
        Some(VolumeState::Holds(identity)) => refused(&format!(
            "its volume holds the data of host ID {identity}, which is neither this member's nor decommissioned: the data is left untouched"
        )),
        Some(VolumeState::HoldsUnknown | VolumeState::Begun(_)) => {
            refused("its volume holds data with an unknown host ID: the data is left untouched")
        }
        Some(VolumeState::Unreadable) | None => {
            Err(Blocked::defer(Rule::UnknownHolds, "its pilot has not read its volume yet"))
        }
    }
}

/// What of who joins has to be moved aside before it starts.
///
/// Nobody unknown was in the ring when the join began. Who owns data there now, one of the `strange`, may be what lies here, whatever its
/// pilot tells that lies here: its memory may be gone, or an older copy.
///
/// # Errors
///
/// What lies there may be a member's.
pub(super) fn of_a_joiner(
    world: &ObservedState,
    record: &ClusterState,
    joining: Joining<'_>,
    report: &Report,
    mut strange: BTreeSet<(DatabaseIdentity, RingStatus)>,
) -> Result<Option<OldData>, String> {
    strange.retain(|(identity, _)| !is_elsewhere(world, joining.joiner, identity));
    let told = if let Some(VolumeState::Holds(found)) = &report.database.volume { Some(found) } else { None };
    let may_be_anothers = strange.iter().any(|(identity, status)| status.is_of_a_member() && Some(identity) != told);
    match &report.database.volume {
        // Its pilot has lost its memory. When the intent was written nothing lay on this claim but what was no member's, so this is
        // that, or what the join itself began; and as nobody unknown is in the ring, nothing depends on it.
        Some(VolumeState::HoldsUnknown) if strange.is_empty() => {
            Ok(Some(OldData::BegunUnder(joining.operation.clone())))
        }
        // Likewise where an older copy of its memory was put back, which names somebody from before.
        Some(VolumeState::Holds(identity))
            if strange.is_empty()
                && (record.retired.contains_key(identity) || never_was_a_member(world, record, report, identity)) =>
        {
            Ok(Some(OldData::Of(identity.clone())))
        }
        Some(VolumeState::Holds(found)) if may_be_anothers => Err(format!(
            "its pilot reports data of host ID {found}, but a different unrecorded host ID owns data in the cluster"
        )),
        // It may have been that one until it lost its disk, and is still seen up: once it is seen down it is a member that is replaced.
        Some(VolumeState::Empty) if may_be_anothers => Err(
            "its volume is empty, and an unrecorded host ID that may have been this member owns data in the cluster"
                .to_owned(),
        ),
        // What it began is nothing that its present version can go on with.
        Some(VolumeState::Begun(operation))
            if strange.is_empty() && upgrade::refused(world, &joining.joiner.name).is_some() =>
        {
            Ok(Some(OldData::BegunUnder(operation.clone())))
        }
        Some(VolumeState::Begun(operation)) if operation != joining.operation && may_be_anothers => Err(format!(
            "its pilot reports data from operation {operation}, and an unrecorded host ID owns data in the cluster"
        )),
        Some(VolumeState::HoldsUnknown) => {
            Err("its volume holds data with an unknown host ID, and the cluster contains an unrecorded host ID"
                .to_owned())
        }
        Some(VolumeState::Empty | VolumeState::Holds(_) | VolumeState::Begun(_) | VolumeState::Unreadable) | None => {
            Ok(joining.move_aside.cloned())
        }
    }
}

/// Another pilot has this identity's data, or runs it: it is not what lies on the joiner's claim.
fn is_elsewhere(world: &ObservedState, joiner: &Voter, identity: &DatabaseIdentity) -> bool {
    let has = |report: &Report| {
        report.database.identity.as_ref() == Some(identity)
            || matches!(&report.database.volume, Some(VolumeState::Holds(found)) if found == identity)
    };
    world.pods.keys().filter(|name| **name != joiner.name).any(|name| world.live_report(name).is_some_and(has))
}

/// Data of this very cluster whose identity is no member's under any name, and which no member sees in the ring. That
/// all members are asked is certain only together with the check that all of them serve, before the join begins.
fn never_was_a_member(
    world: &ObservedState,
    record: &ClusterState,
    report: &Report,
    identity: &DatabaseIdentity,
) -> bool {
    report.about.cluster.as_ref() == Some(&record.cluster)
        && !record.members.values().any(|m| m.identity == *identity)
        && record.members.keys().all(|member| {
            world
                .live_report(member)
                .and_then(|r| r.ring.as_ref())
                .is_some_and(|ring| line_of(ring, identity).is_none())
        })
}

/// Whether what lies on this claim is this cluster's and no member's, although nobody can say whose it was: its join was given up, or
/// its member has left. Where the pilot has lost all of its memory, only that either happened on this very claim tells whose cluster
/// that was. (Simulator, seed 204 with two hours of faults)
fn is_of_no_member(record: &ClusterState, report: &Report, claim: &Uid) -> bool {
    let mut here = record.retired.values().map(|retired| &retired.claim).chain(record.abandoned.values());
    let ours = match &report.about.cluster {
        Some(cluster) => *cluster == record.cluster,
        None => here.any(|known| known == claim),
    };
    ours && !record.members.values().any(|m| m.claim == *claim)
}
