//! Tables that scheduled repairs leave out.

use super::*;
use policies::plan::condition::REPAIR_OVERDUE;
use protocol::coverage::{TableFacts, is_scheduled};

const FIRST_RUN: u64 = MONDAY + 3 * HOUR;

fn weekly(settings: &str) -> String {
    format!("repair: {{ schedule: '0 3 * * MON', {settings} }}")
}

fn set_policy(world: &mut ObservedState, settings: &str) {
    world.policy = Arc::new(policy(&weekly(settings)).expect("a valid policy"));
    reconcile(world);
}

/// A cluster whose first scheduled repair has just started. `shop.samples` is a time-window table.
fn repairing(settings: &str) -> ObservedState {
    let mut world = cluster(3, &weekly(settings));
    let table = |name: &str, time_window| (name.to_owned(), TableFacts::new(864_000, time_window).pack());
    let tables = [table("logs.lines", false), table("shop.items", false), table("shop.samples", true)];
    world.tables = Some(Arc::new(tables.into()));
    at(&mut world, 3 * HOUR);
    world
}

/// The last repair of `logs.lines`, `shop.items` and `shop.samples`.
fn times(world: &mut ObservedState) -> [Option<u64>; 3] {
    let jobs = &record(world).jobs;
    ["logs.lines", "shop.items", "shop.samples"].map(|table| jobs.left_out.last_repair(&jobs.repaired, table))
}

#[test]
fn table_that_is_left_out_does_not_count_as_repaired() {
    let done = Some(FIRST_RUN);
    for (settings, expected) in [
        ("", [done, done, None]),
        ("includeTimeWindowTables: true", [done, done, done]),
        ("exclude: [logs]", [None, done, None]),
        ("exclude: [shop.items, log], includeTimeWindowTables: true", [done, None, done]),
    ] {
        let mut world = repairing(settings);
        finish_job(&mut world);
        assert_eq!(times(&mut world), expected, "{settings}");
        assert_eq!(record(&mut world).jobs.repaired.tables.len(), expected.iter().flatten().count(), "{settings}");
    }
}

#[test]
fn table_that_is_left_out_is_overdue_only_once_it_is_included_again() {
    let mut world = repairing("exclude: [logs]");
    finish_job(&mut world);
    at(&mut world, 7 * DAY + 3 * HOUR);
    finish_job(&mut world);
    at(&mut world, 9 * DAY);
    assert_eq!(condition(&world, REPAIR_OVERDUE), None);
    set_policy(&mut world, "exclude: [logs], includeTimeWindowTables: true");
    let warning = condition(&world, REPAIR_OVERDUE).expect("never repaired");
    assert!(warning.starts_with("shop.samples must be repaired by 2026-01-15"), "{warning}");
}

#[test]
fn table_that_is_included_during_a_run_counts_from_the_next_run() {
    let mut world = repairing("exclude: [logs]");
    reports(&mut world, JobState::Done);
    set_policy(&mut world, "");
    finish_job(&mut world);
    assert_eq!(times(&mut world)[0], None);
    at(&mut world, 7 * DAY + 3 * HOUR);
    finish_job(&mut world);
    assert_eq!(times(&mut world)[0], Some(FIRST_RUN + 7 * DAY));
}

#[test]
fn requested_repair_covers_what_the_schedule_leaves_out() {
    for (value, logs) in [("1 only=shop.samples", None), ("1", Some(MONDAY + DAY))] {
        let mut world = repairing("exclude: [logs]");
        finish_job(&mut world);
        at(&mut world, DAY);
        request(&mut world, "repair", value);
        assert!(job(&world).is_some_and(|job| !is_scheduled(&job.job)));
        finish_job(&mut world);
        at(&mut world, 7 * DAY + 3 * HOUR);
        finish_job(&mut world);
        assert_eq!(times(&mut world), [logs, Some(FIRST_RUN + 7 * DAY), Some(MONDAY + DAY)], "{value}");
    }
}

#[test]
fn scheduled_repair_keeps_its_exclusions_when_it_is_released_or_starts_over() {
    let mut world = repairing("");
    request(&mut world, "repair", "1 now");
    record(&mut world).jobs.repair.as_mut().expect("a run").ring.clear();
    reconcile(&mut world);
    assert!(job(&world).is_some_and(|job| is_scheduled(&job.job)));
}

#[test]
fn scheduled_repair_waits_until_all_members_have_the_same_policy() {
    let mut world = repairing("");
    pilot(&mut world, 1).about.policy = "older".to_owned();
    assert!(job(&world).is_some_and(|job| job.member.is_none() && job.step.contains("different policies")));
}

#[test]
fn state_is_bounded_with_thousands_of_time_window_tables() {
    let mut world = cluster(3, &weekly(""));
    let facts = TableFacts::new(864_000, true).pack();
    world.tables = Some(Arc::new((0..5_000).map(|table| (format!("series.day_{table}"), facts)).collect()));
    at(&mut world, 3 * HOUR);
    finish_job(&mut world);
    let jobs = &record(&mut world).jobs;
    assert_eq!(jobs.left_out.last_repair(&jobs.repaired, "series.day_4999"), None);
    assert!(serde_json::to_string(jobs).expect("JSON").len() < 2_000);
}

#[test]
fn malformed_exclusion_is_refused_and_a_valid_one_survives_printing() {
    for (settings, remedy) in [
        ("exclude: logs", "write it like"),
        ("exclude: [logs, 'a,b']", "exclude[1]"),
        ("exclude: ['shop.*']", "KEYSPACE.TABLE"),
        ("exclude: [7]", "quotes"),
        ("includeTimeWindowTables: 'true'", "true or false"),
        ("exlude: []", "did you mean exclude?"),
    ] {
        let error = policy(&weekly(settings)).expect_err(settings);
        assert!(error.contains(remedy), "{error}");
    }
    for settings in ["exclude: [shop.items, logs]", "includeTimeWindowTables: true"] {
        let valid = policy(&format!("repair: {{ {settings} }}")).expect("valid");
        assert_ne!(valid.hash(), Policy::default().hash());
        assert_eq!(Policy::parse(&valid.to_yaml(), "printed"), Ok(valid));
    }
}
