//! Backups and restores, with the production state machines and a model of the destination.

use crate::spares::{FOR_GOOD, is_replaced};
use crate::support::{at_rest, pass, size, sound, until, world};
use crate::takeovers::gated_ring;
use engine::world::World;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use policies::job::backup::{BACKUP_FAILED, BACKUP_OVERDUE, RESTORE_FAILED, RESTORE_INCOMPLETE};
use policies::policy::Policy;
use policies::policy::recurrence::Recurrence;
use policies::policy::schedule::Cron;
use protocol::backup::protection::Protection;
use protocol::backup::{BackupsRecord, Failure, Step, drill};
use protocol::restore::{BackupDetails, RestoreStep};
use std::time::Duration;
use summary::sample;

const MINUTE: u64 = 60_000;

fn with_backups(mut options: Options, schedule: Option<&str>) -> World {
    let mut policy = Policy::default();
    let cron = schedule.map(|cron| Cron::parse(cron).expect("a schedule"));
    policy.backup.schedule = cron.clone().map_or(Recurrence::Never, |cron| Recurrence::At(cron.into()));
    policy.backup.verify_schedule = cron;
    (policy.backup.keep, policy.backup.deadline) = (2, Duration::from_secs(300));
    options.rules.policy = policy.into();
    let mut world = world(options);
    world.backups.enabled = true;
    world
}

fn state(world: &World) -> BackupsRecord {
    world.kubernetes().record().and_then(|record| record.jobs.backups.as_deref().cloned()).unwrap_or_default()
}

fn details(world: &World) -> BackupDetails {
    world.kubernetes().record().map(|record| record.jobs.backup_details.clone()).unwrap_or_default()
}

fn has_condition(world: &World, kind: &str) -> bool {
    world.kubernetes().record().is_some_and(|record| record.condition(kind).is_some())
}

fn request(world: &mut World, action: &str) {
    world.request("backup", Some(&format!(r#"{{"id": "{}", "action": "{action}"}}"#, world.now())));
}

#[track_caller]
fn reach(world: &mut World, step: Step) {
    until(world, 10 * MINUTE, &step.to_string(), |world| state(world).task.is_some_and(|task| task.step == step));
}

/// Takes a restore to this step, and approves it on the way if that is needed.
#[track_caller]
fn reach_part(world: &mut World, step: RestoreStep) {
    if step > RestoreStep::Approval {
        reach(world, Step::Approval);
        world.approve_restore();
    }
    let is_there = |world: &World| details(world).restore.is_some_and(|restore| restore.step == Some(step));
    until(world, 10 * MINUTE, &step.to_string(), |world| state(world).task.is_some() && is_there(world));
}

/// Waits until the task has ended and the members have cleaned up, and returns its error.
#[track_caller]
fn finish(world: &mut World) -> Option<String> {
    let before = state(world).outcomes;
    until(world, 20 * MINUTE, "the end", |world| state(world).outcomes != before);
    let error = state(world).outcomes.pop().and_then(|outcome| outcome.error).map(|error| error.to_string());
    until(world, 20 * MINUTE, "the cleanup", |world| world.backups.leftovers.is_empty());
    assert_eq!(world.backups.violations, [""; 0]);
    error
}

fn backed_up(seed: u64) -> World {
    let mut world = with_backups(Options::calm(seed, 3), None);
    at_rest(&mut world, 10 * MINUTE);
    await_due_backup(&mut world);
    world
}

fn protection(world: &World) -> Protection {
    world.kubernetes().record().map(|record| record.jobs.protection.clone()).unwrap_or_default()
}

#[track_caller]
fn await_due_backup(world: &mut World) {
    until(world, 20 * MINUTE, "the backup that is due", |world| {
        protection(world).due.is_none() && world.backups.leftovers.is_empty()
    });
}

fn times_run(world: &World, step: Step) -> usize {
    world.backups.finished.keys().filter(|finished| finished.step == step).count()
}

const FAULTS: [fn() -> Action; 8] = [
    || Action::KillAgent(Whom::Coordinator),
    || Action::KillAgent(Whom::Ordinal(1)),
    || Action::Pause(Whom::Coordinator, 30_000),
    || Action::Cut(vec![0], 30_000),
    || Action::ApiOutage(30_000),
    || Action::KillDatabase(0),
    || Action::DeletePod(0),
    || Action::Scale(4),
];

#[test]
fn backup_survives_every_fault_in_every_step() {
    let start = backed_up(1);
    for step in [Step::Snapshot, Step::Upload, Step::Commit] {
        for fault in sample(1, FAULTS.map(|fault| fault())) {
            let world = &mut start.clone();
            request(world, "create");
            reach(world, step);
            pass(world, 1_500);
            world.act(&fault);
            assert_eq!(finish(world), None, "{fault:?} while {step}");
        }
    }
}

#[test]
fn backup_of_a_ring_runs_beside_a_dead_member_unless_it_returns_meanwhile() {
    let mut degraded = backed_up(1);
    degraded.measure_health();
    degraded.act(&Action::LoseNode(1, 1_000 * MINUTE));
    for (action, step, workers) in
        [("create", Step::Snapshot, &["db-0", "db-2"][..]), ("verify", Step::Verify, &["db-0"])]
    {
        request(&mut degraded, action);
        reach(&mut degraded, step);
        let task = state(&degraded).task.expect("a task");
        assert_eq!(task.members.keys().map(|name| name.as_str()).collect::<Vec<_>>(), workers);
        assert_eq!(finish(&mut degraded), None);
    }

    degraded.backups.failing = Some((Step::Snapshot, Failure::transient("busy")));
    request(&mut degraded, "create");
    reach(&mut degraded, Step::Snapshot);
    degraded.heal();
    let error = finish(&mut degraded).expect("it would lack a member that serves");
    assert!(error.contains("db-1 joined, left, returned"), "{error}");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn rollback_survives_every_fault_in_every_step() {
    let mut start = backed_up(1);
    request(&mut start, "replace");
    for step in RestoreStep::ALL.into_iter().filter(|step| *step != RestoreStep::Approval) {
        let mut there = start.clone();
        reach_part(&mut there, step);
        pass(&mut there, 1_500);
        for fault in sample(1, FAULTS.map(|fault| fault())) {
            let world = &mut there.clone();
            world.act(&fault);
            if step < RestoreStep::Approval {
                reach(world, Step::Approval);
                world.approve_restore();
            }
            assert_eq!(finish(world), None, "{fault:?} while {step}");
            assert_eq!(details(world).incomplete, None);
        }
    }
}

/// A cluster with one backup and a schedule, whose rollback has failed after the drop.
fn half_restored(seed: u64) -> World {
    let mut world = with_backups(Options::calm(seed, 3), Some("*/2 * * * *"));
    until(&mut world, 20 * MINUTE, "a backup", |w| !state(w).complete.is_empty());
    world.backups.failing = Some((Step::Load, Failure::permanent("the volume is broken")));
    request(&mut world, "replace");
    reach_part(&mut world, RestoreStep::Load);
    assert!(finish(&mut world).is_some_and(|error| error.contains("partly restored")));
    world.backups.failing = None;
    world
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn incomplete_restore_holds_backups_until_one_succeeds() {
    let world = &mut half_restored(7);
    let before = world.backups.complete.clone();
    pass(world, 15 * MINUTE);
    assert!(has_condition(world, RESTORE_INCOMPLETE) && has_condition(world, BACKUP_OVERDUE));
    request(world, "create");
    assert!(finish(world).is_some_and(|error| error.contains("pilot backup release")));
    for partial in [r#""dryRun": true"#, r#""only": ["a"]"#, r#""from": "other""#] {
        world.request("backup", Some(&format!(r#"{{"id": "1", "action": "restore", {partial}}}"#)));
        assert_eq!(finish(world), None);
        assert!(details(world).incomplete.is_some(), "{partial}");
    }
    assert_eq!(world.backups.complete, before);
    request(world, "replace");
    reach_part(world, RestoreStep::Confirm);
    until(world, 10 * MINUTE, "a new backup", |world| world.backups.complete != before);
    assert!(!has_condition(world, RESTORE_INCOMPLETE));
}

#[test]
fn only_a_release_of_that_restore_ends_the_hold() {
    let world = &mut half_restored(8);
    let before = world.backups.complete.clone();
    world.request("backup-release", Some("restore-of-last-year"));
    world.act(&Action::DeleteRecord { lease: true });
    (0..3).for_each(|ordinal| world.act(&Action::KillAgent(Whom::Ordinal(ordinal))));
    pass(world, 10 * MINUTE);
    assert_eq!(world.backups.complete, before);
    let task = details(world).incomplete.expect("the members remember it").task;
    world.request("backup-release", Some(task.as_str()));
    until(world, 10 * MINUTE, "a new backup", |world| world.backups.complete != before);
}

#[test]
fn failure_before_the_switch_holds_nothing() {
    let world = &mut backed_up(9);
    world.backups.failing = Some((Step::Prepare, Failure::permanent("the schema has changed")));
    request(world, "replace");
    reach_part(world, RestoreStep::Recheck);
    assert!(finish(world).is_some_and(|error| !error.contains("partly")));
    assert_eq!(details(world).incomplete, None);
}

#[test]
fn restore_from_that_failed_midway_starts_over_after_an_approval() {
    let world = &mut with_backups(Options::calm(12, 3), None);
    world.backups.restore_from = Some("old/latest".into());
    world.backups.complete.push("nightly".to_owned());
    world.backups.failing = Some((Step::Confirm, Failure::permanent("a table is missing")));
    until(world, 20 * MINUTE, "the failure", |world| has_condition(world, RESTORE_INCOMPLETE));
    world.backups.failing = None;
    world.backups.complete.push("newer".to_owned());
    reach_part(world, RestoreStep::Confirm);
    assert_eq!(finish(world), None);
    assert_eq!(
        details(world).restore.and_then(|restore| restore.backup).map(|backup| backup.name).as_deref(),
        Some("nightly")
    );
    assert_eq!((details(world).incomplete, state(world).awaits_restore), (None, false));
}

#[test]
fn staging_ends_if_a_member_stays_unreachable() {
    let world = &mut backed_up(13);
    request(world, "restore");
    reach_part(world, RestoreStep::Fetch);
    world.act(&Action::Pause(Whom::Ordinal(2), 10 * MINUTE));
    assert!(finish(world).is_some_and(|error| error.contains("no progress")));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn request_that_is_written_again_runs_once() {
    let world = &mut backed_up(10);
    world.request("backup", Some(r#"{"id": "1", "action": "restore"}"#));
    assert_eq!(finish(world), None);
    await_due_backup(world);
    // More than the cluster state lists as finished.
    for number in 0..18 {
        world.request("backup", Some(&format!(r#"{{"id": "{number}", "action": "restore", "dryRun": true}}"#)));
        assert_eq!(finish(world), None);
    }
    world.request("backup", Some(r#"{"action":"restore","id":"1"}"#));
    pass(world, 3 * MINUTE);
    assert_eq!((times_run(world, Step::Load), times_run(world, Step::Confirm)), (1, 1));
}

#[test]
fn pause_does_not_hide_an_overdue_backup() {
    let world = &mut with_backups(Options::calm(11, 3), Some("*/2 * * * *"));
    until(world, 20 * MINUTE, "a backup", |world| !state(world).complete.is_empty());
    world.request("pause", Some("true"));
    until(world, 15 * MINUTE, "the condition", |world| has_condition(world, BACKUP_OVERDUE));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn unapproved_rollback_changes_nothing_and_can_be_cancelled() {
    let world = &mut backed_up(2);
    request(world, "replace");
    reach(world, Step::Approval);
    world.act(&Action::Scale(4));
    pass(world, 3 * MINUTE);
    assert_eq!((times_run(world, Step::Prepare), size(world)), (0, 3));
    world.request("backup-cancel", state(world).task.as_ref().map(|task| task.id.as_str()));
    assert_eq!(finish(world).as_deref(), Some("cancelled"));
    at_rest(world, 10 * MINUTE);
}

#[test]
fn paused_backup_resumes() {
    let world = &mut backed_up(6);
    world.backups.failing = Some((Step::Upload, Failure::transient("slow")));
    request(world, "create");
    reach(world, Step::Upload);
    world.request("pause", Some("true"));
    pass(world, 20_000);
    world.backups.failing = None;
    pass(world, 2 * MINUTE);
    assert_eq!(times_run(world, Step::Upload), 1);
    world.request("pause", None);
    assert_eq!(finish(world), None);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn failing_schedule_is_reported_then_recovers_and_prunes() {
    let world = &mut with_backups(Options::calm(3, 3), Some("*/2 * * * *"));
    world.backups.failing = Some((Step::Upload, Failure::transient("the server is down")));
    until(world, 30 * MINUTE, "both conditions", |w| {
        has_condition(w, BACKUP_FAILED) && has_condition(w, BACKUP_OVERDUE)
    });
    world.backups.failing = None;
    until(world, 30 * MINUTE, "retention", |w| times_run(w, Step::Delete) == 2 && state(w).task.is_none());
    assert_eq!(world.backups.complete.len(), 2);
    assert!(state(world).complete[0].verified.is_some());
    assert!(!has_condition(world, BACKUP_FAILED) && !has_condition(world, BACKUP_OVERDUE));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn restore_from_is_retried_until_it_succeeds_and_never_again() {
    let world = &mut with_backups(Options::calm(4, 3), None);
    world.backups.restore_from = Some("old/latest".into());
    until(world, 10 * MINUTE, "a failure", |world| has_condition(world, RESTORE_FAILED));
    world.backups.complete.push("nightly".to_owned());
    assert_eq!((finish(world), size(world)), (None, 3));
    await_due_backup(world);
    request(world, "restore");
    assert_eq!(finish(world), None);
    world.act(&Action::DeleteRecord { lease: true });
    (0..3).for_each(|ordinal| world.act(&Action::KillAgent(Whom::Ordinal(ordinal))));
    pass(world, 5 * MINUTE);
    assert_eq!(times_run(world, Step::Load), 2);
    request(world, "create");
    assert_eq!(finish(world), None);
}

#[test]
fn restore_from_waits_for_the_size_that_the_chart_will_set() {
    let world = &mut with_backups(Options::calm(4, 1), None);
    world.backups.restore_from = Some("old/latest".into());
    world.backups.complete.push("nightly".to_owned());
    world.request(protocol::request::RESTORE_MEMBERS, Some("3"));
    until(world, 10 * MINUTE, "the wait", |world| {
        state(world).task.is_some_and(|task| task.progress.contains("waiting for 3 members"))
    });
    world.scale_first_set(3);
    reach(world, Step::Download);
    assert_eq!(state(world).task.map(|task| task.members.len()), Some(3));
    assert_eq!(finish(world), None);
}

#[test]
fn invalid_request_is_answered_and_blocks_nothing() {
    let world = &mut backed_up(5);
    for (text, error) in
        [("now", "looks like"), (r#"{"id": "1", "action": "verify", "backup": "../a"}"#, "not a valid name")]
    {
        world.request("backup", Some(text));
        assert!(finish(world).is_some_and(|found| found.contains(error)), "{text}");
    }
    request(world, "verify");
    assert_eq!(finish(world), None);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scheduled_backups_go_on_after_random_faults() {
    for seed in sample(1, 0..20) {
        let options = Options::swarm(seed);
        let faults_end = options.faults_end;
        let world = &mut with_backups(options, Some("* * * * *"));
        world.run_until(faults_end);
        world.heal();
        if world.settle(30 * MINUTE) {
            let before = times_run(world, Step::Commit);
            until(world, 20 * MINUTE, &format!("a backup with seed {seed}"), |world| {
                times_run(world, Step::Commit) > before
            });
        }
        sound(world);
        assert_eq!(world.backups.violations, [""; 0], "seed {seed}");
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn restore_beside_a_dead_node_runs_after_the_takeover() {
    let mut healthy = gated_ring(1, 3);
    healthy.backups.enabled = true;
    (0..3).for_each(|ordinal| healthy.act(&Action::KillAgent(Whom::Ordinal(ordinal))));
    pass(&mut healthy, 2 * MINUTE);
    request(&mut healthy, "create");
    assert_eq!(finish(&mut healthy), None);

    let world = &mut healthy.clone();
    world.act(&Action::LoseNode(1, FOR_GOOD));
    pass(world, MINUTE / 2);
    request(world, "restore");
    assert_eq!(finish(world), None);
    assert!(is_replaced(world, 1));

    // A restore that has only staged its data does not hold up the spare either.
    for step in [Step::Download, Step::Approval] {
        let world = &mut healthy.clone();
        request(world, "replace");
        reach(world, step);
        world.act(&Action::LoseNode(1, FOR_GOOD));
        until(world, 20 * MINUTE, "the takeover", |world| is_replaced(world, 1));
        until(world, 20 * MINUTE, "the restore's end", |world| state(world).task.is_none());
        assert_eq!(times_run(world, Step::Load), 0);
    }
}

#[test]
fn task_that_cannot_start_gives_way_to_the_next() {
    let mut world = backed_up(1);
    world.act(&Action::LoseNode(2, 60 * MINUTE));
    pass(&mut world, MINUTE);
    request(&mut world, "create");
    reach(&mut world, Step::Queued);
    pass(&mut world, 2 * MINUTE);
    assert!(state(&world).task.is_some(), "nothing waits behind it yet");
    request(&mut world, "verify");
    assert!(finish(&mut world).is_some_and(|error| error.contains("gave way")));
}

#[test]
fn new_and_restored_cluster_backs_itself_up() {
    let world = &mut backed_up(14);
    request(world, "restore");
    reach_part(world, RestoreStep::Fetch);
    assert_eq!(finish(world), None);
    world.act(&Action::KillAgent(Whom::Coordinator));
    await_due_backup(world);
    let suffixes: Vec<_> = world.backups.complete.iter().filter_map(|name| name.rsplit('-').next()).collect();
    assert_eq!(suffixes, ["first", "auto"]);
}

#[test]
fn drill_survives_a_fault_or_is_interrupted_and_leaves_nothing() {
    let mut start = backed_up(15);
    start.measure_health();
    request(&mut start, "drill");
    reach(&mut start, drill::STEP);
    pass(&mut start, 1_500);
    for fault in sample(1, FAULTS.map(|fault| fault())) {
        let world = &mut start.clone();
        world.act(&fault);
        let error = finish(world);
        assert!(error.as_ref().is_none_or(|error| error.starts_with("interrupted")), "{fault:?}: {error:?}");
        assert_eq!(protection(world).drills.passed.is_some(), error.is_none());
        assert_eq!(protection(world).drills.failure, None);
    }
}
