//! A source that learns of commits with a delay.

use super::{Database, HOME, Site, point};
use crate::backup::Result;
use crate::backup::log::{Archiver, Entry, LogSource};
use futures_util::future::LocalBoxFuture;

struct Delayed {
    database: Database,
    known_until: u64,
}

impl LogSource for Delayed {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        self.database.history()
    }

    fn read(&mut self, from: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        self.database.read(from, bytes)
    }

    fn known_until(&self) -> Option<u64> {
        Some(self.known_until)
    }
}

#[tokio::test]
async fn archive_is_complete_only_as_far_as_its_source_knows() {
    let site = Site::new();
    site.back_up("h", point(10)).await;
    let source = Delayed { database: Database::new("h", 1..=20), known_until: 21_000 };
    let mut archiver = Archiver::new(&site.storage, HOME.to_owned(), Box::new(source));
    assert_eq!(site.archive(&mut archiver).await.complete_until, Some(21_000));
}
