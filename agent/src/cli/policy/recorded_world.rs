//! Rebuilds what a coordinator would have observed from a pilot's `/state`.
//!
//! That has the members' reports and the running work, but no Kubernetes object. So each member gets a current pod and a PVC of
//! the size of its volume, and nothing else sets the size.

use crate::cli::cluster::state::PilotState;
use policies::automation::preview::present_pool;
use policies::database::DatabaseTraits;
use policies::job::cleanup;
use policies::world::amounts::{Amount, Amounts};
use policies::world::declared_size::MEMBERS;
use policies::world::digests::Digests;
use policies::world::{
    ClaimFacts, ClaimSize, DocumentFacts, Expansion, Kept, ObjectRead, ObservedState, PilotFacts, PodFacts,
    RecordFacts, ResourceVersion, Scaled, SetAutomation, SetFacts, Template,
};
use protocol::backup::{Assignment, BackupsRecord, Task};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, PilotName, Uid, Voter};
use protocol::job::JobKind;
use protocol::record::{ClusterState, MemberRecord, Operation, OperationKind};
use protocol::report::OperationReport;
use protocol::request::PAUSE;
use serde_json::Value;
use std::collections::BTreeMap;
use steps::pilot::state::StateDocument;

/// What a recording lacks, and the user's values may have.
#[derive(Debug, Clone, Copy)]
pub(super) struct Deployment {
    /// The value `members`, if it sets the size.
    pub(super) members: Option<u32>,
    /// In millicores.
    pub(super) cpu_request: u64,
}

/// `clock` is in Unix seconds.
pub(super) fn of(
    state: PilotState,
    traits: &'static DatabaseTraits,
    deployment: Deployment,
    clock: Option<u64>,
) -> ObservedState {
    let PilotState { document: state, admin, writes, .. } = state;
    let record = record(&state);
    let mut sets = stateful_sets(&record, deployment);
    // The other racks and pools add their own name to the cluster's.
    let first = sets.pop_first().map_or_else(|| stateful_set(state.me.name.set(), deployment), |(_, set)| set);
    let mut world = ObservedState::of(first, traits);
    world.racks.sets = sets;
    world.admin = admin;
    world.health = writes.members;
    world.clock = clock;
    if state.maintenance.as_ref().is_some_and(|maintenance| maintenance.paused) {
        world.set.requests.insert(PAUSE.to_owned(), "true".to_owned());
    }
    for member in state.members {
        let Some(report) = member.report else { continue };
        if record.members.contains_key(&member.name) {
            let pod = ObjectRead { uid: report.about.pod.clone(), ..object(member.name.as_str()) };
            world.pods.insert(member.name.clone(), PodFacts::of(pod));
            world.claims.insert(member.name.clone(), claim(&member.name, report.database.disk.map(|disk| disk.total)));
        }
        world.pilots.insert(member.name, PilotFacts { life: member.generation, liveness: member.liveness, report });
    }
    world.record = Some(RecordFacts { object: object(&world.set.object.name), record });
    declare_size(&mut world, deployment.members);
    world.derive_admin_reports();
    world.apply_rule_sizes();
    world
}

fn object(name: &str) -> ObjectRead {
    ObjectRead {
        name: name.to_owned(),
        uid: Uid::new(name),
        version: ResourceVersion(String::new()),
        stamp: Epoch::NONE,
    }
}

fn record(state: &StateDocument) -> ClusterState {
    let mut members = BTreeMap::new();
    for Voter { name, claim } in &state.roster {
        let member = state.members.iter().find(|member| member.name == *name);
        let reported = member.and_then(|member| member.report.as_ref()?.database.identity.clone());
        let identity = reported.unwrap_or_else(|| DatabaseIdentity::new(name.as_str()));
        members.insert(name.clone(), MemberRecord { claim: claim.clone(), identity });
    }
    let cluster = state.cluster.clone().unwrap_or_else(|| ClusterId::new(""));
    let mut record = ClusterState::of_members(cluster, Epoch::NONE, members);
    record.size_declared_on = record.members.keys().map(PilotName::set).min().map(Uid::new);
    record.intent = state.operation.as_ref().map(|report| operation(report, &state.me.name));
    let mut last_cleanup = cleanup::new_record(&record);
    let is_done = state.jobs.iter().all(|job| job.kind != JobKind::Cleanup);
    last_cleanup.members.values_mut().for_each(|done| *done = is_done);
    record.jobs.cleanup = Some(last_cleanup);
    if let Some(backups) = &state.backups {
        let task = backups.task.as_ref().map(|assignment| task(assignment, &record));
        record.jobs.backups = Some(Box::new(BackupsRecord { task, ..BackupsRecord::default() }));
    }
    record
}

/// Rules only tell joins and decommissions from the other operations.
fn operation(report: &OperationReport, reporter: &PilotName) -> Operation {
    let name = PilotName::parse(&report.subject).unwrap_or_else(|_| reporter.clone());
    let identity = DatabaseIdentity::new(name.as_str());
    let subject = Voter { name, claim: Uid::new("") };
    let join = OperationKind::Join { joiner: subject.clone(), move_aside: None };
    let decommission = OperationKind::Decommission { leaver: subject.clone(), identity, granted: true };
    let kind = [join, decommission].into_iter().find(|kind| kind.word() == report.kind);
    let kind = kind.unwrap_or_else(|| OperationKind::Restart { member: subject, pod: Uid::new("") });
    Operation { operation: report.operation.clone(), begun: Epoch::NONE, kind }
}

fn task(assignment: &Assignment, record: &ClusterState) -> Task {
    let takes_part = |name: &PilotName| assignment.member.as_ref().is_none_or(|member| member == name);
    let members = record.members.iter().filter(|(name, _)| takes_part(name));
    Task {
        id: assignment.id.clone(),
        request: None,
        work: assignment.work.clone(),
        step: assignment.step,
        members: members.map(|(name, member)| (name.clone(), member.identity.clone())).collect(),
        step_started: assignment.started,
        started: assignment.started,
        progress: String::new(),
        progress_at: assignment.started,
    }
}

fn stateful_sets(record: &ClusterState, deployment: Deployment) -> BTreeMap<String, SetFacts> {
    let mut sets = BTreeMap::new();
    for name in record.members.keys() {
        let set = sets.entry(name.set().to_owned()).or_insert_with(|| stateful_set(name.set(), deployment));
        let ordinal = name.ordinal().unwrap_or_default();
        set.start = if set.replicas == 0 { ordinal } else { set.start.min(ordinal) };
        set.replicas += 1;
    }
    sets
}

fn stateful_set(name: &str, deployment: Deployment) -> SetFacts {
    let cpu = Amount { request: Some(deployment.cpu_request), limit: None };
    SetFacts {
        object: object(name),
        replicas: 0,
        noted: None,
        start: 0,
        revision: None,
        template: Template { amounts: Some(Amounts { cpu, ..Amounts::default() }), ..Template::default() },
        pilot: None,
        document: None,
        rolls_itself: false,
        kept_back: 0,
        requests: BTreeMap::new(),
        storage: None,
        automation: SetAutomation::default(),
    }
}

fn claim(member: &PilotName, bytes: Option<u64>) -> ClaimFacts {
    ClaimFacts {
        object: object(member.as_str()),
        cluster: None,
        identity: None,
        retired: false,
        terminating: false,
        approved: None,
        volume: None,
        size: bytes.map(|bytes| ClaimSize { requested: bytes, capacity: bytes }),
        expansion: Expansion::default(),
    }
}

/// Makes the recorded size the requested one. If `members` says another, a rule is taken to have chosen it.
fn declare_size(world: &mut ObservedState, members: Option<u32>) {
    let size = world.replicas();
    if !world.racks.sets.is_empty() {
        world.racks.named = world.sets().map(|set| set.object.name.clone()).collect();
        if world.traits.has_roles {
            world.racks.pools = world.sets().map(|set| (set.object.name.clone(), present_pool(world, set))).collect();
            return;
        }
        world.document = Some(resource(&world.set.object.name, members.unwrap_or(size)));
    }
    let Some(members) = members else { return };
    world.set.requests.insert(MEMBERS.to_owned(), members.to_string());
    world.set.automation.scaled = (members != size).then_some(Scaled { from: members, to: size });
}

/// Racks take their sizes from a cluster resource.
fn resource(name: &str, size: u32) -> DocumentFacts {
    DocumentFacts {
        object: object(name),
        kept: Kept::Object,
        generation: 1,
        size: Some(size),
        autoscaler: None,
        storage: None,
        racks: Vec::new(),
        pools: Value::Null,
        rest: Digests::default(),
        faults: None,
        status: None,
    }
}
