//! What a pilot does about its own sick volume.
//!
//! It needs no coordinator and no vote, which it might be unable to persist. It only gives up its own role or kills its own server,
//! and the database survives both as it survives a crash. So a wrong decision costs availability, and never a durable commit.

use crate::policy::health::{FailoverMode, HealthPolicy};
use derive_more::Display;
use protocol::health::{CommitState, MemberHealth, VolumeCondition};
use protocol::id::PilotName;
use std::time::Duration;

/// How long a hand-over gets on a full volume.
const URGENT_HAND_OVER: Duration = Duration::from_secs(3);
/// How long it gets on a slow volume.
const SLOW_HAND_OVER: Duration = Duration::from_secs(20);
/// A peer must flush this many times faster to be better than a slow volume.
const MUCH_FASTER: u32 = 4;

/// The member whose pilot decides.
#[derive(Debug, Clone)]
pub struct SickMember<'a> {
    /// Its own report.
    pub health: &'a MemberHealth,
    /// Whether it is the primary, as far as is known.
    pub is_primary: bool,
    /// Whether it votes in the database's elections.
    pub is_voter: bool,
    /// Whether a write waits for every copy of its data, and not only for a majority.
    pub every_write_waits: bool,
    /// Whether the others have all of its replicated data.
    pub is_dispensable: bool,
    /// Whether it holds data that has no other copy, as the user may have chosen.
    pub has_only_copy: bool,
    /// Whether it has a role that no serving peer has.
    pub has_sole_role: bool,
    /// Whether its device completes enough work to explain slow flushes.
    pub is_busy: bool,
    /// Whether its last check for commits has failed or is late.
    pub commits_are_overdue: bool,
    /// Whether the others stayed stalled after an earlier process on this volume was killed.
    pub kill_did_not_help: bool,
    /// The time since it first tried to hand over because of this volume.
    pub handing_over_for: Option<Duration>,
}

/// Another member of the cluster.
#[derive(Debug, Clone)]
pub struct Peer<'a> {
    /// Its pod.
    pub name: &'a PilotName,
    /// Its report. `None` if its pilot is unreachable, or has sent none yet.
    pub health: Option<&'a MemberHealth>,
    /// Whether its server serves, and is not about to stop.
    pub is_serving: bool,
    /// False only if it is known not to vote.
    pub is_voter: bool,
    /// Whether it is a secondary that had caught up a moment ago.
    pub is_caught_up: bool,
    /// Whether another successor is better, for example because a hand-over to this one has failed.
    pub is_last_resort: bool,
}

/// What to do.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
pub enum Response {
    /// Only report.
    #[display("its pilot leaves the server running, because {_0}")]
    Report(Obstacle),
    /// Make this member the primary.
    #[display("its pilot is handing the primary role to {_0}")]
    HandOver(PilotName),
    /// Kill the server, so that the others go on without it.
    #[display("its pilot kills the server, so that the other members go on without it")]
    Stop,
}

/// Why a pilot only reports its sick volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub enum Obstacle {
    /// The member is not the primary, and the others commit.
    #[display("it does not hold up the other members")]
    NotInTheWay,
    /// The policy forbids acting.
    #[display("the policy's `health.failover` is manual")]
    Manual,
    /// The load explains the slow flushes.
    #[display("the disk is under heavy load, which would only move to another member")]
    Busy,
    /// The role has moved recently.
    #[display("the pilots have already acted on an unhealthy volume within `health.cooldown`")]
    Cooldown,
    /// The others could not commit without this member, or would be no better.
    #[display("the members that serve on better volumes are no majority")]
    NoHealthyMajority,
    /// No healthy member has the primary's recent writes.
    #[display("no member on a better volume has caught up")]
    NoSuccessor,
    /// The member may have the only copy of some data.
    #[display("the other members may not have all of its data")]
    Indispensable,
    /// The member has a role that no other has.
    #[display("no other serving member has all of its roles")]
    SoleRole,
}

/// Decides for a running member whose volume is sick. `peers` are all other members, reachable or not.
pub fn respond(own: &SickMember<'_>, peers: &[Peer<'_>], policy: &HealthPolicy) -> Response {
    let better: Vec<&Peer<'_>> = peers.iter().filter(|peer| is_better(peer, own, policy)).collect();
    if let Some(obstacle) = obstacle(own, peers, &better, policy) {
        return Response::Report(obstacle);
    }
    if !own.is_primary {
        return Response::Stop;
    }
    let candidates = better.iter().filter(|peer| peer.is_voter && peer.is_caught_up);
    let Some(successor) = candidates.min_by_key(|peer| (peer.is_last_resort, peer.name.ordinal())) else {
        return Response::Report(Obstacle::NoSuccessor);
    };
    if must_stop(own) { Response::Stop } else { Response::HandOver(successor.name.clone()) }
}

fn obstacle(own: &SickMember<'_>, peers: &[Peer<'_>], better: &[&Peer<'_>], policy: &HealthPolicy) -> Option<Obstacle> {
    let voters = peers.iter().filter(|peer| peer.is_voter).count() + usize::from(own.is_voter);
    if better.iter().filter(|peer| peer.is_voter).count() * 2 <= voters {
        return Some(Obstacle::NoHealthyMajority);
    }
    if !is_in_the_way(own, better) {
        return Some(Obstacle::NotInTheWay);
    }
    if policy.failover == FailoverMode::Manual {
        return Some(Obstacle::Manual);
    }
    if !own.is_dispensable {
        return Some(Obstacle::Indispensable);
    }
    if own.health.volume != VolumeCondition::Slow {
        return None;
    }
    if own.has_only_copy {
        return Some(Obstacle::Indispensable);
    }
    if own.has_sole_role {
        return Some(Obstacle::SoleRole);
    }
    if own.is_busy && !(own.is_primary && own.health.commits == CommitState::Stalled) {
        return Some(Obstacle::Busy);
    }
    let mut reports = peers.iter().filter_map(|peer| peer.health).chain([own.health]);
    let is_new_move = (own.is_primary || own.every_write_waits) && own.handing_over_for.is_none();
    (is_new_move && reports.any(|health| health.resigned.is_some())).then_some(Obstacle::Cooldown)
}

/// Whether the member's volume holds up clients' writes.
fn is_in_the_way(own: &SickMember<'_>, better: &[&Peer<'_>]) -> bool {
    let any_peer = |state| better.iter().filter_map(|peer| peer.health).any(|health| health.commits == state);
    if own.is_primary {
        return true;
    }
    if own.every_write_waits && own.health.volume == VolumeCondition::Full {
        // Such a database moves its data off a full member, which must run for that.
        return false;
    }
    if own.every_write_waits && matches!(own.health.volume, VolumeCondition::Slow | VolumeCondition::Hung) {
        return own.health.commits != CommitState::Unknown
            || any_peer(CommitState::Ok)
            || any_peer(CommitState::Stalled);
    }
    any_peer(CommitState::Stalled) && !own.kill_did_not_help
}

/// Whether this peer serves on a much better volume.
fn is_better(peer: &Peer<'_>, own: &SickMember<'_>, policy: &HealthPolicy) -> bool {
    let Some(health) = peer.health else { return false };
    if !peer.is_serving || !matches!(health.volume, VolumeCondition::Ok | VolumeCondition::Slow) {
        return false;
    }
    // A fault of shared storage shows in a peer's latency some seconds before it changes the peer's condition.
    let latency = |health: &MemberHealth| Duration::from_millis(health.flush_millis.unwrap_or(0));
    let is_responsive = latency(health) < policy.hung_after / 2;
    match own.health.volume {
        VolumeCondition::Slow => {
            let is_faster = latency(health) <= latency(own.health).max(policy.slow_flush) / MUCH_FASTER;
            health.volume == VolumeCondition::Ok && is_faster && !health.nearly_full
        }
        VolumeCondition::Full => is_responsive && !health.nearly_full,
        VolumeCondition::Hung | VolumeCondition::ReadOnly | VolumeCondition::Failing => is_responsive,
        VolumeCondition::Ok | VolumeCondition::Unknown => false,
    }
}

/// Whether a primary cannot hand over, or has tried for long enough.
fn must_stop(own: &SickMember<'_>) -> bool {
    let has_tried_for = |time: Duration| own.handing_over_for.is_some_and(|tried| tried >= time);
    match own.health.volume {
        // A hand-over could stop halfway, with a new primary that waits for this member.
        VolumeCondition::Hung | VolumeCondition::ReadOnly | VolumeCondition::Failing => true,
        VolumeCondition::Full => own.commits_are_overdue && has_tried_for(URGENT_HAND_OVER),
        VolumeCondition::Slow => !own.is_busy && has_tried_for(SLOW_HAND_OVER),
        VolumeCondition::Ok | VolumeCondition::Unknown => false,
    }
}

#[cfg(test)]
mod tests;
