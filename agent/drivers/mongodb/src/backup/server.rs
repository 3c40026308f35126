//! What backups and restores ask a server about its replica set and its oplog.

use super::need::{self, Need};
use crate::access::Access;
use crate::archive::{point_of, timestamp_at};
use crate::endpoint;
use crate::wire::{Client, Endpoint, WireError, integer};
use bson::{Document, Timestamp, doc};
use driver_core::backup::log::Point;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

pub(crate) const OPLOG: &str = "oplog.rs";
/// The collection in `local` with the replica set's configuration.
pub(crate) const CONFIGURATION: &str = "system.replset";
/// The collection in `local` with the member's last vote.
pub(crate) const ELECTION: &str = "replset.election";

/// What drivers remember of a primary. They ignore one that has lower numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seniority {
    pub(crate) term: i64,
    /// The version of the configuration.
    pub(crate) version: i64,
}

/// Where the primary listens, as the local member sees it.
pub(crate) async fn primary(access: &Access, address: IpAddr) -> Result<Endpoint, WireError> {
    let hello = access.open(&endpoint(address)).await?.admin(doc! { "hello": 1 }).await?;
    if hello.get_bool("isWritablePrimary")? {
        return Ok(endpoint(address));
    }
    let host = hello.get_str("primary").map_err(|_| WireError::Unreachable("there is no primary".to_owned()))?;
    Ok(Endpoint::Host(host.to_owned()))
}

/// The position of the last entry that a primary or secondary has applied.
pub(crate) async fn applied(client: &mut Client) -> Result<u64, WireError> {
    let hello = client.admin(doc! { "hello": 1 }).await?;
    if !hello.get_bool("isWritablePrimary")? && !hello.get_bool("secondary").unwrap_or(false) {
        return Err(WireError::Unsafe("the member is neither primary nor secondary, so its data is unusable".into()));
    }
    let at = hello.get_document("lastWrite")?.get_document("opTime")?.get_timestamp("ts")?;
    Ok(position(at))
}

fn position(at: Timestamp) -> u64 {
    (u64::from(at.time) << 32) | u64::from(at.increment)
}

/// The last entry in a member's files. From 8.0 on, a secondary writes entries well before it applies them.
pub(crate) async fn last_written(client: &mut Client) -> Result<Point, WireError> {
    let shown = last_entry(client).await?;
    let status = client.admin(doc! { "replSetGetStatus": 1 }).await?;
    Ok(written(&status).filter(|written| written.position > shown.position).unwrap_or(shown))
}

fn written(status: &Document) -> Option<Point> {
    let times = status.get_document("optimes").ok()?;
    let at = times.get_document("writtenOpTime").ok()?;
    let term = u64::try_from(integer(at, "t")?).ok()?;
    let time = u64::try_from(times.get_datetime("lastWrittenWallTime").ok()?.timestamp_millis()).ok()?;
    Some(Point::new(position(at.get_timestamp("ts").ok()?), term, time))
}

/// What the replica set would miss if this member were locked.
pub(super) async fn need(client: &mut Client) -> Result<Option<Need>, WireError> {
    let status = client.admin(doc! { "replSetGetStatus": 1 }).await?;
    Ok(need::need(&status, &configuration(client).await?))
}

/// The last entry of the oplog. A secondary shows only what it has applied.
pub(crate) async fn last_entry(client: &mut Client) -> Result<Point, WireError> {
    let last = find_entry(client, doc! { "find": OPLOG, "sort": { "$natural": -1 } }).await?;
    last.ok_or_else(|| WireError::Unreadable("the oplog has no last entry".to_owned()))
}

/// Whether the oplog has this entry, under the read concern `local` or `majority`.
pub(crate) async fn has_entry(client: &mut Client, point: Point, level: &str) -> Result<bool, WireError> {
    let at = timestamp_at(point.position);
    let find = doc! { "find": OPLOG, "filter": { "ts": at }, "readConcern": { "level": level } };
    Ok(find_entry(client, find).await? == Some(point))
}

async fn find_entry(client: &mut Client, mut find: Document) -> Result<Option<Point>, WireError> {
    find.extend(doc! { "limit": 1, "singleBatch": true, "projection": { "ts": 1, "t": 1, "wall": 1 } });
    let mut cursor = client.cursor("local", find).await?;
    let Some(batch) = cursor.next(client).await? else { return Ok(None) };
    let documents = batch.documents()?;
    Ok(documents.first().and_then(|entry| point_of(entry)))
}

async fn configuration(client: &mut Client) -> Result<Document, WireError> {
    let reply = client.admin(doc! { "replSetGetConfig": 1 }).await?;
    Ok(reply.get_document("config")?.clone())
}

/// The replica set's ID, which names its history.
pub(crate) async fn history(client: &mut Client) -> Result<String, WireError> {
    let configuration = configuration(client).await?;
    Ok(configuration.get_document("settings")?.get_object_id("replicaSetId")?.to_hex())
}

pub(crate) async fn seniority(client: &mut Client) -> Result<Seniority, WireError> {
    let status = client.admin(doc! { "replSetGetStatus": 1 }).await?;
    let configuration = configuration(client).await?;
    let term = integer(&status, "term").unwrap_or(0);
    Ok(Seniority { term, version: integer(&configuration, "version").unwrap_or(0) })
}

pub(crate) async fn version(client: &mut Client) -> Result<String, WireError> {
    let build = client.admin(doc! { "buildInfo": 1 }).await?;
    Ok(build.get_str("version")?.to_owned())
}

/// The feature compatibility version.
pub(crate) async fn compatibility(client: &mut Client) -> Result<String, WireError> {
    let reply = client.admin(doc! { "getParameter": 1, "featureCompatibilityVersion": 1 }).await?;
    Ok(reply.get_document("featureCompatibilityVersion")?.get_str("version")?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_entry_is_read_from_a_server_that_reports_it() {
        let at = doc! { "ts": timestamp_at(0x5_0000_0002), "t": 3_i64 };
        let times = doc! { "writtenOpTime": at.clone(), "lastWrittenWallTime": bson::DateTime::from_millis(5_250) };
        assert_eq!(written(&doc! { "optimes": times }), Some(Point::new(0x5_0000_0002, 3, 5_250)));
        assert_eq!(written(&doc! { "optimes": { "appliedOpTime": at } }), None);
    }
}
