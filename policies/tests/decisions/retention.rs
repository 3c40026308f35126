//! Weekly, monthly, yearly and kept backups, the clock by which backups expire, and a missing key.

use crate::log_archive::{NOW, backups, has_condition, surveys, task};
use crate::protection::{cluster, policy_text, request, step_ends};
use crate::voters::Cluster;
use crate::world::{edit_stored, name};
use policies::job::backup::{overview, time};
use policies::policy::Policy;
use protocol::backup::findings::nothing_deleted;
use protocol::backup::retention::{KeySurvey, MissingKey};
use protocol::backup::{Action, BackupTask, Summary};
use serde_json::json;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

fn at(date: &str) -> u64 {
    time::parse(&format!("{date}T02:00:00Z")).expect("a date") / 1000
}

/// Lets time pass under a coordinator, which has recorded its clock all along.
pub(crate) fn run_until(cluster: &mut Cluster, now: u64) {
    cluster.world.clock = Some(now);
    cluster.record().jobs.retention.clock.iter_mut().for_each(|clock| clock.seen = now);
}

/// A cluster without backups. It takes one by itself, unless the test adds one first.
fn empty(section: &str, has_log: bool, date: &str) -> Cluster {
    let mut cluster = cluster(&[0], section);
    if has_log {
        surveys(&mut cluster, false);
    }
    run_until(&mut cluster, at(date));
    cluster.settle();
    backups(&mut cluster).complete.clear();
    cluster
}

fn set_policy(cluster: &mut Cluster, section: &str) {
    cluster.world.policy = Policy::parse(&policy_text(section), "test").expect("a policy").into();
}

/// Lists a backup of the present time, and returns its name.
fn add(cluster: &mut Cluster) -> String {
    let created = cluster.world.clock.expect("a clock");
    let state = backups(cluster);
    state.sequence += 1;
    let name = format!("{}-020000-{}", time::format(created * 1000)[..10].replace('-', ""), state.sequence);
    state.complete.push(Summary { name: name.clone(), created, ..Summary::default() });
    name
}

fn run_retention(cluster: &mut Cluster) {
    while let Some(task) = task(cluster) {
        assert_eq!(task.work.action(), Action::Delete);
        step_ends(cluster, Ok(Default::default()));
    }
}

fn back_up_on(cluster: &mut Cluster, date: &str) -> String {
    run_until(cluster, at(date));
    let name = add(cluster);
    run_retention(cluster);
    name
}

fn dates(cluster: &mut Cluster) -> Vec<String> {
    backups(cluster).complete.iter().map(|backup| backup.name[..8].to_owned()).collect()
}

fn last_error(cluster: &mut Cluster, fields: &str) -> Option<String> {
    request(cluster, fields);
    cluster.settle();
    backups(cluster).outcomes.last().expect("an outcome").error.as_ref().map(ToString::to_string)
}

#[test]
fn years_of_daily_backups_leave_each_tier_and_a_short_log() {
    let section = "keep: 3, keepFor: 5d, keepWeekly: 3, keepMonthly: 4, keepYearly: 3";
    let cluster = &mut empty(section, true, "2030-11-20");
    for now in (at("2030-11-20")..=at("2034-03-15")).step_by(DAY as usize) {
        run_until(cluster, now);
        add(cluster);
        run_retention(cluster);
        let state = backups(cluster).clone();
        let retention = cluster.record().jobs.retention.clone();
        assert!(state.complete.len() <= 16 && state.complete.is_sorted_by_key(|backup| backup.created));
        let has_log = |backup: &&Summary| !retention.holds.get(&backup.name).is_some_and(|hold| hold.thinned);
        let log_starts = state.complete.iter().find(has_log).expect("a backup").created;
        assert_eq!(log_starts, (now - 5 * DAY).max(at("2030-11-20")));
    }
    let state = backups(cluster).clone();
    let retention = cluster.record().jobs.retention.clone();
    let describe = |backup: &Summary| {
        let tiers = retention.holds.get(&backup.name).into_iter().flat_map(|hold| &hold.tiers);
        tiers.fold(backup.name[..8].to_owned(), |text, tier| format!("{text} {tier}"))
    };
    let expected = [
        "20320101 yearly",
        "20330101 yearly",
        "20331201 monthly",
        "20340101 monthly yearly",
        "20340201 monthly",
        "20340227 weekly",
        "20340301 monthly",
        "20340306 weekly",
        "20340310",
        "20340311",
        "20340312",
        "20340313 weekly",
        "20340314",
        "20340315",
    ];
    assert_eq!(state.complete.iter().map(describe).collect::<Vec<_>>(), expected);
}

#[test]
fn periods_follow_the_time_zone_and_only_those_with_a_backup_count() {
    let cluster = &mut empty("keep: 1, keepMonthly: 2, timeZone: America/New_York", false, "2030-01-10");
    for date in ["2030-01-10", "2030-02-01", "2033-06-02", "2033-06-03"] {
        back_up_on(cluster, date);
    }
    assert_eq!(dates(cluster), ["20300110", "20330602", "20330603"]);
}

#[test]
fn held_backups_are_stored_apart_from_the_others() {
    let cluster = &mut empty("keepMonthly: 2", false, "2030-01-01");
    let [monthly, plain, kept] = ["2030-01-01", "2030-01-02", "2030-01-03"].map(|date| back_up_on(cluster, date));
    assert_eq!(last_error(cluster, r#""action": "keep", "backup": "latest""#), None);
    let stored = json!(cluster.record());
    let listed = stored["jobs"]["backups"]["complete"].as_array().expect("a list");
    assert_eq!(listed.iter().map(|backup| &backup["name"]).collect::<Vec<_>>(), [&json!(plain)]);
    let record = cluster.record().clone();
    assert_eq!(overview(&cluster.world, &record).expect("an overview").newest, Some(at("2030-01-03")));

    // A coordinator that sees only that list deletes its backup, and takes another.
    edit_stored(cluster.record(), |stored| stored["jobs"]["backups"]["complete"] = json!([]));
    run_until(cluster, at("2030-01-04"));
    let later = add(cluster);
    let names: Vec<String> = backups(cluster).complete.iter().map(|backup| backup.name.clone()).collect();
    assert_eq!(names, [monthly, kept, later]);
}

#[test]
fn removed_tier_deletes_nothing_and_a_lowered_one_does() {
    let cluster = &mut empty("keep: 1, keepMonthly: 3", false, "2030-01-01");
    for date in ["2030-01-01", "2030-02-01", "2030-03-01"] {
        back_up_on(cluster, date);
    }
    set_policy(cluster, "keep: 1");
    back_up_on(cluster, "2030-04-01");
    back_up_on(cluster, "2030-04-02");
    assert_eq!(dates(cluster), ["20300101", "20300201", "20300301", "20300402"]);
    set_policy(cluster, "keep: 1, keepMonthly: 2");
    run_retention(cluster);
    assert_eq!(dates(cluster), ["20300301", "20300402"]);
}

#[test]
fn damaged_backup_displaces_no_period_and_gets_a_successor() {
    let cluster = &mut empty("keep: 1, keepMonthly: 2", false, "2030-01-01");
    back_up_on(cluster, "2030-01-01");
    back_up_on(cluster, "2030-02-01");
    backups(cluster).complete[1].damaged = true;
    back_up_on(cluster, "2030-03-01");
    assert_eq!(dates(cluster), ["20300101", "20300201", "20300301"]);
    backups(cluster).complete[2].damaged = true;
    back_up_on(cluster, "2030-03-02");
    assert_eq!(dates(cluster), ["20300101", "20300201", "20300302"]);
}

#[test]
fn kept_backup_stays_until_it_is_released() {
    let cluster = &mut empty("keep: 1", true, "2030-01-01");
    let kept = back_up_on(cluster, "2030-01-01");
    let keep = format!(r#""action": "keep", "backup": "{kept}""#);
    let release = format!(r#"{keep}, "release": true"#);
    assert!(last_error(cluster, r#""action": "keep", "backup": "typo""#).is_some_and(|it| it.contains("no complete")));
    assert!(last_error(cluster, &release).is_some_and(|error| error.contains("is not kept")));
    assert_eq!(last_error(cluster, &keep), None);
    back_up_on(cluster, "2030-01-02");
    back_up_on(cluster, "2030-01-03");
    assert_eq!(dates(cluster), ["20300101", "20300103"]);
    let refusal = last_error(cluster, &format!(r#""action": "delete", "backup": "{kept}""#));
    assert!(refusal.is_some_and(|error| error.contains("--release")));
    assert!(!has_condition(cluster, "BackupFailed"));
    assert_eq!(last_error(cluster, &release), None);
    run_retention(cluster);
    assert_eq!(dates(cluster), ["20300103"]);
}

#[test]
fn log_stays_if_the_backup_that_would_replace_it_is_damaged() {
    let cluster = &mut empty("keep: 1, keepYearly: 1", true, "2030-01-01");
    let yearly = back_up_on(cluster, "2030-01-01");
    let newest = add(cluster);
    assert_eq!(task(cluster).expect("a thinning").work, BackupTask::Thin { after: yearly.clone() });
    step_ends(cluster, Err(nothing_deleted(&newest, "a chunk is gone")));
    assert!(!cluster.record().jobs.retention.holds[&yearly].thinned);
}

#[test]
fn clock_that_is_ahead_for_a_while_deletes_nothing() {
    for section in ["keep: 1, keepFor: 90d", "keep: 1, keepMonthly: 2"] {
        let cluster = &mut empty(section, false, "2030-01-01");
        back_up_on(cluster, "2030-01-01");
        back_up_on(cluster, "2030-02-01");
        for ahead in ["2031-01-01", "2032-01-01"] {
            for hour in 0..10 {
                cluster.world.clock = Some(at(ahead) + hour * HOUR);
                add(cluster);
                run_retention(cluster);
            }
        }
        cluster.world.clock = Some(at("2030-02-02"));
        run_retention(cluster);
        assert_eq!(dates(cluster)[..2], ["20300101", "20300201"], "{section}");
        back_up_on(cluster, "2030-03-01");
        back_up_on(cluster, "2030-03-02");
        let dates = dates(cluster);
        assert!(["20300201", "20300301"].iter().all(|date| dates.iter().any(|it| it == date)), "{dates:?}");
    }
}

#[test]
fn time_of_a_stop_counts_after_a_day_of_running_despite_more_stops() {
    let cluster = &mut empty("keep: 1, keepFor: 30d", false, "2030-01-01");
    back_up_on(cluster, "2030-01-01");
    back_up_on(cluster, "2030-01-02");
    for (date, expected) in [("2030-06-01", 2), ("2030-06-02", 2), ("2030-06-03", 1)] {
        for hour in 0..=8 {
            cluster.world.clock = Some(at(date) + hour * HOUR);
            run_retention(cluster);
        }
        assert_eq!(dates(cluster).len(), expected, "on {date}");
    }
}

fn finds_key_missing(cluster: &mut Cluster, backup: Option<&str>) {
    let missing = backup.map(|backup| MissingKey { id: "0a1b".to_owned(), backup: backup.to_owned() });
    let sequence = backups(cluster).sequence;
    cluster.world.health.entry(name(0)).or_default().backup_keys = Some(KeySurvey { sequence, missing, empty: false });
}

#[test]
fn missing_key_without_a_log_archive_is_reported_and_gets_a_backup() {
    let cluster = &mut cluster(&[0], "");
    finds_key_missing(cluster, Some("first"));
    assert!(cluster.condition("BackupKeyMissing").message.contains("key ID 0a1b"));
    let record = cluster.record().clone();
    assert_eq!(overview(&cluster.world, &record).expect("an overview").newest, None);
    let name = task(cluster).expect("a backup").work.backup().to_owned();
    for _ in 0..3 {
        step_ends(cluster, Ok(Summary { name: name.clone(), created: NOW, ..Summary::default() }.into()));
    }
    finds_key_missing(cluster, Some(&name));
    assert_eq!(task(cluster), None, "the next attempt waits for the Secret to spread");
    finds_key_missing(cluster, Some("first"));
    cluster.settle();
    let record = cluster.record().clone();
    assert_eq!(overview(&cluster.world, &record).expect("an overview").newest, Some(NOW));

    cluster.world.health.clear();
    assert!(has_condition(cluster, "BackupKeyMissing"), "a new coordinator proves nothing");
    finds_key_missing(cluster, None);
    assert!(!has_condition(cluster, "BackupKeyMissing"));
}
