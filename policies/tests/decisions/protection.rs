//! Drills, automatic backups, restores to the end of the archive, and the removal of old data.

use crate::log_archive::{NOW, add_backup, backed_up, backups, has_condition, surveys, task};
use crate::voters::Cluster;
use crate::world::*;
use policies::job::backup::automatic::protection_report;
use policies::job::backup::request::Request;
use policies::plan;
use policies::policy::Policy;
use protocol::admin::Lag;
use protocol::backup::drill;
use protocol::backup::protection::{BackupCause, DueBackup, Protection};
use protocol::backup::{Action, BackupReport, BackupTask, Failure, Step, StepResult, StepStatus, Summary};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::health::MemberHealth;
use protocol::restore::old_data::{OldDataReport, REQUEST};

const DRILL: &str = r#""action": "drill""#;
const DRY_RUN: &str = r#""action": "replace", "dryRun": true"#;

/// A policy with this `backup` section, in which only the schedules that it names run.
pub(crate) fn policy_text(section: &str) -> String {
    let unnamed = ["schedule", "drillSchedule"].into_iter().filter(|name| !section.contains(name));
    let section = unnamed.fold(section.to_owned(), |section, name| format!("{name}: never, {section}"));
    format!(
        "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: t }}\nspec: {{ backup: {{ {section} }} }}"
    )
}

pub(crate) fn cluster(members: &[u32], section: &str) -> Cluster {
    let mut cluster = backed_up(members);
    cluster.world.policy = Policy::parse(&policy_text(section), "test").expect("a policy").into();
    backups(&mut cluster).last_scheduled = NOW;
    cluster.world.health = members.iter().map(|member| (name(*member), MemberHealth::default())).collect();
    cluster
}

fn health(cluster: &mut Cluster, member: u32) -> &mut MemberHealth {
    cluster.world.health.entry(name(member)).or_default()
}

fn protection(cluster: &mut Cluster) -> Protection {
    cluster.settle();
    cluster.record().jobs.protection.clone()
}

pub(crate) fn request(cluster: &mut Cluster, fields: &str) {
    let text = format!(r#"{{"id": "{}", {fields}}}"#, backups(cluster).sequence);
    cluster.world.set.requests.insert("backup".to_owned(), text);
}

pub(crate) fn named(name: &str) -> Summary {
    Summary { name: name.to_owned(), ..Summary::default() }
}

#[track_caller]
pub(crate) fn step_ends(cluster: &mut Cluster, result: Result<StepResult, Failure>) {
    let task = task(cluster).expect("a task");
    let member = task.members.keys().next().and_then(|name| name.ordinal()).expect("a member");
    let own = StepStatus {
        task: task.id,
        step: task.step,
        part: None,
        done: result.clone().ok(),
        bytes_done: 0,
        bytes_total: 0,
        failures: 0,
        error: result.err(),
    };
    pilot(&mut cluster.world, member).jobs.backup =
        Some(BackupReport { own: Some(own), ..BackupReport::default() }.into());
    cluster.settle();
}

fn drilled_by(mut cluster: Cluster) -> Vec<u32> {
    request(&mut cluster, DRILL);
    task(&mut cluster).expect("a drill").members.keys().filter_map(|name| name.ordinal()).collect()
}

#[test]
fn drill_runs_on_one_secondary_unless_the_primary_is_alone() {
    assert_eq!(drilled_by(cluster(&[0, 1, 2], "")), [2]);
    assert_eq!(drilled_by(cluster(&[0], "")), [0]);
    let mut lagging = cluster(&[0, 1], "");
    lagging.admin(1).lag = Some(Lag::new(900, false));
    assert!(drilled_by(lagging).is_empty());
}

#[test]
fn drill_waits_for_a_pilot_without_a_destination() {
    let mut mixed = cluster(&[0, 1, 2], "");
    pilot(&mut mixed.world, 1).jobs.backup = None;
    assert!(drilled_by(mixed).is_empty());
}

#[test]
fn failed_drill_damages_no_backup_and_is_reported_until_one_passes() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    request(cluster, DRILL);
    step_ends(cluster, Err(Failure::permanent("no such backup")));
    assert!(!has_condition(cluster, "DrillFailed"));

    request(cluster, DRILL);
    step_ends(cluster, Ok(named("first").into()));
    step_ends(cluster, Err(Failure::permanent("no room")));
    assert!(cluster.condition("DrillFailed").message.ends_with("no room"));
    assert_eq!(backups(cluster).complete, [named("first")]);
    assert_eq!(protection(cluster).drills.passed, None);

    request(cluster, DRILL);
    step_ends(cluster, Ok(named("first").into()));
    cluster.world.clock = Some(NOW + 42);
    step_ends(cluster, Ok(named("first").into()));
    assert_eq!(protection(cluster).drills.passed.map(|drill| drill.seconds), Some(42));
    assert!(!has_condition(cluster, "DrillFailed"));
}

#[test]
fn backup_that_a_drill_cannot_read_is_verified_once() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    request(cluster, DRILL);
    for expected in [Action::Unknown, Action::Verify] {
        assert_eq!(action(cluster), Some(expected));
        step_ends(cluster, Ok(named("first").into()));
        step_ends(cluster, Err(Failure { cause: None, ..Failure::permanent("a chunk is missing or corrupt") }));
    }
    assert_eq!(action(cluster), None);
    assert!(backups(cluster).complete[0].damaged);
}

fn in_scheduled_drill() -> Cluster {
    let mut cluster = cluster(&[0, 1, 2], "drillSchedule: '20 0 * * *', schedule: '0 1 * * *'");
    assert_eq!(task(&mut cluster), None);
    cluster.world.clock = Some(1_200);
    step_ends(&mut cluster, Ok(named("first").into()));
    assert_eq!(task(&mut cluster).map(|task| task.step), Some(drill::STEP));
    cluster
}

fn action(cluster: &mut Cluster) -> Option<Action> {
    task(cluster).map(|task| task.work.action())
}

#[test]
fn scheduled_drill_gives_way_to_a_restore_and_then_runs_once() {
    let cluster = &mut in_scheduled_drill();
    request(cluster, r#""action": "replace""#);
    assert_eq!(action(cluster), Some(Action::Replace));
    assert!(!has_condition(cluster, "DrillFailed"));
    step_ends(cluster, Err(Failure::permanent("no such backup")));
    assert!(task(cluster).is_some_and(|task| matches!(task.work, BackupTask::Drill { .. })));
    step_ends(cluster, Ok(named("first").into()));
    step_ends(cluster, Ok(named("first").into()));
    assert_eq!(task(cluster), None);
}

#[test]
fn drill_runs_once_if_backups_were_enabled_under_a_future_date() {
    let cluster = &mut in_scheduled_drill();
    backups(cluster).since = 1_000_000;
    step_ends(cluster, Ok(named("first").into()));
    assert_eq!(task(cluster), None);
}

#[test]
fn drill_delays_a_scheduled_backup_by_an_hour_at_most() {
    let cluster = &mut in_scheduled_drill();
    cluster.world.clock = Some(7_200);
    assert!(task(cluster).is_some_and(|task| matches!(task.work, BackupTask::Drill { .. })));
    cluster.world.clock = Some(7_201);
    assert_eq!(action(cluster), Some(Action::Create));
    assert!(has_condition(cluster, "DrillFailed"));
}

#[test]
fn drill_gives_way_to_the_backup_for_a_gap() {
    let cluster = &mut in_scheduled_drill();
    surveys(cluster, true);
    assert_eq!(task(cluster), None);
    surveys(cluster, true);
    assert_eq!(action(cluster), Some(Action::Create));
}

#[test]
fn drill_queries_are_validated_hashed_and_written_back() {
    let parse = |section| Policy::parse(&policy_text(section), "test");
    let policy = parse(r#"drillQueries: ['SELECT "a" # b']"#).expect("valid");
    assert_eq!(policy.backup.drill_queries, [r#"SELECT "a" # b"#]);
    assert_ne!(policy.hash(), Policy::default().hash());
    assert_eq!(Policy::parse(&policy.to_yaml(), "test").expect("valid"), policy);
    let mut without_drills = Policy::default();
    without_drills.backup.keep = 3;
    assert!(!without_drills.to_yaml().contains("drill"));
    assert!(parse("drillQueries: SELECT").is_err() && parse("drillQueries: ['']").is_err());

    let long = format!(r#"{{"id": "1", {DRILL}, "queries": ["{}"]}}"#, "x".repeat(500));
    assert!(Request::parse(&long).is_err_and(|error| error.contains("drillQueries")));
}

#[test]
fn latest_becomes_a_fixed_time_or_none_when_the_backup_is_pinned() {
    for (result, target) in
        [(StepResult::pinned_until(named("b"), "7", 2_500), Some(2_500)), (StepResult::pinned(named("b"), "7"), None)]
    {
        let cluster = &mut cluster(&[0, 1, 2], "");
        request(cluster, r#""action": "replace", "to": "latest", "from": "old/7""#);
        assert!(task(cluster).expect("a restore").work.target_time().is_err(), "it has no time yet");
        step_ends(cluster, Ok(result));
        assert_eq!(task(cluster).expect("a restore").work.target_time(), Ok(target));
        let restore = cluster.record().jobs.backup_details.restore.clone().expect("a restore");
        assert_eq!(restore.cluster_id.as_deref(), Some("7"));
    }
}

#[test]
fn backup_after_a_restore_yields_to_the_next_and_displaces_nothing() {
    let cluster = &mut cluster(&[0, 1, 2], "keep: 1");
    let due = Some(DueBackup { cause: BackupCause::Restore, since: NOW });
    cluster.record().jobs.protection = Protection { due, ..Protection::default() };
    assert_eq!(action(cluster), Some(Action::Create));
    request(cluster, r#""action": "replace""#);
    assert_eq!(action(cluster), Some(Action::Replace));
    step_ends(cluster, Err(Failure::permanent("no such backup")));

    let backup = task(cluster).expect("the backup again").work.backup().to_owned();
    for _ in [Step::Snapshot, Step::Upload, Step::Commit] {
        step_ends(cluster, Ok(named(&backup).into()));
    }
    assert_eq!(task(cluster), None, "retention keeps the earlier backup");
    request(cluster, r#""action": "replace""#);
    assert_eq!(task(cluster).expect("a restore").work.backup(), "first");
}

#[test]
fn dry_run_waits_for_the_gap_backup() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    let due = Some(DueBackup { cause: BackupCause::Reseed, since: NOW });
    cluster.record().jobs.protection = Protection { due, ..Protection::default() };
    surveys(cluster, true);
    let backup = task(cluster).expect("a backup").work.backup().to_owned();
    request(cluster, DRY_RUN);
    for _ in [Step::Snapshot, Step::Upload, Step::Commit] {
        assert_eq!(task(cluster).expect("the backup").work.backup(), backup);
        step_ends(cluster, Ok(named(&backup).into()));
    }
    assert_eq!(action(cluster), Some(Action::Replace));
}

#[test]
fn dry_run_waits_for_a_requested_drill() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    request(cluster, DRILL);
    let drill = task(cluster).expect("a drill");
    request(cluster, DRY_RUN);
    assert_eq!(task(cluster), Some(drill));
}

fn with_old_data(section: &str) -> Cluster {
    let mut cluster = cluster(&[0, 1, 2], section);
    let report = OldDataReport { oldest_id: "copy".to_owned(), oldest: 900, newest: 900, ..OldDataReport::default() };
    health(&mut cluster, 1).old_data = Some(report);
    cluster
}

fn removes(cluster: &mut Cluster) -> bool {
    protection(cluster).removal.is_some_and(|removal| removal.member == name(1) && removal.id == "copy")
}

#[test]
fn request_removes_only_earlier_old_data_of_a_healthy_cluster() {
    let cluster = &mut with_old_data("");
    assert!(!removes(cluster));
    for (time, expected) in [("00:14:59", false), ("23:00:00", false), ("00:15:00", true)] {
        cluster.world.set.requests.insert(REQUEST.to_owned(), format!("1970-01-01T{time}Z"));
        assert_eq!(removes(cluster), expected, "{time}");
    }
    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Starting;
    assert!(!removes(cluster));
    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Serving;
    request(cluster, r#""action": "replace""#);
    assert!(!removes(cluster));
}

#[test]
fn policy_removes_old_data_only_after_its_time_and_a_newer_backup() {
    for (keep, created, expected) in [(100, 901, true), (101, 901, false), (100, 899, false)] {
        let cluster = &mut with_old_data(&format!("keepOldDataFor: {keep}s"));
        add_backup(cluster, "second", created);
        assert_eq!(removes(cluster), expected, "kept for {keep} s, with a backup of {created}");
    }
}

/// Member 1 was decommissioned as host ID 9, and has joined again on the same volume.
fn after_a_cycle() -> Cluster {
    let mut cluster = with_old_data("");
    let report = health(&mut cluster, 1).old_data.as_mut().expect("a report");
    report.oldest_id = "from-a-restore".to_owned();
    report.newest_id = "copy".to_owned();
    report.newest_name = format!("6-join-{}-{}", name(1), identity(9));
    retired(&mut cluster.world, 9, "5-leave-c-1");
    cluster.record().jobs.protection = Protection { decommissioned: vec![identity(9)], ..Protection::default() };
    cluster
}

#[test]
fn data_of_a_decommission_is_removed_once_all_members_serve() {
    let cluster = &mut after_a_cycle();
    retired(&mut cluster.world, 8, "2-restore-c-0");
    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Starting;
    assert_eq!(protection(cluster).removal, None);
    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Serving;
    assert!(removes(cluster));
}

#[test]
fn data_that_may_exist_nowhere_else_outlives_a_scale_out() {
    let cluster = &mut after_a_cycle();
    cluster.record().jobs.protection = Protection::default();
    assert_eq!(protection(cluster).removal, None, "the decommission was not orderly");

    for (host, operation) in [(9, "5-retire-c-1"), (8, "7-restore-c-0"), (8, "7-recover-c-0"), (8, "7-replace-c-0")] {
        let cluster = &mut after_a_cycle();
        retired(&mut cluster.world, host, operation);
        assert_eq!(protection(cluster).removal, None, "after {operation}");
    }
    for directory in [format!("6-restore-c-1-{}", identity(9)), format!("6-join-c-1-{}", identity(8))] {
        let cluster = &mut after_a_cycle();
        health(cluster, 1).old_data.as_mut().expect("a report").newest_name = directory.clone();
        assert_eq!(protection(cluster).removal, None, "{directory}");
    }
}

/// Member 3 was decommissioned as host ID 9. Its new join has moved that data aside, and its database fails to start.
fn joining_on_a_retired_volume() -> Cluster {
    let mut cluster = cluster(&[0, 1, 2], "");
    cluster.world.set.replicas = 4;
    newcomer(&mut cluster.world, 3, VolumeState::Empty);
    joining(&mut cluster.world, 3);
    health(&mut cluster, 3).old_data = Some(OldDataReport {
        oldest_id: "from-a-restore".to_owned(),
        oldest: 900,
        newest_id: "copy".to_owned(),
        newest_name: format!("9-join-{}-{}", name(3), identity(9)),
        ..OldDataReport::default()
    });
    retired(&mut cluster.world, 9, "5-leave-c-3");
    cluster.record().jobs.protection = Protection { decommissioned: vec![identity(9)], ..Protection::default() };
    cluster
}

/// The ID of the copy that the coordinator's gossip lets the new member remove.
fn permitted_during_join(cluster: &mut Cluster) -> Option<String> {
    for _ in 0..10 {
        let Some(plan::Action::WriteRecord(_, written)) = cluster.plan().act else { break };
        *cluster.record() = *written;
    }
    let record = cluster.record().clone();
    assert!(record.intent.is_some(), "the join has ended");
    let removal = protection_report(&cluster.world, &record)?.removal?;
    assert_eq!(removal.member, name(3));
    Some(removal.id)
}

#[test]
fn data_of_a_decommission_makes_room_for_the_join() {
    let cluster = &mut joining_on_a_retired_volume();
    assert_eq!(permitted_during_join(cluster).as_deref(), Some("copy"));
    assert!(cluster.command().is_some(), "the join goes on");

    let report = health(cluster, 3).old_data.as_mut().expect("a report");
    report.oldest_id = "partly-removed".to_owned();
    report.oldest = 0;
    assert_eq!(permitted_during_join(cluster).as_deref(), Some("partly-removed"));

    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Starting;
    assert_eq!(permitted_during_join(cluster), None, "a member does not serve");
}

#[test]
fn data_that_may_be_needed_stays_during_the_join() {
    let cluster = &mut joining_on_a_retired_volume();
    cluster.record().jobs.protection = Protection::default();
    assert_eq!(permitted_during_join(cluster), None, "the decommission was not orderly");

    for operation in ["7-restore-c-0", "7-recover-c-0", "7-replace-c-0", "7-retire-c-0"] {
        let cluster = &mut joining_on_a_retired_volume();
        retired(&mut cluster.world, 8, operation);
        assert_eq!(permitted_during_join(cluster), None, "after {operation}");
    }

    let cluster = &mut joining_on_a_retired_volume();
    backups(cluster).awaits_restore = true;
    assert_eq!(permitted_during_join(cluster), None, "a restore is pending");
}

#[test]
fn interrupted_removal_resumes_without_a_request() {
    let cluster = &mut with_old_data("");
    health(cluster, 1).old_data.as_mut().expect("a report").oldest = 0;
    assert!(removes(cluster));
}
