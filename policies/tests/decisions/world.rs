//! A healthy cluster, and what may have happened to it.

use policies::database::{DatabaseTraits, cassandra};
use policies::decide::decide;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Plan, Rule, Verdict};
use policies::policy::{Limits, Roll};
use policies::world::version::VersionRules;
use policies::world::{
    ClaimFacts, DocumentFacts, GivenImage, Kept, ObjectRead, ObservedState, PilotFacts, PodFacts, RecordFacts,
    ResourceVersion, SetFacts, SidecarFacts, Size, Template,
};
use protocol::command::CommandName;
use protocol::database::{DatabasePhase, RingMember, RingStatus, Versions, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, PilotName, Uid, Voter};
use protocol::primary::RoleLabel;
use protocol::record::{ClusterState, MemberRecord, Operation, OperationKind, Retirement};
use protocol::repair::RepairState;
use protocol::report::{About, ApiReach, DatabaseReport, MeshReport, Report, Role};
use protocol::view::Liveness;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

pub(crate) const LIMITS: Limits = Limits {
    min: 1,
    keeps_three: false,
    max: 100,
    settle: Duration::from_secs(5),
    rollout: Roll { max_unavailable: 1, settle: Duration::from_secs(30), stop_after: 1 },
};
pub(crate) const EPOCH: Epoch = Epoch(5);

pub(crate) fn name(ordinal: u32) -> PilotName {
    PilotName::parse(&format!("c-{ordinal}")).expect("valid")
}

pub(crate) fn identity(ordinal: u32) -> DatabaseIdentity {
    DatabaseIdentity::new(format!("host-{ordinal}"))
}

pub(crate) fn claim(ordinal: u32) -> Uid {
    Uid::new(format!("claim-{ordinal}"))
}

pub(crate) fn voter(ordinal: u32) -> Voter {
    Voter { name: name(ordinal), claim: claim(ordinal) }
}

pub(crate) fn template(image: &str) -> Template {
    let containers = BTreeMap::from([("database".to_owned(), image.to_owned())]);
    Template { containers, pieces: BTreeSet::from([1]), ..Template::default() }
}

pub(crate) fn object(name: &str) -> ObjectRead {
    ObjectRead {
        name: name.to_owned(),
        uid: Uid::new(format!("uid-{name}")),
        version: ResourceVersion("7".to_owned()),
        stamp: EPOCH,
    }
}

pub(crate) fn report(ordinal: u32, ring: Vec<RingMember>) -> Report {
    Report {
        about: About {
            pod: Uid::new(format!("uid-c-{ordinal}")),
            claim: Some(claim(ordinal)),
            cluster: Some(ClusterId::new("k")),
            stream: "127.0.0.1:1".parse().expect("valid"),
            http: "127.0.0.1:2".parse().expect("valid"),
            database: "127.0.0.1".parse().expect("valid"),
            client_port: 9042,
            policy: String::new(),
            version: String::new(),
        },
        database: DatabaseReport {
            phase: DatabasePhase::Serving,
            identity: Some(identity(ordinal)),
            volume: None,
            version: None,
            pid: None,
            schema_agreed: Some(true),
            replication: Some(3),
            requires_login: None,
            unreplicated: false,
            traffic: None,
            dispensable: None,
            tombstones_kept: None,
            repair: None,
            hangs: false,
            streaming: None,
            load: None,
            disk: None,
            starts: 1,
            unintended_ends: 0,
            terminating: false,
            leave: None,
            wants_start: false,
            failed_joins: None,
            versions: Versions::default(),
            search: None,
        },
        ring: Some(ring.into()),
        mesh: MeshReport {
            promise: None,
            role: Role::Follower,
            api: ApiReach::Untried,
            ended: vec![],
            silent: vec![],
            obeyed: None,
            repair: None,
            keys: vec![],
        },
        operation: None,
        overview: Default::default(),
        why: vec![],
        jobs: Default::default(),
    }
}

pub(crate) fn ring(members: &[u32]) -> Vec<RingMember> {
    let whole = |n: &u32| RingMember { identity: identity(*n), status: RingStatus::Normal, up: Some(true) };
    let mut ring: Vec<RingMember> = members.iter().map(whole).collect();
    ring.sort_by(|a, b| a.identity.cmp(&b.identity));
    ring
}

/// Changes what one member sees of another.
pub(crate) fn sees(world: &mut ObservedState, ordinal: u32, other: u32, change: impl FnOnce(&mut RingMember)) {
    let ring = pilot(world, ordinal).ring.as_mut().expect("told");
    let mut lines = ring.to_vec();
    change(lines.iter_mut().find(|line| line.identity == identity(other)).expect("seen"));
    *ring = lines.into();
}

/// A healthy cluster of these members, with a set of `replicas`.
pub(crate) fn healthy(members: &[u32], replicas: u32) -> ObservedState {
    let recorded = members.iter().map(|n| (name(*n), MemberRecord { claim: claim(*n), identity: identity(*n) }));
    let record = ClusterState {
        roster: members.iter().map(|n| voter(*n)).collect(),
        next_operation: 9,
        ..ClusterState::of_members(ClusterId::new("k"), EPOCH, recorded.collect())
    };
    let set = SetFacts {
        object: object("c"),
        replicas,
        noted: None,
        start: 0,
        revision: Some("new".into()),
        template: template("new"),
        pilot: None,
        document: None,
        rolls_itself: false,
        kept_back: 0,
        automation: Default::default(),
        requests: Default::default(),
        storage: None,
    };
    let mut world = ObservedState {
        epoch: EPOCH,
        record: Some(RecordFacts { object: object("c-pilots"), record }),
        lease_cluster: Some(ClusterId::new("k")),
        quiet_for: Duration::from_secs(3600),
        steady_for: Duration::from_secs(3600),
        versions: Some(VersionRules { line: 2, step: 0 }),
        ..ObservedState::of(set, &cassandra::TRAITS)
    };
    for n in members {
        add(&mut world, *n, report(*n, ring(members)));
        if let Some(claim) = world.claims.get_mut(&name(*n)) {
            claim.cluster = Some(ClusterId::new("k"));
            claim.identity = Some(identity(*n));
        }
    }
    world
}

pub(crate) fn add(world: &mut ObservedState, ordinal: u32, report: Report) {
    let pod = PodFacts {
        revision: Some("new".into()),
        template: template("new"),
        ..PodFacts::of(object(&format!("c-{ordinal}")))
    };
    world.pods.insert(name(ordinal), pod);
    let mut read = object(&format!("data-c-{ordinal}"));
    read.uid = claim(ordinal);
    world.claims.insert(
        name(ordinal),
        ClaimFacts {
            object: read,
            cluster: None,
            identity: None,
            retired: false,
            terminating: false,
            approved: None,
            volume: None,
            size: None,
            expansion: policies::world::Expansion::default(),
        },
    );
    world
        .pilots
        .insert(name(ordinal), PilotFacts { life: Generation(1), liveness: Liveness::Live, report: Arc::new(report) });
}

pub(crate) fn newcomer(world: &mut ObservedState, ordinal: u32, volume: VolumeState) {
    let mut new = report(ordinal, vec![]);
    new.ring = None;
    new.database.phase = DatabasePhase::Held;
    new.database.identity = None;
    new.database.volume = Some(volume);
    new.database.wants_start = true;
    add(world, ordinal, new);
}

pub(crate) fn pilot(world: &mut ObservedState, ordinal: u32) -> &mut Report {
    Arc::make_mut(&mut world.pilots.get_mut(&name(ordinal)).expect("there").report)
}

pub(crate) fn record(world: &mut ObservedState) -> &mut ClusterState {
    &mut world.record.as_mut().expect("there").record
}

pub(crate) fn plan(world: &ObservedState) -> Plan {
    plan_under(LIMITS, world)
}

pub(crate) fn plan_under(limits: Limits, world: &ObservedState) -> Plan {
    let mut world = world.clone();
    world.derive_admin_reports();
    decide(&world, limits, world.record.as_ref().expect("there")).expect("coordinates")
}

/// Gives the cluster a database that differs in this from its present one.
pub(crate) fn change_traits(world: &mut ObservedState, change: impl FnOnce(&mut DatabaseTraits)) {
    let mut traits = *world.traits;
    change(&mut traits);
    world.traits = Box::leak(Box::new(traits));
}

pub(crate) fn set_role(world: &mut ObservedState, ordinal: u32, role: Option<RoleLabel>) {
    world.pods.get_mut(&name(ordinal)).expect("a pod").role = role;
}

/// Applies the plan's change of a role label, if it has one. Returns the pod's ordinal and its new label.
pub(crate) fn apply_label(world: &mut ObservedState, plan: &Plan) -> Option<(u32, Option<RoleLabel>)> {
    let Some(Action::LabelPod { pod, role }) = &plan.act else { return None };
    let ordinal = PilotName::parse(pod.name()).expect("a pod's name").ordinal().expect("an ordinal");
    set_role(world, ordinal, *role);
    Some((ordinal, *role))
}

pub(crate) fn intent_of(plan: &Plan) -> Option<OperationKind> {
    match &plan.act {
        Some(Action::WriteRecord(_, record)) => record.intent.as_ref().map(|i| i.kind.clone()),
        Some(
            Action::CreateRecord(_)
            | Action::StampSet(_)
            | Action::Scale(..)
            | Action::MarkClaim(..)
            | Action::StampPod(_)
            | Action::LabelPod { .. }
            | Action::RecordResize { .. }
            | Action::MarkMemoryLowered { .. }
            | Action::ResizePod { .. }
            | Action::Evict(_)
            | Action::GiveImage { .. }
            | Action::Tell(..)
            | Action::TellPilot { .. }
            | Action::Make(..)
            | Action::Correct(..)
            | Action::Command { .. },
        )
        | None => None,
    }
}

pub(crate) fn waits_for(plan: &Plan, rule: Rule) -> bool {
    plan.act.is_none() && plan.reasons.iter().any(|r| r.verdict == Verdict::Wait && r.rule == rule)
}

/// Every member says that there is one copy of everything: any size is enough.
pub(crate) fn one_copy(world: &mut ObservedState) {
    for pilot in world.pilots.values_mut() {
        Arc::make_mut(&mut pilot.report).database.replication = Some(1);
    }
}

/// The identity of this ordinal has been retired by this operation.
pub(crate) fn retired(world: &mut ObservedState, ordinal: u32, operation: &str) {
    let (name, claim) = (name(ordinal), claim(ordinal));
    let retirement = Retirement { name, claim, operation: OperationId::new(operation) };
    record(world).retired.insert(identity(ordinal), retirement);
}

/// It has left: nobody counts it, and its pilot and its claim are gone.
pub(crate) fn gone(world: &mut ObservedState, ordinal: u32) {
    let record = record(world);
    record.members.remove(&name(ordinal));
    record.roster.retain(|voter| voter.name != name(ordinal));
    world.claims.remove(&name(ordinal));
    world.pilots.remove(&name(ordinal));
}

pub(crate) fn leaving(world: &mut ObservedState, ordinal: u32) {
    let kind = OperationKind::Decommission { leaver: voter(ordinal), identity: identity(ordinal), granted: false };
    record(world).intent = Some(Operation { operation: OperationId::new("9-leave"), begun: EPOCH, kind });
}

/// The set is kept at the size that it has until all members beyond this one have left.
pub(crate) fn kept_for(world: &mut ObservedState, wanted: u32) {
    world.set.noted = Some(Size { now: world.set.replicas, wanted });
}

/// Gives the set the size that a plan gives it.
pub(crate) fn scaled(world: &mut ObservedState) -> Size {
    match plan(world).act {
        Some(Action::Scale(_, size)) => {
            (world.set.replicas, world.set.noted) = (size.now, size.note());
            size
        }
        other => panic!("the set keeps its size: {other:?}"),
    }
}

/// What is decided about the size is done, and told.
pub(crate) fn sized(world: &mut ObservedState) {
    for _ in 0..4 {
        match plan(world).act {
            Some(Action::Scale(..)) => _ = scaled(world),
            Some(Action::WriteRecord(_, written)) if told_of_size(record(world), &written) => *record(world) = *written,
            _ => return,
        }
    }
    panic!("the set never has its size");
}

fn told_of_size(before: &ClusterState, after: &ClusterState) -> bool {
    let but_for_conditions = |record: &ClusterState| ClusterState { conditions: vec![], ..record.clone() };
    before.condition(SIZE_REFUSED) != after.condition(SIZE_REFUSED)
        && but_for_conditions(before) == but_for_conditions(after)
}

/// As the set has it that a user scales.
pub(crate) fn plainly(now: u32) -> Size {
    Size { now, wanted: now }
}

pub(crate) fn joining(world: &mut ObservedState, ordinal: u32) {
    record(world).intent = Some(Operation {
        operation: OperationId::new("9-join"),
        begun: EPOCH,
        kind: OperationKind::Join { joiner: voter(ordinal), move_aside: None },
    });
}

/// Its leave was granted and begun, and its streams broke off.
pub(crate) fn broke_off(world: &mut ObservedState, ordinal: u32) {
    leaving(world, ordinal);
    let operation = OperationId::new("9-leave");
    if let Some(Operation { kind: OperationKind::Decommission { granted, .. }, .. }) = &mut record(world).intent {
        *granted = true;
    }
    pilot(world, ordinal).mesh.obeyed = Some((operation, CommandName::Decommission));
}

/// Takes the record that a plan writes as written.
pub(crate) fn written(world: &mut ObservedState) {
    match plan(world).act {
        Some(Action::WriteRecord(_, written)) => *record(world) = *written,
        other => panic!("the record is not written: {other:?}"),
    }
}

/// A document in the API asks for so many members.
pub(crate) fn asks(world: &mut ObservedState, members: u32) {
    let object = ObjectRead { stamp: Epoch::NONE, ..object("c") };
    world.document = Some(DocumentFacts {
        racks: Vec::new(),
        pools: Default::default(),
        object,
        kept: Kept::Object,
        generation: 2,
        size: Some(members),
        storage: None,
        rest: policies::world::digests::Digests::read("heap=1,image=2"),
        faults: None,
        autoscaler: None,
        status: None,
    });
}

/// The pods of these members were made from an older template.
pub(crate) fn outdated(world: &mut ObservedState, members: &[u32]) {
    for n in members {
        let pod = world.pods.get_mut(&name(*n)).expect("a pod");
        pod.revision = Some("old".into());
        pod.template = template("old");
    }
}

/// The record as a plan writes it.
pub(crate) fn rewritten(plan: &Plan) -> Option<&ClusterState> {
    match &plan.act {
        Some(Action::WriteRecord(_, record)) => Some(record),
        other => {
            assert!(other.is_none(), "no other act is expected: {other:?}");
            None
        }
    }
}

/// A restart of member 2 under way.
pub(crate) fn restarting(world: &mut ObservedState) {
    let kind = OperationKind::Restart { member: voter(2), pod: Uid::new("uid-c-2") };
    record(world).intent = Some(Operation { operation: OperationId::new("8-restart-c-2"), begun: EPOCH, kind });
}

/// Its new pod, with this phase of its database.
pub(crate) fn in_a_new_pod(world: &mut ObservedState, ordinal: u32, phase: DatabasePhase) {
    world.pods.get_mut(&name(ordinal)).expect("a pod").object.uid = Uid::new("anew");
    pilot(world, ordinal).about.pod = Uid::new("anew");
    pilot(world, ordinal).database.phase = phase;
}

/// Member 1 joins again, and takes its data from 0, 2 and 4; the pod of 4 was scaled away meanwhile.
pub(crate) fn joining_without_a_source() -> ObservedState {
    let mut world = healthy(&[0, 2, 4], 3);
    one_copy(&mut world);
    add(&mut world, 1, report(1, vec![]));
    joining(&mut world, 1);
    let joiner = pilot(&mut world, 1);
    (joiner.database.phase, joiner.database.replication) = (DatabasePhase::Joining, None);
    for ordinal in [0, 2] {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2, 4]).into());
        sees(&mut world, ordinal, 1, |line| line.status = RingStatus::Joining);
        sees(&mut world, ordinal, 4, |line| (line.status, line.up) = (RingStatus::Shutdown, Some(false)));
    }
    world
}

/// What is decided until nothing more is, or the size is set: each record that is written counts as written.
pub(crate) fn plan_within(limits: Limits, world: &mut ObservedState) -> Plan {
    for _ in 0..5 {
        let plan = plan_under(limits, world);
        match plan.act {
            Some(Action::WriteRecord(_, written)) if written.intent.is_none() => *record(world) = *written,
            _ => return plan,
        }
    }
    panic!("the record is written again and again")
}

/// Member 2 of three is there again on an empty volume, and the others see it down.
pub(crate) fn with_a_lost_disk() -> ObservedState {
    let mut world = healthy(&[0, 1, 2], 3);
    newcomer(&mut world, 2, VolumeState::Empty);
    marked(&mut world, 2);
    for other in [0, 1] {
        sees(&mut world, other, 2, |line| line.up = Some(false));
    }
    world
}

/// The claim carries what was written on it when its member joined.
pub(crate) fn marked(world: &mut ObservedState, ordinal: u32) {
    let claim = world.claims.get_mut(&name(ordinal)).expect("there");
    claim.cluster = Some(ClusterId::new("k"));
    claim.identity = Some(identity(ordinal));
}

pub(crate) fn approve(world: &mut ObservedState, operation: &str) {
    world.claims.get_mut(&name(2)).expect("there").approved = Some(OperationId::new(operation));
}

/// Everybody has been repaired for this operation.
pub(crate) fn repaired(world: &mut ObservedState, operation: &str) {
    for ordinal in world.pilots.keys().filter_map(PilotName::ordinal).collect::<Vec<_>>() {
        pilot(world, ordinal).database.repair = Some(RepairState::Done(OperationId::new(operation)));
    }
}

pub(crate) fn replacement() -> OperationKind {
    OperationKind::Replace { joiner: voter(2), identity: identity(2) }
}

pub(crate) fn replacing() -> ObservedState {
    let mut world = with_a_lost_disk();
    approve(&mut world, "9-replace-c-2");
    written(&mut world);
    world
}

/// This member serves with this version, which has written its data.
pub(crate) fn runs(world: &mut ObservedState, ordinal: u32, version: &str) {
    let known = || Some(version.to_owned());
    let database = &mut pilot(world, ordinal).database;
    database.version = known();
    database.versions = Versions { program: known(), last: known(), readable_from: known() };
    let rules = world.versions.expect("it has rules");
    let lines = world.pilots.values().filter_map(|pilot| rules.line_of(pilot.report.database.version.as_deref()?));
    record(world).behind = lines.min().map(|line| line.to_string());
}

/// The image in this pod holds this version, and nothing runs.
pub(crate) fn holds(world: &mut ObservedState, ordinal: u32, version: &str) {
    let database = &mut pilot(world, ordinal).database;
    database.phase = DatabasePhase::Held;
    database.version = None;
    database.versions.program = Some(version.to_owned());
}

/// Three members in the middle of an upgrade, and a fourth pod.
pub(crate) fn half_upgraded() -> ObservedState {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    holds(&mut world, 3, "5.0.9");
    for (ordinal, version) in [(0, "4.1.10"), (1, "4.1.10"), (2, "5.0.9")] {
        runs(&mut world, ordinal, version);
    }
    outdated(&mut world, &[0, 1]);
    world
}

/// Each pod has a pilot of this image; the template has another one, which is a new revision.
pub(crate) fn with_pilots(members: &[u32], image: &str, wanted: &str) -> ObservedState {
    let mut world = healthy(members, u32::try_from(members.len()).expect("few"));
    (world.set.revision, world.set.pilot) = (Some("newer".into()), Some(wanted.to_owned()));
    for pod in world.pods.values_mut() {
        let (image, native) = (image.to_owned(), true);
        pod.sidecar = Some(SidecarFacts { image, native, given: None, waits: None });
    }
    world
}

pub(crate) fn sidecar(world: &mut ObservedState, ordinal: u32) -> &mut SidecarFacts {
    world.pods.get_mut(&name(ordinal)).expect("there").sidecar.as_mut().expect("one")
}

/// Whose pilot gets which image.
pub(crate) fn given(world: &ObservedState) -> Option<(String, GivenImage)> {
    match plan(world).act {
        Some(Action::GiveImage { pod, image, native: true }) => Some((pod.name().to_owned(), image)),
        _ => None,
    }
}

/// Edits the cluster state as it is stored.
pub(crate) fn edit_stored(record: &mut ClusterState, edit: impl FnOnce(&mut serde_json::Value)) {
    let mut stored = serde_json::json!(record);
    edit(&mut stored);
    *record = ClusterState::decode(&stored.to_string()).expect("a cluster state");
}
