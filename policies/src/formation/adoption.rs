//! Databases that ran before they had pilots become one cluster under their care: once, all of them together.
//!
//! Until then nothing of theirs is changed. What is written down is what every one of them says: who it is, and that it
//! sees all the others and nobody else.

use super::{datacenters, was_here};
use crate::assess::peers::phase_word;
use crate::plan::{Action, Plan, Reason, Rule, Verdict};
use crate::world::ObservedState;
use protocol::database::{DatabasePhase, RingMember, RingStatus, VolumeState};
use protocol::id::{ClusterId, DatabaseIdentity, PilotName};
use protocol::record::{ClusterState, MemberRecord};
use protocol::report::Report;
use std::collections::{BTreeMap, BTreeSet};

/// Decides whether the databases of this set may be recorded as one cluster now. `mint` is the name it gets if so.
pub fn adopt(world: &ObservedState, mint: &ClusterId) -> Plan {
    let mut plan = Plan::default();
    let set = world.set.object.name.as_str();
    for (subject, fact) in was_here(world) {
        refuse(&mut plan, &subject, format!("cannot adopt the cluster: {fact}"));
    }
    if !plan.reasons.is_empty() {
        return plan;
    }
    if let Some(why) = &world.racks.refused {
        refuse(&mut plan, set, format!("cannot adopt the cluster: {why}"));
    }
    // No member sees the nodes of a pool whose pods are being restarted.
    for pool in world.set.adopted_pools().filter(|pool| !world.racks.sets.contains_key(*pool)) {
        wait(&mut plan, pool, "its StatefulSet has no pilots yet: apply the whole output of `pilot inject`");
    }
    let declared = world.declared();
    if declared.is_empty() {
        wait(&mut plan, set, "the replica count is 0: there are no members to adopt");
    }
    let mut members: BTreeMap<PilotName, MemberRecord> = BTreeMap::new();
    let mut rings: Vec<(&PilotName, &Report, &[RingMember])> = Vec::new();
    for name in &declared {
        match serves(world, name) {
            Ok((member, report, ring)) => {
                members.insert(name.clone(), member);
                rings.push((name, report, ring));
            }
            Err((verdict, fact)) => note(&mut plan, verdict, name.as_str(), fact),
        }
    }
    if !plan.reasons.is_empty() {
        return plan;
    }
    let by_identity: BTreeMap<&DatabaseIdentity, &PilotName> =
        members.iter().map(|(name, member)| (&member.identity, name)).collect();
    if two_are_one(&members) {
        refuse(&mut plan, set, "two members have the same host ID: one volume is a copy of the other".to_owned());
        return plan;
    }
    if let Some(fact) = datacenters::split(world, members.keys()) {
        refuse(&mut plan, set, fact);
        return plan;
    }
    for (name, report, ring) in &rings {
        if let Some(fact) = datacenters::unlisted(world, name) {
            refuse(&mut plan, name.as_str(), fact);
        } else if let Some((verdict, fact)) = disagrees(world, &by_identity, name, report, ring) {
            note(&mut plan, verdict, name.as_str(), fact);
        }
    }
    if !plan.reasons.is_empty() {
        return plan;
    }
    let fact = format!("adopting the cluster: all {} members are serving and see exactly each other", members.len());
    note(&mut plan, Verdict::Act, set, fact);
    let mut record = ClusterState::of_members(mint.clone(), world.epoch, members);
    record.defaults = world.selected_defaults();
    plan.act = Some(Action::CreateRecord(Box::new(record)));
    plan
}

/// Whether the volume of one member is a copy of another's.
pub(super) fn two_are_one(members: &BTreeMap<PilotName, MemberRecord>) -> bool {
    let identities: BTreeSet<&DatabaseIdentity> = members.values().map(|member| &member.identity).collect();
    identities.len() < members.len()
}

/// One declared member that serves: as whom it would be recorded, and what it says. Else why it would not.
fn serves<'w>(
    world: &'w ObservedState,
    name: &PilotName,
) -> Result<(MemberRecord, &'w Report, &'w [RingMember]), (Verdict, String)> {
    let wait = |fact: String| Err((Verdict::Wait, fact));
    let Some(pod) = world.pods.get(name) else {
        return wait("it has no pod".to_owned());
    };
    if pod.terminating {
        return wait("its pod is terminating".to_owned());
    }
    let Some(report) = world.live_report(name) else {
        return wait("its pod has no pilot yet, or the pilot is unreachable".to_owned());
    };
    let Some(claim) = world.claims.get(name).filter(|c| !c.terminating) else {
        return wait("its PVC is missing or being deleted".to_owned());
    };
    if let Some(cluster) = &report.about.cluster {
        return Err((
            Verdict::Refuse,
            format!("cannot adopt the cluster: its volume belongs to a pilotmesh cluster (ID {cluster})"),
        ));
    }
    if report.about.claim.as_ref() != Some(&claim.object.uid) {
        return wait("waiting for its pilot to confirm its PVC".to_owned());
    }
    match (report.database.phase, &report.database.volume) {
        (DatabasePhase::Serving, _) => {}
        (DatabasePhase::Held | DatabasePhase::Stopped, Some(VolumeState::Empty)) => {
            let fact = "its volume is empty and its previous host ID is unknown, so it is not started. If it is a new \
                 member, scale the StatefulSet down to exclude it, and up again after the adoption";
            return Err((Verdict::Refuse, fact.to_owned()));
        }
        (phase, _) => return wait(format!("its database is {}", phase_word(phase))),
    }
    let (Some(identity), Some(ring)) = (&report.database.identity, report.ring.as_deref()) else {
        return wait("its database has not reported its host ID and its view of the cluster".to_owned());
    };
    Ok((MemberRecord { claim: claim.object.uid.clone(), identity: identity.clone() }, report, ring))
}

/// Why what this member sees is not just these members, all of them up and with one schema; nothing where it is.
fn disagrees(
    world: &ObservedState,
    members: &BTreeMap<&DatabaseIdentity, &PilotName>,
    name: &PilotName,
    report: &Report,
    ring: &[RingMember],
) -> Option<(Verdict, String)> {
    let stranger = ring.iter().find(|line| line.status != RingStatus::Left && !members.contains_key(&line.identity));
    if let Some(line) = stranger
        && world.traits.has_roles
    {
        let fact = format!(
            "it sees node {}, which belongs to no pod with a pilot (see `{}`). If the \
             cluster has other StatefulSets, add them with `pilot inject --adopt --all --pool NAME`",
            line.identity, world.traits.terms.list_members
        );
        return Some((Verdict::Refuse, fact));
    }
    if let Some(line) = stranger {
        return Some((
            Verdict::Refuse,
            format!(
                "it sees host ID {} in the cluster, which belongs to no pod of this StatefulSet. All members must be in \
                 one StatefulSet: decommission that member, or {} if it is dead",
                line.identity, world.traits.terms.drop_dead_member
            ),
        ));
    }
    for (identity, other) in members {
        let up = |line: &&RingMember| line.status == RingStatus::Normal && (line.up == Some(true) || *other == name);
        if ring.iter().find(|line| line.identity == **identity).filter(up).is_none() {
            return Some((Verdict::Wait, format!("it does not see {other} up and normal")));
        }
    }
    (world.traits.needs_schema_agreement && report.database.schema_agreed != Some(true))
        .then(|| (Verdict::Wait, "it does not report schema agreement".to_owned()))
}

fn wait(plan: &mut Plan, subject: &str, fact: &str) {
    note(plan, Verdict::Wait, subject, fact.to_owned());
}

fn refuse(plan: &mut Plan, subject: &str, fact: String) {
    note(plan, Verdict::Refuse, subject, fact);
}

fn note(plan: &mut Plan, verdict: Verdict, subject: &str, fact: String) {
    plan.reasons.push(Reason { verdict, subject: subject.to_owned(), rule: Rule::AdoptWhole, fact });
}
