use super::round_trip;
use crate::backup::scope::Scope;
use crate::backup::{Action, Assignment, BackupTask, Checkpoint, StepResult, StepStatus, Summary};
use crate::restore::log_target::{LogTarget, Mark};
use crate::restore::{RestoreFrom, RestoreStep, RestoreTarget, Selection, Source, StepPart};

#[test]
fn every_task_keeps_its_released_form() {
    let backup = || "b".to_owned();
    let scope = Scope { fresh: true, exclude: vec!["logs*".to_owned()], unrepaired: Some("shop".to_owned()) };
    let selection = Selection { only: vec!["a.b".to_owned()], rename: Some("a.c".to_owned()) };
    let east = Source { cluster: Some("7".to_owned()), ..Source::default() };
    for (stored, expected) in [
        (r#"{"action":"create","backup":"b"}"#, BackupTask::create("b")),
        (
            r#"{"action":"create","backup":"b","only":["-logs*","?shop","(fresh)"]}"#,
            BackupTask::Create { backup: backup(), scope },
        ),
        (r#"{"action":"verify","backup":"b"}"#, BackupTask::verify("b")),
        (r#"{"action":"delete","backup":"b"}"#, BackupTask::delete("b")),
        (r#"{"action":"delete","backup":"(log)","only":["b"]}"#, BackupTask::Thin { after: backup() }),
        (r#"{"action":"unknown","backup":"b","only":["drill","q"]}"#, BackupTask::drill("b", &["q".to_owned()])),
        (r#"{"action":"unknown","backup":"b","only":["keep"]}"#, BackupTask::Keep { backup: backup(), keeps: true }),
        (
            r#"{"action":"unknown","backup":"b","only":["release"]}"#,
            BackupTask::Keep { backup: backup(), keeps: false },
        ),
        (r#"{"action":"restore","backup":"b","only":["drill"]}"#, BackupTask::restore("b").with_only(["drill"])),
        (
            r#"{"action":"restore","backup":"b","only":["a.b as a.c"]}"#,
            BackupTask::Restore { backup: backup(), source: Source::default(), selection, replaces: false },
        ),
        (r#"{"action":"replace","backup":"b","from":"7"}"#, BackupTask::replace("b").with_source(east)),
        (r#"{"action":"replace","backup":"(standby)","from":"7"}"#, BackupTask::Promote { serial: 7 }),
        (r#"{"action":"unknown","backup":""}"#, BackupTask::invalid()),
    ] {
        assert_eq!(round_trip::<BackupTask>(stored), expected);
    }
}

#[test]
fn task_of_a_newer_pilot_is_unknown_and_written_back() {
    for (stored, action) in [
        (r#"{"action":"export","backup":"b","only":["drill"]}"#, Action::Unknown),
        (r#"{"action":"verify","backup":"b","only":["quick"]}"#, Action::Verify),
        (r#"{"action":"replace","backup":"(standby)","from":"east"}"#, Action::Replace),
        (r#"{"action":"delete","backup":"(standby)","from":"7"}"#, Action::Delete),
    ] {
        let task: BackupTask = round_trip(stored);
        assert!(matches!(task, BackupTask::Unknown(_)), "{stored}");
        assert_eq!(task.action(), action);
    }
}

#[test]
fn task_that_would_read_back_as_another_is_not_written() {
    for task in [BackupTask::restore("b").with_only(["a as b"]), BackupTask::delete("(log)")] {
        assert!(serde_json::to_string(&task).is_err(), "{task:?}");
    }
}

fn restore_from(source: &str) -> BackupTask {
    round_trip(&format!(r#"{{"action":"restore","backup":"b","from":"{source}"}}"#))
}

#[test]
fn target_survives_pinning() {
    let mark = RestoreTarget::Log(LogTarget::Before(Mark { time: 1_500, position: 77, kept: 2 }));
    for (requested, pinned, target) in [
        ("old/7", "old/9", None),
        ("@1500", "@1500/9", Some(RestoreTarget::time(1_500))),
        ("old@1500", "old@1500/9", Some(RestoreTarget::time(1_500))),
        ("old@1500:77:2/7", "old@1500:77:2/9", Some(mark)),
        ("old@latest", "old@latest/9", Some(RestoreTarget::Latest)),
    ] {
        let mut task = restore_from(requested);
        task.pin("9");
        assert_eq!(task, restore_from(pinned));
        assert_eq!(task.source().target, target);
    }
}

#[test]
fn target_of_a_newer_pilot_is_an_error() {
    assert!(restore_from("old@position-5/7").target_time().is_err_and(|failure| failure.permanent));
}

#[test]
fn source_of_a_new_cluster_ends_with_its_backup() {
    let from: RestoreFrom = round_trip(r#""old@latest/b""#);
    assert_eq!(from, RestoreFrom { source: Source::from("old@latest"), backup: "b".to_owned() });
}

#[test]
fn every_step_of_a_restore_keeps_its_released_form() {
    let released = [
        ("r-1", "check"),
        ("r-1/plan", "check"),
        ("r-1", "download"),
        ("r-1/reconcile", "download"),
        ("r-1/seal", "download"),
        ("r-1/unstage", "download"),
        ("r-1", "approval"),
        ("r-1/recheck", "prepare"),
        ("r-1", "prepare"),
        ("r-1", "load"),
        ("r-1", "repair"),
        ("r-1", "confirm"),
    ];
    let work = r#""cluster":"c","work":{"action":"replace","backup":"b"}"#;
    for ((id, step), expected) in released.into_iter().zip(RestoreStep::ALL) {
        let rest = r#""started":0,"member":null,"members":1,"paused":false"#;
        let assignment: Assignment = round_trip(&format!(r#"{{"id":"{id}",{work},"step":"{step}",{rest}}}"#));
        assert_eq!(assignment.restore_step(), Some(expected));
        assert_eq!(assignment.id.as_str(), "r-1");

        let rest = r#""done":null,"bytesDone":0,"bytesTotal":0,"failures":0,"error":null"#;
        let status: StepStatus = round_trip(&format!(r#"{{"task":"{id}","step":"{step}",{rest}}}"#));
        assert_eq!(status.step_id(), assignment.step_id());
    }
    assert!(RestoreStep::ALL.is_sorted_by_key(|step| step.step()));
}

#[test]
fn checkpoint_keeps_a_newer_part_and_the_pin() {
    let done = r#"{"name":"b@id@1500\none","created":1,"bytes":2,"addedBytes":0,"verified":null,"damaged":false}"#;
    let stored = format!(r#"{{"revision":[1,2],"restoring":false,"step":["r-1/replay","load"],"done":{done}}}"#);
    let checkpoint: Checkpoint = round_trip(&stored);
    assert_eq!(checkpoint.step.unwrap().part, Some(StepPart::Unknown("replay".to_owned())));
    let backup = Summary { name: "b".to_owned(), created: 1, bytes: 2, ..Summary::default() };
    assert_eq!(checkpoint.done, Some(StepResult::pinned_until(backup, "id", 1_500).with_notes(["one"])));
}

#[test]
fn result_keeps_its_pin_beside_long_notes() {
    let backup = Summary { name: "b".into(), ..Summary::default() };
    let result = StepResult::pinned(backup, "id").with_notes(["one\nline".to_owned(), "é".repeat(900)]);
    assert_eq!(result.notes()[0], "one line");
    let sent = serde_json::json!(result);
    assert!(sent["name"].as_str().unwrap().len() < 600);
    assert_eq!(serde_json::from_value::<StepResult>(sent).unwrap(), result);
}
