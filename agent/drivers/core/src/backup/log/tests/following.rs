//! A standby's cursor at the end of a growing archive.

use super::*;
use crate::backup::log::cursor::{Cursor, Limit};

struct Reader {
    cursor: Cursor,
    end: Base,
}

impl Reader {
    fn at(number: u64) -> Self {
        Self { cursor: Cursor::default(), end: Base::new("h".to_owned(), point(number)) }
    }

    /// The positions in the next batch.
    async fn next(&mut self, site: &Site, limit: Limit) -> Vec<u64> {
        let repository = site.open();
        self.cursor.poll(&repository, HOME, &self.end).await.unwrap();
        let mut positions = Vec::new();
        if let Some(mut replay) = self.cursor.batch(&repository, HOME, &self.end, limit) {
            while let Some(entries) = replay.next_entries(&Meter::new(None)).await.unwrap() {
                positions.extend(entries.iter().map(|entry| entry.point.position));
            }
            self.end.point = replay.reached();
            self.cursor.note_read(replay.reached());
        }
        positions
    }
}

#[tokio::test]
async fn delay_takes_whole_segments_and_a_promotion_single_entries() {
    let site = Site::encrypted();
    site.fill().await;
    let mut reader = Reader::at(10);
    assert_eq!(reader.next(&site, Limit::Before(25_000)).await, Vec::from_iter(11..=20));
    assert!(reader.next(&site, Limit::Before(25_000)).await.is_empty());
    assert_eq!(reader.next(&site, Limit::At(25_000)).await, Vec::from_iter(21..=25));
    assert_eq!(reader.next(&site, Limit::NONE).await, Vec::from_iter(26..=40));
}

#[tokio::test]
async fn poll_finds_new_segments_also_in_a_new_folder() {
    let site = Site::new();
    let database = site.fill().await;
    let mut reader = Reader::at(35);
    reader.next(&site, Limit::NONE).await;
    database.write(41..=42);
    site.archive(&mut site.archiver(&database)).await;
    assert_eq!(reader.next(&site, Limit::NONE).await, [41, 42]);

    let log = crate::backup::log::segment::Log { repository: &site.open(), home: HOME, history: "h" };
    log.write(42, &[42, 43].map(|number| Entry::new(point(number), Vec::new()))).await.unwrap();
    assert_eq!(reader.next(&site, Limit::NONE).await, [43]);
}

#[tokio::test]
async fn copy_that_ends_before_the_read_entries_gets_them_again() {
    let site = Site::new();
    site.fill().await;
    let mut reader = Reader::at(10);
    reader.next(&site, Limit::Before(30_000)).await;
    reader.end.point = point(18);
    assert!(reader.next(&site, Limit::Before(30_000)).await.is_empty());
    assert_eq!(reader.next(&site, Limit::NONE).await, Vec::from_iter(19..=40));
}

#[tokio::test]
async fn gap_is_reported_and_never_crossed() {
    let site = Site::new();
    site.fill().await;
    fs::remove_file(&site.segments()[1]).unwrap();
    assert_eq!(Reader::at(10).next(&site, Limit::NONE).await, Vec::from_iter(11..=20));
    for (position, has_gap) in [(20, true), (40, false)] {
        let mut reader = Reader::at(position);
        assert!(reader.next(&site, Limit::NONE).await.is_empty());
        assert_eq!(reader.cursor.has_gap, has_gap);
    }
}
