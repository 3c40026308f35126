//! Damaged and partial backups, and `backup.exclude`.

use crate::log_archive::{NOW, add_backup, backups, has_condition, surveys, task};
use crate::protection::{cluster, named, policy_text, request, step_ends};
use crate::retention::run_until;
use crate::voters::Cluster;
use policies::job::backup::overview;
use policies::policy::Policy;
use protocol::backup::StepResult;
use protocol::backup::holdings::Holdings;
use protocol::backup::{Action, Failure, Summary, findings};
use protocol::cause::{bad_data, bad_object};
use protocol::job::replication::{ChangeStage, FactorStep, ReplicationChange};

fn running(cluster: &mut Cluster) -> Option<(Action, String)> {
    task(cluster).map(|task| (task.work.action(), task.work.backup().to_owned()))
}

fn damaged(cluster: &mut Cluster) -> Vec<bool> {
    backups(cluster).complete.iter().map(|backup| backup.damaged).collect()
}

/// Ends the running drill or verification.
fn finish(cluster: &mut Cluster, name: &str, failure: Option<Failure>) {
    step_ends(cluster, Ok(named(name).into()));
    step_ends(cluster, failure.map_or_else(|| Ok(named(name).into()), Err));
}

fn check(cluster: &mut Cluster, action: &str, name: &str, failure: Option<Failure>) {
    request(cluster, &format!(r#""action": "{action}", "backup": "{name}""#));
    finish(cluster, name, failure);
}

/// Takes a backup. Returns its name, and whether the member had to reuse nothing.
fn back_up(cluster: &mut Cluster, note: Option<String>) -> (String, bool) {
    request(cluster, r#""action": "create""#);
    let name = task(cluster).expect("a backup").work.backup().to_owned();
    let record = cluster.record().clone();
    let assigned = overview(&cluster.world, &record).and_then(|overview| overview.task).expect("an assignment");
    step_ends(cluster, Ok(Default::default()));
    step_ends(cluster, Ok(StepResult::of_notes(note)));
    step_ends(cluster, Ok(named(&name).into()));
    (name, assigned.work.scope().fresh)
}

#[test]
fn backup_is_told_of_rows_that_a_factor_change_leaves_without_a_majority() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    request(cluster, r#""action": "create""#);
    task(cluster).expect("a backup");
    for (from, to, stage, expected) in [
        (1, 2, ChangeStage::RepairAfter, Some("shop")),
        (3, 2, ChangeStage::Alter, Some("shop")),
        (3, 2, ChangeStage::RepairBefore, None),
        (2, 3, ChangeStage::RepairAfter, None),
    ] {
        let mut record = cluster.record().clone();
        let step = FactorStep::new("shop", from, to);
        record.jobs.replication_change = Some(ReplicationChange::new(step, stage));
        let assigned = overview(&cluster.world, &record).and_then(|overview| overview.task).expect("an assignment");
        assert_eq!(assigned.work.scope().unrepaired.as_deref(), expected, "{from} to {to}");
    }
}

#[test]
fn words_in_an_error_mark_no_backup() {
    for words in ["the attachment is corrupt (again)", "[BadData]", "[BadObject]", "cannot read backup `first`"] {
        let cluster = &mut cluster(&[0, 1, 2], "");
        check(cluster, "drill", "first", Some(Failure::permanent(words)));
        assert_eq!(damaged(cluster), [false], "{words}");
    }
}

#[test]
fn corrupt_data_is_disproved_only_by_a_drill() {
    let of_older_launcher =
        Failure { cause: None, ..Failure::permanent("table `a`.`b`: it has a corrupt row: take a new backup") };
    for failure in [bad_data("a wrong page"), of_older_launcher] {
        let cluster = &mut cluster(&[0, 1, 2], "");
        check(cluster, "drill", "first", Some(failure));
        assert!(cluster.condition("BackupFailed").message.contains("No good backup is left"));
        check(cluster, "verify", "first", None);
        assert_eq!(damaged(cluster), [true]);
        check(cluster, "drill", "first", None);
        assert_eq!(damaged(cluster), [false]);
    }
}

#[test]
fn retention_waits_for_a_passed_drill_after_corrupt_data() {
    let cluster = &mut cluster(&[0, 1, 2], "keep: 2");
    add_backup(cluster, "second", 1);
    check(cluster, "drill", "second", Some(bad_data("a wrong page")));
    assert!(back_up(cluster, None).1, "the next backup reads all files");
    let (newest, is_fresh) = back_up(cluster, None);
    assert!(!is_fresh);
    assert_eq!(running(cluster), None);
    check(cluster, "drill", &newest, None);
    assert_eq!(running(cluster), Some((Action::Delete, "first".to_owned())));
}

#[test]
fn bad_object_is_looked_for_until_a_backup_passes() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    add_backup(cluster, "second", 1);
    add_backup(cluster, "third", 2);
    check(cluster, "drill", "second", Some(bad_object("a chunk")));
    assert_eq!(damaged(cluster), [false, true, false]);
    for (name, has_it) in [("second", true), ("third", true), ("first", false)] {
        assert_eq!(running(cluster), Some((Action::Verify, name.to_owned())));
        finish(cluster, name, has_it.then(|| bad_object("a chunk")));
    }
    assert_eq!(running(cluster), None);
    assert_eq!(damaged(cluster), [false, true, true]);
}

#[test]
fn retention_that_finds_the_kept_backup_damaged_keeps_the_earlier_one() {
    let cluster = &mut cluster(&[0, 1, 2], "keep: 1");
    add_backup(cluster, "second", 1);
    assert_eq!(running(cluster), Some((Action::Delete, "first".to_owned())));
    step_ends(cluster, Err(Failure::permanent(findings::other_backup_is_damaged("second"))));
    assert_eq!(running(cluster), Some((Action::Verify, "second".to_owned())));
    finish(cluster, "second", Some(bad_object("a chunk")));
    finish(cluster, "first", None);
    cluster.world.clock = Some(NOW + 7_200);
    assert_eq!(running(cluster), None);
    assert_eq!(damaged(cluster), [false, true]);
    assert!(has_condition(cluster, "BackupFailed"));
}

#[test]
fn damage_that_the_next_backup_finds_is_marked_and_verified() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    back_up(cluster, Some(findings::other_backup_is_damaged("first")));
    assert_eq!(running(cluster), Some((Action::Verify, "first".to_owned())));
    assert_eq!(damaged(cluster), [true, false]);
}

#[test]
fn backup_dated_in_the_future_is_reported_and_holds_up_no_retention() {
    let cluster = &mut cluster(&[0, 1, 2], "keep: 1, keepFor: 1h");
    backups(cluster).complete[0].created = NOW + 365 * 86_400;
    cluster.settle();
    assert!(cluster.condition("BackupFailed").message.contains("in the future"));
    let record = cluster.record().clone();
    assert_eq!(overview(&cluster.world, &record).expect("an overview").newest, None);

    add_backup(cluster, "second", NOW);
    assert!(!has_condition(cluster, "BackupFailed"));
    assert_eq!(running(cluster), None);
    run_until(cluster, NOW + 3_600);
    assert_eq!(running(cluster), Some((Action::Delete, "first".to_owned())));
}

#[test]
fn refused_restore_is_reported_only_to_its_author() {
    for (failure, is_reported) in [(Failure::permanent("no such database"), false), (bad_object("a chunk"), true)] {
        let cluster = &mut cluster(&[0, 1, 2], "");
        request(cluster, r#""action": "replace", "backup": "first""#);
        step_ends(cluster, Err(failure));
        assert_eq!(has_condition(cluster, "RestoreFailed"), is_reported);
    }
}

#[test]
fn backup_that_is_due_behind_another_task_says_so() {
    let cluster = &mut cluster(&[0, 1, 2], "schedule: '* * * * *'");
    request(cluster, r#""action": "verify", "backup": "first""#);
    cluster.settle();
    cluster.world.clock = Some(NOW + 120);
    let plan = cluster.settle();
    let says_why = |fact: &str| fact.starts_with("the scheduled backup waits: the verification of backup first");
    assert!(plan.reasons.iter().any(|reason| says_why(&reason.fact)), "{:?}", plan.reasons);
}

#[test]
fn retention_waits_for_a_missing_key_whose_backups_are_then_verified_again() {
    let cluster = &mut cluster(&[0, 1, 2], "keep: 1");
    let status = surveys(cluster, false);
    status.missing_key = Some("0a1b".to_owned());
    status.missing_key_backup = Some("first".to_owned());
    backups(cluster).complete[0].damaged = true;
    add_backup(cluster, "second", NOW);
    assert_eq!(running(cluster), None);
    surveys(cluster, false);
    assert_eq!(running(cluster), Some((Action::Verify, "first".to_owned())));
}

#[test]
fn missing_key_is_reported_until_it_is_back() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    let status = surveys(cluster, false);
    status.missing_key = Some("0a1b".to_owned());
    status.missing_key_backup = Some("first".to_owned());
    cluster.settle();
    assert!(
        cluster.condition("BackupKeyMissing").message.contains("backup first and any earlier one with key ID 0a1b")
    );
    cluster.admin(0).archive = None;
    assert!(has_condition(cluster, "BackupKeyMissing"), "a failover proves nothing");
    surveys(cluster, false);
    assert!(!has_condition(cluster, "BackupKeyMissing"));
}

#[test]
fn search_for_damage_gives_way_to_a_restore_but_not_to_a_backup() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    check(cluster, "drill", "first", Some(bad_object("a chunk")));
    request(cluster, r#""action": "replace", "backup": "other""#);
    assert_eq!(running(cluster), Some((Action::Replace, "other".to_owned())));
    request(cluster, r#""action": "create""#);
    step_ends(cluster, Err(Failure::permanent("no such backup")));
    assert_eq!(running(cluster), Some((Action::Verify, "first".to_owned())));
}

#[test]
fn restore_marks_only_a_backup_of_this_cluster() {
    for (source, is_marked) in [("", true), (r#", "from": "other""#, false)] {
        let cluster = &mut cluster(&[0, 1, 2], "");
        request(cluster, &format!(r#""action": "replace", "backup": "first"{source}"#));
        step_ends(cluster, Err(bad_object("the manifest")));
        assert_eq!(damaged(cluster), [is_marked]);
    }
}

#[test]
fn partial_backup_names_its_lack_and_displaces_nothing() {
    let cluster = &mut cluster(&[0, 1, 2], "keep: 1");
    let (name, _) = back_up(cluster, Some(findings::partial("it lacks items")));
    assert_eq!(cluster.condition("BackupFailed").message, format!("backup {name} is partial: it lacks items"));
    check(cluster, "verify", &name, None);
    check(cluster, "drill", &name, None);
    assert_eq!(damaged(cluster), [false, true]);
    assert_eq!(running(cluster), None);
    assert!(!back_up(cluster, None).1, "what a partial backup has can be reused");
    assert!(!has_condition(cluster, "BackupFailed"));
}

#[test]
fn backups_of_an_emptied_destination_stop_counting() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    back_up(cluster, Some(findings::NO_EARLIER_BACKUP.to_owned()));
    assert_eq!(damaged(cluster), [true, false]);
}

#[test]
fn older_backup_does_not_pass_for_the_lost_newest() {
    let cluster = &mut cluster(&[0, 1, 2], "");
    backups(cluster).complete.extend([named("second"), named("third")]);
    let mut holdings = Holdings::default();
    holdings.add(["first".to_owned()].iter());
    request(cluster, r#""action": "verify""#);
    step_ends(cluster, Ok(named("first").into()));
    assert_eq!(running(cluster), Some((Action::Verify, "third".to_owned())));
    step_ends(cluster, Err(bad_object(holdings)));
    assert_eq!(damaged(cluster), [false, true, true]);
}

#[test]
fn last_good_backup_outlasts_any_number_of_damaged_ones() {
    for keep in ["keep: 1", "keep: 1000"] {
        let cluster = &mut cluster(&[0, 1, 2], keep);
        let bad = (0..1000).map(|number| Summary { damaged: true, ..named(&format!("bad-{number}")) });
        backups(cluster).complete.extend(bad);
        assert_eq!(running(cluster), Some((Action::Delete, "bad-0".to_owned())));
    }
}

#[test]
fn exclusions_are_validated_hashed_and_written_back() {
    let parse = |list: &str| Policy::parse(&policy_text(&format!("exclude: {list}")), "test");
    let policy = parse("[cache, 'tmp-*']").expect("valid");
    assert_eq!(policy.backup.exclude, ["cache", "tmp-*"]);
    assert_ne!(policy.hash(), Policy::default().hash());
    assert_eq!(Policy::parse(&policy.to_yaml(), "test").expect("valid"), policy);
    for invalid in ["cache", "['*']", "['']", "['a,b']", "['a*b']"] {
        assert!(parse(invalid).is_err(), "{invalid}");
    }
}
