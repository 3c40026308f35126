//! Samples what the clients' operations wait for.

use crate::top::MEMBER_DRIVERS;
use crate::wire::integer;
use bson::{Document, doc};
use driver_core::health::waits::{LONG_SECONDS, Sample, Wait};

pub(crate) const WAIT_SECONDS: &str = "mongodb_wait_seconds";
pub(crate) const LONG_STATEMENTS: &str = "mongodb_long_operations";

/// The expression for an entry of `$currentOp` that is no client's. The pilots and the server's threads name no driver.
pub(crate) fn is_internal() -> Document {
    let driver = doc! { "$ifNull": ["$clientMetadata.driver.name", ""] };
    doc! { "$regexMatch": { "input": driver, "regex": format!("^($|{})", MEMBER_DRIVERS.join("|")) } }
}

/// The stage after `$currentOp` that gives each operation of a client its class, in the field `wait`.
pub(crate) fn classify() -> Document {
    let has = |field: &str| doc! { "$ne": [{ "$type": field }, "missing"] };
    // Monitors and tailing cursors wait on purpose.
    let is_ignored = doc! { "$or": [
        is_internal(),
        has("$command.maxAwaitTimeMS"),
        "$cursor.awaitData",
    ] };
    let is_committing = doc! { "$or": ["$waitingForFlowControl", has("$waitForWriteConcernDurationMillis")] };
    let is_blocked = doc! { "$or": ["$waitingForLock", "$writeConflicts", "$prepareReadConflicts"] };
    let branches = vec![
        doc! { "case": is_ignored, "then": "" },
        doc! { "case": { "$not": ["$active"] }, "then": Wait::Client.as_str() },
        doc! { "case": is_committing, "then": Wait::Replication.as_str() },
        doc! { "case": is_blocked, "then": Wait::Locks.as_str() },
        doc! { "case": "$currentQueue", "then": Wait::Internal.as_str() },
    ];
    doc! { "$addFields": { "wait": { "$switch": { "branches": branches, "default": Wait::Cpu.as_str() } } } }
}

/// The fields of a `$group` that count those classes.
pub(crate) fn counts() -> Document {
    let is = |wait: Wait| doc! { "$eq": ["$wait", wait.as_str()] };
    let count = |condition: Document| doc! { "$sum": { "$cond": [condition, 1, 0] } };
    let is_long = doc! { "$and": [is(Wait::Cpu), { "$gte": ["$secs_running", i64::from(LONG_SECONDS)] }] };
    let mut counts = doc! { "long": count(is_long) };
    for wait in Wait::ALL {
        counts.insert(wait.as_str(), count(is(wait)));
    }
    counts
}

/// The sample in the result of that group.
pub(crate) fn sample(counted: &Document) -> Sample {
    let number = |field: &str| integer(counted, field).unwrap_or_default() as f64;
    let mut sample = Sample::default();
    for wait in Wait::ALL {
        sample.add(wait, number(wait.as_str()), if wait == Wait::Cpu { number("long") } else { 0.0 });
    }
    sample
}
