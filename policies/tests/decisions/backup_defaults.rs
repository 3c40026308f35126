//! What a destination gives without any setting: a first backup, a daily one, a weekly drill, and a condition if it goes.

use crate::log_archive::{NOW, backups, has_condition, surveys, task};
use crate::protection::{cluster, named, request, step_ends};
use crate::voters::Cluster;
use crate::world::{name, pilot};
use policies::job::backup::automatic::protection_report;
use policies::policy::Policy;
use protocol::backup::BackupTask;
use protocol::backup::retention::KeySurvey;
use protocol::backup::{Action, BackupReport, Failure, Summary};
use protocol::cause::no_room;
use protocol::database::Disk;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
/// The first Sunday of 1970, at 04:00.
const DRILL_TIME: u64 = 3 * DAY + 4 * HOUR;
const REMOVED: &str = "BackupDestinationRemoved";

/// A cluster of one member with the default policy, and the user's backup `first`.
fn by_default() -> Cluster {
    let mut cluster = cluster(&[0], "");
    cluster.world.policy = Policy::default().into();
    cluster.settle();
    cluster
}

fn action(cluster: &mut Cluster) -> Option<Action> {
    task(cluster).map(|task| task.work.action())
}

/// Lets all tasks succeed.
fn finish_tasks(cluster: &mut Cluster) {
    while let Some(task) = task(cluster) {
        let created = cluster.world.clock.expect("a clock");
        step_ends(cluster, Ok(Summary { name: task.work.backup().to_owned(), created, ..Summary::default() }.into()));
    }
}

fn pass_nights(cluster: &mut Cluster, days: std::ops::Range<u64>) {
    for day in days {
        cluster.world.clock = Some(day * DAY + 2 * HOUR);
        assert_eq!(action(cluster), Some(Action::Create), "day {day}");
        finish_tasks(cluster);
    }
}

fn days(cluster: &mut Cluster) -> Vec<u64> {
    backups(cluster).complete.iter().map(|backup| backup.created / DAY).collect()
}

fn set_destination(cluster: &mut Cluster, is_set: bool) {
    pilot(&mut cluster.world, 0).jobs.backup = is_set.then(|| BackupReport::default().into());
}

#[test]
fn destination_that_is_added_later_gets_a_backup_that_latest_restores() {
    let cluster = &mut by_default();
    cluster.record().jobs.backups = None;
    let work = task(cluster).expect("a backup").work;
    assert!(work.is_backup() && work.backup().ends_with("-auto"), "{work:?}");
    finish_tasks(cluster);
    assert_eq!(backups(cluster).complete.len(), 1);
}

#[test]
fn cancelled_first_backup_is_not_started_again() {
    let cluster = &mut by_default();
    backups(cluster).complete.clear();
    let id = task(cluster).expect("a backup").id;
    cluster.world.set.requests.insert("backup-cancel".to_owned(), id.to_string());
    cluster.settle();
    cluster.world.clock = Some(NOW + HOUR);
    assert_eq!(action(cluster), None);
}

#[test]
fn changed_destination_gets_a_backup() {
    let cluster = &mut by_default();
    let survey = KeySurvey { sequence: backups(cluster).sequence, missing: None, empty: true };
    cluster.world.health.entry(name(0)).or_default().backup_keys = Some(survey);
    assert_eq!(action(cluster), Some(Action::Create));
}

#[test]
fn daily_backups_displace_only_each_other_and_the_log() {
    let cluster = &mut by_default();
    surveys(cluster, false);
    pass_nights(cluster, 0..12);
    assert_eq!(days(cluster), [0, 5, 6, 7, 8, 9, 10, 11]);
    let state = backups(cluster).clone();
    let retention = cluster.record().jobs.retention.clone();
    assert_eq!(state.complete[0].name, "first");
    assert!(retention.holds["first"].thinned && !retention.is_held("first"));
}

#[test]
fn users_backups_displace_only_each_other() {
    let cluster = &mut by_default();
    surveys(cluster, false);
    pass_nights(cluster, 0..8);
    cluster.world.clock = Some(8 * DAY);
    for _ in 0..7 {
        request(cluster, r#""action": "create""#);
        finish_tasks(cluster);
    }
    assert_eq!(days(cluster), [1, 2, 3, 4, 5, 6, 7, 8, 8, 8, 8, 8, 8, 8]);
}

#[test]
fn own_schedule_replaces_the_daily_backups() {
    let cluster = &mut by_default();
    pass_nights(cluster, 0..3);
    let text = crate::protection::policy_text("schedule: '0 2 * * *', keep: 3");
    cluster.world.policy = Policy::parse(&text, "test").expect("a policy").into();
    pass_nights(cluster, 3..6);
    assert_eq!(days(cluster), [3, 4, 5]);
}

#[test]
fn upgrade_of_the_pilots_makes_no_backup_due_or_overdue() {
    let cluster = &mut cluster(&[0], "");
    cluster.world.policy = Policy::default().into();
    cluster.world.clock = Some(30 * DAY + 15 * HOUR);
    assert_eq!(action(cluster), None);
    assert!(!has_condition(cluster, "BackupOverdue"));
    pass_nights(cluster, 31..32);
}

#[test]
fn default_schedule_waits_for_an_older_pilot() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    cluster.world.policy = Policy::default().into();
    cluster.settle();
    pilot(&mut cluster.world, 2).about.version = "0.4.0".to_owned();
    cluster.world.clock = Some(2 * HOUR);
    assert_eq!(action(cluster), None);
}

#[test]
fn never_turns_the_schedules_off_and_changes_the_hash() {
    let cluster = &mut cluster(&[0], "schedule: never, drillSchedule: never");
    pilot(&mut cluster.world, 0).database.disk = Some(Disk { used: 0, total: 100 });
    cluster.settle();
    cluster.world.clock = Some(30 * DAY);
    assert_eq!(action(cluster), None);
    assert!(!has_condition(cluster, "BackupOverdue"));
    assert_ne!(cluster.world.policy.hash(), Policy::default().hash());
    assert!(!Policy::default().to_yaml().contains("backup"));
}

#[test]
fn weekly_drill_runs_only_if_the_volume_has_room() {
    let cluster = &mut by_default();
    pass_nights(cluster, 3..4);
    backups(cluster).complete.last_mut().expect("a backup").bytes = 30;
    cluster.world.clock = Some(DRILL_TIME + 13 * HOUR);
    pilot(&mut cluster.world, 0).database.disk = Some(Disk { used: 40, total: 100 });
    assert_eq!(action(cluster), None);
    assert!(!has_condition(cluster, "BackupOverdue"));

    pilot(&mut cluster.world, 0).database.disk = Some(Disk { used: 40, total: 200 });
    let work = task(cluster).expect("a drill").work;
    assert!(matches!(work, BackupTask::Drill { .. }));
}

#[test]
fn only_the_default_drill_may_lack_room_without_an_alarm() {
    for (section, failure, alarms) in [
        ("drillSchedule: ''", no_room("too little memory"), false),
        ("drillSchedule: ''", Failure::permanent("the server does not start"), true),
        ("drillSchedule: '0 4 * * SUN'", no_room("too little memory"), true),
    ] {
        let cluster = &mut cluster(&[0], section);
        pilot(&mut cluster.world, 0).database.disk = Some(Disk { used: 0, total: 100 });
        cluster.settle();
        cluster.world.clock = Some(DRILL_TIME);
        step_ends(cluster, Ok(named("first").into()));
        step_ends(cluster, Err(failure));
        assert_eq!(has_condition(cluster, "DrillFailed"), alarms, "{section}");
        assert_eq!(action(cluster), None, "the next attempt is in a week");
    }
}

#[test]
fn removed_destination_is_reported_until_it_returns_or_is_given_up() {
    let cluster = &mut by_default();
    set_destination(cluster, false);
    assert!(has_condition(cluster, REMOVED));
    set_destination(cluster, true);
    assert!(!has_condition(cluster, REMOVED));

    set_destination(cluster, false);
    let approval = cluster.condition(REMOVED).approval.expect("an approval");
    cluster.approves(0, approval.operation.as_str());
    cluster.world.clock = Some(3 * DAY);
    assert!(!has_condition(cluster, REMOVED) && !has_condition(cluster, "BackupOverdue"));
    assert_eq!(action(cluster), None);

    set_destination(cluster, true);
    cluster.settle();
    set_destination(cluster, false);
    assert!(has_condition(cluster, REMOVED), "an approval covers one removal");
}

#[test]
fn first_backup_alone_is_reported_unless_a_log_follows_it() {
    let cluster = &mut by_default();
    let only_first = |cluster: &mut Cluster| {
        cluster.settle();
        let record = cluster.record().clone();
        protection_report(&cluster.world, &record).expect("a report").only_first_backup
    };
    assert!(!only_first(cluster));
    backups(cluster).complete[0].name = "19700101-000000-1-first".to_owned();
    assert!(only_first(cluster));
    surveys(cluster, false);
    assert!(!only_first(cluster));
}

#[test]
fn only_a_rebuild_from_another_cluster_replays_the_log_unasked() {
    for (fields, replays) in [
        (r#""action": "restore", "from": "old/7""#, true),
        (r#""action": "restore", "from": "old", "backup": "b1""#, false),
        (r#""action": "restore", "from": "old", "only": ["shop"]"#, false),
        (r#""action": "replace", "from": "old""#, false),
        (r#""action": "replace""#, false),
    ] {
        let cluster = &mut by_default();
        surveys(cluster, false);
        request(cluster, fields);
        assert_eq!(task(cluster).expect("a restore").work.is_to_latest(), replays, "{fields}");
    }
}
