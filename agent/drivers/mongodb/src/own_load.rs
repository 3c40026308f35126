//! Tells the load of the pilots and of replication from that of the clients.

use crate::waits::is_internal;
use crate::wire::{Client, WireError, integer};
use bson::doc;
use driver_core::health::threads::OwnThreads;

/// With more connections, listing the idle ones costs more than the pilots' and members' share of them is worth.
const MOST_LISTED: i64 = 500;

/// The threads that work for no client, on a server with so many connections.
pub(crate) async fn threads(client: &mut Client, connections: i64, max_millis: i32) -> Result<OwnThreads, WireError> {
    let pipeline = [
        doc! { "$currentOp": { "allUsers": true, "idleConnections": connections <= MOST_LISTED, "idleSessions": false } },
        doc! { "$match": { "connectionId": { "$exists": true }, "$expr": is_internal() } },
        doc! { "$project": { "connectionId": 1 } },
    ];
    let command = doc! { "aggregate": 1, "pipeline": pipeline.to_vec(), "cursor": {}, "maxTimeMS": max_millis };
    let found = client.all("admin", command).await?;
    let own = found.iter().filter_map(|operation| u64::try_from(integer(operation, "connectionId")?).ok()).collect();
    Ok(OwnThreads::BesideConnections { prefix: "conn", own })
}
