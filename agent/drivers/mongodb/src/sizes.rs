//! The sizes of the databases.
//!
//! The server inspects the file of every collection and index for them, which can take longer than a probe may.

use crate::Mongo;
use crate::wire::{Client, WireError, documents, integer, within};
use bson::{Document, doc};
use driver_core::Figure;
use driver_core::health::scan_pace::ScanPace;
use driver_core::health::sizes::database_sizes;
use std::net::IpAddr;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// The shortest time between two scans.
const SCAN_EVERY: Duration = Duration::from_secs(5);
const MAX_MILLIS: i32 = 30_000;
const ANSWER_WITHIN: Duration = Duration::from_secs(40);

/// The result of a scan.
#[derive(Clone)]
pub(crate) struct Sizes {
    /// The size of all databases on disk.
    pub(crate) total: Option<u64>,
    pub(crate) by_database: Figure,
}

/// Scans on its own connection, until it is dropped.
pub(crate) struct Scanner {
    latest: watch::Receiver<Option<Sizes>>,
    task: JoinHandle<()>,
}

impl Scanner {
    pub(crate) fn start(mongo: Mongo, address: IpAddr) -> Self {
        let (results, latest) = watch::channel(None);
        Self { latest, task: tokio::spawn(keep_scanning(mongo, address, results)) }
    }

    /// The result of the last scan that succeeded.
    pub(crate) fn latest(&self) -> Option<Sizes> {
        self.latest.borrow().clone()
    }
}

impl Drop for Scanner {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn keep_scanning(mongo: Mongo, address: IpAddr, results: watch::Sender<Option<Sizes>>) {
    let mut pace = ScanPace::default();
    loop {
        let mut client = match within(ANSWER_WITHIN, mongo.connect(address)).await {
            Ok(client) => client,
            Err(error) => {
                tracing::debug!(%error, "cannot connect to read the sizes of the databases");
                sleep(SCAN_EVERY).await;
                continue;
            }
        };
        let mut has_failed = false;
        while !has_failed {
            let began = Instant::now();
            match within(ANSWER_WITHIN, scan(&mut client)).await {
                Ok(sizes) => drop(results.send_replace(Some(sizes))),
                Err(error) => {
                    tracing::debug!(%error, "cannot read the sizes of the databases");
                    has_failed = true;
                }
            }
            sleep(pace.pause(began.elapsed(), SCAN_EVERY)).await;
        }
    }
}

async fn scan(client: &mut Client) -> Result<Sizes, WireError> {
    Ok(parse(&client.admin(doc! { "listDatabases": 1, "maxTimeMS": MAX_MILLIS }).await?))
}

fn parse(reply: &Document) -> Sizes {
    let bytes = |document: &Document, field: &str| u64::try_from(integer(document, field)?).ok();
    let size = |database: &Document| Some((database.get_str("name").ok()?.to_owned(), bytes(database, "sizeOnDisk")?));
    let sizes = documents(reply, "databases").filter_map(size).collect();
    Sizes { total: bytes(reply, "totalSize"), by_database: database_sizes("mongodb_database_size_bytes", sizes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reply_gives_the_total_and_each_database() {
        let databases = vec![doc! { "name": "admin", "sizeOnDisk": 2 }, doc! { "name": "shop", "sizeOnDisk": 7_i64 }];
        let sizes = parse(&doc! { "databases": databases, "totalSize": 9_i64 });
        assert_eq!(sizes.total, Some(9));
        assert_eq!(sizes.by_database.parts, [("shop", 7.0), ("admin", 2.0)]);
    }
}
