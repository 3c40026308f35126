//! Finds writes that have passed the fence, including those that change no size.

use crate::wire::{Client, WireError};
use bson::{Timestamp, doc};
use driver_core::internal::import::Step;
use driver_core::internal::import::container::Call;

/// After the cut-over, each call reads only this much, because the source may be busy with other databases again.
const RECENT_SECONDS: u32 = 120;

/// The seconds and the increment of the newest entry.
pub(super) async fn position(source: &mut Client) -> Result<[u32; 2], WireError> {
    let hello = source.admin(doc! { "isMaster": 1 }).await?;
    let newest = hello.get_document("lastWrite")?.get_document("opTime")?.get_timestamp("ts")?;
    Ok([newest.time, newest.increment])
}

pub(super) async fn has_write_after(call: &Call, source: &mut Client, mut start: [u32; 2]) -> Result<bool, WireError> {
    if call.import.step == Step::Done {
        let [now, _] = position(source).await?;
        start = start.max([now.saturating_sub(RECENT_SECONDS), 0]);
    }
    scan(call, source, start).await
}

/// Reads all entries after `start`, and returns true if they are still there and none is a write.
pub(super) async fn disproves_write(call: &Call, source: &mut Client, start: [u32; 2]) -> Result<bool, WireError> {
    if scan(call, source, start).await? {
        return Ok(false);
    }
    let find = doc! { "find": "oplog.rs", "sort": { "$natural": 1 }, "projection": { "ts": 1 }, "limit": 1 };
    let Some(entry) = source.all("local", find).await?.pop() else { return Ok(false) };
    let oldest = entry.get_timestamp("ts")?;
    Ok([oldest.time, oldest.increment] <= start)
}

async fn scan(call: &Call, source: &mut Client, start: [u32; 2]) -> Result<bool, WireError> {
    let [time, increment] = start;
    // No database's name has a backslash.
    let imported = doc! { "$regex": format!(r"^(\Q{}\E)\.", call.import.source.databases.join(r"\E|\Q")) };
    let filter = doc! {
        "ts": { "$gt": Timestamp { time, increment } },
        "op": { "$ne": "n" },
        "$or": [{ "ns": &imported }, { "o.applyOps.ns": &imported }],
    };
    let find = doc! { "find": "oplog.rs", "filter": filter, "projection": { "ts": 1 }, "limit": 1 };
    Ok(!source.all("local", find).await?.is_empty())
}
