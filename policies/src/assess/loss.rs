//! Which members have lost their data, and what that means for the mesh's majority.

use crate::plan::record::DATA_LOST;
use crate::world::traits::Replacement;
use crate::world::{ClaimFacts, ObservedState};
use protocol::database::VolumeState;
use protocol::id::{PilotName, Voter};
use protocol::record::{ClusterState, MemberRecord, Missed};
use std::collections::BTreeSet;

/// A member whose data is lost.
#[derive(Clone, Copy)]
pub(crate) struct Lost<'a> {
    pub(crate) name: &'a PilotName,
    pub(crate) member: &'a MemberRecord,
    /// What its pod has now, with nothing on it, or nothing that it may be started on.
    pub(crate) claim: &'a ClaimFacts,
    /// Its data is there, and it was away for longer than the others keep tombstones.
    pub(crate) outlived: Option<Missed>,
}

impl Lost<'_> {
    /// Its old claim is gone, and with it whoever could have promised anything there.
    pub(crate) fn takes_its_voice_along(&self) -> bool {
        self.claim.object.uid != self.member.claim
    }
}

/// What is known of a member's data.
pub(crate) enum Loss<'a> {
    /// Nothing says that it is lost.
    None,
    /// It lies on another claim than the pod has, or is not there, and more is to be known first.
    Unknown(String),
    /// The pilot on this claim finds nothing there, or nothing that it may be started on.
    Lost(Lost<'a>),
}

pub(crate) fn loss<'a>(
    world: &'a ObservedState,
    record: &ClusterState,
    name: &'a PilotName,
    member: &'a MemberRecord,
) -> Loss<'a> {
    let Some(claim) = world.claims.get(name).filter(|claim| !claim.terminating) else {
        return Loss::None;
    };
    let other = claim.object.uid != member.claim;
    let report = world.live_report(name).filter(|r| r.about.claim.as_ref() == Some(&claim.object.uid));
    let ends = world.pods.get(name).is_none_or(|pod| pod.terminating);
    // A stale member still runs, but its data is of no use to the others.
    if report.is_some() && !other && !ends && record.stale.contains(&member.identity) {
        return Loss::Lost(Lost { name, member, claim, outlived: None });
    }
    let found = report.filter(|r| r.database.wants_start && !ends).and_then(|r| r.database.volume.as_ref());
    match found {
        Some(VolumeState::Empty) => Loss::Lost(Lost { name, member, claim, outlived: None }),
        // That of who was replaced turned up again, in the place of what its replacement wrote.
        Some(VolumeState::Holds(found)) if record.retired.contains_key(found) => {
            Loss::Lost(Lost { name, member, claim, outlived: None })
        }
        Some(VolumeState::Holds(found)) if !other && *found == member.identity => {
            let outlived = record.missed_too_much(found);
            outlived.map_or(Loss::None, |_| Loss::Lost(Lost { name, member, claim, outlived }))
        }
        Some(VolumeState::Holds(_) | VolumeState::HoldsUnknown | VolumeState::Begun(_) | VolumeState::Unreadable)
        | None
            if other =>
        {
            Loss::Unknown(format!(
                "its PVC is not the one that held host ID {}, and the content of the new one is unknown",
                member.identity
            ))
        }
        Some(VolumeState::Holds(_) | VolumeState::HoldsUnknown | VolumeState::Begun(_) | VolumeState::Unreadable)
        | None => Loss::None,
    }
}

pub(crate) fn all_lost<'a>(world: &'a ObservedState, record: &'a ClusterState) -> impl Iterator<Item = Lost<'a>> {
    wanted(world, record).filter_map(|(name, member)| match loss(world, record, name, member) {
        Loss::Lost(lost) => Some(lost),
        Loss::None | Loss::Unknown(_) => None,
    })
}

/// A member that is not started before a person has decided about its data: what waits for all to serve would wait for ever, and gives
/// way where nothing has begun.
pub(crate) fn undecided(world: &ObservedState, record: &ClusterState) -> Option<String> {
    if let Some(dead) = super::spares::awaits_takeover(world, record) {
        return Some(format!("{} is down, and its spare takes over first", dead.name));
    }
    let lost = all_lost(world, record).next()?;
    if world.traits.replacement == Replacement::RemoveThenAdd {
        return Some(format!("{} has lost its data and must be replaced first", lost.name));
    }
    Some(format!("{} needs manual intervention (condition {DATA_LOST}): run `pilot approve` for details", lost.name))
}

/// All of them.
pub(crate) fn all_lost_names<'a>(world: &'a ObservedState, record: &'a ClusterState) -> BTreeSet<&'a PilotName> {
    all_lost(world, record).map(|lost| lost.name).collect()
}

/// The members that the size asks for, by their ordinals: a thousand of them are looked through in every decision.
pub(crate) fn wanted<'a>(
    world: &ObservedState,
    record: &'a ClusterState,
) -> impl Iterator<Item = (&'a PilotName, &'a MemberRecord)> {
    record.members.iter().filter(move |(name, _)| world.declares(name))
}

pub(crate) fn names(lost: &[Lost<'_>], between: &str) -> String {
    lost.iter().map(|lost| lost.name.as_str()).collect::<Vec<_>>().join(between)
}

pub(crate) fn left_to_decide<'a>(record: &'a ClusterState, lost: &[Lost<'_>]) -> impl Iterator<Item = &'a Voter> {
    record.roster.iter().filter(|voter| !lost.iter().any(|l| l.name == &voter.name && l.takes_its_voice_along()))
}

/// Whether those that have not gone with their volumes are a majority.
pub(crate) fn can_decide(record: &ClusterState, lost: &[Lost<'_>]) -> bool {
    left_to_decide(record, lost).count() * 2 > record.roster.len()
}
