use super::{round_trip, state};
use crate::backup::retention::Hold;
use crate::id::PilotName;
use crate::job::JobsRecord;
use crate::load_history::TimedJoin;
use crate::record::ClusterState;
use crate::record::entry::{self, Entry, Preserved};
use crate::record::import_claim::ImportStage;
use crate::record::spares::Spare;
use crate::removal::Removal;
use serde_json::json;

/// The stored form of [`state`], with these further entries.
fn stored(entries: &str) -> String {
    let members = r#""roster":[],"roster_revision":1,"members":{},"retired":{}"#;
    format!(r#"{{"cluster":"c","epoch":1,{members},"intent":null,"next_operation":7,"conditions":[]{entries}}}"#)
}

#[test]
fn fields_with_their_defaults_are_left_out() {
    assert_eq!(round_trip::<ClusterState>(&stored("")), state());
    assert_eq!(ClusterState::decode(&state().encode().unwrap()).unwrap(), state());
}

#[test]
fn entries_are_written_in_the_order_of_their_keys() {
    let mut state = state();
    state.spares.0.insert(PilotName::parse("orders-2").unwrap(), Spare { requested_size: 3, pod: None });
    state.scale_out_postponed = true;
    state.regroup.generation = 2;
    state.regroup.gave_up_data = true;
    state.jobs.site_setback = Some("refused".to_owned());
    let entries = concat!(
        r#","jobs":{"siteSetback":"refused"},"regroup":{"gaveUpData":true,"generation":2}"#,
        r#","scaleOutPostponed":true,"spares":{"orders-2":{"requestedSize":3}}"#,
    );
    assert_eq!(round_trip::<ClusterState>(&stored(entries)), state);
}

#[test]
fn load_history_has_one_text_for_each_day_and_measure() {
    let mut state = state();
    state.load_history.note(49, "connections.open", 40);
    state.load_history.last_join = Some(TimedJoin { hour: 50, seconds: 1_200 });
    let peaks = format!("- 40{}", " -".repeat(22));
    let history =
        json!({ "days": { "2": { "connections.open": peaks } }, "lastJoin": { "hour": 50, "seconds": 1_200 } });
    let entry = format!(r#","loadHistory":{history}"#);
    assert_eq!(round_trip::<ClusterState>(&stored(&entry)), state);
}

#[test]
fn unreadable_load_history_holds_nothing_up_and_is_replaced() {
    let mut state: ClusterState = round_trip(&stored(r#","loadHistory":"newer""#));
    assert_eq!(entry::check(&state), Ok(()));
    state.load_history.note(49, "connections.open", 40);
    assert_eq!(ClusterState::decode(&state.encode().unwrap()).unwrap().load_history, state.load_history);
}

#[test]
fn deleted_entry_leaves_nothing() {
    let mut jobs: JobsRecord = round_trip(r#"{"datacenterRemoval":{"datacenter":"dc2"}}"#);
    assert_eq!(jobs.removal.take(), Some(Removal { datacenter: "dc2".to_owned(), ..Removal::default() }));
    assert_eq!(json!(jobs), json!({}));
}

#[test]
fn entry_keeps_its_unknown_parts_until_it_changes() {
    let mut state: ClusterState = round_trip(&stored(r#","newer":7,"regroup":{"generation":2,"newer":1}"#));
    assert_eq!(entry::check(&state), Ok(()));
    state.regroup.generation = 3;
    assert_eq!(serde_json::to_string(&state).unwrap(), stored(r#","newer":7,"regroup":{"generation":3}"#));
}

#[test]
fn unreadable_entry_is_reported_and_never_replaced() {
    let text = stored(r#","jobs":{"site":{"role":"witness"}},"upgradePause":null"#);
    let mut state: ClusterState = round_trip(&text);
    let message = "cannot read `upgradePause`, `jobs.site` in the cluster state ConfigMap";
    assert_eq!(entry::check(&state).unwrap_err().to_string(), message);
    assert!(!Entry::SITE.is_readable(&state));
    assert!(Entry::SPARES.is_readable(&state));
    assert!(state.jobs.site.is_fenced());
    state.jobs.site.serial = 9;
    assert_eq!(serde_json::to_string(&state).unwrap(), text);
}

#[test]
fn unreadable_import_claim_holds_everything_until_it_lapses() {
    let mut state: ClusterState = round_trip(&stored(r#","importClaim":"newer""#));
    assert_eq!(entry::check(&state), Ok(()));
    assert_eq!(state.import_claim.take().unwrap().held, Some(ImportStage::CutOver));
    assert_eq!(serde_json::to_string(&state).unwrap(), stored(""));
}

#[test]
fn incomplete_restore_survives_a_step_of_a_newer_pilot() {
    let incomplete = r#"{"task":"r-1","works":[{"action":"replace","backup":"b"}]}"#;
    let restore = r#"{"dryRun":false,"notes":[],"step":"replay","task":"r-1"}"#;
    let jobs: JobsRecord =
        round_trip(&format!(r#"{{"backupDetails":{{"incomplete":{incomplete},"restore":{restore}}}}}"#));
    assert!(jobs.backup_details.incomplete.is_some());
    assert_eq!(jobs.backup_details.restore, None);
}

fn names(list: &serde_json::Value, pointer: &str) -> Vec<String> {
    let name = |backup: &serde_json::Value| backup.pointer(pointer).unwrap().as_str().unwrap().to_owned();
    list.as_array().unwrap().iter().map(name).collect()
}

#[test]
fn held_backup_is_listed_in_its_place_and_stored_apart() {
    let mut jobs: JobsRecord = serde_json::from_value(json!({
        "backups": { "complete": [{ "name": "d-t-1" }, { "name": "d-t-12" }] },
        "retention": { "held": [{ "backup": { "name": "d-t-5" }, "warnings": ["partial: a"], "kept": true }] },
    }))
    .unwrap();
    assert_eq!(names(&json!(jobs.backups)["complete"], "/name"), ["d-t-1", "d-t-5", "d-t-12"]);
    assert!(jobs.retention.is_kept("d-t-5"));

    jobs.preserved = Preserved::default();
    let written = json!(jobs);
    assert_eq!(names(&written["backups"]["complete"], "/name"), ["d-t-1", "d-t-12"]);
    assert_eq!(names(&written["retention"]["held"], "/warnings/0"), ["partial: a"]);
    assert_eq!(serde_json::from_value::<JobsRecord>(written).unwrap(), jobs);

    jobs.retention.holds.insert("d-t-5".to_owned(), Hold::default());
    let written = json!(jobs);
    assert_eq!(names(&written["backups"]["complete"], "/name"), ["d-t-1", "d-t-5", "d-t-12"]);
    assert_eq!(written["backupDetails"]["warnings"], json!({ "d-t-5": ["partial: a"] }));
    assert_eq!(written.get("retention"), None);
}

#[test]
fn hold_of_a_newer_pilot_is_written_back() {
    let retention = json!({ "held": [{ "backup": { "name": "d-t-5" }, "legal": true }] });
    let jobs: JobsRecord = serde_json::from_value(json!({ "backups": {}, "retention": retention })).unwrap();
    assert_eq!(json!(jobs)["retention"], retention);
    assert_eq!(json!(jobs)["backups"]["complete"], json!([]));
}
