//! What pilots write down for whoever comes after them, and tell each other as JSON: while a mesh is upgraded, or set back, the build before
//! has to read it, and this one what that has written.
//!
//! `NAME.json` has every field that is written. `NAME.least.json` leaves out of each part whatever a build of before can do without: all
//! since that of 2026-12-24 write at least so much, and need no more.
//!
//! So a field goes in two steps, a build each. At first nobody needs it any more: it gets a default, is written all the same, and leaves
//! `least`. Then it is written no more, and leaves the other file.

use crate::story::{claim, identity, life, name, voters};
use protocol::command::{CommandName, OldData};
use protocol::database::{DatabasePhase, Disk, Progress, RingMember, RingStatus, Versions, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, Uid, Voter};
use protocol::job::{Checkpoint, CleanupRecord, JobAssignment, JobKind, JobState, JobStatus, JobsRecord, JobsReport};
use protocol::launcher::{Care, DatabaseProgram, Program, StartPermission};
use protocol::promise::Promise;
use protocol::record::{Approval, ClusterState, Condition, MemberRecord, Missed, Operation, OperationKind, Retirement};
use protocol::repair::{RepairState, RepairWish};
use protocol::report::{About, ApiReach, Brief, DatabaseReport, MeshReport, OperationReport, Report, Role};
use protocol::time::Millis;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, to_value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::path::Path;
use steps::durable::{Accepted, Durable, FailedJoins};
use steps::launch::memory::{LeaveMemory, Memory};

/// All that is in it, each with the way to it.
fn parts(value: &Value) -> BTreeSet<String> {
    let below = |(key, value): (String, &Value)| -> Vec<String> {
        parts(value).into_iter().map(|part| format!("/{key}{part}")).collect()
    };
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            fields.iter().map(|(key, value)| (key.clone(), value)).flat_map(below).collect()
        }
        Value::Array(items) if !items.is_empty() => {
            items.iter().enumerate().map(|(at, value)| (at.to_string(), value)).flat_map(below).collect()
        }
        one @ (Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Array(_)
        | Value::Object(_)) => BTreeSet::from([format!(": {one}")]),
    }
}

/// Holds this, which has every field that there is, to what is kept under this name.
#[allow(clippy::disallowed_methods, reason = "a test may read files; the crate may not")]
#[track_caller]
fn holds<T: Serialize + DeserializeOwned + PartialEq + Debug>(name: &str, every: &T) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/pilot/earlier_builds");
    let kept = |name: &str| -> Value {
        let text = std::fs::read_to_string(folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{name}: {error}"))
    };
    let least = kept(&format!("{name}.least.json"));
    let read: T = from_value(least.clone()).unwrap_or_else(|error| {
        panic!("{name}: what the build before writes cannot be read: {error}. A new field needs a default")
    });
    let written = to_value(read).expect("JSON");
    let missing: Vec<String> = parts(&least).difference(&parts(&written)).cloned().collect();
    assert!(
        missing.is_empty(),
        "{name}: without these the build before cannot read it; always write them: {missing:#?}"
    );

    let kept = kept(&format!("{name}.json"));
    let (before, now) = (parts(&kept), parts(&to_value(every).expect("JSON")));
    let gone: Vec<&String> = before.difference(&now).collect();
    assert!(
        gone.is_empty(),
        "{name}: the build before writes these, and this one loses them; how a field goes is said in {}: {gone:#?}",
        file!()
    );
    let new: Vec<&String> = now.difference(&before).collect();
    assert!(new.is_empty(), "{name}.json lacks what is new; write it there, and not in {name}.least.json: {new:#?}");
    assert_eq!(&from_value::<T>(kept).expect("just compared"), every);
}

fn cluster() -> ClusterId {
    ClusterId::new("cluster")
}

fn operation() -> OperationId {
    OperationId::new("7-leave-c-2")
}

fn job() -> OperationId {
    OperationId::new("cleanup-8")
}

fn voter(ordinal: u32) -> Voter {
    Voter { name: name(ordinal), claim: claim(ordinal) }
}

/// Each kind follows another one, so that none is left out.
fn after(kind: &OperationKind) -> Option<OperationKind> {
    Some(match kind {
        OperationKind::Initialize { .. } => {
            OperationKind::Join { joiner: voter(1), move_aside: Some(OldData::Of(identity())) }
        }
        OperationKind::Join { .. } => {
            OperationKind::Decommission { leaver: voter(2), identity: identity(), granted: true }
        }
        OperationKind::Decommission { .. } => OperationKind::Restart { member: voter(1), pod: Uid::new("pod-1") },
        OperationKind::Restart { .. } => OperationKind::Replace { joiner: voter(1), identity: identity() },
        OperationKind::Replace { .. } => return None,
    })
}

#[test]
fn builds_that_follow_each_other_read_each_others_intents() {
    let first = OperationKind::Initialize { founder: voter(0), reseed: None };
    let kinds = std::iter::successors(Some(first), after);
    let intents = kinds.map(|kind| Operation { operation: operation(), begun: Epoch(3), kind });
    holds("intents", &intents.collect::<Vec<_>>());
}

#[test]
fn builds_that_follow_each_other_read_each_others_records() {
    let condition = Condition {
        kind: "DataLost".to_owned(),
        status: true,
        reason: "VolumeEmpty".to_owned(),
        message: "c-1 has lost its data".to_owned(),
        approval: Some(Approval { operation: operation(), claim: "data-c-1".to_owned() }),
    };
    holds(
        "record",
        &ClusterState {
            defaults: Default::default(),
            expansions: BTreeMap::new(),
            size_declared_on: None,
            cluster: cluster(),
            epoch: Epoch(3),
            roster: voters(0..1),
            roster_revision: 2,
            members: BTreeMap::from([(name(0), MemberRecord { claim: claim(0), identity: identity() })]),
            retired: BTreeMap::from([(
                DatabaseIdentity::new("host-1"),
                Retirement { name: name(1), claim: claim(1), operation: operation() },
            )]),
            given_up: BTreeMap::from([(name(2), DatabaseIdentity::new("host-2"))]),
            missed: BTreeMap::from([(identity(), Missed { time: Millis(5), too_long: true })]),
            only_on: BTreeMap::from([(claim(0), "node".to_owned())]),
            abandoned: BTreeMap::from([(name(3), claim(3))]),
            intent: None,
            next_operation: 8,
            behind: Some("5.0".to_owned()),
            conditions: vec![condition],
            jobs: JobsRecord {
                backups: None,
                cleanup: Some(CleanupRecord { job: job(), members: BTreeMap::from([(identity(), true)]) }),
                ..JobsRecord::default()
            },
            ..ClusterState::of_members(cluster(), Epoch(3), BTreeMap::new())
        },
    );
}

#[test]
fn builds_that_follow_each_other_read_each_others_reports() {
    let address = "10.0.0.1";
    let address_with = |port: u16| format!("{address}:{port}").parse().expect("an address");
    let about = About {
        pod: Uid::new("pod-0"),
        claim: Some(claim(0)),
        cluster: Some(cluster()),
        stream: address_with(7301),
        http: address_with(7300),
        database: address.parse().expect("an address"),
        client_port: 9042,
        policy: "hash".to_owned(),
        version: "0.1.0".to_owned(),
    };
    let database = DatabaseReport {
        phase: DatabasePhase::Serving,
        identity: Some(identity()),
        volume: Some(VolumeState::Holds(identity())),
        version: Some("5.0.9".to_owned()),
        pid: Some(7),
        schema_agreed: Some(true),
        replication: Some(3),
        requires_login: None,
        unreplicated: true,
        traffic: None,
        dispensable: Some(true),
        tombstones_kept: Some(864_000),
        streaming: Some(Progress { done: 1, total: 2 }),
        hangs: true,
        load: Some(1),
        disk: Some(Disk { used: 1, total: 2 }),
        starts: 2,
        unintended_ends: 1,
        terminating: true,
        leave: Some((operation(), true)),
        wants_start: true,
        failed_joins: Some((operation(), 2)),
        repair: Some(RepairState::Done(operation())),
        search: None,
        versions: Versions {
            program: Some("5.0.9".to_owned()),
            last: Some("5.0.8".to_owned()),
            readable_from: Some("5.0".to_owned()),
        },
    };
    let mesh = MeshReport {
        promise: Some(Promise { epoch: Epoch(3), holder: life(0) }),
        role: Role::Coordinator { epoch: Epoch(3), degraded: Some("no majority".to_owned()) },
        api: ApiReach::Reachable,
        ended: vec![life(1)],
        silent: vec![life(2)],
        obeyed: Some((operation(), CommandName::Decommission)),
        repair: Some(RepairWish { before: operation(), by: name(0), without: vec![identity()] }),
        keys: vec!["first".to_owned()],
    };
    holds(
        "report",
        &Report {
            about,
            database,
            ring: Some(
                [RingMember { identity: identity(), status: RingStatus::Normal, up: Some(true) }].into_iter().collect(),
            ),
            mesh,
            operation: Some(OperationReport {
                operation: operation(),
                kind: "leave".to_owned(),
                subject: "c-2".to_owned(),
                step: "waits".to_owned(),
            }),
            overview: Default::default(),
            why: vec![Brief { epoch: Epoch(3), number: 1, text: "c-2 leaves".to_owned(), age: Some(Millis(5_000)) }],
            jobs: JobsReport {
                backup: None,
                facts: None,
                summary: None,
                supported: vec![JobKind::Cleanup, JobKind::Repair],
                own: Some(JobStatus {
                    job: job(),
                    kind: JobKind::Cleanup,
                    state: JobState::Running,
                    pieces_done: 1,
                    pieces_total: 2,
                    piece: Some("flush".to_owned()),
                    failures: 1,
                    error: Some("timed out".to_owned()),
                }),
                coordinated: Some(JobAssignment {
                    job: job(),
                    kind: JobKind::Cleanup,
                    member: Some(name(0)),
                    members_done: 1,
                    members_total: 3,
                    scope: None,
                    step: "runs".to_owned(),
                }),
            },
        },
    );
}

#[test]
fn builds_that_follow_each_other_read_each_others_memory() {
    let pod = Uid::new("pod-0");
    let accepted =
        Accepted { operation: operation(), command: CommandName::Decommission, pod: pod.clone(), epoch: Epoch(3) };
    holds(
        "pilot-memory",
        &Durable {
            backup: None,
            generation: Some(Generation(5)),
            pod: Some(pod.clone()),
            shown: Some((pod.clone(), 9)),
            claim: Some(claim(0)),
            promise: Some(Promise { epoch: Epoch(3), holder: life(0) }),
            floor: Epoch(3),
            cluster: Some(cluster()),
            identity: Some(identity()),
            left: true,
            begun_under: Some(operation()),
            replaces: Some(DatabaseIdentity::new("host-1")),
            accepted: vec![accepted],
            stopped_in: None,
            job: Some(Checkpoint {
                job: job(),
                kind: JobKind::Cleanup,
                ring: "0123".to_owned(),
                last: Some("1".to_owned()),
                done: 1,
                total: 2,
            }),
            roster: voters(0..1),
            programs_revision: 1,
            failed_joins: Some(FailedJoins { operation: operation(), count: 2, last_start: 3 }),
        },
    );
    let program = |word: &str| Program {
        argv: vec![word.to_owned()],
        env: BTreeMap::from([("HEAP".to_owned(), "1G".to_owned())]),
    };
    holds(
        "launcher-memory",
        &Memory {
            program: Some(DatabaseProgram {
                files: BTreeMap::from([("/etc/cassandra.yaml".to_owned(), "a: b".to_owned())]),
                run: program("run"),
                drain: program("drain"),
                leave: program("leave"),
            }),
            permission: Some(StartPermission {
                pod: pod.clone(),
                identity: Some(identity()),
                begun_under: Some(operation()),
            }),
            care: Some(Care {
                backoff_from: Millis(1),
                backoff_to: Millis(2),
                crash_exits: 3,
                crash_within: Millis(4),
                stop_timeout: Millis(5),
                time_to_drain: Millis(6),
            }),
            leave: Some(LeaveMemory {
                operation: operation(),
                pod,
                tries: 1,
                last: Some((Some(0), "left".to_owned())),
                done: true,
            }),
            left: vec![identity()],
        },
    );
}
