//! A primary whose clock jumps.

use super::{Database, HOME, Site, files_below, refused, seconds};
use crate::backup::Meter;
use crate::backup::log::cursor::{Cursor, Limit};
use crate::backup::log::end::archive_end;
use crate::backup::log::{Base, Entry, Point, now};
use protocol::backup::LATEST;
use std::ops::RangeInclusive;

/// The second at which the logs start.
const START: u64 = 1_000_000;
const HOUR: i64 = 3_600;

/// A log of 200 entries, one in each second. The clock is wrong by `offset` seconds for some of them.
struct Jumpy {
    site: Site,
    database: Database,
    points: Vec<Point>,
}

fn at(second: u64) -> u64 {
    (START + second) * 1000
}

impl Jumpy {
    /// It has a backup at entry 10, and segments of `per_segment` entries.
    async fn new(wrong: RangeInclusive<u64>, offset: i64, per_segment: usize) -> Self {
        let time = |number| at(number).saturating_add_signed(if wrong.contains(&number) { offset * 1000 } else { 0 });
        let points: Vec<Point> = (0..=200).map(|number| Point::new(number, 1, time(number))).collect();
        let site = Site::new();
        let database = Database::new("h", 0..=0);
        let write = |points: &[Point]| {
            database.entries.borrow_mut().extend(points.iter().map(|point| Entry::new(*point, Vec::new())));
        };
        write(&points[1..=10]);
        site.back_up("h", points[10]).await;
        let mut archiver = site.archiver(&database);
        for segment in points[11..].chunks(per_segment) {
            write(segment);
            archiver.pass(site.tasks()).await.unwrap();
        }
        drop(archiver);
        Self { site, database, points }
    }

    /// Checks that a restore has each entry up to this one, and no other.
    async fn assert_ends(&self, target: u64, last: u64) {
        let (backup, entries) = self.site.restore(target).await.unwrap();
        let first: u64 = backup[1..].parse().unwrap();
        let positions: Vec<u64> = entries.iter().map(|entry| entry.point.position).collect();
        assert_eq!(positions, Vec::from_iter(first + 1..=last), "to {target}");
    }

    async fn assert_latest_has_everything(&self) {
        let repository = self.site.open();
        let backup = repository.find(&[HOME.to_owned()], LATEST).await.unwrap();
        let end = archive_end(&repository, &backup).await.unwrap().unwrap();
        let mut replay = repository.replay(&backup, end.time).await.unwrap();
        while replay.next_entries(&Meter::new(None)).await.unwrap().is_some() {}
        assert_eq!(replay.reached().position, 200);
    }

    /// In seconds since [`START`].
    async fn ranges(&self) -> Vec<(i64, i64)> {
        let since_start = |second: u64| second.cast_signed() - START.cast_signed();
        self.site.ranges().await.into_iter().map(|(from, to)| (since_start(from), since_start(to))).collect()
    }
}

#[tokio::test]
async fn restore_passes_a_clock_that_was_ahead_for_a_moment() {
    for offset in [HOUR, 365 * 24 * HOUR] {
        // The larger segments hide the jump from their names.
        for per_segment in [1, 3, 40, 190] {
            let log = Jumpy::new(21..=28, offset, per_segment).await;
            for last in [15, 30, 48, 100, 199, 200] {
                log.assert_ends(at(last), last).await;
            }
            log.assert_latest_has_everything().await;
        }
    }
}

#[tokio::test]
async fn time_at_which_the_clock_was_ahead_is_refused_and_not_listed() {
    let log = Jumpy::new(21..=28, HOUR, 1).await;
    refused(log.site.restore(at(25)).await, "the primary's clock went back from");
    assert_eq!(log.ranges().await, [(10, 19), (29, 200)]);
    assert!(log.site.restore(at(300)).await.is_err(), "the log has not reached it");
}

#[tokio::test]
async fn time_that_the_clock_has_shown_twice_is_refused() {
    let log = Jumpy::new(101..=200, -30, 1).await;
    refused(log.site.restore(at(80)).await, "the primary's clock went back from");
    log.assert_ends(at(60), 60).await;
    log.assert_ends(at(120), 150).await;
    assert_eq!(log.ranges().await, [(10, 70), (100, 170)]);
    log.assert_latest_has_everything().await;
}

#[tokio::test]
async fn backup_of_a_clock_that_was_behind_gives_no_later_commits() {
    let log = Jumpy::new(101..=108, -HOUR, 1).await;
    log.site.back_up("h", log.points[104]).await;
    log.assert_ends(at(50), 50).await;
    log.assert_ends(at(150), 150).await;
    log.assert_latest_has_everything().await;
}

#[tokio::test]
async fn restore_stops_within_the_segment_in_which_the_clock_fell_behind() {
    let log = Jumpy::new(85..=95, -HOUR, 40).await;
    for last in [60, 83, 100] {
        log.assert_ends(at(last), last).await;
    }
    log.assert_latest_has_everything().await;
}

#[tokio::test]
async fn standby_does_not_stop_at_an_entry_of_a_clock_that_was_ahead() {
    let log = Jumpy::new(21..=28, HOUR, 40).await;
    let repository = log.site.open();
    let base = Base::new("h".to_owned(), log.points[10]);
    let mut cursor = Cursor::default();
    cursor.poll(&repository, HOME, &base).await.unwrap();
    for (second, is_confirmed) in [(15, true), (100, false)] {
        let mut replay = cursor.batch(&repository, HOME, &base, Limit::At(at(second))).unwrap();
        while replay.next_entries(&Meter::new(None)).await.unwrap().is_some() {}
        assert_eq!(replay.confirm_end().await.is_ok(), is_confirmed);
    }
}

#[tokio::test]
async fn clock_that_went_back_calls_for_one_backup() {
    let log = Jumpy::new(21..=28, HOUR, 3).await;
    let mut archiver = log.site.archiver(&log.database);
    let status = log.site.archive(&mut archiver).await;
    assert!(status.needs_backup);
    assert_eq!(status.clock_went_back, Some(3_597_000));

    log.site.back_up("h", log.points[50]).await;
    let status = log.site.archive(&mut archiver).await;
    assert!(!status.needs_backup && status.clock_went_back.is_none());
    assert_eq!(seconds(&status.restorable).last().map(|(_, to)| *to), Some(START + 200));
}

#[tokio::test]
async fn latest_follows_a_backup_that_is_dated_in_the_future() {
    for per_segment in [1, 40] {
        let log = Jumpy::new(21..=28, HOUR, per_segment).await;
        log.site.back_up("h", log.points[24]).await;
        log.assert_latest_has_everything().await;
        log.assert_ends(at(100), 100).await;
    }
}

#[tokio::test]
async fn times_far_in_the_future_are_not_listed() {
    let next_year = (now() / 1000).cast_signed() + 365 * 24 * HOUR;
    let log = Jumpy::new(21..=28, next_year, 1).await;
    log.site.back_up("h", log.points[24]).await;
    assert_eq!(log.ranges().await, [(10, 19), (29, 200)]);
}

#[tokio::test]
async fn deleted_backup_with_a_future_name_keeps_no_log() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", super::point(35)).await;
    let next_year = Point::new(15, 1, now() + 365 * 86_400_000);
    site.open().record_base(HOME, "future", &Base::new("h".to_owned(), next_year)).await.unwrap();
    site.open().delete(HOME, "b010").await.unwrap();
    assert_eq!(site.segments().len(), 1);
    assert_eq!(files_below(&site.path("orders/1/log/bases")).len(), 1);
}
