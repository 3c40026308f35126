//! A primary whose clock jumps.

use super::{Database, HOME, Site, files_below, refused, seconds};
use crate::backup::Meter;
use crate::backup::log::cursor::{Cursor, Limit};
use crate::backup::log::segment::Log;
use crate::backup::log::{Base, Entry, Point, now};
use protocol::backup::LATEST;
use std::ops::RangeInclusive;

/// The second at which the logs start.
const START: u64 = 1_000_000;
const HOUR: i64 = 3_600;
/// In minutes.
const DAY: u64 = 1_440;

/// A log of 200 entries, one in each second. The clock is wrong by `offset` seconds for some of them.
struct Jumpy {
    site: Site,
    database: Database,
    points: Vec<Point>,
}

fn at(second: u64) -> u64 {
    (START + second) * 1000
}

fn points(wrong: RangeInclusive<u64>, offset: i64) -> Vec<Point> {
    let time = |number| at(number).saturating_add_signed(if wrong.contains(&number) { offset * 1000 } else { 0 });
    (0..=200).map(|number| Point::new(number, 1, time(number))).collect()
}

/// Clocks that are ahead or behind, by less and by more than a segment lasts.
fn wrong_clocks() -> impl Iterator<Item = Vec<Point>> {
    let offsets = [20, 70, HOUR, -20, -70, -HOUR].into_iter();
    offsets.flat_map(|offset| [points(61..=68, offset), points(45..=100, offset)])
}

impl Jumpy {
    /// It has a backup at entry 10, and segments of `per_segment` entries.
    ///
    /// They are cut as release 0.3 did, which stored each pass as one segment whatever its times.
    async fn new(wrong: RangeInclusive<u64>, offset: i64, per_segment: usize) -> Self {
        Self::of_release(points(wrong, offset), per_segment).await
    }

    async fn of_release(points: Vec<Point>, per_segment: usize) -> Self {
        let jumpy = Self::without_archive(points).await;
        jumpy.commit(&jumpy.points[11..]);
        let entries = jumpy.database.entries.borrow().clone();
        let log = Log { repository: &jumpy.site.open(), home: HOME, history: "h" };
        for first in (10..200).step_by(per_segment) {
            log.write(10, &entries[first..=200.min(first + per_segment)]).await.unwrap();
        }
        jumpy
    }

    /// The same from the archiver, with a pass after every `per_pass` entries.
    async fn archived(points: Vec<Point>, per_pass: usize) -> Self {
        let jumpy = Self::without_archive(points).await;
        let mut archiver = jumpy.site.archiver(&jumpy.database);
        for pass in jumpy.points[11..].chunks(per_pass) {
            jumpy.commit(pass);
            archiver.pass(jumpy.site.tasks()).await.unwrap();
        }
        drop(archiver);
        jumpy
    }

    async fn without_archive(points: Vec<Point>) -> Self {
        let jumpy = Self { site: Site::new(), database: Database::new("h", 0..=0), points };
        jumpy.commit(&jumpy.points[1..=10]);
        jumpy.site.back_up("h", jumpy.points[10]).await;
        jumpy
    }

    fn commit(&self, points: &[Point]) {
        self.database.entries.borrow_mut().extend(points.iter().map(|point| Entry::new(*point, Vec::new())));
    }

    /// Restores to the true time of an entry, and checks the result. False if that is refused.
    async fn restores_rightly(&self, number: usize) -> bool {
        let target = at(number as u64);
        let entries = match self.site.restore(target).await {
            Ok((_, entries)) => entries,
            Err(error) => {
                assert!(error.permanent && error.message.contains("cannot restore"), "{error:?}");
                return false;
            }
        };
        let last = entries.last().map_or(10, |entry| entry.point.position) as usize;
        if self.points[number].time == target {
            assert_eq!(last, number);
        } else {
            // The clock was wrong then, so the target can only mean a moment at which it passed that time.
            assert!(self.points[last].time <= target && target < self.points[last + 1].time, "{number} gave {last}");
        }
        true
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
        let end = repository.archive_end(&backup).await.unwrap().unwrap();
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
async fn backup_of_a_clock_that_was_seconds_behind_gives_no_later_commits() {
    let log = Jumpy::archived(points(101..=108, -20), 3).await;
    log.site.back_up("h", log.points[104]).await;
    refused(log.site.restore(at(95)).await, "cannot restore");
    assert_eq!(log.ranges().await, [(10, 80), (100, 200)]);
    log.assert_ends(at(150), 150).await;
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

#[tokio::test]
async fn released_archive_across_a_jump_restores_rightly_or_is_refused() {
    for points in wrong_clocks() {
        for per_segment in [9, 40, 190] {
            let log = Jumpy::of_release(points.clone(), per_segment).await;
            for number in (12..190).step_by(7) {
                log.restores_rightly(number).await;
            }
            assert!(log.restores_rightly(195).await);
            log.assert_latest_has_everything().await;
        }
    }
}

#[tokio::test]
async fn fall_that_the_names_of_a_released_archive_hide_is_refused() {
    // The segment of the entries 90 to 130 is dated from 110 to 130, and has the second 105.
    let log = Jumpy::new(45..=100, 20, 40).await;
    refused(log.site.restore(at(105)).await, "the primary's clock went back from");
    // The one of the entries 50 to 90 is dated from 50 to 90, and has the second 93.
    let log = Jumpy::new(55..=75, 20, 40).await;
    refused(log.site.restore(at(93)).await, "the primary's clock went back from");
}

#[tokio::test]
async fn every_listed_time_restores_however_long_a_pass_was() {
    for points in wrong_clocks() {
        for per_pass in [9, 190] {
            let log = Jumpy::archived(points.clone(), per_pass).await;
            let ranges = log.site.open().restorable(HOME).await.unwrap();
            for number in (12..200).step_by(7) {
                let is_listed = ranges.iter().any(|range| (range.from..=range.to).contains(&at(number as u64)));
                assert!(log.restores_rightly(number).await || !is_listed, "{number} in {ranges:?}");
            }
            let mut archiver = log.site.archiver(&log.database);
            assert!(log.site.archive(&mut archiver).await.clock_went_back.is_some());
        }
    }
}

#[tokio::test]
async fn times_that_jump_with_every_entry_make_few_segments() {
    let mut points = points(0..=0, 0);
    points[11..].iter_mut().step_by(2).for_each(|point| point.time -= 600_000);
    assert_eq!(Jumpy::archived(points, 190).await.site.segments().len(), 9);
}

/// A log of three days, with an entry a minute. Until the third, the clock is two days ahead from entry `first_wrong` on.
async fn days_ahead(first_wrong: u64) -> (Site, Vec<Entry>) {
    let minute = |number| if (first_wrong..2 * DAY).contains(&number) { number + 2 * DAY } else { number };
    let entry = |number| Entry::new(Point::new(number, 1, at(minute(number) * 60)), Vec::new());
    let entries: Vec<Entry> = (0..=3 * DAY).map(entry).collect();
    let site = Site::new();
    site.back_up("h", entries[10].point).await;
    let log = Log { repository: &site.open(), home: HOME, history: "h" };
    for segment in entries[10..].windows(11).step_by(10) {
        log.write(10, segment).await.unwrap();
    }
    (site, entries)
}

#[tokio::test]
async fn clock_that_returns_days_after_the_target_is_found_by_its_leap() {
    let (site, entries) = days_ahead(20).await;
    let target = entries[2 * DAY as usize + 100].point.time;
    refused(site.find(LATEST, target).await, "the primary's clock went back from");
}

#[tokio::test]
async fn clock_that_returns_days_after_the_target_is_found_by_a_backup() {
    let (site, entries) = days_ahead(0).await;
    let after_return = |minutes: usize| entries[2 * DAY as usize + minutes].point;
    site.back_up("h", after_return(200)).await;
    refused(site.find(LATEST, after_return(100).time).await, "the primary's clock went back from");
    assert_eq!(site.find(LATEST, after_return(300).time).await.unwrap().marker.name, "b3080");
}
