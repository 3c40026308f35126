//! Founding is decided once, by everybody who was declared, and never again.
//!
//! The first coordinator may make the record only when **every** declared member has answered that its volume is
//! empty, and no claim of the set carries an identity. A majority is not enough: the one that did not answer may hold
//! the data.

mod adoption;
mod datacenters;
mod restoration;

pub use adoption::adopt;
pub use restoration::restore;

use crate::plan::{Action, Plan, Reason, Rule, Verdict};
use crate::world::{ClaimFacts, ObservedState};
use protocol::database::VolumeState;
use protocol::id::{ClusterId, OperationId, PilotName, Voter};
use protocol::record::{ClusterState, Operation, OperationKind};
use std::collections::BTreeMap;

/// Decides whether the cluster may be founded now. `mint` is the name it gets if it is.
pub fn found(world: &ObservedState, mint: &ClusterId) -> Plan {
    let mut plan = Plan::default();
    let set = &world.set.object.name;
    for (subject, fact) in was_here(world) {
        note(&mut plan, Verdict::Refuse, &subject, format!("cannot initialize a new cluster: {fact}"));
    }
    if world.lease_cluster.is_some() || world.record.is_some() {
        return plan;
    }
    if let Some(why) = &world.racks.refused {
        note(&mut plan, Verdict::Refuse, set, format!("cannot initialize a new cluster: {why}"));
    }
    for rack in world.racks.named.iter().filter(|rack| world.sets().all(|set| set.object.name != **rack)) {
        note(
            &mut plan,
            Verdict::Wait,
            rack,
            format!("waiting for the StatefulSet of this {} to be created", world.traits.terms.pool),
        );
    }
    let declared = world.declared();
    if declared.is_empty() {
        note(&mut plan, Verdict::Wait, set, "the replica count is 0: scale up to initialize the cluster".to_owned());
    }
    let mut answered = Vec::new();
    for name in &declared {
        match answer(world, name) {
            Ok(voter) => answered.push(voter),
            Err((verdict, fact)) => note(&mut plan, verdict, name.as_str(), fact),
        }
    }
    let Some(founder) = answered.first().cloned().filter(|_| plan.reasons.is_empty()) else {
        return plan;
    };
    let fact = format!(
        "all {} pods report an empty volume: initializing the cluster with {} as the first member",
        declared.len(),
        founder.name
    );
    note(&mut plan, Verdict::Act, set, fact);
    let operation = OperationId::new(format!("1-form-{}", founder.name));
    let kind = OperationKind::Initialize { founder: founder.clone(), reseed: None };
    plan.act = Some(Action::CreateRecord(Box::new(ClusterState {
        // Who never becomes a member must not count: a user may make the set smaller before they have joined, and then
        // those that stay would never be a majority again.
        roster: vec![founder],
        roster_revision: 1,
        intent: Some(Operation { operation, begun: world.epoch, kind }),
        next_operation: 2,
        defaults: world.selected_defaults(),
        ..ClusterState::of_members(mint.clone(), world.epoch, BTreeMap::new())
    })));
    plan
}

/// What tells of a cluster of this name that pilots founded or adopted before: about whom, and what.
fn was_here(world: &ObservedState) -> Vec<(String, String)> {
    let set = world.set.object.name.clone();
    if world.lease_cluster.is_some() {
        return vec![(
            set,
            "the Lease belongs to an existing cluster whose state ConfigMap is missing; restore that ConfigMap"
                .to_owned(),
        )];
    }
    if world.record.is_some() {
        return vec![(set, "the cluster state ConfigMap already exists".to_owned())];
    }
    let marked = |(name, claim): (&PilotName, &ClaimFacts)| {
        let fact = match (&claim.identity, &claim.cluster) {
            (Some(identity), _) => format!("its PVC is annotated with host ID {identity} of an existing cluster"),
            (None, Some(cluster)) => format!("its PVC belongs to an existing cluster (ID {cluster})"),
            (None, None) => return None,
        };
        Some((name.to_string(), fact))
    };
    world.claims.iter().filter_map(marked).collect()
}

/// What one declared member answers: its voter entry, or why founding must wait or is refused.
fn answer(world: &ObservedState, name: &PilotName) -> Result<Voter, (Verdict, String)> {
    let wait = |fact: &str| Err((Verdict::Wait, fact.to_owned()));
    let Some(report) = world.live_report(name) else {
        let given_up = !world.racks.named.is_empty() && world.racks.named.iter().all(|set| set != name.set());
        let noun = world.traits.terms.pool;
        let remedy = if given_up {
            format!("; its {noun} is no longer in `spec.{noun}s`: delete its StatefulSet")
        } else {
            String::new()
        };
        return wait(&format!("waiting for its pilot to report{remedy}"));
    };
    let Some(claim) = world.claims.get(name) else {
        return wait("waiting for its PVC to be created");
    };
    if report.about.claim.as_ref() != Some(&claim.object.uid) {
        return wait("waiting for its pilot to confirm its PVC");
    }
    match &report.database.volume {
        Some(VolumeState::Empty) if report.database.wants_start => {
            Ok(Voter { name: name.clone(), claim: claim.object.uid.clone() })
        }
        Some(VolumeState::Empty) => wait("its volume is empty; waiting for its pilot to request a start"),
        Some(VolumeState::Holds(identity)) => Err((
            Verdict::Refuse,
            format!("cannot initialize a new cluster: its volume holds the data of host ID {identity}"),
        )),
        Some(VolumeState::HoldsUnknown | VolumeState::Begun(_)) => Err((
            Verdict::Refuse,
            "cannot initialize a new cluster: its volume holds data with an unknown host ID".to_owned(),
        )),
        Some(VolumeState::Unreadable) | None => wait("its pilot has not been able to inspect its volume yet"),
    }
}

fn note(plan: &mut Plan, verdict: Verdict, subject: &str, fact: String) {
    plan.reasons.push(Reason { verdict, subject: subject.to_owned(), rule: Rule::FoundOnce, fact });
}
