//! What the members' databases say of each other. A member is never asked about itself.

use super::loss;
use crate::world::ObservedState;
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::{ClusterState, Operation};
use protocol::report::Report;
use std::collections::BTreeSet;

/// How many members a message quotes by name.
const MOST_NAMED: usize = 5;

/// What peers say of one identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PeersSay {
    /// A majority of the members that can say something was asked, and all of them say: a full member, and up.
    Normal,
    /// A majority of the remaining members was asked, and all of them say: gone for good.
    Gone,
    /// Anything else: too few answers, or different ones; what was heard.
    Unsettled(String),
}

/// What a ring says of one identity. Rings are in order of identity: a thousand of them with a thousand lines each are
/// asked in every decision of a cluster of that size.
pub fn line_of<'a>(ring: &'a [RingMember], identity: &DatabaseIdentity) -> Option<&'a RingMember> {
    let at = ring.binary_search_by(|line| line.identity.cmp(identity)).ok()?;
    ring.get(at)
}

/// The rings of live current members, other than the one it is about.
pub(crate) fn rings<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
    except: &'a PilotName,
) -> impl Iterator<Item = (&'a PilotName, &'a [RingMember])> {
    record.members.keys().filter(move |n| *n != except).filter_map(|name| {
        let report = world.live_report(name)?;
        Some((name, report.ring.as_deref()?))
    })
}

/// What the members other than `name` say of `identity`.
pub(crate) fn peers_say(
    world: &ObservedState,
    record: &ClusterState,
    name: &PilotName,
    identity: &DatabaseIdentity,
) -> PeersSay {
    let others: Vec<&PilotName> = record.members.keys().filter(|n| *n != name).collect();
    let mut normal = 0usize;
    let mut gone = 0usize;
    let mut asked = 0usize;
    let mut heard: BTreeSet<String> = BTreeSet::new();
    for (peer, ring) in rings(world, record, name) {
        asked += 1;
        match line_of(ring, identity) {
            Some(line) => match (line.status, line.up) {
                (RingStatus::Normal, Some(true)) => normal += 1,
                (RingStatus::Left, _) => gone += 1,
                (
                    RingStatus::Normal
                    | RingStatus::Joining
                    | RingStatus::Leaving
                    | RingStatus::Shutdown
                    | RingStatus::Unknown,
                    up,
                ) => {
                    let up = match up {
                        Some(true) => "up",
                        Some(false) => "down",
                        None => "not known to be up",
                    };
                    heard.insert(format!("{peer} sees it {} and {up}", word(line.status)));
                }
            },
            None if knows_the_others(ring, record, name) => gone += 1,
            None => {
                heard.insert(format!("{peer} does not see all members yet"));
            }
        }
    }
    if normal > 0 && normal == asked {
        let lost = loss::all_lost_names(world, record);
        let mute = others.iter().filter(|name| is_mute(world, &lost, name)).count();
        if asked * 2 > others.len() - mute {
            return PeersSay::Normal;
        }
    }
    let majority = others.len() / 2 + 1;
    if asked < majority {
        return PeersSay::Unsettled(format!(
            "{asked} of {} other members have reported their view of the cluster, {majority} are required",
            others.len()
        ));
    }
    if gone == asked {
        PeersSay::Gone
    } else {
        let unnamed = heard.len().saturating_sub(MOST_NAMED);
        let mut heard: BTreeSet<String> = heard.into_iter().take(MOST_NAMED).collect();
        if normal > 0 {
            let see = if normal == 1 { "member sees" } else { "see" };
            heard.insert(format!("{normal} {see} it normal and up"));
        }
        if gone > 0 {
            heard.insert(format!("{gone} of the members do not see it"));
        }
        let rest = (unnamed > 0).then(|| format!("and {unnamed} more have not confirmed it"));
        PeersSay::Unsettled(heard.into_iter().chain(rest).collect::<Vec<_>>().join(", "))
    }
}

/// A member that no size asks for any more and whose pod is gone: its leave is unfinished.
pub(crate) fn without_pod_beyond_the_size(world: &ObservedState, name: &PilotName) -> bool {
    !world.pods.contains_key(name) && world.is_beyond(name)
}

/// Whether some member sees this identity as a full member, up or down, and none of more than half ([`most_have_told`]) sees it
/// otherwise. Who does not see it at all may never hear of it: where no quorum is left, the others' list of members stands still.
pub(crate) fn peers_see_it_own_data(
    world: &ObservedState,
    record: &ClusterState,
    identity: &DatabaseIdentity,
    lost: &BTreeSet<&PilotName>,
) -> bool {
    let owns = |line: &RingMember| matches!(line.status, RingStatus::Normal | RingStatus::Shutdown);
    let rings = record.members.keys().filter_map(|name| world.live_report(name)?.ring.as_deref());
    let mut seen = rings.filter_map(|ring| line_of(ring, identity)).peekable();
    seen.peek().is_some() && seen.all(owns) && most_have_told(world, record, lost)
}

/// Whether some other member could be asked, and all who could see this one so.
pub(crate) fn all_see(
    world: &ObservedState,
    record: &ClusterState,
    name: &PilotName,
    identity: &DatabaseIdentity,
    so: impl Fn(&RingMember) -> bool,
) -> bool {
    let mut seen = rings(world, record, name).map(|(_, ring)| line_of(ring, identity).is_some_and(&so)).peekable();
    seen.peek().is_some() && seen.all(|so| so)
}

/// A ring that misses others too has only just been started: that it misses one says nothing of that one.
fn knows_the_others(ring: &[RingMember], record: &ClusterState, except: &PilotName) -> bool {
    record
        .members
        .iter()
        .filter(|(name, _)| *name != except)
        .all(|(_, member)| line_of(ring, &member.identity).is_some())
}

/// Whoever has lost its data, or whose pod was scaled away, says something again only when it has been replaced, or leaves: no join lets
/// that begin, so it is not waited for.
fn is_mute(world: &ObservedState, lost: &BTreeSet<&PilotName>, name: &PilotName) -> bool {
    lost.contains(name) || without_pod_beyond_the_size(world, name)
}

/// Whether more than half of the members that are not mute have told their ring: that none of them sees somebody says something only then.
pub(crate) fn most_have_told(world: &ObservedState, record: &ClusterState, lost: &BTreeSet<&PilotName>) -> bool {
    let told = |name: &&PilotName| world.live_report(name).is_some_and(|report| report.ring.is_some());
    let mute = record.members.keys().filter(|name| is_mute(world, lost, name)).count();
    let told = record.members.keys().filter(told).count();
    told * 2 > record.members.len() - mute
}

/// Why it is not certain that all members have one schema; `None` where it is.
pub(crate) fn schema_unsettled(
    world: &ObservedState,
    record: &ClusterState,
    left_out: Option<&PilotName>,
) -> Option<String> {
    record.members.keys().filter(|n| Some(*n) != left_out).find_map(|name| {
        match world.live_report(name).and_then(|r| r.database.schema_agreed) {
            Some(true) => None,
            Some(false) => Some(format!("{name} sees more than one schema version")),
            None => Some(format!("{name} has not reported its schema version")),
        }
    })
}

/// The highest replication factor that any live member knows; `None` where none knows.
///
/// It tells how many members the schema needs. `Replicas` counts the copies that exist.
pub(crate) fn replication(world: &ObservedState, record: &ClusterState) -> Option<u32> {
    record.members.keys().filter_map(|name| world.live_report(name)?.database.replication).max()
}

pub(crate) fn word(status: RingStatus) -> &'static str {
    match status {
        RingStatus::Joining => "joining",
        RingStatus::Normal => "normal",
        RingStatus::Leaving => "leaving",
        RingStatus::Left => "left",
        RingStatus::Shutdown => "stopped",
        RingStatus::Unknown => "in an unknown state",
    }
}

/// A phase for people.
pub fn phase_word(phase: DatabasePhase) -> &'static str {
    match phase {
        DatabasePhase::Unknown => "in an unknown state",
        DatabasePhase::Held => "waiting to start",
        DatabasePhase::Starting => "starting",
        DatabasePhase::Joining => "joining",
        DatabasePhase::Serving => "serving",
        DatabasePhase::Leaving => "leaving",
        DatabasePhase::Left => "decommissioned",
        DatabasePhase::Draining => "draining",
        DatabasePhase::Unresponsive => "unresponsive",
        DatabasePhase::Restarting => "restarting",
        DatabasePhase::CrashLooping => "in a crash loop",
        DatabasePhase::Stopped => "stopped",
        DatabasePhase::JoinFailed => "stuck after a failed bootstrap",
    }
}

/// Whether the member's launcher has accepted this decommission. It then retries on its own, whatever its pilot remembers.
pub(crate) fn is_asked_to_leave(report: &Report, intent: &Operation) -> bool {
    report.database.leave.as_ref().is_some_and(|(operation, _)| *operation == intent.operation)
}
