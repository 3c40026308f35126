//! The oplog, as a source for the log archive.

use crate::Mongo;
use crate::wire::{Client, WireError, within};
use bson::{RawDocument, Timestamp, doc};
use driver_core::backup::Result;
use driver_core::backup::log::{Entry, LogSource, Point};
use futures_util::future::LocalBoxFuture;
use protocol::backup::Failure;
use std::net::IpAddr;
use std::time::Duration;

const CALL_WITHIN: Duration = Duration::from_secs(60);
/// The entries in one reply. Without a limit, each reply to a backlog would have 16 MiB.
const BATCH: i32 = 2000;

/// The place of an oplog entry. Its time is `wall`, because `ts` has only seconds and can run ahead of the clock.
pub(crate) fn point_of(entry: &RawDocument) -> Option<Point> {
    let timestamp = entry.get_timestamp("ts").ok()?;
    let position = (u64::from(timestamp.time) << 32) | u64::from(timestamp.increment);
    // The entry that initiates a set is written before the first election, and has no term or a negative one.
    let term = entry.get_i64("t").ok().and_then(|term| u64::try_from(term).ok()).unwrap_or_default();
    let time = u64::try_from(entry.get_datetime("wall").ok()?.timestamp_millis()).ok()?;
    Some(Point::new(position, term, time))
}

pub(crate) fn timestamp_at(position: u64) -> Timestamp {
    Timestamp { time: (position >> 32) as u32, increment: position as u32 }
}

/// The majority-committed part of a member's oplog.
pub(crate) struct Oplog<'a> {
    mongo: &'a Mongo,
    address: IpAddr,
    /// Taken during a call, so that one that fails or is cancelled drops the connection.
    client: Option<Client>,
}

impl<'a> Oplog<'a> {
    /// It connects at the first call.
    pub(crate) fn new(mongo: &'a Mongo, address: IpAddr) -> Self {
        Self { mongo, address, client: None }
    }

    async fn take_client(&mut self) -> std::result::Result<Client, WireError> {
        match self.client.take() {
            Some(client) => Ok(client),
            None => self.mongo.connect(self.address).await,
        }
    }

    async fn replica_set_id(&mut self) -> std::result::Result<String, WireError> {
        let mut client = self.take_client().await?;
        let reply = client.run_raw("admin", doc! { "replSetGetConfig": 1 }).await?;
        self.client = Some(client);
        Ok(reply.get_document("config")?.get_document("settings")?.get_object_id("replicaSetId")?.to_hex())
    }

    async fn entries(&mut self, from: u64, bytes: usize) -> std::result::Result<Vec<Entry>, WireError> {
        let mut client = self.take_client().await?;
        let find = doc! {
            "find": "oplog.rs",
            "filter": { "ts": { "$gte": timestamp_at(from) } },
            "readConcern": { "level": "majority" },
            "batchSize": BATCH,
        };
        let mut cursor = client.cursor("local", find).await?;
        let mut entries = Vec::new();
        let mut after_first = 0;
        while after_first < bytes
            && let Some(batch) = cursor.next_with(&mut client, doc! { "batchSize": BATCH }).await?
        {
            for document in batch.documents()? {
                let unreadable = || WireError::Unreadable("an oplog entry has no `ts` or `wall`".to_owned());
                let point = point_of(document).ok_or_else(unreadable)?;
                if !entries.is_empty() {
                    after_first += document.as_bytes().len();
                }
                entries.push(Entry::new(point, document.as_bytes().to_vec()));
            }
        }
        cursor.close(&mut client).await?;
        self.client = Some(client);
        Ok(entries)
    }
}

fn failure(error: WireError) -> Failure {
    Failure::transient(format!("cannot read the oplog: {error}"))
}

impl LogSource for Oplog<'_> {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        Box::pin(async move { within(CALL_WITHIN, self.replica_set_id()).await.map_err(failure) })
    }

    fn read(&mut self, from: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        Box::pin(async move { within(CALL_WITHIN, self.entries(from, bytes)).await.map_err(failure) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bson::{DateTime, rawdoc};

    #[test]
    fn position_keeps_the_order_of_timestamps_and_time_is_the_wall_clock() {
        let timestamp = Timestamp { time: 0x8000_0002, increment: 3 };
        let entry = rawdoc! { "op": "n", "ts": timestamp, "t": 7_i64, "wall": DateTime::from_millis(1_250) };
        assert_eq!(point_of(&entry), Some(Point::new(0x8000_0002_0000_0003, 7, 1_250)));
        assert_eq!(timestamp_at(0x8000_0002_0000_0003), timestamp);
        assert_eq!(point_of(&rawdoc! { "ts": timestamp }), None);
    }
}
