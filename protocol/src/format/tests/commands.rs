use super::{round_trip, state};
use crate::cause::Refusal;
use crate::codec;
use crate::command::{Command, CommandKind, CommandName};
use crate::datacenter::ClaimId;
use crate::epoch::Epoch;
use crate::id::{DatabaseIdentity, OperationId, OperationPurpose, PilotName, Uid};
use crate::job::{Checkpoint, JobAssignment, JobKind, JobStatus};
use crate::named_call::NamedCall;
use crate::primary::{HandOverStatus, Switchover};
use crate::record::Operation;
use crate::regroup::Group;
use crate::removal::RemovalCall;
use crate::reseed::Reseed;
use crate::search::Goal;

fn command(operation: &str, kind: CommandKind) -> Command {
    Command { epoch: Epoch(2), sequence: 3, operation: OperationId::new(operation), pod: Uid::new("p"), kind }
}

/// Decodes an admin command for `Goal::Unknown` as released pilots encode it, and checks that it is sent the same way.
#[track_caller]
fn named(name: &str) -> CommandKind {
    // The format's version, the epoch, the sequence number and the length of the name.
    let mut released = vec![1, 2, 3, u8::try_from(name.len()).unwrap()];
    released.extend_from_slice(name.as_bytes());
    // The pod, and the positions of `Administer` and `Unknown`.
    released.extend_from_slice(&[1, b'p', 6, 9]);
    let received: Command = codec::decode(&released).unwrap();
    assert_eq!(codec::encode(&received).unwrap(), released, "{name}");
    received.kind
}

#[test]
fn every_call_keeps_its_released_bytes() {
    let group = Group { generation: 12, lineage: 0xab };
    let claim = ClaimId::parse("c_1").unwrap();
    let stage = |recovery| NamedCall::StageRecovery(OperationId::new(recovery));
    for (name, call) in [
        ("7-call-remove-a-b", NamedCall::RemoveMember(DatabaseIdentity::new("a-b"))),
        ("7-call-maintain-enable-authentication", NamedCall::Maintain("enable-authentication".to_owned())),
        ("7-call-stage-7-recover-call-remove-0", stage("7-recover-call-remove-0")),
        ("7-call-stage-7-recover-a-hand-over-to-b-0", stage("7-recover-a-hand-over-to-b-0")),
        ("7-call-prepare-12", NamedCall::PrepareRegroup(12)),
        ("7-call-start-12-ab-00ff", NamedCall::StartGroup { group, digest: "00ff".to_owned() }),
        ("7-call-claim-c_1", NamedCall::ClaimTopology(claim.clone())),
        ("7-call-release-c_1", NamedCall::ReleaseTopology(claim.clone())),
        ("7-call-removal-begin", NamedCall::Removal(RemovalCall::Begin)),
        ("7-call-removal-prepare", NamedCall::Removal(RemovalCall::Prepare)),
        ("7-call-removal-end", NamedCall::Removal(RemovalCall::End)),
    ] {
        assert_eq!(call.operation(&state()).as_str(), name);
        assert_eq!(named(name), CommandKind::Call(call));
    }
}

#[test]
fn switchover_keeps_its_released_bytes_with_any_successor() {
    for successor in ["orders-1", "a-hand-over-to-b-0", "call-remove-0"] {
        let sent = Switchover::new(&state(), "switchover-ab12", &PilotName::parse(successor).unwrap());
        let name = format!("7-switchover-ab12-hand-over-to-{successor}");
        let status: HandOverStatus = round_trip(&format!(r#"{{"operation":"{name}"}}"#));
        assert_eq!(status.switchover.as_ref(), Some(&sent));
        assert_eq!(named(&name), CommandKind::Switchover(sent));
    }
}

#[test]
fn name_of_a_pod_makes_no_command_a_switchover() {
    let drain = command("7-leave-a-hand-over-to-b-0", CommandKind::Administer { goal: Goal::Drain });
    assert_eq!(codec::decode(&codec::encode(&drain).unwrap()), Ok(drain));
}

#[test]
fn newer_or_malformed_command_is_unknown() {
    let names =
        ["", "7-call-newer-1", "7-call-prepare-x", "7-call-removal-newer", "7-x-hand-over-to-", "7-restart-a-1"];
    for name in names {
        assert_eq!(named(name), CommandKind::Unknown, "{name}");
    }
}

#[test]
fn call_under_another_name_is_not_sent() {
    let wrong = command("7-call-prepare-11", CommandKind::Call(NamedCall::PrepareRegroup(12)));
    assert!(codec::encode(&wrong).is_err());
}

#[test]
fn names_of_commands_and_refusals_keep_their_words() {
    let names: Vec<CommandName> = round_trip(r#"["found","leave","end-and-return"]"#);
    assert_eq!(names, [CommandName::Initialize, CommandName::Decommission, CommandName::DrainForRestart]);
    assert_eq!(round_trip::<Refusal>(r#""this join is already in progress""#), Refusal::JoinInProgress);
}

#[test]
fn only_the_word_after_the_number_decides_the_purpose() {
    for (name, expected) in [
        ("7-recover-restore-0", OperationPurpose::Recover),
        ("7-restore-replace-0", OperationPurpose::Restore),
        ("7-replace-recover-0", OperationPurpose::Replace),
        ("7-retire-replace-0", OperationPurpose::Retire),
        ("1-form-restore-0", OperationPurpose::Other),
        ("7-call-stage-7-recover-orders-1", OperationPurpose::Other),
        ("x-restore-1", OperationPurpose::Other),
        ("", OperationPurpose::Other),
    ] {
        assert_eq!(round_trip::<OperationId>(&format!("{name:?}")).purpose(), expected, "{name}");
    }
}

#[test]
fn reseed_is_stored_as_a_formation_with_its_own_name() {
    let first = PilotName::parse("a-1").unwrap();
    for (reseed, name) in [(Reseed::Recover, "7-recover-a-1"), (Reseed::Restore, "7-restore-a-1")] {
        assert_eq!(reseed.operation(&state(), &first).as_str(), name);
        let kind = r#"{"form":{"founder":{"name":"a-1","claim":"u"}}}"#;
        let mut open: Operation = round_trip(&format!(r#"{{"operation":"{name}","begun":1,"kind":{kind}}}"#));
        assert_eq!(open.kind.reseed(), Some(reseed));
        open.operation = OperationId::new("7-form-a-1");
        assert!(serde_json::to_string(&open).is_err());
    }
}

#[test]
fn every_job_keeps_its_released_form() {
    for (word, name, expected) in [
        ("cleanup", "cleanup-ab12", JobKind::Cleanup),
        ("repair", "7-repair-and-replace-rebuild-0", JobKind::Repair),
        ("full-repair", "repair-ab12", JobKind::FullRepair),
        ("upgrade-sstables", "sstable-upgrade-ab12", JobKind::UpgradeSstables),
        ("unknown", "rebuild-ab12", JobKind::Rebuild),
        ("unknown", "newer-ab12", JobKind::Unknown),
    ] {
        let stored = |rest: &str| format!(r#"{{"job":"{name}","kind":"{word}",{rest}}}"#);
        let checkpoint: Checkpoint = round_trip(&stored(r#""ring":"r","last":null,"done":1,"total":2"#));
        let status: JobStatus = round_trip(&stored(r#""state":"done","piecesDone":1,"piecesTotal":1,"failures":0"#));
        let job: JobAssignment = round_trip(&stored(r#""member":null,"membersDone":0,"membersTotal":3,"step":"s""#));
        assert_eq!([checkpoint.kind, status.kind, job.kind], [expected; 3], "{name}");
        let as_rebuild = serde_json::to_string(&JobStatus { kind: JobKind::Rebuild, ..status });
        assert_eq!(as_rebuild.is_ok(), expected == JobKind::Rebuild, "{name}");
    }
}
