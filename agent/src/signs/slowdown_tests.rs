use super::diagnosis::bottlenecks;
use super::history::{History, MarkKind};
use super::ledger::{Ledger, Slowed};
use super::succession;
use driver_core::health::signs::Sign;
use driver_core::health::signs::Sign::*;
use driver_core::top::totals::{Ranking, Total, Totals};

type Signs = &'static [(Sign, f64)];

const IDLE: Signs = &[(Requests, 12.0), (Latency, 0.0003)];
const USUAL: Signs = &[(Requests, 2000.0), (Latency, 0.004), (WaitCpu, 6.0), (WaitReplication, 2.0), (RowsRead, 4e3)];
const SLOW_REPLICAS: Signs = &[(Requests, 20.0), (Latency, 0.4), (WaitReplication, 8.0)];
const BATCH: Signs = &[(Requests, 12.0), (Latency, 0.2), (WaitCpu, 1.0), (WaitDisk, 1.0), (RowsRead, 5e6)];

/// Each phase has its length in seconds.
fn after(phases: &[(u64, Signs)]) -> History {
    let mut history = History::default();
    let samples = phases.iter().flat_map(|(seconds, signs)| std::iter::repeat_n(*signs, *seconds as usize / 5));
    for (index, signs) in samples.enumerate() {
        let unused = [WaitCpu, WaitReplication, RowsRead, TempBytes].map(|sign| (sign, 0.0));
        history.record(5 * index as u64, &[signs, &unused[..]].concat());
    }
    history
}

fn causes(phases: &[(u64, Signs)]) -> String {
    bottlenecks(&after(phases)).iter().map(|found| found.cause.as_str()).collect()
}

#[test]
fn slowdown_has_its_start_size_wait_and_event() {
    let mut history = after(&[(600, IDLE), (120, USUAL), (60, SLOW_REPLICAS)]);
    history.mark(700, MarkKind::Backup, "a backup started".to_owned());
    let [found] = &bottlenecks(&history)[..] else { panic!("expected one note") };
    assert!(!found.urgent);
    assert_eq!(
        found.message,
        "since 00:11:55 UTC (60 s): a request takes 400 ms instead of 4.0 ms; requests fell from 2000 to 20 a second; \
         8.0 sessions wait for replicas (2.0 before). Just before: a backup started"
    );
}

#[test]
fn each_kind_of_slowdown_has_its_cause() {
    let cases: [(Signs, &str); 10] = [
        (SLOW_REPLICAS, "slow-replicas"),
        (&[(Requests, 90.0), (Latency, 0.09), (WaitCpu, 8.0), (RowsRead, 9e6)], "slow-statements"),
        (&[(Requests, 200.0), (Latency, 0.04), (WaitCpu, 1.0), (WaitLocks, 7.0)], "contention"),
        (&[(Requests, 1900.0), (Latency, 0.004), (WaitCpu, 6.0), (Conflicts, 18.0)], "contention"),
        (&[(Requests, 200.0), (Latency, 0.04), (WaitLog, 8.0)], "slow-log"),
        (&[(Requests, 40.0), (Latency, 0.004), (WaitClient, 8.0)], "slow-clients"),
        (&[(Requests, 1900.0), (Latency, 0.005), (WaitCpu, 7.0), (TempBytes, 25e6)], "spills"),
        (&[(Requests, 300.0), (Latency, 0.004), (WaitCpu, 1.0), (NewConnections, 300.0)], "connection-storm"),
        (&[(Requests, 12.0), (HeldVersions, 3e5), (IdleTransaction, 70.0)], "held-cleanup"),
        (&[(Requests, 12.0), (HeldVersions, 3e5), (OldestTransaction, 70.0)], "long-snapshot"),
    ];
    for (signs, expected) in cases {
        assert_eq!(causes(&[(90, USUAL), (60, signs)]), expected);
        assert_eq!(causes(&[(90, USUAL), (1800, signs)]), expected);
        assert_eq!(causes(&[(90, USUAL), (60, signs), (40, USUAL)]), "", "{expected}");
    }
}

#[test]
fn steady_wait_for_clients_neither_hides_a_slowdown_nor_gets_the_blame() {
    let usual: Signs = &[(Requests, 70.0), (Latency, 0.004), (WaitClient, 1.3), (WaitLocks, 0.0)];
    let locked: Signs = &[(Requests, 70.0), (Latency, 0.047), (WaitClient, 0.8), (WaitLocks, 2.8)];
    assert_eq!(causes(&[(90, usual), (60, locked)]), "contention");
    let scanning: Signs = &[(Requests, 40.0), (Latency, 0.09), (WaitClient, 2.2), (WaitCpu, 0.6), (WaitLocks, 0.0)];
    assert_eq!(causes(&[(90, usual), (60, scanning)]), "slow-statements");
}

#[test]
fn backup_that_had_ended_is_not_named() {
    let mut history = after(&[(600, IDLE), (120, USUAL), (60, SLOW_REPLICAS)]);
    history.mark(600, MarkKind::Backup, "a backup started".to_owned());
    history.end_marks(MarkKind::Backup, 610);
    assert!(!bottlenecks(&history)[0].message.contains("Just before"));
}

#[test]
fn earlier_slowdown_is_no_part_of_the_usual_state() {
    let mild: Signs = &[(Requests, 200.0), (Latency, 0.04), (WaitReplication, 8.0)];
    let history = after(&[(120, USUAL), (100, mild), (20, USUAL), (60, SLOW_REPLICAS)]);
    let message = &bottlenecks(&history)[0].message;
    assert!(message.contains("instead of 4.0 ms") && message.contains("(2.0 before)"), "{message}");
}

#[test]
fn more_traffic_a_batch_a_start_and_a_hiccup_raise_nothing() {
    let peak: Signs = &[(Requests, 4000.0), (Latency, 0.02), (WaitCpu, 60.0), (WaitLocks, 20.0)];
    let parallel_batch: Signs = &[(Requests, 12.0), (Latency, 0.3), (WaitCpu, 4.0), (LongRunning, 4.0)];
    let spilling: Signs = &[(Requests, 12.0), (WaitCpu, 1.0), (TempBytes, 9e8)];
    assert_eq!(causes(&[(600, IDLE), (120, USUAL)]), "");
    assert_eq!(causes(&[(600, USUAL), (120, peak)]), "");
    assert_eq!(causes(&[(600, USUAL), (120, BATCH)]), "");
    assert_eq!(causes(&[(600, IDLE), (120, parallel_batch)]), "");
    assert_eq!(causes(&[(600, IDLE), (120, BATCH), (15, spilling), (15, BATCH)]), "");
    assert_eq!(causes(&[(20, USUAL), (120, SLOW_REPLICAS)]), "");
    assert_eq!(causes(&[(600, USUAL), (25, SLOW_REPLICAS)]), "");
}

#[test]
fn new_primary_is_compared_with_the_former_one() {
    let cold: Signs = &[(Requests, 200.0), (Latency, 0.04), (WaitDisk, 8.0)];
    let served = |phases: &[(u64, Signs)]| serde_json::from_value(serde_json::json!(after(phases))).unwrap();
    let former = served(&[(120, USUAL), (60, IDLE)]);
    let across = |signs| succession::slowdown(&former, &served(&[(120, IDLE), (60, signs)]), 55, "failover".to_owned());
    assert_eq!(causes(&[(120, IDLE), (60, cold)]), "");
    let message = across(cold).unwrap().message;
    assert!(message.contains("40 ms instead of 4.0 ms") && message.ends_with("Just before: failover"), "{message}");
    assert_eq!(across(USUAL), None);
}

static STATEMENTS: Ranking = Ranking {
    name: "statements",
    title: "Statements",
    timed: Some("a statement"),
    counters: &["seconds", "calls"],
    gauges: &[],
    also_by: &[],
    labels: &["statement"],
};

fn totals(seconds: f64, calls: f64) -> Totals {
    let old = Total::new("old", [Some(9000.0), Some(1.0)], &["old"]);
    Totals { ranking: &STATEMENTS, rows: vec![old, Total::new("new", [Some(seconds), Some(calls)], &["new"])] }
}

/// The verdict after readings 20 seconds apart, each with its total seconds and calls.
fn slowed(ledger: &mut Ledger, readings: &[(f64, f64)]) -> Option<Slowed> {
    let mut verdict = None;
    for (index, (seconds, calls)) in readings.iter().enumerate() {
        verdict = ledger.record(20 * index as u64, &[totals(*seconds, *calls)]);
    }
    verdict
}

#[test]
fn statement_is_slow_after_two_slow_intervals_without_more_calls() {
    let check = |readings: &[(f64, f64)]| slowed(&mut Ledger::default(), readings).map(|slowed| slowed.since);
    assert_eq!(check(&[(0.0, 0.0), (0.2, 100.0), (9.2, 200.0), (18.2, 300.0)]), Some(20));
    assert_eq!(check(&[(0.0, 0.0), (0.2, 100.0), (9.2, 200.0)]), None);
    assert_eq!(check(&[(0.0, 0.0), (0.2, 100.0), (90.0, 1100.0), (180.0, 2100.0)]), None);
    assert_eq!(check(&[(0.0, 0.0), (0.2, 100.0), (9.2, 200.0), (18.2, 300.0), (18.2, 300.0)]), None);
}

#[test]
fn ranking_shows_recent_growth_and_survives_a_reset() {
    let mut ledger = Ledger::default();
    slowed(&mut ledger, &[(0.0, 0.0), (0.25, 125.0), (8.25, 225.0)]);
    let table = ledger.table(50, &totals(16.25, 325.0));
    assert_eq!(table.title, "Statements, last 30 s");
    let expected = serde_json::json!([
        { "seconds": 16.0, "calls": 200, "meanMs": 80.0, "usualMs": 2.0, "newForSeconds": null, "statement": "new" }
    ]);
    assert_eq!(serde_json::json!(table.rows), expected);
    assert_eq!(ledger.table(50, &totals(0.125, 3.0)).rows[0]["calls"], 3);
    assert_eq!(ledger.table(50, &totals(16.25, 3.0)).rows[0]["seconds"], 16.0);
}

#[test]
fn statement_that_appears_under_traffic_is_marked_as_new_for_a_while() {
    let with_report = |seconds: f64| {
        let mut totals = totals(0.25, 125.0);
        totals.rows.push(Total::new("report", [Some(seconds), Some(seconds)], &["report"]));
        totals
    };
    let mut ledger = Ledger::default();
    slowed(&mut ledger, &[(0.0, 0.0), (0.25, 125.0)]);
    ledger.record(40, &[with_report(10.0)]);
    assert_eq!(ledger.table(50, &with_report(20.0)).rows[0]["newForSeconds"], 30);
    ledger.record(1000, &[with_report(30.0)]);
    assert!(ledger.table(1010, &with_report(40.0)).rows[0]["newForSeconds"].is_null());
}
