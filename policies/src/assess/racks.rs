//! One StatefulSet a rack. The first is deployed; the others are made after it where the cluster's document names them, and follow it.
//!
//! The document's size is shared out evenly among them. Members join and leave so that no rack is ahead of another by more than one: where
//! each rack holds a copy of every row, the members of the smallest hold the most.

use crate::decide::Limits;
use crate::drift::{self, Drift, Owned};
use crate::plan::{Plan, Rule, Verdict};
use crate::size::{self, Shares, with_whom_is_replaced};
use crate::world::{Outranked, SetFacts, World};
use crate::{document, restart};
use protocol::id::PilotName;
use protocol::record::{ClusterRecord, IntentKind};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// A Cassandra rack and its zone.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct Rack {
    /// The rack's name in Cassandra: 1 to 20 lower-case letters, digits and dashes, starting with a letter. A new name means a new rack.
    #[schemars(length(min = 1, max = 20), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// The rack's pods run on nodes with this `topology.kubernetes.io/zone` label.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z0-9]([-_.A-Za-z0-9]*[A-Za-z0-9])?$"))]
    pub zone: String,
}

/// What is known of a cluster's racks; nothing where it is one set and its document names none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RackFacts {
    /// The sets of the racks that the document names, in its order and the first included; none where these are refused.
    pub named: Vec<String>,
    /// Why the document's racks are not followed.
    pub refused: Option<String>,
    /// The sets that there are beside the first, by name.
    pub sets: BTreeMap<String, SetFacts>,
    /// Those that are not as they are meant, by name.
    pub drift: BTreeMap<String, Drift>,
}

impl RackFacts {
    /// Whether the size is shared out among racks. Then it is the document's alone.
    pub fn are_in_use(&self) -> bool {
        !self.named.is_empty() || !self.sets.is_empty() || self.refused.is_some()
    }

    /// How many of so many members are in this set.
    pub(crate) fn share(&self, set: &str, members: u32) -> u32 {
        self.named.iter().position(|named| named == set).map_or(0, |place| share(members, self.named.len(), place))
    }
}

/// How many of so many members the rack at this place has, counted from 0. What does not divide goes to the first ones.
pub fn share(members: u32, racks: usize, place: usize) -> u32 {
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    members.saturating_sub(count(place)).div_ceil(count(racks).max(1))
}

/// Whom the record needs a pod for, sooner or later.
pub fn recorded(record: &ClusterRecord) -> impl Iterator<Item = &PilotName> {
    with_whom_is_replaced(record).chain(record.intent.as_ref().map(|intent| &intent.kind.subject().name))
}

/// Makes the next set that is missing, or brings one in step with the first.
pub(crate) fn follow(plan: &mut Plan, world: &World) -> Result<Option<Plan>, Outranked> {
    if let Some(why) = &world.racks.refused {
        plan.note(Verdict::Refuse, &world.set.object.name, Rule::OneSetPerRack, why);
    }
    for (set, drift) in &world.racks.drift {
        let (owned, mut drift) = (Owned::Rack(set.clone()), drift.clone());
        if let Drift::Missing(object) = &mut drift
            && let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut)
        {
            spec.insert("replicas".to_owned(), first_size(world, set).into());
        }
        if let Some(plan) = drift::correct(plan, world, &owned, drift)? {
            return Ok(Some(plan));
        }
        if let Some(why) = world.corrections_paused.get(&owned) {
            let fact = format!("it differs from the first StatefulSet, so its pods are not restarted: {why}");
            plan.note(Verdict::Wait, owned, Rule::OneSetPerRack, fact);
        }
    }
    Ok(None)
}

/// The size with which a set is made: its members return, and pods that outlived it are taken in. New members come as the size is given,
/// which takes a majority; but before the founding all are there, since each is asked whether its volume is empty.
fn first_size(world: &World, set: &str) -> u32 {
    let known = world.record.iter().flat_map(|facts| recorded(&facts.record)).chain(world.pods.keys());
    let last = known.filter(|name| name.set() == set).filter_map(PilotName::ordinal).max();
    let asked = world.document.as_ref().and_then(|document| document.size).unwrap_or(0);
    let founders = if world.record.is_none() { world.racks.share(set, asked).max(1) } else { 0 };
    last.map_or(0, |last| last.saturating_add(1)).max(founders)
}

/// A member whose set is not there. Whether its pod will come nobody can say, and so nothing is decided.
pub(crate) fn without_set<'a>(world: &World, record: &'a ClusterRecord) -> Option<&'a PilotName> {
    recorded(record).find(|name| world.set_of(name).is_none())
}

/// Of those who are wanted and are no members yet, one with the lowest ordinal: its set and that ordinal.
fn next_to_join<'a>(world: &'a World, record: &ClusterRecord, wanted: &Shares<'_>) -> Option<(&'a str, u32)> {
    let missing = |set: &'a String| {
        let start = if *set == world.set.object.name { world.set.start } else { 0 };
        let is_member =
            |n: &u32| PilotName::parse(&format!("{set}-{n}")).is_ok_and(|name| record.members.contains_key(&name));
        Some((set.as_str(), (start..start.saturating_add(wanted.of(set))).find(|n| !is_member(n))?))
    };
    world.racks.named.iter().filter_map(missing).min_by_key(|(_, ordinal)| *ordinal)
}

/// Why this one does not join yet: another rack has fewer members than its own.
pub(crate) fn is_ahead(world: &World, record: &ClusterRecord, wanted: &Shares<'_>, name: &PilotName) -> Option<String> {
    let (set, ordinal) = next_to_join(world, record, wanted)?;
    (set != name.set() && Some(ordinal) < name.ordinal())
        .then(|| format!("{set}-{ordinal} joins first: its rack has fewer members"))
}

/// Why nobody leaves yet: where members move from one rack to another the new ones come first, as far as the policy has room for them.
pub(crate) fn joins_come_first(limits: Limits, world: &World, record: &ClusterRecord) -> Option<String> {
    if world.racks.named.is_empty() {
        return None;
    }
    let (set, ordinal) = next_to_join(world, record, &size::wanted(limits, world, record))?;
    let has_room = u32::try_from(record.members.len()).is_ok_and(|members| members < limits.max);
    has_room.then(|| format!("{set}-{ordinal} must join before a member of another rack is decommissioned"))
}

/// Whether those joins wait for a leave in their turn. They have given way to a roll, and a disruption budget keeps that back for a pod that
/// is no member and is not wanted: it stays as long as a member above it does. (Simulator, seed 102218 with racks)
pub(crate) fn joins_wait_for_a_leave(limits: Limits, world: &World, record: &ClusterRecord) -> bool {
    // That they gave way is said no more once the leave has begun.
    let begun = record.intent.as_ref().is_some_and(|intent| matches!(intent.kind, IntentKind::Leave { .. }));
    let wanted = size::wanted(limits, world, record);
    let is_kept = |idle: &PilotName| {
        let is_above = |member: &PilotName| member.set() == idle.set() && member.ordinal() > idle.ordinal();
        !record.members.contains_key(idle) && wanted.exclude(world, idle) && record.members.keys().any(is_above)
    };
    (begun || document::gave_way(record)) && restart::is_due(world, record) && world.pods.keys().any(is_kept)
}
