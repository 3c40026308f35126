use super::diagnosis::bottlenecks;
use super::history::History;
use super::meter::Meter;
use driver_core::health::signs::Sign::*;
use driver_core::health::signs::{Sign, Source, Sources, counter};
use std::time::Duration;

const SHARDS: Sign = Declared("shards");
const SHARD_LIMIT: Sign = Declared("shardLimit");

const BUSY: [(Sign, f64); 12] = [
    (Requests, 9000.0),
    (Queued, 200.0),
    (Connections, 80.0),
    (ConnectionLimit, 90.0),
    (LockWaits, 60.0),
    (LongestLockWait, 0.4),
    (OldestTransaction, 600.0),
    (Lag, 10.0),
    (Throttled, 0.1),
    (SHARDS, 800.0),
    (SHARD_LIMIT, 1000.0),
    (Memory, 1e12),
];

/// The causes, with `!` if urgent, after so many samples of a busy server with one changed sign.
fn causes(samples: u64, changed: impl Fn(u64) -> (Sign, f64)) -> String {
    let mut history = History::default();
    for sample in 0..samples {
        history.record(sample * 5, &[&[changed(sample), (DiskLimit, 1000.0)], &BUSY[..]].concat());
    }
    let found = bottlenecks(&history);
    found.iter().flat_map(|it| [it.cause.as_str(), if it.urgent { "!" } else { "" }]).collect()
}

#[test]
fn busy_server_has_no_bottleneck() {
    assert_eq!(causes(100, |_| (Cpu, 8.0)), "");
}

#[test]
fn each_lasting_problem_has_its_cause() {
    for (sign, value, expected) in [
        (LongestLockWait, 12.0, "locks!"),
        (LongestLockWait, 2.0, "locks"),
        (SHARDS, 900.0, "shard-limit"),
        (SHARDS, 999.0, "shard-limit!"),
        (Throttled, 0.6, "cpu-limit"),
        (MemoryLimit, 1.01e12, "memory"),
        (Tombstones, 5000.0, "tombstones"),
        (Rejections, 3.0, "rejections!"),
        (Requests, 50.0, "queue"),
        (Connections, 90.0, "connections"),
        (Lag, 70.0, "lag!"),
        (UnreadLog, 3e8, "unread-slot"),
        (OldestTransaction, 4000.0, "old-transaction"),
    ] {
        assert_eq!(causes(12, |_| (sign, value)), expected, "{sign:?}");
    }
}

#[test]
fn recurring_lock_wait_is_reported_between_attempts_until_the_blocker_ends() {
    let mut history = History::default();
    for waiting in [1.0, 1.0, 0.0, 1.0, 1.0, 0.0] {
        history.record(0, &[(LockWaits, waiting), (LongestLockWait, 4.0 * waiting), (OldestTransaction, 60.0)]);
    }
    assert_eq!(bottlenecks(&history).len(), 1);
    history.record(0, &[(LockWaits, 0.0), (LongestLockWait, 0.0), (OldestTransaction, 0.0)]);
    assert_eq!(bottlenecks(&history), []);
}

#[test]
fn usage_without_a_known_limit_raises_nothing() {
    let mut history = History::default();
    for time in 0..30 {
        history.record(time, &[(SHARDS, 1e6), (Memory, 1e12), (Heap, 1e12), (Connections, 1e6)]);
    }
    assert_eq!(bottlenecks(&history), []);
}

#[test]
fn sample_that_was_not_measured_interrupts_a_lasting_problem() {
    assert_eq!(causes(12, |sample| if sample == 9 { (Cpu, 1.0) } else { (Tombstones, 5000.0) }), "");
}

#[test]
fn declared_signs_and_their_cause_have_plain_names_in_json() {
    let mut history = History::default();
    history.record(0, &[(SHARDS, 9.0), (SHARD_LIMIT, 10.0)]);
    assert_eq!(serde_json::json!(history)["signs"], serde_json::json!({ "shards": [9.0], "shardLimit": [10.0] }));
    let message = "the cluster has 9 of at most 10 open shards, so writes that need a new index fail";
    let expected = serde_json::json!([{ "cause": "shard-limit", "message": message, "urgent": true }]);
    assert_eq!(serde_json::json!(bottlenecks(&history)), expected);
}

#[test]
fn bursts_raise_nothing() {
    assert_eq!(causes(12, |sample| (Throttled, (sample % 2) as f64)), "");
    assert_eq!(causes(30, |sample| (Disk, if sample < 25 { 100.0 } else { 800.0 })), "");
}

#[test]
fn steadily_filling_volume_is_reported_until_it_stops() {
    assert_eq!(causes(30, |sample| (Disk, 500.0 + 5.0 * sample as f64)), "disk-filling");
    assert_eq!(causes(40, |sample| (Disk, 500.0 + 5.0 * sample.min(30) as f64)), "");
}

#[test]
fn history_keeps_one_hour_and_leaves_gaps() {
    let mut history = History::default();
    for time in 0..2000 {
        history.record(time, if time == 1998 { &[(Lag, 1.0)] } else { &[] });
    }
    let json = serde_json::json!(history);
    assert_eq!(json["times"][0], 1280);
    assert_eq!(
        serde_json::json!(json["signs"]["lag"].as_array().expect("a series")[717..]).to_string(),
        "[null,1.0,null]"
    );
}

#[test]
fn rate_survives_a_repeated_reading_and_not_a_reset() {
    const SOURCES: Sources = &[(Requests, Source::Rate(&["count"])), (Latency, Source::Ratio("time", &["count"]))];
    let mut meter = Meter::default();
    let mut read = |at, count: f64| {
        meter.measure(
            Duration::from_secs(at),
            &[counter("count", "", count), counter("time", "", count / 2.0)],
            SOURCES,
        )
    };
    assert_eq!(read(0, 100.0), []);
    assert_eq!(read(15, 250.0), [(Requests, 10.0), (Latency, 0.5)]);
    assert_eq!(read(15, 250.0), [(Requests, 10.0), (Latency, 0.5)]);
    assert_eq!(read(30, 4.0), []);
    assert_eq!(read(45, 4.0), [(Requests, 0.0)]);
}
