//! Entries that cannot be replayed.

use super::{Database, HOME, Site, files_below, point, refused, seconds};
use crate::backup::Result;
use crate::backup::log::end::ArchiveEnd;
use crate::backup::log::{Archiver, Entry, LogSource};
use futures_util::future::LocalBoxFuture;
use protocol::backup::LATEST;

/// A log whose entry at this position is known not to replay.
struct Unreplayable(Database, u64);

impl LogSource for Unreplayable {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        self.0.history()
    }

    fn read(&mut self, from: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        self.0.read(from, bytes)
    }

    fn can_replay(&self, entry: &Entry) -> bool {
        entry.point.position != self.1
    }
}

#[tokio::test]
async fn recognized_entry_is_a_gap_until_the_next_backup() {
    let site = Site::new();
    let database = Database::new("h", 1..=20);
    site.back_up("h", point(10)).await;
    let mut archiver = Archiver::new(&site.storage, HOME.to_owned(), Box::new(Unreplayable(database.clone(), 25)));
    assert!(!site.archive(&mut archiver).await.needs_backup);

    database.write(21..=30);
    let status = site.archive(&mut archiver).await;
    assert_eq!((status.needs_backup, status.unreplayable), (true, Some(25_000)));
    assert_eq!(seconds(&status.restorable), [(10, 24)]);

    site.back_up("h", point(30)).await;
    database.write(31..=40);
    let status = site.archive(&mut archiver).await;
    assert_eq!((status.needs_backup, status.unreplayable), (false, None));
    assert_eq!(site.ranges().await, [(10, 24), (30, 40)]);
    site.assert_restores(24_000, "b010", 11..=24).await;
    site.assert_restores(35_000, "b030", 31..=35).await;
    refused(site.find(LATEST, 27_000).await, "transaction of 1970-01-01T00:00:25.000Z cannot be replayed");
}

#[tokio::test]
async fn failed_replay_ends_the_range_until_one_gets_past() {
    let site = Site::new();
    let database = site.fill().await;
    let repository = site.open();
    let backup = site.find("b010", 40_000).await.unwrap();
    // The refused entry is the first new one of its segment.
    repository.note_refused_entry(&backup, 20).await.unwrap();
    assert_eq!(site.ranges().await, [(10, 20)]);
    assert!(site.archive(&mut site.archiver(&database)).await.needs_backup);
    let end = repository.archive_end(&backup).await.unwrap();
    assert_eq!(end, Some(ArchiveEnd { time: 20_000, beyond_gap: Some(40_000) }));
    assert!(site.find("b010", 40_000).await.is_ok(), "a named backup can be tried again");

    repository.note_replayed(&backup, 20_000).await.unwrap();
    assert_eq!(site.ranges().await, [(10, 20)]);
    repository.note_replayed(&backup, 40_000).await.unwrap();
    assert_eq!(site.ranges().await, [(10, 40)]);
}

#[tokio::test]
async fn barrier_is_deleted_with_the_log_around_it() {
    let site = Site::new();
    site.fill().await;
    let repository = site.open();
    repository.note_refused_entry(&site.find("b010", 40_000).await.unwrap(), 14).await.unwrap();
    assert_eq!(files_below(&site.path("orders/1/log/barriers")).len(), 1);
    site.back_up("h", point(35)).await;
    repository.delete(HOME, "b010").await.unwrap();
    assert!(files_below(&site.path("orders/1/log/barriers")).is_empty());
}
