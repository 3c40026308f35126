//! Sets with their pods, claims and pilots, as a coordinator sees them.

use policies::database::cassandra;
use policies::world::{
    ClaimFacts, ObjectRead, ObservedState, PilotFacts, PodFacts, ResourceVersion, SetFacts, Template,
};
use protocol::database::{DatabasePhase, RingMember, RingStatus, Versions, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, PilotName, Uid, Voter};
use protocol::report::{About, ApiReach, DatabaseReport, MeshReport, Report, Role};
use protocol::view::Liveness;
use std::sync::Arc;

pub(crate) const EPOCH: Epoch = Epoch(5);

pub(crate) fn mint() -> ClusterId {
    ClusterId::new("minted")
}

pub(crate) fn name(ordinal: u32) -> PilotName {
    PilotName::parse(&format!("c-{ordinal}")).expect("valid")
}

pub(crate) fn claim(ordinal: u32) -> Uid {
    Uid::new(format!("claim-{ordinal}"))
}

pub(crate) fn voter(ordinal: u32) -> Voter {
    Voter { name: name(ordinal), claim: claim(ordinal) }
}

pub(crate) fn object(name: &str, uid: Uid) -> ObjectRead {
    ObjectRead { name: name.to_owned(), uid, version: ResourceVersion("7".to_owned()), stamp: Epoch::NONE }
}

pub(crate) fn pod_uid(ordinal: u32) -> Uid {
    Uid::new(format!("pod-{ordinal}"))
}

/// A held pilot with an empty volume that asks to start.
pub(crate) fn report(ordinal: u32) -> Report {
    Report {
        about: About {
            pod: pod_uid(ordinal),
            claim: Some(claim(ordinal)),
            cluster: None,
            stream: "127.0.0.1:1".parse().expect("valid"),
            http: "127.0.0.1:2".parse().expect("valid"),
            database: "127.0.0.1".parse().expect("valid"),
            client_port: 9042,
            policy: String::new(),
            version: String::new(),
        },
        database: DatabaseReport {
            phase: DatabasePhase::Held,
            identity: None,
            volume: Some(VolumeState::Empty),
            version: None,
            pid: None,
            schema_agreed: None,
            replication: None,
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
            starts: 0,
            unintended_ends: 0,
            terminating: false,
            leave: None,
            wants_start: true,
            failed_joins: None,
            versions: Versions::default(),
            search: None,
        },
        ring: None,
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

/// A set of `replicas` from ordinal `start` on, whose every declared member has answered that its volume is empty.
pub(crate) fn all_empty_from(start: u32, replicas: u32) -> ObservedState {
    let set = SetFacts {
        object: object("c", Uid::new("set")),
        replicas,
        noted: None,
        start,
        revision: None,
        template: Template::default(),
        pilot: None,
        document: None,
        rolls_itself: false,
        kept_back: 0,
        automation: Default::default(),
        requests: Default::default(),
        storage: None,
    };
    let mut world = ObservedState { epoch: EPOCH, ..ObservedState::of(set, &cassandra::TRAITS) };
    for ordinal in start..start + replicas {
        add(&mut world, ordinal);
    }
    world
}

pub(crate) fn all_empty(replicas: u32) -> ObservedState {
    all_empty_from(0, replicas)
}

pub(crate) fn add(world: &mut ObservedState, ordinal: u32) {
    let pod = PodFacts::of(object(name(ordinal).as_str(), pod_uid(ordinal)));
    world.pods.insert(name(ordinal), pod);
    world.claims.insert(
        name(ordinal),
        ClaimFacts {
            object: object(&format!("data-c-{ordinal}"), claim(ordinal)),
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
    let pilot = PilotFacts { life: Generation(1), liveness: Liveness::Live, report: Arc::new(report(ordinal)) };
    world.pilots.insert(name(ordinal), pilot);
}

pub(crate) fn claim_of(world: &mut ObservedState, ordinal: u32) -> &mut ClaimFacts {
    world.claims.get_mut(&name(ordinal)).expect("there")
}

pub(crate) fn report_of(world: &mut ObservedState, ordinal: u32) -> &mut Report {
    Arc::make_mut(&mut pilot(world, ordinal).report)
}

pub(crate) fn pilot(world: &mut ObservedState, ordinal: u32) -> &mut PilotFacts {
    world.pilots.get_mut(&name(ordinal)).expect("there")
}

pub(crate) fn identity(ordinal: u32) -> DatabaseIdentity {
    DatabaseIdentity::new(format!("host-{ordinal}"))
}

pub(crate) fn line(ordinal: u32) -> RingMember {
    RingMember { identity: identity(ordinal), status: RingStatus::Normal, up: Some(true) }
}

/// Every member has a pilot, serves, and sees all of them.
pub(crate) fn all_serve(members: u32) -> ObservedState {
    let mut world = all_empty(members);
    for ordinal in 0..members {
        let report = report_of(&mut world, ordinal);
        report.database.phase = DatabasePhase::Serving;
        report.database.identity = Some(identity(ordinal));
        report.database.volume = None;
        report.database.wants_start = false;
        report.database.schema_agreed = Some(true);
        report.ring = Some(RingMember::in_order((0..members).map(line).collect()));
    }
    world
}
