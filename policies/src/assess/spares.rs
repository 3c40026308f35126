//! What holds up a spare, and whose tokens one is about to take over.

use super::activity::{Activity, Running};
use super::availability::not_all_serving;
use super::down::{self, Cause};
use super::loss::Lost;
use super::only_copies::OnlyCopies;
use super::replicas::{Replicas, SingleCopies};
use super::{upgrade, upgrade_pause};
use crate::world::{ObservedState, PodFacts};
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;
use std::collections::BTreeSet;

/// Whether a spare takes over the member's tokens. Otherwise it joins like any new member.
pub(crate) fn take_over(world: &ObservedState) -> bool {
    world.traits.spare_takes_over()
}

/// Whether a majority serves, but some data has no copy on it. A spare then restores the replicas of the rest, and
/// the member is not retired.
pub(crate) fn some_data_is_unavailable(world: &ObservedState, record: &ClusterState) -> bool {
    world.available() == Some(false)
        && world.database_rules().lacks_replicas(world)
        && down::majority_serves(world, record, None)
}

/// What holds up both a spare and a retirement, as the end of a sentence that starts with "while".
pub(crate) fn objection(world: &ObservedState, record: &ClusterState, name: &PilotName) -> Option<&'static str> {
    // A pilot that rejects a policy keeps its last one.
    let policies: BTreeSet<&String> =
        world.pods.keys().filter_map(|name| Some(&world.live_report(name)?.about.policy)).collect();
    let is_member = record.members.contains_key(name);
    if let Err(conflict) = Running::observed(world, record).admit(Activity::Spare) {
        Some(conflict.explanation.reason)
    } else if !take_over(world)
        && !down::majority_has_all_data(world, record)
        && !some_data_is_unavailable(world, record)
    {
        Some("no majority serves all data")
    } else if is_member && down::template_is_suspect(world, record, name) {
        Some("no other member has started with its pod template: fix or revert the template")
    } else if is_member && down::settings_are_unproven(world, name) {
        Some("a setting may be what stops its server: read its log, and run `pilot replace` if its data is damaged")
    } else if is_member && upgrade_pause::last_old_member(record).as_ref() == Some(name) {
        Some("an upgrade is paused at it, which a spare would finish: run `pilot approve`, or revert the image")
    } else if policies.len() > 1 {
        Some("the pilots have different policies: see `pilot doctor`")
    } else if take_over(world) {
        objection_in_ring(world, record, name)
    } else {
        None
    }
}

fn objection_in_ring(world: &ObservedState, record: &ClusterState, name: &PilotName) -> Option<&'static str> {
    let is_gated = record.members.get(name).is_some_and(|member| record.gated_members.0.contains(&member.identity));
    let others = record.members.keys().filter(|other| *other != name);
    if !is_gated {
        Some(
            "its server could start by itself and take its tokens back, because `replace.after` was not in force in its \
             pod: bring it back, or run `pilot replace`",
        )
    } else if !record.given_up.is_empty() || not_all_serving(world, record, Some(name)).is_some() {
        Some("another member is not serving")
    } else if Replicas::reported_by(world, record, others).single != SingleCopies::None {
        Some("some data has no other replica: bring it back, or give that data up with `pilot replace`")
    } else if !OnlyCopies::of(record).is_empty() {
        Some(
            "some data may have no other copy until it is repaired: bring it back, or give that data up with `pilot replace`",
        )
    } else if Running::observed(world, record).admit(Activity::Takeover).is_err() {
        Some("a restore waits for it, which a takeover would end half done: bring it back, or run `pilot replace`")
    } else if upgrade::mixed(world, record).is_some() {
        Some("the members run different major versions: bring it back, or run `pilot replace`")
    } else {
        None
    }
}

/// The pods of members that a spare has replaced, and that run again.
pub(crate) fn returned<'a>(world: &ObservedState, record: &'a ClusterState) -> Vec<&'a PilotName> {
    vacancies(record).into_keys().filter(|name| world.declares(name) && down::cause(world, name).is_none()).collect()
}

/// Why this pod, whose member was retired, cannot copy the data again. Its old data stays on the volume.
pub(crate) fn lacks_room(world: &ObservedState, record: &ClusterState, name: &PilotName) -> Option<&'static str> {
    // Otherwise a new member starts without data, and the database gives it what fits.
    let copies_a_share = world.traits.has_primary || take_over(world);
    if !copies_a_share || !vacancies(record).contains_key(name) {
        return None;
    }
    let free = world.health(name)?.free_mib?;
    let peers = record.members.keys().filter(|other| other.set() == name.set());
    let data = peers.filter_map(|other| world.live_report(other)?.database.load).min()?;
    let needed = data.saturating_add(data / 10).div_ceil(1 << 20);
    (free < needed)
        .then_some("its volume has no room for a copy beside its old data: expand it, or delete its PVC and its pod")
}

/// Why the pod of this retired member cannot start, if it has a new PVC. Its old one tied it to its old node. Now it takes any
/// node that a restarting member leaves, and a member with a local volume can start nowhere else.
pub(crate) fn competes_for_node<'a>(
    world: &'a ObservedState,
    record: &ClusterState,
    name: &PilotName,
) -> Option<&'a str> {
    let pod = world.pods.get(name).filter(|pod| pod.untouched && !pod.terminating)?;
    let why = pod.stuck.as_deref()?;
    let (_, retirement) = vacancies(record).remove(name)?;
    (world.claims.get(name)?.object.uid != retirement.claim).then_some(why)
}

/// The pods beside a spare, such as that spare itself, whose node went silent before they had joined.
pub(crate) fn lost_before_join<'a>(world: &'a ObservedState, record: &ClusterState) -> Vec<&'a PilotName> {
    let spares = &record.spares;
    if spares.0.is_empty() {
        return Vec::new();
    }
    let vacancies = vacancies(record);
    let is_silent = |pod: &PodFacts| {
        let pilot_starts = pod.sidecar.as_ref().is_none_or(|sidecar| sidecar.waits.is_none());
        pod.terminating || (!pod.pending && pilot_starts)
    };
    let silent = world.pods.iter().filter(|(name, pod)| is_silent(pod) && world.live_report(name).is_none());
    silent
        .map(|(name, _)| name)
        .filter(|name| !record.members.contains_key(*name) && !vacancies.contains_key(name))
        .filter(|name| !take_over(world) || spares.0.contains_key(*name) || member_awaiting(record, name).is_some())
        .collect()
}

/// Whether the pilots see this member of a token ring down for a reason that a spare remedies.
pub(crate) fn needs_takeover(world: &ObservedState, name: &PilotName) -> bool {
    match down::cause(world, name) {
        Some(Cause::Unreachable | Cause::Volume(_)) => true,
        Some(Cause::Crashing) | None => down::is_damaged(world, name),
    }
}

/// The member whose spare takes over as soon as the others are cleaned up and repaired.
pub(crate) fn awaits_takeover<'a>(world: &'a ObservedState, record: &'a ClusterState) -> Option<Lost<'a>> {
    if !take_over(world) {
        return None;
    }
    let spares = &record.spares;
    let (name, member) = spares.0.keys().find_map(|name| record.members.get_key_value(name))?;
    if !needs_takeover(world, name)
        || !down::database_sees_it_down(world, record, name)
        || objection(world, record, name).is_some()
    {
        return None;
    }
    Some(Lost { name, member, claim: world.claims.get(name)?, outlived: None })
}

/// The pods that are to take over the tokens of a recorded member.
pub(crate) fn pods_for_takeover(record: &ClusterState) -> Vec<PilotName> {
    let of_members = record.spares.0.iter().filter(|(name, _)| record.members.contains_key(*name));
    of_members.filter_map(|(_, spare)| spare.pod.clone()).collect()
}

/// The recorded member whose tokens this pod is to take over. No server has started in that pod yet.
pub(crate) fn member_awaiting<'a>(record: &'a ClusterState, pod: &PilotName) -> Option<&'a PilotName> {
    record.members.keys().find(|name| record.spares.0.get(*name).is_some_and(|spare| spare.pod.as_ref() == Some(pod)))
}
