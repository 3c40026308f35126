//! The cluster document in the Kubernetes API: the size that is asked for there, and what people are told there.

use crate::assess::clients::unrouted_primary;
use crate::assess::rebuild::is_awaited;
use crate::plan::Rule;
use crate::plan::condition::REBUILD_NEEDED;
use crate::world::digests::Digests;
use crate::world::{DocumentFacts, DocumentStatus, ObservedState, StatusCondition, Truth};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterState, OperationKind};
use protocol::report::Role;

/// The types of the conditions that a document tells beside those of the record.
pub const CONDITIONS: [&str; 4] = [READY, PROGRESSING, RENDERED, RACKS_REFUSED];
const READY: &str = "Ready";
const PROGRESSING: &str = "Progressing";
const RENDERED: &str = "Rendered";
const RACKS_REFUSED: &str = "RacksRefused";

/// What the document is to tell, where that is anything else than it tells already.
pub(crate) fn news(world: &ObservedState) -> Option<(&DocumentFacts, DocumentStatus)> {
    let document = world.document.as_ref()?;
    let mut status = status(world, document);
    let before = document.status.as_ref();
    for condition in &mut status.conditions {
        let same = |old: &&StatusCondition| old.kind == condition.kind && old.status == condition.status;
        condition.last_transition_time =
            before.and_then(|before| before.conditions.iter().find(same)?.last_transition_time.clone());
    }
    let told = world.told.document.as_ref().is_some_and(|told| told.without_times() == status.without_times());
    (before != Some(&status) && !told).then_some((document, status))
}

/// An additional pool's StatefulSet that differs from the spec, perhaps because Kubernetes rejects the change.
fn outdated_set(world: &ObservedState) -> Option<&String> {
    world.racks.drift.iter().find(|(_, drift)| !drift.is_of_owner_only()).map(|(set, _)| set)
}

fn status(world: &ObservedState, document: &DocumentFacts) -> DocumentStatus {
    let record = world.record.as_ref().map(|facts| &facts.record);
    let phase = |name: &PilotName| world.live_report(name).map(|report| report.database.phase);
    let serves = |name: &&PilotName| matches!(phase(name), Some(DatabasePhase::Serving | DatabasePhase::Leaving));
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    let members = record.map_or(0, |record| count(record.members.len()));
    let serving = record.map_or(0, |record| count(record.members.keys().filter(serves).count()));
    let leads = |role: &Role| matches!(role, Role::Coordinator { epoch, .. } if *epoch == world.epoch);
    let coordinator = world.pilots.iter().find(|(_, pilot)| leads(&pilot.report.mesh.role)).map(|(name, _)| name);
    let intent = record.and_then(|record| record.intent.as_ref());
    let operation = intent.map(|intent| format!("{} of {}", intent.kind.word(), intent.kind.subject().name));

    let all_serve = members > 0 && serving == members;
    let lacks_data = record.is_some_and(|record| is_awaited(world, record));
    let works = all_serve && !lacks_data && (!world.traits.takes_admin_calls || world.available() == Some(true));
    let unrouted = unrouted_primary(world);
    let ready = works && unrouted.is_none();
    let why = |name: &PilotName| Some((name.clone(), away_for_a_reason(world, name)?));
    let away = record.into_iter().flat_map(|record| record.members.keys()).filter(|name| !serves(name)).find_map(why);
    let why = away.map_or(String::new(), |(name, why)| format!("; {name}: {why}"));
    let counted = format!("{serving} of {members} members are serving{why}");
    let (reason, message) = match record {
        None => ("NotFounded", "the cluster is not initialized yet".to_owned()),
        Some(_) if ready => ("AllServing", counted),
        Some(_) if works && let Some(primary) = unrouted => {
            ("PrimaryNotRouted", format!("{counted}, but the write Service does not lead to the primary {primary}"))
        }
        Some(_) if lacks_data => (REBUILD_NEEDED.name, format!("{counted}, but this datacenter is not rebuilt yet")),
        Some(_) if all_serve => ("Unhealthy", format!("{counted}, but {}", world.wording().unhealthy)),
        Some(_) => ("MembersAway", counted),
    };
    let condition = |kind: &str, status: Truth, reason: &str, message: String| StatusCondition {
        kind: kind.to_owned(),
        status,
        reason: reason.to_owned(),
        message,
        observed_generation: document.generation,
        last_transition_time: None,
    };
    let mut conditions = vec![condition(READY, ready.into(), reason, message)];
    let wanted = world.requested_size().unwrap_or_else(|| world.wanted());
    let restarted = intent.filter(|intent| matches!(intent.kind, OperationKind::Restart { .. }));
    let stops = restarted.and_then(|intent| roll_stops(world, &intent.kind.subject().name));
    let (moving, reason, message) = match (stops, &operation) {
        (Some(why), _) => (true, Rule::RollStops.word(), why),
        (None, Some(operation)) => (true, "Operation", operation.clone()),
        (None, None) if members != wanted => {
            (true, "Size", format!("the cluster has {members} members, {wanted} are requested"))
        }
        (None, None) if let Some(set) = outdated_set(world) => {
            (true, Rule::OneSetPerRack.word(), format!("the StatefulSet {set} is not updated yet"))
        }
        (None, None) => match record.and_then(|record| uneven(world, record, wanted)) {
            Some(why) => (true, "Racks", why),
            None => (false, "AtRest", format!("the cluster has the requested {members} members")),
        },
    };
    conditions.push(condition(PROGRESSING, moving.into(), reason, message));
    if let Some(health) = world.database_rules().health_condition(world) {
        conditions.push(condition(health.kind, health.status, health.reason, health.message.to_owned()));
    }
    if let Some(faults) = &document.faults {
        conditions.push(condition(RENDERED, Truth::False, "Unreadable", faults.clone()));
    } else if let Some(made_of) = &world.set.document {
        let (holds, reason, message) = rendered(document, made_of);
        conditions.push(condition(RENDERED, holds, reason, message));
    }
    if let Some(why) = &world.racks.refused {
        conditions.push(condition(RACKS_REFUSED, Truth::True, Rule::OneSetPerRack.word(), why.clone()));
    }
    let said = record.into_iter().flat_map(|record| &record.conditions);
    conditions.extend(said.map(|said| condition(&said.kind, said.status.into(), &said.reason, said.message.clone())));
    let mut status = DocumentStatus {
        observed_generation: document.generation,
        members,
        serving,
        coordinator: coordinator.map(ToString::to_string),
        operation,
        conditions,
        search: None,
    };
    world.database_rules().extend_status(world, &mut status);
    status
}

/// Whether the set was made of what the document says now, with reason and message.
fn rendered(document: &DocumentFacts, made_of: &Digests) -> (Truth, &'static str, String) {
    let remedy = format!(
        "set `members` in your file to the current count, because it is applied too, then run `pilot render \
         --document={} -f FILE | kubectl apply -f -` or upgrade the Helm release",
        document.kept.word()
    );
    if made_of.0.is_empty() {
        return (
            Truth::Unknown,
            "NotComparable",
            format!("the StatefulSet does not record which spec it was rendered from: {remedy}"),
        );
    }
    let fields: Vec<String> = made_of.differing(&document.rest).iter().map(|name| format!("spec.{name}")).collect();
    if fields.is_empty() {
        return (Truth::True, "AsWritten", "the StatefulSet matches this spec".to_owned());
    }
    (
        Truth::False,
        "NotRendered",
        format!("not applied to the StatefulSet: {}. To apply the change, {remedy}", fields.join(", ")),
    )
}

/// Why the roll stands still at this member, which is being restarted.
fn roll_stops(world: &ObservedState, name: &PilotName) -> Option<String> {
    world.pods.get(name).filter(|pod| !pod.terminating && !world.is_outdated(pod))?;
    let why = away_for_a_reason(world, name)?;
    Some(format!(
        "rollout stopped: {name} cannot start in its new pod: {why}. Fix the cause or revert the pod template"
    ))
}

/// A rack that does not have its share of so many members.
fn uneven(world: &ObservedState, record: &ClusterState, members: u32) -> Option<String> {
    world.racks.named.iter().find_map(|set| {
        let (has, share) =
            (record.members.keys().filter(|name| name.set() == set).count(), world.racks.desired_size(set, members));
        (u32::try_from(has) != Ok(share))
            .then(|| format!("StatefulSet {set} has {has} members and should have {share}"))
    })
}

/// Why this member does not serve, where that does not pass by itself.
fn away_for_a_reason(world: &ObservedState, name: &PilotName) -> Option<String> {
    let phase = world.live_report(name).map(|report| report.database.phase);
    if phase == Some(DatabasePhase::CrashLooping) {
        return Some("its database is in a crash loop; check the database container's log".to_owned());
    }
    world.pods.get(name)?.stuck.clone()
}
