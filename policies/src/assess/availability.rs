//! The eight meanings of "unavailable".
//!
//! They differ on purpose, mostly in how they treat a pilot that does not report. Do not merge them.
//!
//! | Predicate | Question | If the member's pilot is unreachable |
//! | --- | --- | --- |
//! | [`not_all_serving`] | May the membership change? | No. |
//! | [`away`] | Which members count against the disruption budget? | It counts. |
//! | [`returning`] | Which members are in the middle of a restart? | It is, if its pod is missing, terminating or pending. |
//! | [`is_quiet`] | Has a decommissioned member stopped streaming? | Only if it has no pod that ever ran. |
//! | [`is_broken`] | Can a pod be recreated regardless of the budget? | Only if nothing ever ran in it. |
//! | [`serves_nobody`] | Do a member and its peers agree that it is down? | No. |
//! | [`is_away`] | Is a pod unready whatever its pilot does? | No. |
//! | [`presence`] | Is a member missing deletes? | Its peers decide. |

use super::{loss, peers, upgrade};
use crate::assess::peers::{all_see, line_of, phase_word, rings, without_pod_beyond_the_size};
use crate::world::{ObservedState, PodFacts};
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::PilotName;
use protocol::record::{ClusterState, MemberRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Why not every member, but the one left out, serves and is seen up and normal by all others; `None` where all do.
pub(crate) fn not_all_serving(
    world: &ObservedState,
    record: &ClusterState,
    left_out: Option<&PilotName>,
) -> Option<String> {
    let counted = || record.members.iter().filter(|(n, _)| Some(*n) != left_out);
    for (name, _) in counted() {
        match world.live_report(name) {
            None => return Some(format!("the pilot of {name} is unreachable")),
            Some(report) if report.database.phase != DatabasePhase::Serving => {
                return Some(format!("{name} is {}", phase_word(report.database.phase)));
            }
            Some(report) => {
                let Some(ring) = &report.ring else {
                    return Some(format!("{name} has not reported its view of the cluster"));
                };
                for (other, member) in counted().filter(|(n, _)| *n != name) {
                    match line_of(ring, &member.identity) {
                        Some(l) if l.status == RingStatus::Normal && l.up == Some(true) => {}
                        Some(l) if l.status == RingStatus::Normal && l.up.is_none() => {
                            return Some(format!("{name} does not know yet whether {other} is up"));
                        }
                        Some(l) => {
                            let up = if l.up == Some(false) { ", down" } else { "" };
                            return Some(format!("{name} sees {other} {}{up}", peers::word(l.status)));
                        }
                        None => return Some(format!("{name} does not see {other}")),
                    }
                }
            }
        }
    }
    None
}

/// Members, but the one left out, that do not serve, or that one which serves does not see up; with the reason.
pub(crate) fn away(
    world: &ObservedState,
    record: &ClusterState,
    left_out: Option<&PilotName>,
) -> BTreeMap<PilotName, String> {
    let counted = || record.members.iter().filter(|(n, _)| Some(*n) != left_out);
    let mut away = BTreeMap::new();
    for (name, _) in counted() {
        let why = match world.live_report(name) {
            None => format!("the pilot of {name} is unreachable"),
            Some(report) if report.database.phase != DatabasePhase::Serving => {
                format!("{name} is {}", phase_word(report.database.phase))
            }
            Some(report) => match &report.ring {
                None => format!("{name} has not reported its view of the cluster"),
                Some(ring) => {
                    for (other, member) in counted().filter(|(n, _)| *n != name) {
                        let up = |l: &&RingMember| l.status == RingStatus::Normal && l.up == Some(true);
                        if line_of(ring, &member.identity).filter(up).is_none() {
                            away.entry(other.clone()).or_insert_with(|| format!("{name} does not see {other} up"));
                        }
                    }
                    continue;
                }
            },
        };
        away.insert(name.clone(), why);
    }
    // A member whose pod was just deleted still serves, but only until it is drained.
    for (name, _) in counted() {
        if world.pods.get(name).is_some_and(|pod| pod.terminating)
            || world.live_report(name).is_some_and(|report| report.database.terminating)
        {
            away.entry(name.clone()).or_insert_with(|| format!("the pod of {name} is terminating"));
        }
    }
    away
}

/// Whoever is away for longer waits for something else than its next start.
const COMES_BACK_WITHIN: Duration = Duration::from_secs(600);

/// Who is away for a moment, on the way through the end of a pod or a container to the next start. Who is held for a person is not.
pub(crate) fn returning<'a>(world: &ObservedState, record: &'a ClusterState) -> BTreeSet<&'a PilotName> {
    let lost = loss::all_lost_names(world, record);
    let stays = |name| lost.contains(name) || upgrade::refused(world, name).is_some();
    record.members.keys().filter(|name| returns(world, name) && !stays(name)).collect()
}

/// Whether the member has been down for longer than a restart takes.
pub(crate) fn is_away_for_long(world: &ObservedState, name: &PilotName) -> bool {
    let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return false };
    record.members.get(name).is_some_and(|member| {
        let since = world.uncounted.get(&member.identity).copied().unwrap_or_default();
        since > COMES_BACK_WITHIN || record.missed.contains_key(&member.identity)
    })
}

fn returns(world: &ObservedState, name: &PilotName) -> bool {
    if world.told_to_return.contains(name) {
        return true;
    }
    if is_away_for_long(world, name) {
        return false;
    }
    let Some(database) = world.live_report(name).map(|report| &report.database) else {
        return world.pods.get(name).is_none_or(|pod| pod.terminating || pod.pending);
    };
    match database.phase {
        // In a new pod the pilot is heard before there is a launcher.
        DatabasePhase::Unknown => database.pid.is_none(),
        DatabasePhase::Draining
        | DatabasePhase::Stopped
        | DatabasePhase::Held
        | DatabasePhase::Starting
        | DatabasePhase::Restarting => true,
        DatabasePhase::Joining
        | DatabasePhase::Serving
        | DatabasePhase::Leaving
        | DatabasePhase::Left
        | DatabasePhase::Unresponsive
        | DatabasePhase::CrashLooping
        | DatabasePhase::JoinFailed => false,
    }
}

/// Whether nothing of this member runs that could still hand over.
pub(crate) fn is_quiet(world: &ObservedState, name: &PilotName) -> bool {
    match world.live_report(name).map(|report| report.database.phase) {
        Some(phase) => phase.is_down() || phase == DatabasePhase::Left,
        None => world.pod_that_ran(name).is_none(),
    }
}

/// A database that has left refuses to start again: its launcher, which has not heard of that, tries and tries. One that starts
/// just now may come up as a member as well: it was killed while it announced that it had left.
pub(crate) fn will_not_come_up(phase: Option<DatabasePhase>) -> bool {
    matches!(phase, Some(DatabasePhase::Restarting | DatabasePhase::CrashLooping))
}

/// Nothing is lost with this pod: its database ends again and again or may not be started, nothing has ever run in it, or not all of
/// its containers have and its database does not serve. That is its pilot's word, and silence is none; that it starts a pilot also
/// says that has itself just begun, so there others have to say it, too.
pub(crate) fn is_broken(world: &ObservedState, name: &PilotName, pod: &PodFacts) -> bool {
    let seen_up = || {
        let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return false };
        let Some(member) = record.members.get(name) else { return false };
        rings(world, record, name)
            .any(|(_, ring)| line_of(ring, &member.identity).is_some_and(|line| line.up != Some(false)))
    };
    let says_so = || match world.live_report(name).map(|report| report.database.phase) {
        Some(DatabasePhase::Starting) => !seen_up(),
        Some(phase) => phase.runs_nothing(),
        None => false,
    };
    cannot_come_up(world, name) || pod.untouched || (pod.pending && says_so())
}

/// It crashes again and again, or is held because its version does not fit its data.
fn cannot_come_up(world: &ObservedState, name: &PilotName) -> bool {
    let phase = world.live_report(name).map(|r| r.database.phase);
    phase == Some(DatabasePhase::CrashLooping) || upgrade::refused(world, name).is_some()
}

/// Members that cannot come up in pods of the set's present template.
pub(crate) fn broken_on_the_present_template<'a>(
    world: &ObservedState,
    record: &'a ClusterState,
) -> Vec<&'a PilotName> {
    let crashes = |name: &&PilotName| {
        world.pods.get(*name).is_some_and(|pod| !world.is_outdated(pod)) && cannot_come_up(world, name)
    };
    record.members.keys().filter(crashes).collect()
}

/// By its own word and that of all others: nothing is lost when its pod ends.
pub(crate) fn serves_nobody(world: &ObservedState, record: &ClusterState, name: &PilotName) -> bool {
    if !says_it_is_down(world, name) {
        return false;
    }
    let known = || world.live_report(name)?.database.identity.as_ref();
    let Some(identity) = record.members.get(name).map(|member| &member.identity).or_else(known) else { return true };
    let others = || record.members.keys().filter(|other| *other != name);
    let mut rings = rings(world, record, name).peekable();
    if rings.peek().is_some() {
        return rings.all(|(_, ring)| line_of(ring, identity).is_none_or(|line| line.up == Some(false)));
    }
    // Where all hang nobody is left to say that of anybody. One is made anew then, and the others when it has come up: it may be
    // that all of them serve, and no pilot can ask its own.
    let lost = loss::all_lost_names(world, record);
    let is_made_anew = |other| world.pods.get(other).is_none_or(|pod| pod.terminating || !world.is_outdated(pod));
    let is_down = |other| {
        without_pod_beyond_the_size(world, other)
            || (says_it_is_down(world, other) && (lost.contains(other) || !is_made_anew(other)))
    };
    others().next().is_none() || (hangs(world, name) && others().all(is_down))
}

/// Its pilot's word: it has answered nobody for long.
pub(crate) fn hangs(world: &ObservedState, name: &PilotName) -> bool {
    world.live_report(name).is_some_and(|report| report.database.hangs)
}

/// Its pilot's word: it does not run, or has answered nobody for long.
fn says_it_is_down(world: &ObservedState, name: &PilotName) -> bool {
    match world.live_report(name).map(|report| report.database.phase) {
        Some(DatabasePhase::Unresponsive | DatabasePhase::Starting) => hangs(world, name),
        Some(
            DatabasePhase::Held
            | DatabasePhase::Stopped
            | DatabasePhase::Restarting
            | DatabasePhase::CrashLooping
            | DatabasePhase::JoinFailed,
        ) => true,
        Some(
            DatabasePhase::Unknown
            | DatabasePhase::Joining
            | DatabasePhase::Serving
            | DatabasePhase::Leaving
            | DatabasePhase::Left
            | DatabasePhase::Draining,
        )
        | None => false,
    }
}

/// Whether its database does not serve yet, or no more: its pod is not ready whatever its pilot does.
pub(crate) fn is_away(world: &ObservedState, name: &PilotName) -> bool {
    world.live_report(name).is_some_and(|report| match report.database.phase {
        DatabasePhase::Held
        | DatabasePhase::Stopped
        | DatabasePhase::Starting
        | DatabasePhase::Unresponsive
        | DatabasePhase::Restarting
        | DatabasePhase::CrashLooping
        | DatabasePhase::JoinFailed => true,
        // A member that joins or leaves moves its part.
        DatabasePhase::Unknown
        | DatabasePhase::Joining
        | DatabasePhase::Serving
        | DatabasePhase::Leaving
        | DatabasePhase::Left
        | DatabasePhase::Draining => false,
    })
}

/// Whether the others serve without a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// It serves.
    Serves,
    /// All who can be asked see it down.
    Away,
    /// That cannot be told now.
    Unsettled,
}

/// Whether the others serve without this member.
pub fn presence(world: &ObservedState, record: &ClusterState, name: &PilotName, member: &MemberRecord) -> Presence {
    let database = world.live_report(name).map(|report| &report.database);
    let is = |phase| database.is_some_and(|database| database.phase == phase && !database.hangs);
    if is(DatabasePhase::Starting) {
        // It was let start, and is about to serve.
        Presence::Unsettled
    } else if all_see(world, record, name, &member.identity, |line| line.up == Some(false)) {
        // Whatever it says itself: one that only its own pilot reaches hears of no deletion.
        Presence::Away
    } else if is(DatabasePhase::Serving) {
        Presence::Serves
    } else {
        Presence::Unsettled
    }
}
