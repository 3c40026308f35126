//! Finds writes that have passed the fence, including those that change no size.

use super::expiry::Expiry;
use super::verdict;
use crate::wire::{Client, WireError};
use bson::{Timestamp, doc};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome, Step};

/// After the cut-over, each call reads only this much, because the source may be busy with other databases again.
const RECENT_SECONDS: u32 = 120;

/// The seconds and the increment of the newest entry.
pub(super) async fn position(source: &mut Client) -> Result<[u32; 2], WireError> {
    let hello = source.admin(doc! { "isMaster": 1 }).await?;
    let newest = hello.get_document("lastWrite")?.get_document("opTime")?.get_timestamp("ts")?;
    Ok([newest.time, newest.increment])
}

/// The same, if the source has an oplog and lets the account search it.
pub(super) async fn searchable_position(call: &Call, source: &mut Client) -> Result<Option<[u32; 2]>, WireError> {
    if !source.admin(doc! { "isMaster": 1 }).await?.contains_key("lastWrite") {
        return Ok(None);
    }
    let newest = position(source).await?;
    let is_searchable = verdict(scan(call, source, newest, &[]).await)?.is_ok()
        && verdict(reaches_back_to(source, newest).await)? == Ok(true);
    Ok(is_searchable.then_some(newest))
}

/// Deletions do not count in the collections of `expiring`.
pub(super) async fn has_write_after(
    call: &Call,
    source: &mut Client,
    start: [u32; 2],
    expiring: &[Expiry],
) -> Outcome<bool> {
    if call.import.step == Step::Done {
        let [now, _] = position(source).await?;
        return Ok(scan(call, source, start.max([now.saturating_sub(RECENT_SECONDS), 0]), expiring).await?);
    }
    let is_written = scan(call, source, start, expiring).await?;
    if !is_written && !reaches_back_to(source, start).await? {
        let why = "the source's oplog is shorter than the comparison, so a write could go unseen: enlarge it";
        return Err(Failure::Refused(why.to_owned()));
    }
    Ok(is_written)
}

/// Reads all entries after `start`, and returns true if they are still there and none is a write.
pub(super) async fn disproves_write(call: &Call, source: &mut Client, start: [u32; 2]) -> Result<bool, WireError> {
    Ok(!scan(call, source, start, &[]).await? && reaches_back_to(source, start).await?)
}

async fn reaches_back_to(source: &mut Client, start: [u32; 2]) -> Result<bool, WireError> {
    let find = doc! { "find": "oplog.rs", "sort": { "$natural": 1 }, "projection": { "ts": 1 }, "limit": 1 };
    let Some(entry) = source.all("local", find).await?.pop() else { return Ok(false) };
    let oldest = entry.get_timestamp("ts")?;
    Ok([oldest.time, oldest.increment] <= start)
}

async fn scan(call: &Call, source: &mut Client, start: [u32; 2], expiring: &[Expiry]) -> Result<bool, WireError> {
    let [time, increment] = start;
    // No database's name has a backslash.
    let imported = doc! { "$regex": format!(r"^(\Q{}\E)\.", call.import.source.databases.join(r"\E|\Q")) };
    let expiring: Vec<String> = expiring.iter().map(|expiry| expiry.at.to_string()).collect();
    let write = doc! { "ns": imported, "$nor": [{ "op": "d", "ns": { "$in": expiring } }] };
    let filter = doc! {
        "ts": { "$gt": Timestamp { time, increment } },
        "op": { "$ne": "n" },
        "$or": [write.clone(), { "o.applyOps": { "$elemMatch": write } }],
    };
    let find = doc! { "find": "oplog.rs", "filter": filter, "projection": { "ts": 1 }, "limit": 1 };
    Ok(!source.all("local", find).await?.is_empty())
}
