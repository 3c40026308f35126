//! Databases that ran before they had pilots become one cluster under their care: once, all of them together.
//!
//! Until then nothing of theirs is changed. What is written down is what every one of them says: who it is, and that it
//! sees all the others and nobody else.

use super::was_here;
use policies::phase_word;
use policies::plan::{Act, Plan, Reason, Rule, Verdict};
use policies::world::World;
use protocol::database::{DatabasePhase, RingMember, RingStatus, VolumeState};
use protocol::id::{ClusterId, DatabaseIdentity, PilotName};
use protocol::record::{ClusterRecord, MemberRecord};
use protocol::report::Report;
use std::collections::{BTreeMap, BTreeSet};

/// Decides whether the databases of this set may be recorded as one cluster now. `mint` is the name it gets if so.
pub fn adopt(world: &World, mint: &ClusterId) -> Plan {
    let mut plan = Plan::default();
    let set = world.set.object.name.as_str();
    for (subject, fact) in was_here(world) {
        refuse(&mut plan, &subject, format!("{fact}, nothing is adopted"));
    }
    if !plan.reasons.is_empty() {
        return plan;
    }
    let declared = world.declared();
    if declared.is_empty() {
        wait(&mut plan, set, "its size is 0: there is nobody to adopt");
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
        refuse(&mut plan, set, "two members have one identity: one volume is a copy of the other".to_owned());
        return plan;
    }
    for (name, report, ring) in &rings {
        if let Some((verdict, fact)) = disagrees(&by_identity, name, report, ring) {
            note(&mut plan, verdict, name.as_str(), fact);
        }
    }
    if !plan.reasons.is_empty() {
        return plan;
    }
    let fact =
        format!("all {} declared members serve and see each other, and nobody else: cluster {mint}", members.len());
    note(&mut plan, Verdict::Act, set, fact);
    plan.act = Some(Act::CreateRecord(Box::new(ClusterRecord::of_members(mint.clone(), world.epoch, members))));
    plan
}

/// Whether the volume of one member is a copy of another's.
pub(super) fn two_are_one(members: &BTreeMap<PilotName, MemberRecord>) -> bool {
    let identities: BTreeSet<&DatabaseIdentity> = members.values().map(|member| &member.identity).collect();
    identities.len() < members.len()
}

/// One declared member that serves: as whom it would be recorded, and what it says. Else why it would not.
fn serves<'w>(
    world: &'w World,
    name: &PilotName,
) -> Result<(MemberRecord, &'w Report, &'w [RingMember]), (Verdict, String)> {
    let wait = |fact: String| Err((Verdict::Wait, fact));
    let Some(pod) = world.pods.get(name) else {
        return wait("it has no pod".to_owned());
    };
    if pod.terminating {
        return wait("its pod is ending".to_owned());
    }
    let Some(report) = world.live_report(name) else {
        return wait("its pod has no pilot yet, or it is not heard".to_owned());
    };
    let Some(claim) = world.claims.get(name).filter(|c| !c.terminating) else {
        return wait("it has no claim, or one that is being deleted".to_owned());
    };
    if let Some(cluster) = &report.about.cluster {
        return Err((Verdict::Refuse, format!("its volume belongs to cluster {cluster}: nothing is adopted")));
    }
    if report.about.claim.as_ref() != Some(&claim.object.uid) {
        return wait("its pilot and the API do not agree about its claim yet".to_owned());
    }
    match (report.database.phase, &report.database.volume) {
        (DatabasePhase::Serving, _) => {}
        (DatabasePhase::Held | DatabasePhase::Stopped, Some(VolumeState::Empty)) => {
            let fact = "its volume is empty, and whom it belonged to is not known: it is not started. If it is a new member, make \
                        the set smaller by it, and larger again when the others are adopted";
            return Err((Verdict::Refuse, fact.to_owned()));
        }
        (phase, _) => return wait(format!("its database is {}", phase_word(phase))),
    }
    let (Some(identity), Some(ring)) = (&report.database.identity, report.ring.as_deref()) else {
        return wait("its database has not told who it is and whom it sees".to_owned());
    };
    Ok((MemberRecord { claim: claim.object.uid.clone(), identity: identity.clone() }, report, ring))
}

/// Why what this member sees is not just these members, all of them up and with one schema; nothing where it is.
fn disagrees(
    members: &BTreeMap<&DatabaseIdentity, &PilotName>,
    name: &PilotName,
    report: &Report,
    ring: &[RingMember],
) -> Option<(Verdict, String)> {
    let stranger = ring.iter().find(|line| line.status != RingStatus::Left && !members.contains_key(&line.identity));
    if let Some(line) = stranger {
        return Some((
            Verdict::Refuse,
            format!(
                "it sees {} in the ring, which no pod of this set is: pilots care for a cluster whose members are all in one set. \
                 Decommission it, or remove it if it is dead",
                line.identity
            ),
        ));
    }
    for (identity, other) in members {
        let up = |line: &&RingMember| line.status == RingStatus::Normal && (line.up == Some(true) || *other == name);
        if ring.iter().find(|line| line.identity == **identity).filter(up).is_none() {
            return Some((Verdict::Wait, format!("it does not see {other} up as a full member")));
        }
    }
    (report.database.schema_agreed != Some(true))
        .then(|| (Verdict::Wait, "it does not see one schema everywhere".to_owned()))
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
