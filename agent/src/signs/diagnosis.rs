//! Finds bottlenecks in a member's history. Each needs a lasting wait or a nearly reached limit, so mere load raises none.
//!
//! A sign that was not measured is no evidence of a problem.

use super::history::{History, SAMPLE_EVERY};
use super::slowdown;
use crate::driver::registry;
use driver_core::health::signs::{DeclaredLimit, Sign};
use protocol::health::bottleneck::{Bottleneck, BottleneckCause as Cause};
use std::ops::Range;

/// The report is gossiped, and must stay small.
const MOST_REPORTED: usize = 4;
/// A forecast is trusted for this multiple of the time that it is based on.
const FORECAST_REACH: f32 = 12.0;

const CHECKS: [fn(&History) -> Option<Bottleneck>; 13] = [
    locks,
    cpu,
    memory,
    heap,
    tombstones,
    rejections,
    queue,
    connections,
    lag,
    slot,
    disk,
    old_transaction,
    held_cleanup,
];

/// The urgent ones first.
pub(crate) fn bottlenecks(history: &History) -> Vec<Bottleneck> {
    let mut found = Vec::new();
    for check in CHECKS {
        found.extend(check(history));
    }
    for declared in registry::LIMITS {
        found.extend(declared_limit(history, declared));
    }
    if let Some(slowdown) = slowdown::find(history) {
        let has_locks = found.iter().any(|bottleneck| bottleneck.cause == Cause::Locks);
        let repeats_locks = has_locks && slowdown.cause == Cause::Contention;
        if !repeats_locks {
            found.push(slowdown);
        }
    }
    found.sort_by_key(|bottleneck| (!bottleneck.urgent, bottleneck.cause));
    found.truncate(MOST_REPORTED);
    found
}

/// The samples of the last seconds.
fn last(seconds: u64) -> Range<usize> {
    0..(seconds / SAMPLE_EVERY.as_secs()) as usize
}

/// The sign's value in the newest sample.
fn newest(history: &History, sign: Sign) -> Option<f32> {
    history.measured(sign, 0)
}

/// The sign's value, if it has stayed at the threshold or above for so many seconds.
fn sustained(history: &History, sign: Sign, threshold: f32, seconds: u64) -> Option<f32> {
    for ago in last(seconds) {
        if history.measured(sign, ago)? < threshold {
            return None;
        }
    }
    newest(history, sign)
}

fn note(cause: Cause, message: String) -> Bottleneck {
    Bottleneck { cause, message, urgent: false }
}

pub(super) fn duration(seconds: f32) -> String {
    match seconds {
        ..120.0 => format!("{seconds:.0} s"),
        ..7200.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h", seconds / 3600.0),
    }
}

fn locks(history: &History) -> Option<Bottleneck> {
    let is_slow = |ago: &usize| history.measured(Sign::LongestLockWait, *ago).is_some_and(|wait| wait >= 1.0);
    let slow_samples: Vec<usize> = last(30).filter(is_slow).collect();
    // A pause between the clients' attempts must not restart the alert's timer.
    let latest = *slow_samples.first()?;
    let longest = history.measured(Sign::LongestLockWait, latest)?;
    let oldest = newest(history, Sign::OldestTransaction);

    let is_long = latest == 0 && longest >= 10.0;
    // Clients with a timeout never wait long, but they keep returning to the same lock.
    let is_repeated = slow_samples.len() >= 3 && oldest.is_some_and(|age| age >= 30.0);
    if !is_long && !is_repeated {
        return None;
    }

    let several = history.measured(Sign::LockWaits, latest).filter(|waiting| *waiting > 1.0);
    let mut message = match several {
        Some(waiting) => format!("{waiting} sessions wait for locks, the longest for {}", duration(longest)),
        None => format!("a session has waited for a lock for {}", duration(longest)),
    };
    if let Some(oldest) = oldest
        && oldest >= longest
    {
        message.push_str(&format!(", and a transaction has been open for {}", duration(oldest)));
    }
    let urgent = is_long && several.is_some();
    Some(Bottleneck { cause: Cause::Locks, message, urgent })
}

fn declared_limit(history: &History, declared: &DeclaredLimit) -> Option<Bottleneck> {
    let used = newest(history, declared.used)?;
    let limit = newest(history, declared.limit)?;
    (declared.check)(used, limit)
}

fn cpu(history: &History) -> Option<Bottleneck> {
    let percent = 100.0 * sustained(history, Sign::Throttled, 0.25, 30)?;
    let limit = match newest(history, Sign::CpuLimit) {
        Some(cores) => format!("the CPU limit of {:.0}m", 1000.0 * cores),
        None => "the CPU limit".to_owned(),
    };
    Some(note(Cause::CpuLimit, format!("{limit} throttles the server in {percent:.0}% of its periods")))
}

fn memory(history: &History) -> Option<Bottleneck> {
    let limit = newest(history, Sign::MemoryLimit)?;
    let used = sustained(history, Sign::Memory, 0.95 * limit, 30)?;
    let percent = 100.0 * used / limit;
    Some(note(Cause::Memory, format!("the server uses {percent:.0}% of its memory limit, without the page cache")))
}

fn heap(history: &History) -> Option<Bottleneck> {
    let limit = newest(history, Sign::HeapLimit)?;
    let used = sustained(history, Sign::Heap, 0.9 * limit, 120)?;
    let percent = 100.0 * used / limit;
    Some(note(Cause::Heap, format!("the heap stays {percent:.0}% full")))
}

fn tombstones(history: &History) -> Option<Bottleneck> {
    let count = sustained(history, Sign::Tombstones, 1000.0, 30)?;
    Some(note(Cause::Tombstones, format!("reads of a table scan about {count:.0} tombstones each")))
}

fn rejections(history: &History) -> Option<Bottleneck> {
    let rate = sustained(history, Sign::Rejections, 0.1, 45)?;
    let message = format!("full queues or circuit breakers reject {rate:.1} requests a second");
    Some(Bottleneck { cause: Cause::Rejections, message, urgent: rate >= 1.0 })
}

/// A queue that the server works off within a second is ordinary load.
fn queue(history: &History) -> Option<Bottleneck> {
    let requests = newest(history, Sign::Requests).unwrap_or(0.0);
    let queued = sustained(history, Sign::Queued, requests.max(10.0), 30)?;
    Some(note(Cause::Queue, format!("{queued} requests wait in the server's queues")))
}

fn connections(history: &History) -> Option<Bottleneck> {
    let limit = newest(history, Sign::ConnectionLimit)?;
    let open = sustained(history, Sign::Connections, 0.95 * limit, 10)?.min(limit);
    Some(note(Cause::Connections, format!("{open} of {limit} connections are in use")))
}

fn lag(history: &History) -> Option<Bottleneck> {
    if let Some(entries) = sustained(history, Sign::LagEntries, 1000.0, 15) {
        return Some(note(Cause::Lag, format!("replication is {entries} log entries behind")));
    }
    let seconds = sustained(history, Sign::Lag, 15.0, 15)?;
    let message = format!("replication is {} behind", duration(seconds));
    Some(Bottleneck { cause: Cause::Lag, message, urgent: seconds >= 60.0 })
}

fn slot(history: &History) -> Option<Bottleneck> {
    const MIB: f32 = 1_048_576.0;
    let mebibytes = sustained(history, Sign::UnreadLog, 256.0 * MIB, 30)? / MIB;
    Some(note(Cause::UnreadSlot, format!("a replication slot without a consumer keeps {mebibytes:.0} MiB of log")))
}

fn disk(history: &History) -> Option<Bottleneck> {
    let forecast = history.disk_forecast?;
    let used = newest(history, Sign::Disk)?;
    let size = newest(history, Sign::DiskLimit).filter(|size| *size > 0.0)?;
    let percent = 100.0 * used / size;
    let is_soon = forecast.full_in_seconds < FORECAST_REACH * forecast.observed_seconds;
    if !is_soon || percent < 50.0 {
        return None;
    }
    let left = duration(forecast.full_in_seconds);
    Some(note(Cause::DiskFilling, format!("the volume is {percent:.0}% full, and at this rate fills up in {left}")))
}

fn old_transaction(history: &History) -> Option<Bottleneck> {
    let age = duration(sustained(history, Sign::OldestTransaction, 3600.0, 5)?);
    Some(note(Cause::OldTransaction, format!("a transaction has been open for {age}, which keeps old row versions")))
}

/// A batch also keeps old row versions, so only an idle transaction is a problem by itself.
fn held_cleanup(history: &History) -> Option<Bottleneck> {
    let held = sustained(history, Sign::HeldVersions, 100.0, 5)?;
    let effect = format!("keeps the dead rows of {} transactions", slowdown::amount(held));
    if let Some(idle) = sustained(history, Sign::IdleTransaction, 60.0, 5) {
        let message = format!("a transaction has been idle for {}, and {effect}", duration(idle));
        return Some(note(Cause::HeldCleanup, message));
    }
    let age = duration(sustained(history, Sign::OldestTransaction, 45.0, 5)?);
    Some(note(Cause::LongSnapshot, format!("a transaction has been open for {age}, and {effect}")))
}
