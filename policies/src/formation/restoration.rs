//! A record that somebody has deleted is written anew, as that of the same cluster.
//!
//! Who coordinates remembers it. Where nobody does, the claims are marked with whose data they hold, so they say who the members are: each of
//! these has to be heard, and to agree.

use super::adoption::two_are_one;
use super::datacenters;
use crate::assess::approval::APPROVE;
use crate::assess::peers::{line_of, phase_word};
use crate::plan::{Action, Plan, Reason, Rule, Verdict};
use crate::world::{ClaimFacts, ObservedState, Outranked, Size};
use protocol::database::{DatabasePhase, RingMember, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, PilotName};
use protocol::record::{ClusterState, MemberRecord, Missed, Retirement};
use protocol::report::Report;
use protocol::time::Millis;
use std::collections::BTreeMap;

/// An epoch begins no more operations than this. Operations have higher numbers than all before, of which nobody may know any more.
const OPERATIONS_OF_AN_EPOCH: u64 = 1_000_000;

/// Decides whether the missing record of a cluster may be written anew now; nothing where nobody is known to be a member of one. `last` is
/// what the decider has read or written there, if it has since it coordinates: nobody else can have written since.
///
/// # Errors
///
/// When the set carries a higher epoch.
pub fn restore(world: &ObservedState, last: Option<&ClusterState>) -> Result<Option<Plan>, Outranked> {
    let mut plan = Plan::default();
    let set = world.set.object.name.as_str();
    // Volumes that were restored lie on other claims than it names: then it is of no use.
    let is_of_these = |last: &&ClusterState| {
        let mut members = last.members.iter();
        let has_its_claim = |(name, member): (&PilotName, &MemberRecord)| {
            world.claims.get(name).is_some_and(|claim| claim.object.uid == member.claim)
        };
        last.members.is_empty() || members.any(has_its_claim)
    };
    if let Some(last) = last.filter(is_of_these) {
        note(
            &mut plan,
            Verdict::Act,
            set,
            "the cluster state ConfigMap was deleted: recreating it from the coordinator's copy".to_owned(),
        );
        let record = ClusterState { epoch: world.epoch, ..last.clone() };
        plan.act = Some(Action::CreateRecord(Box::new(record)));
        return Ok(Some(plan));
    }
    let reports = || world.pilots.keys().filter_map(|name| world.live_report(name));
    let marks = world.claims.values().filter_map(|claim| claim.cluster.as_ref());
    let mut clusters = world.lease_cluster.iter().chain(marks);
    let told = || reports().find_map(|report| report.about.cluster.as_ref());
    let Some(cluster) = clusters.next().or_else(told) else { return Ok(None) };
    let (members, retired) = members(world, cluster);
    if members.is_empty() {
        return Ok(None);
    }
    if let Some(other) = clusters.find(|other| *other != cluster) {
        let fact = format!(
            "the cluster state ConfigMap is missing, and the PVCs and the Lease belong to two clusters (IDs {cluster} \
             and {other}): restore the ConfigMap"
        );
        note(&mut plan, Verdict::Refuse, set, fact);
        return Ok(Some(plan));
    }
    if two_are_one(&members) {
        let fact = format!(
            "the state ConfigMap of {set} is missing, and two members have the same host ID: one volume is a copy of \
             the other"
        );
        note(&mut plan, Verdict::Refuse, set, fact);
        return Ok(Some(plan));
    }
    if let Some(act) = bring_back(world, &members)? {
        let fact = format!(
            "the state ConfigMap of {set} is missing: scaling up so that members above the replica count can confirm \
             their host IDs"
        );
        note(&mut plan, Verdict::Act, set, fact);
        plan.act = Some(act);
        return Ok(Some(plan));
    }
    for name in members.keys() {
        if let Err(why) = agrees(world, cluster, name, &members, &retired) {
            let fact =
                format!("the state ConfigMap of {set} is missing and will be rebuilt when all members agree: {why}");
            note(&mut plan, Verdict::Wait, name.as_str(), fact);
        }
    }
    if !plan.reasons.is_empty() {
        return Ok(Some(plan));
    }
    // The word names the claim on which it stands: copies of that one have it, too.
    let word = |claim: &ClaimFacts| OperationId::new(format!("0-restore-{}", claim.object.uid));
    let is_given = |claim: &ClaimFacts| claim.approved.as_ref() == Some(&word(claim));
    if !reports().any(serves)
        && !world.claims.values().any(is_given)
        && let Some(claim) = members.keys().find_map(|name| world.claims.get(name))
    {
        let fact = format!(
            "the state ConfigMap of {set} is missing and no database is serving. If these volumes are copies of a \
             cluster that runs elsewhere, they would join it and take its writes. Make sure that they cannot reach \
             such a cluster, then run `kubectl annotate --overwrite pvc {} {APPROVE}={}`",
            claim.object.name,
            word(claim)
        );
        note(&mut plan, Verdict::Refuse, set, fact);
        return Ok(Some(plan));
    }
    if world.patience {
        return Ok(Some(plan.wait_one_old_lease(set)));
    }
    let fact = format!(
        "the state ConfigMap of {set} is missing: rebuilding it from {} members that agree on their host IDs",
        members.len()
    );
    note(&mut plan, Verdict::Act, set, fact);
    plan.act = Some(Action::CreateRecord(Box::new(ClusterState {
        retired,
        missed: members.iter().filter_map(|(name, member)| held_back(world, name, member)).collect(),
        next_operation: next_operation(world),
        defaults: world.selected_defaults(),
        ..ClusterState::of_members(cluster.clone(), world.epoch, members)
    })));
    Ok(Some(plan))
}

type Members = BTreeMap<PilotName, MemberRecord>;
type Retired = BTreeMap<DatabaseIdentity, Retirement>;

/// Who the members are and who has left, by the marks on the claims. These follow the record: who has joined or left just before is known by
/// its database and by its peers.
fn members(world: &ObservedState, cluster: &ClusterId) -> (Members, Retired) {
    let (mut members, mut retired) = (Members::new(), Retired::new());
    let of_cluster = |report: &&Report| report.about.cluster.as_ref() == Some(cluster);
    let serving: Vec<&Report> =
        world.pilots.keys().filter_map(|name| world.live_report(name)).filter(|report| serves(report)).collect();
    let unseen = |identity: &DatabaseIdentity| {
        !serving.is_empty()
            && !serving.iter().any(|peer| line(peer, identity).is_some_and(|line| line.status.is_of_a_member()))
    };
    let mut enter = |name: &PilotName, claim: &ClaimFacts, identity: &DatabaseIdentity, left: bool| {
        let (name, claim, identity) = (name.clone(), claim.object.uid.clone(), identity.clone());
        if left {
            let operation = OperationId::new(format!("0-leave-{name}"));
            retired.insert(identity, Retirement { name, claim, operation });
        } else {
            members.insert(name, MemberRecord { claim, identity });
        }
    };
    for (name, claim) in &world.claims {
        let report = world.live_report(name);
        let now = report.filter(of_cluster).and_then(|report| match &report.database.volume {
            _ if serves(report) || awaits_record(world, report) => report.database.identity.as_ref(),
            // Claims that were made for restored volumes carry no marks.
            Some(VolumeState::Holds(found)) if !unseen(found) => Some(found),
            Some(_) | None => None,
        });
        let Some(marked) = &claim.identity else {
            now.into_iter().for_each(|identity| enter(name, claim, identity, false));
            continue;
        };
        let another = now.filter(|identity| *identity != marked);
        // A ring that misses one says nothing about that one alone: his address may be somebody else's.
        let is_beyond =
            world.set_of(name).zip(name.ordinal()).is_some_and(|(set, n)| set.size_including(n) > set.wanted());
        let says_so = report.is_some_and(|report| report.database.phase == DatabasePhase::Left);
        let left = claim.retired || unseen(marked) && (another.is_some() || is_beyond || says_so);
        enter(name, claim, marked, left);
        if left && let Some(identity) = another {
            enter(name, claim, identity, false);
        }
    }
    (members, retired)
}

/// Gives the sets the pods of all members; they leave when there is a record again, if they are to.
fn bring_back(world: &ObservedState, members: &Members) -> Result<Option<Action>, Outranked> {
    for set in world.sets().filter(|set| !world.sizes_refused.contains_key(&set.object.uid)) {
        let needed = set.including(members.keys().filter(|name| world.live_report(name).is_none()));
        if needed <= set.replicas {
            continue;
        }
        let target = set.object.target(world.epoch)?;
        if set.object.stamp < world.epoch {
            return Ok(Some(Action::StampSet(target)));
        }
        return Ok(Some(Action::Scale(target, Size { now: needed, wanted: set.wanted() })));
    }
    Ok(None)
}

/// Whether this member is heard, is who it was, and sees just these members.
fn agrees(
    world: &ObservedState,
    cluster: &ClusterId,
    name: &PilotName,
    members: &Members,
    retired: &Retired,
) -> Result<(), String> {
    let Some(MemberRecord { claim, identity }) = members.get(name) else { return Ok(()) };
    let report = world.live_report(name).ok_or("its pilot is unreachable")?;
    let ends = world.claims.get(name).is_some_and(|claim| claim.terminating);
    if report.about.claim.as_ref() != Some(claim) || ends {
        return Err("its pilot has not confirmed its PVC, or the PVC is being deleted".to_owned());
    }
    if report.about.cluster.as_ref().is_some_and(|other| other != cluster) {
        return Err("its volume belongs to another cluster".to_owned());
    }
    match report.database.phase {
        // Its join cannot end without the cluster state.
        DatabasePhase::Joining if world.traits.regroups && report.database.identity.as_ref() == Some(identity) => {}
        phase @ (DatabasePhase::Joining | DatabasePhase::JoinFailed | DatabasePhase::Leaving | DatabasePhase::Left) => {
            return Err(format!("it is {}", phase_word(phase)));
        }
        DatabasePhase::Unknown
        | DatabasePhase::Held
        | DatabasePhase::Starting
        | DatabasePhase::Serving
        | DatabasePhase::Draining
        | DatabasePhase::Unresponsive
        | DatabasePhase::Restarting
        | DatabasePhase::CrashLooping
        | DatabasePhase::Stopped => {}
    }
    let is_itself = match (&report.database.volume, &report.database.identity) {
        (Some(VolumeState::Holds(found)), _) | (_, Some(found)) => found == identity,
        // Its data is lost, as it will be told.
        (Some(VolumeState::Empty), None) => report.database.phase.is_down(),
        (Some(VolumeState::HoldsUnknown | VolumeState::Begun(_) | VolumeState::Unreadable) | None, None) => false,
    };
    if !is_itself {
        return Err(format!("its database does not report host ID {identity}, which its PVC is annotated with"));
    }
    if !serves(report) {
        return Ok(());
    }
    let unseen = |(name, member): &(&PilotName, &MemberRecord)| {
        world.live_report(name).is_some_and(serves) && line(report, &member.identity).is_none()
    };
    if let Some((other, _)) = members.iter().find(unseen) {
        return Err(format!("it does not see {other}"));
    }
    if let Some(problem) = datacenters::unlisted(world, name) {
        return Err(problem);
    }
    let known = |identity: &DatabaseIdentity| {
        retired.contains_key(identity) || members.values().any(|member| member.identity == *identity)
    };
    let mut ring = report.ring.iter().flat_map(|ring| ring.iter());
    match ring.find(|line| line.status.is_of_a_member() && !known(&line.identity)) {
        Some(stranger) => Err(format!("it sees host ID {}, which matches no PVC and no pilot", stranger.identity)),
        None => Ok(()),
    }
}

/// A member that has its data, and asks all the same: the record that was deleted has kept it from starting, as the others may have dropped
/// tombstones of what it has missed.
fn held_back(world: &ObservedState, name: &PilotName, member: &MemberRecord) -> Option<(DatabaseIdentity, Missed)> {
    let database = &world.live_report(name)?.database;
    let has_data = matches!(database.volume, Some(VolumeState::Holds(_)));
    let held = database.phase.is_down() && database.wants_start && has_data;
    held.then(|| (member.identity.clone(), Missed { time: Millis(0), too_long: true }))
}

fn serves(report: &Report) -> bool {
    report.database.phase == DatabasePhase::Serving
}

/// Whether this joiner has entered its replication group. It serves only once it is recorded.
fn awaits_record(world: &ObservedState, report: &Report) -> bool {
    world.traits.regroups && report.database.phase == DatabasePhase::Joining && report.ring.is_some()
}

/// What this one sees of that identity.
fn line<'r>(report: &'r Report, identity: &DatabaseIdentity) -> Option<&'r RingMember> {
    line_of(report.ring.as_deref()?, identity)
}

/// Higher than the number of any operation before.
fn next_operation(world: &ObservedState) -> u64 {
    let obeyed = world.pilots.values().filter_map(|pilot| pilot.report.mesh.obeyed.as_ref());
    let last = obeyed.filter_map(|(operation, _)| ClusterState::operation_number(operation)).max().unwrap_or(0);
    let Epoch(epoch) = world.epoch;
    epoch.saturating_mul(OPERATIONS_OF_AN_EPOCH).max(last).saturating_add(1)
}

fn note(plan: &mut Plan, verdict: Verdict, subject: &str, fact: String) {
    plan.reasons.push(Reason { verdict, subject: subject.to_owned(), rule: Rule::FoundOnce, fact });
}
