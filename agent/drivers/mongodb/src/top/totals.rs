//! The time of each collection's operations, and its scans.

use super::{MAX_MILLIS, at, is_users};
use crate::wire::{Client, integer};
use bson::{Bson, Document, doc};
use driver_core::top::TopResult;
use driver_core::top::totals::{MOST_ROWS, Ranking, Total, Totals};
use std::cmp::Reverse;

static OPERATIONS: Ranking = Ranking {
    name: "recentCollections",
    title: "Collections by time",
    timed: Some("an operation on a collection"),
    counters: &["seconds", "calls"],
    gauges: &[],
    also_by: &["calls"],
    labels: &["operation", "collection"],
};
static SCANS: Ranking = Ranking {
    name: "recentScans",
    title: "Collections by scans without an index, and by the size of their documents",
    timed: None,
    counters: &["scans"],
    gauges: &["meanDocumentBytes"],
    also_by: &["meanDocumentBytes"],
    labels: &["collection"],
};

const KINDS: [&str; 6] = ["queries", "getmore", "insert", "update", "remove", "commands"];
/// The scans of so many of the busiest collections are read, each with one request.
const MOST_SCANNED: usize = 20;
/// That request waits for a collection that is locked.
const SCANS_MILLIS: i32 = 100;

/// Sizes cost more to read, and no earlier reading is needed for them.
pub(super) async fn read(client: &mut Client, with_sizes: bool) -> TopResult<Vec<Totals>> {
    let reply = client.admin(doc! { "top": 1, "maxTimeMS": MAX_MILLIS }).await?;
    let mut collections: Vec<(&String, &Document)> = Vec::new();
    for (name, usage) in reply.get_document("totals")? {
        collections.extend(usage.as_document().filter(|_| is_users(name)).map(|usage| (name, usage)));
    }
    collections.sort_by_key(|(_, usage)| Reverse(number(usage, "total", "time")));

    let mut operations = Vec::new();
    for (name, usage) in &collections {
        for kind in KINDS {
            let Some(calls @ 1..) = number(usage, kind, "count") else { continue };
            let seconds = number(usage, kind, "time").map(|micros| micros as f64 / 1e6);
            operations.push(Total::new((name, kind), [seconds, Some(calls as f64)], &[kind, name.as_str()]));
        }
    }
    operations.truncate(MOST_ROWS);

    let mut scans = Vec::new();
    for (name, _) in collections.iter().take(MOST_SCANNED) {
        if let Some(numbers) = scans_and_size(client, name, with_sizes).await {
            scans.push(Total::new(name, numbers, &[name.as_str()]));
        }
    }
    Ok(vec![Totals { ranking: &OPERATIONS, rows: operations }, Totals { ranking: &SCANS, rows: scans }])
}

fn number(usage: &Document, kind: &str, field: &str) -> Option<i64> {
    integer(usage.get_document(kind).ok()?, field)
}

/// `None` for a view, or a collection that is locked or gone.
async fn scans_and_size(client: &mut Client, namespace: &str, with_size: bool) -> Option<[Option<f64>; 2]> {
    let (database, collection) = namespace.split_once('.')?;
    let mut parts = doc! { "queryExecStats": {} };
    if with_size {
        parts.insert("storageStats", doc! {});
    }
    let command = doc! {
        "aggregate": collection,
        "pipeline": [{ "$collStats": parts }],
        "cursor": {},
        "maxTimeMS": SCANS_MILLIS,
    };
    let stats = client.all(database, command).await.ok()?.pop()?;
    let scans = at(&stats, "queryExecStats.collectionScans.total").and_then(Bson::as_i64)?;
    let size = number(&stats, "storageStats", "avgObjSize");
    Some([Some(scans as f64), size.map(|bytes| bytes as f64)])
}
