//! Compares a member with its own last hour: what has become slower, since when, and where the time goes.
//!
//! More traffic is no slowdown, so only times with at least about as many requests are compared. A batch is none either,
//! as long as the other statements keep their speed.

use super::diagnosis::duration;
use super::history::History;
use driver_core::health::signs::Sign;
use driver_core::health::waits::Wait;
use protocol::health::bottleneck::{Bottleneck, BottleneckCause as Cause};
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

/// The samples that stand for the present: 40 seconds.
const NOW: Range<usize> = 0..8;
const MINUTE: usize = 12;
/// A comparison needs so many earlier samples.
const LEAST_BEFORE: usize = 9;
/// Requests are slower if they take this multiple of their earlier time.
const SLOWER: f32 = 3.0;
/// Traffic of up to this multiple is comparable.
const SIMILAR_TRAFFIC: f32 = 1.5;
/// Fewer active sessions may be a batch.
const MANY_SESSIONS: f32 = 2.5;
/// Up to so many long statements count as a batch.
const LARGEST_BATCH: f32 = 4.0;
/// An event of so many seconds before a slowdown may be its cause.
const JUST_BEFORE: u64 = 180;
const MIB: f32 = 1_048_576.0;

/// The durations that a database may measure, the most telling first.
const LATENCIES: [(Sign, &str); 3] =
    [(Sign::Latency, "a request"), (Sign::LatencyP99, "the slowest 1% of requests"), (Sign::LogSync, "a log sync")];

/// What may explain a slowdown: the sign, its name, its unit, and the least value that matters, in that unit.
pub(super) const EVIDENCE: [(Sign, &str, f32, f32); 10] = [
    (Sign::TempBytes, "MiB of temporary files a second", MIB, 1.0),
    (Sign::Spills, "spills to disk a second", 1.0, 0.1),
    (Sign::RowsRead, "rows read a second", 1.0, 10_000.0),
    (Sign::Conflicts, "deadlocks and conflicts a second", 1.0, 0.2),
    (Sign::NewConnections, "new connections a second", 1.0, 10.0),
    (Sign::ForcedFlushes, "forced checkpoints and flushes a second", 1.0, 0.03),
    (Sign::CacheMisses, "cache misses a second", 1.0, 100.0),
    (Sign::LogBytes, "MiB of log a second", MIB, 2.0),
    (Sign::Connections, "connections", 1.0, 30.0),
    (Sign::HeldVersions, "transactions with dead rows kept", 1.0, 1000.0),
];

/// A lasting difference from an earlier time.
struct Change {
    /// In Unix seconds.
    since: u64,
    /// The ages of the samples that show the earlier time.
    before: Vec<usize>,
}

pub(super) fn find(history: &History) -> Option<Bottleneck> {
    let spills = surge(history, |ago| {
        let spills = history.value(Sign::TempBytes, ago) >= 2.0 * MIB || history.value(Sign::Spills, ago) >= 0.1;
        spills && history.load(ago) > 0.0
    });
    let storm = surge(history, |ago| history.value(Sign::NewConnections, ago) >= 20.0);
    // A transaction that conflicts fails at once and is retried, so it never shows as a wait.
    let retries = surge(history, |ago| history.value(Sign::Conflicts, ago) >= 10.0);
    let slower = slower_requests(history, History::load)
        .or_else(|| slower_requests(history, load_of_server))
        .or_else(|| slower_statement(history));
    let change = slower.as_ref().or(spills.as_ref()).or(storm.as_ref()).or(retries.as_ref())?;
    let wait = grown_wait(history, &change.before);
    let cause = match wait.filter(|_| slower.is_some()) {
        Some(Wait::Replication) => Cause::SlowReplicas,
        Some(Wait::Locks) => Cause::Contention,
        _ if retries.is_some() => Cause::Contention,
        _ if spills.is_some() => Cause::Spills,
        _ if storm.is_some() => Cause::ConnectionStorm,
        Some(Wait::Internal) => Cause::Contention,
        Some(Wait::Log) => Cause::SlowLog,
        Some(Wait::Client) => Cause::SlowClients,
        Some(Wait::Temp) => Cause::Spills,
        Some(Wait::Cpu | Wait::Disk) | None => Cause::SlowStatements,
    };
    Some(Bottleneck { cause, message: describe(history, change, wait), urgent: false })
}

/// Counts the active sessions of a sample.
type Load = fn(&History, usize) -> f32;

/// An application that works inside its transactions adds a steady wait for clients, which hides the growth of the others.
fn load_of_server(history: &History, ago: usize) -> f32 {
    history.load(ago) - history.value(Wait::Client.sign(), ago).max(0.0)
}

/// The time of a request. The servers' own figures lack those that have not ended, and the time between statements.
fn cost(history: &History, load: Load, ago: usize) -> f32 {
    let requests = history.value(Sign::Requests, ago);
    if requests.is_nan() {
        return f32::NAN;
    }
    let measured = LATENCIES.iter().map(|(sign, _)| history.value(*sign, ago));
    measured.fold(load(history, ago) / requests.max(1.0), f32::max)
}

fn median(values: impl Iterator<Item = f32>) -> f32 {
    let mut values: Vec<f32> = values.filter(|value| !value.is_nan()).collect();
    values.sort_by(f32::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f32::NAN)
}

fn slower_requests(history: &History, sessions: Load) -> Option<Change> {
    let cost = |ago| cost(history, sessions, ago);
    let load = NOW.map(|ago| sessions(history, ago)).sum::<f32>() / NOW.len() as f32;
    let mut costs: Vec<f32> = NOW.map(cost).collect();
    if load < 0.5 || costs.iter().any(|cost| cost.is_nan()) {
        return None;
    }
    costs.sort_by(f32::total_cmp);
    // One fast sample does not end a slowdown.
    let slow = costs[1];
    let is_fast = |cost: f32| cost * SLOWER <= slow && cost + 0.001 <= slow;
    let onset = (NOW.end - 1..history.samples()).find(|ago| (*ago..ago + 3).all(|ago| is_fast(cost(ago))))?;

    let requests = history.mean(Sign::Requests, NOW);
    let is_comparable = |ago: &usize| history.value(Sign::Requests, *ago) * SIMILAR_TRAFFIC >= requests;
    let mut before: Vec<usize> = (onset..history.samples()).filter(is_comparable).collect();
    if before.len() < LEAST_BEFORE || !is_fast(median(before.iter().map(|ago| cost(*ago)))) {
        return None;
    }
    before = without_incidents(before, cost);
    before.truncate(2 * MINUTE);

    let batch = history.mean(Sign::LongRunning, NOW).max(0.0);
    let are_many = load - batch.min(LARGEST_BATCH) >= MANY_SESSIONS;
    // A batch works, and does not wait for others most of its time.
    let least = if requests < 0.75 * history.mean(Sign::Requests, before.clone()) { 0.7 } else { 1.5 };
    let is_held_up = [Wait::Log, Wait::Locks, Wait::Internal, Wait::Replication]
        .iter()
        .any(|wait| growth(history, *wait, &before) >= least);
    (are_many || is_held_up).then(|| Change { since: history.time(onset), before })
}

fn slower_statement(history: &History) -> Option<Change> {
    let since = history.slowed?.since;
    // It may have begun during the interval before the first slow one.
    let earlier = (0..history.samples()).filter(|ago| history.time(*ago) + 20 <= since);
    let is_busy =
        |ago: &usize| history.value(Sign::Requests, *ago) * SIMILAR_TRAFFIC >= history.mean(Sign::Requests, NOW);
    let earlier: Vec<usize> = earlier.collect();
    let comparable: Vec<usize> = earlier.iter().copied().filter(is_busy).collect();
    let mut before = if comparable.len() < LEAST_BEFORE {
        earlier
    } else {
        without_incidents(comparable, |ago| cost(history, History::load, ago))
    };
    before.truncate(MINUTE);
    Some(Change { since, before })
}

/// Leaves out the samples of an earlier slowdown, which are no measure of the usual state.
fn without_incidents(mut ages: Vec<usize>, cost: impl Fn(usize) -> f32) -> Vec<usize> {
    let mut costs: Vec<f32> = ages.iter().map(|ago| cost(*ago)).filter(|cost| !cost.is_nan()).collect();
    costs.sort_by(f32::total_cmp);
    if let Some(usual) = costs.get(costs.len() / 4) {
        ages.retain(|ago| cost(*ago) <= SLOWER * usual + 0.001);
    }
    ages
}

/// Something that holds in most of the last minute, and did not for a minute with similar traffic.
fn surge(history: &History, holds: impl Fn(usize) -> bool) -> Option<Change> {
    if (0..MINUTE).filter(|ago| holds(*ago)).count() <= MINUTE / 2 {
        return None;
    }
    let is_calm = |ago: usize| !holds(ago) && !history.value(Sign::Requests, ago).is_nan();
    let onset = (0..history.samples()).find(|ago| (*ago..ago + MINUTE).all(is_calm))?;
    let before: Vec<usize> = (onset..onset + MINUTE).collect();
    let is_similar = history.mean(Sign::Requests, NOW) <= 2.0 * history.mean(Sign::Requests, before.clone()).max(5.0);
    is_similar.then(|| Change { since: history.time(onset), before })
}

fn growth(history: &History, wait: Wait, before: &[usize]) -> f32 {
    history.mean(wait.sign(), NOW).max(0.0) - history.mean(wait.sign(), before.to_vec()).max(0.0)
}

/// The class that has grown most. A fixed number of clients may stay in the same one, which is then the largest.
fn grown_wait(history: &History, before: &[usize]) -> Option<Wait> {
    // The wait for clients swings widely, and does not make the server's own statements slower.
    let of_clients = |ages: Vec<usize>| history.mean(Wait::Client.sign(), ages).max(0.0);
    let blames_clients = history.slowed.is_none() && of_clients(NOW.collect()) >= 2.0 * of_clients(before.to_vec());
    let highest = |before: &[usize], least: f32| {
        let classes = Wait::ALL.into_iter().filter(|wait| *wait != Wait::Client || blames_clients);
        let grown = classes.map(|wait| (wait, growth(history, wait, before)));
        grown.filter(|(_, sessions)| *sessions >= least).max_by(|a, b| a.1.total_cmp(&b.1)).map(|(wait, _)| wait)
    };
    highest(before, 0.3).or_else(|| highest(&[], 0.3))
}

fn describe(history: &History, change: &Change, wait: Option<Wait>) -> String {
    let then = |sign: Sign| history.mean(sign, change.before.clone());
    let mut clauses = Vec::new();
    for (sign, subject) in LATENCIES {
        let usual = median(change.before.iter().map(|ago| history.value(sign, *ago)));
        let now = median(NOW.map(|ago| history.value(sign, ago)));
        if now >= 2.0 * usual {
            clauses.push(format!("{subject} takes {} instead of {}", time(now), time(usual)));
        }
    }
    if let Some(slowed) = history.slowed {
        let [now, usual] = [slowed.seconds, slowed.usual_seconds].map(|seconds| time(seconds as f32));
        clauses.push(format!("{} that took {usual} now takes {now}", slowed.subject));
    }
    let requests = history.mean(Sign::Requests, NOW);
    if requests * SIMILAR_TRAFFIC <= then(Sign::Requests) {
        clauses.push(format!("requests fell from {} to {} a second", amount(then(Sign::Requests)), amount(requests)));
    }
    if let Some(wait) = wait {
        let now = history.mean(wait.sign(), NOW);
        clauses.push(format!("{now:.1} sessions {} ({:.1} before)", activity(wait), then(wait.sign()).max(0.0)));
    }
    let risen = EVIDENCE.iter().filter_map(|(sign, name, unit, least)| {
        let now = history.mean(*sign, NOW) / unit;
        let usual = median(change.before.iter().map(|ago| history.value(*sign, *ago))) / unit;
        (now >= *least && now >= SLOWER * usual)
            .then(|| format!("{name} rose from {} to {}", amount(usual), amount(now)))
    });
    clauses.extend(risen.take(3));
    if clauses.is_empty() {
        clauses.push("the load has changed".to_owned());
    }

    let clock = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(change.since)).to_string();
    let clock = clock.get(11..19).unwrap_or_default();
    let age = duration(history.time(0).saturating_sub(change.since) as f32);
    let mut message = format!("since {clock} UTC ({age}): {}", clauses.join("; "));
    // The start is known only to within some seconds.
    if let Some(event) = history.last_mark(change.since.saturating_sub(JUST_BEFORE), change.since + 15) {
        message.push_str(&format!(". Just before: {event:.120}"));
    }
    message
}

fn activity(wait: Wait) -> &'static str {
    match wait {
        Wait::Cpu => "use or wait for the CPU",
        Wait::Disk => "wait for the disk",
        Wait::Temp => "wait for temporary files",
        Wait::Log => "wait for the log to be flushed",
        Wait::Locks => "wait for locks",
        Wait::Internal => "wait in the server's queues and latches",
        Wait::Replication => "wait for replicas",
        Wait::Client => "wait for their clients",
    }
}

fn time(seconds: f32) -> String {
    if seconds < 1.0 { format!("{} ms", amount(seconds * 1000.0)) } else { format!("{} s", amount(seconds)) }
}

pub(super) fn amount(value: f32) -> String {
    match value {
        ..0.005 => "0".to_owned(),
        ..1.0 => format!("{value:.2}"),
        ..10.0 => format!("{value:.1}"),
        ..1e6 => format!("{value:.0}"),
        _ => format!("{:.1} million", value / 1e6),
    }
}
