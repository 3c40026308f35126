//! The log archive on a directory, with a log in memory.

mod barriers;
mod clock;
mod delayed;
mod drills;
mod drops;
mod finish;
mod following;
mod long;
mod sites;
mod thinned;

use super::pieces::PIECE_BYTES;
use super::writer::{Progress, SEGMENT_BYTES};
use super::{Archiver, Base, Entry, LogSource, Point, Tasks, now};
use crate::backup::format::{Manifest, Member};
use crate::backup::target::Target;
use crate::backup::{Backup, Meter, Repository, Result, StorageArgs, parse_source, with_whole_log};
use crate::volume::Volume;
use futures_util::future::LocalBoxFuture;
use protocol::archive::{ArchiveStatus, TimeRange};
use protocol::backup::{Assignment, BackupTask, Failure, LATEST, Step};
use protocol::id::{ClusterId, OperationId};
use protocol::restore::{RestoreTarget, Source};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

const HOME: &str = "orders/1";

/// A member's committed log. Entry `n` is written in second `n`.
#[derive(Clone)]
struct Database {
    history: &'static str,
    entries: Rc<RefCell<Vec<Entry>>>,
}

fn point(number: u64) -> Point {
    Point::new(number, 1, number * 1000)
}

impl Database {
    fn new(history: &'static str, numbers: RangeInclusive<u64>) -> Self {
        let database = Self { history, entries: Rc::default() };
        database.write(numbers);
        database
    }

    fn write(&self, numbers: RangeInclusive<u64>) {
        let entries = numbers.map(|number| Entry::new(point(number), format!("secret-{number}").into_bytes()));
        self.entries.borrow_mut().extend(entries);
    }

    fn forget_before(&self, number: u64) {
        self.entries.borrow_mut().retain(|entry| entry.point.position >= number);
    }
}

impl LogSource for Database {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        Box::pin(async move { Ok(self.history.to_owned()) })
    }

    fn read(&mut self, from: u64, _bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        let entries: Vec<Entry> =
            self.entries.borrow().iter().filter(|entry| entry.point.position >= from).cloned().collect();
        Box::pin(async { Ok(entries) })
    }
}

struct Site {
    folder: tempfile::TempDir,
    storage: StorageArgs,
    sequence: Cell<u64>,
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten() {
        let path = entry.unwrap().path();
        files.extend(if path.is_dir() { files_below(&path) } else { vec![path] });
    }
    files.sort();
    files
}

impl Site {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let destination = format!("file://{}", folder.path().display()).parse().ok();
        Self { folder, storage: StorageArgs { destination, ..StorageArgs::default() }, sequence: Cell::new(0) }
    }

    fn encrypted() -> Self {
        let mut site = Self::new();
        site.storage.encryption_keys = Some(site.path("keys"));
        site.add_key("a");
        site
    }

    fn add_key(&self, name: &str) {
        fs::create_dir_all(self.path("keys")).unwrap();
        fs::write(self.path("keys").join(name), name.repeat(32)).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn segments(&self) -> Vec<PathBuf> {
        files_below(&self.path("orders/1/log/segments"))
    }

    fn open(&self) -> Repository {
        Repository::open(&self.storage).unwrap()
    }

    fn tasks(&self) -> Tasks {
        Tasks::new(self.sequence.get(), false)
    }

    fn archiver(&self, database: &Database) -> Archiver<'_> {
        Archiver::new(&self.storage, HOME.to_owned(), Box::new(database.clone()))
    }

    /// Takes a backup that ends at this entry, and is named after its number.
    async fn back_up(&self, history: &str, end: Point) {
        let repository = self.open();
        let name = format!("b{:03}", end.position);
        repository.record_base(HOME, &name, &Base::new(history.to_owned(), end)).await.unwrap();
        let member = Member { pod: "orders-0".to_owned(), ..Member::default() };
        let manifest = Manifest { member, ..Manifest::default() };
        let target = Target { home: HOME, name: &name, host: "host" };
        let volume = Volume::new(std::path::Path::new("/no/files"));
        repository.upload(volume, target, manifest, &BTreeMap::new(), &Meter::new(None)).await.unwrap();
        repository.commit(HOME, "shop", &name, end.time / 1000, 1).await.unwrap();
        self.sequence.set(self.sequence.get() + 1);
    }

    /// Runs a pass and a survey.
    async fn archive(&self, archiver: &mut Archiver<'_>) -> ArchiveStatus {
        assert!(archiver.pass(self.tasks()).await.is_some());
        let inventory = archiver.begin_survey(self.tasks()).await;
        archiver.end_survey(self.tasks(), inventory);
        archiver.status()
    }

    /// A backup at entry 10, and the segments 10 to 20, 20 to 30 and 30 to 40.
    async fn fill(&self) -> Database {
        let database = Database::new("h", 1..=10);
        self.back_up("h", point(10)).await;
        let mut archiver = self.archiver(&database);
        for numbers in [11..=20, 21..=30, 31..=40] {
            database.write(numbers);
            self.archive(&mut archiver).await;
        }
        database
    }

    async fn find(&self, name: &str, target: u64) -> Result<Backup> {
        let source = Source { target: Some(RestoreTarget::time(target)), ..Source::default() };
        let task = Assignment {
            id: OperationId::new("restore-1"),
            cluster: ClusterId::new("1"),
            work: BackupTask::replace(name).with_source(source),
            part: None,
            step: Step::Check,
            started: 0,
            member: None,
            members: 1,
            paused: false,
        };
        self.open().find_for("orders", &task).await
    }

    /// The backup that a restore to this time chooses, and the entries that it replays.
    async fn restore(&self, target: u64) -> Result<(String, Vec<Entry>)> {
        let backup = self.find(LATEST, target).await?;
        let repository = self.open();
        let mut replay = repository.replay(&backup, target).await?;
        let mut entries = Vec::new();
        while let Some(more) = replay.next_entries(&Meter::new(None)).await? {
            entries.extend(more);
        }
        Ok((backup.marker.name, entries))
    }

    async fn assert_restores(&self, target: u64, backup: &str, replayed: RangeInclusive<u64>) {
        let expected = Database::new("h", replayed).entries.take();
        assert_eq!(self.restore(target).await.unwrap(), (backup.to_owned(), expected));
    }

    async fn ranges(&self) -> Vec<(u64, u64)> {
        seconds(&self.open().restorable(HOME).await.unwrap())
    }
}

fn seconds(ranges: &[TimeRange]) -> Vec<(u64, u64)> {
    ranges.iter().map(|range| (range.from / 1000, range.to / 1000)).collect()
}

#[track_caller]
fn refused<T>(result: Result<T>, text: &str) {
    let error = result.err().expect(text);
    assert!(error.permanent && error.message.contains(text), "{error:?}");
}

#[tokio::test]
async fn restore_replays_from_the_newest_backup_before_the_target() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", point(25)).await;
    assert_eq!(site.ranges().await, [(10, 40)]);
    site.assert_restores(24_999, "b010", 11..=24).await;
    site.assert_restores(30_000, "b025", 26..=30).await;
    site.assert_restores(40_000, "b025", 26..=40).await;
    assert_eq!(site.restore(10_000).await.unwrap(), ("b010".to_owned(), Vec::new()));
    assert_eq!(site.find("b010", 30_000).await.unwrap().marker.name, "b010");
}

#[test]
fn source_of_a_new_cluster_carries_its_time() {
    assert_eq!(parse_source("old@1970-01-01T00:00:02.5Z").unwrap().to_string(), "old@2500/latest");
    assert_eq!(parse_source("old/b1@1970-01-01T00:00:02Z").unwrap().to_string(), "old@2000/b1");
    assert!(parse_source("old@yesterday").is_err());
}

#[test]
fn source_without_a_backup_or_time_means_the_whole_log() {
    let resolved = |text| with_whole_log(parse_source(text).unwrap()).to_string();
    assert_eq!(resolved("old"), "old@latest/latest");
    assert_eq!(resolved("old/latest"), "old@latest/latest");
    assert_eq!(resolved("old/b1"), "old/b1");
    assert_eq!(resolved("old@1970-01-01T00:00:02Z"), "old@2000/latest");
}

#[tokio::test]
async fn target_outside_the_archive_is_refused() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", point(25)).await;
    refused(site.find(LATEST, 9_999).await, "the earliest time that can be restored is 1970-01-01T00:00:10.000Z");
    refused(site.find(LATEST, 40_001).await, "the log archive ends at 1970-01-01T00:00:40.000Z");
    refused(site.find("b025", 20_000).await, "the earliest time that can be restored is 1970-01-01T00:00:25.000Z");
    assert!(site.find(LATEST, now()).await.is_err_and(|failure| !failure.permanent), "it may yet be archived");
}

#[tokio::test]
async fn nothing_is_archived_before_the_first_backup() {
    let site = Site::new();
    let database = Database::new("h", 1..=10);
    let mut archiver = site.archiver(&database);
    assert!(site.archive(&mut archiver).await.needs_backup);
    assert!(site.segments().is_empty());

    site.back_up("h", point(10)).await;
    let status = site.archive(&mut archiver).await;
    assert!(!status.needs_backup);
    assert_eq!(seconds(&status.restorable), [(10, 10)]);
    site.archive(&mut archiver).await;
    assert_eq!(site.segments().len(), 1, "an idle log adds no segment");
}

#[tokio::test]
async fn two_archivers_at_once_replay_each_entry_once() {
    let site = Site::encrypted();
    let database = Database::new("h", 1..=10);
    site.back_up("h", point(10)).await;
    let mut first = site.archiver(&database);
    let mut second = site.archiver(&database);
    for number in 11..=60 {
        database.write(number..=number);
        if number % 6 == 0 {
            let both = tokio::join!(first.pass(site.tasks()), second.pass(site.tasks()));
            assert_eq!(both, (Some(Progress::CaughtUp), Some(Progress::CaughtUp)));
        } else if number % 2 == 0 {
            site.archive(&mut first).await;
        } else if number % 3 == 0 {
            site.archive(&mut second).await;
        }
    }
    assert_eq!(site.ranges().await, [(10, 60)]);
    site.assert_restores(60_000, "b010", 11..=60).await;
}

#[tokio::test]
async fn new_primary_goes_on_once_it_has_the_last_archived_entry() {
    let site = Site::new();
    site.fill().await;
    let successor = Database::new("h", 1..=35);
    let mut archiver = site.archiver(&successor);
    assert_eq!(archiver.pass(site.tasks()).await, Some(Progress::Waiting));
    assert!(!archiver.status().needs_backup);

    successor.write(36..=50);
    assert!(!site.archive(&mut archiver).await.needs_backup);
    site.assert_restores(50_000, "b010", 11..=50).await;
}

#[tokio::test]
async fn archiver_that_was_frozen_goes_on_from_the_other_ones_end() {
    let site = Site::new();
    let database = site.fill().await;
    let mut frozen = site.archiver(&database);
    site.archive(&mut frozen).await;
    database.write(41..=50);
    site.archive(&mut site.archiver(&database)).await;
    database.write(51..=60);
    database.forget_before(45);
    assert!(!site.archive(&mut frozen).await.needs_backup);
    site.assert_restores(60_000, "b010", 11..=60).await;
}

#[tokio::test]
async fn storage_outage_loses_nothing_while_the_database_keeps_its_log() {
    let site = Site::new();
    let database = site.fill().await;
    let mut archiver = site.archiver(&database);
    let before = site.archive(&mut archiver).await;
    let log = site.path("orders/1/log");
    fs::rename(&log, site.path("away")).unwrap();
    fs::write(&log, "").unwrap();
    database.write(41..=50);
    assert_eq!(archiver.pass(site.tasks()).await, None);
    assert_eq!(archiver.status(), before, "neither progress nor a short failure is reported");
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(31)).await;
    tokio::time::resume();
    assert!(archiver.status().error.is_some());

    fs::remove_file(&log).unwrap();
    fs::rename(site.path("away"), &log).unwrap();
    assert_eq!(site.archive(&mut archiver).await.error, None);
    site.assert_restores(50_000, "b010", 11..=50).await;
}

#[tokio::test]
async fn log_that_rolled_over_is_a_gap_until_the_next_backup() {
    let site = Site::new();
    let database = site.fill().await;
    database.write(41..=60);
    database.forget_before(41);
    let mut archiver = site.archiver(&database);
    assert!(site.archive(&mut archiver).await.needs_backup);

    site.back_up("h", point(55)).await;
    let status = site.archive(&mut archiver).await;
    assert!(!status.needs_backup);
    assert_eq!(seconds(&status.restorable), [(10, 40), (55, 60)]);
    refused(site.find(LATEST, 50_000).await, "a gap from 1970-01-01T00:00:40.000Z to 1970-01-01T00:00:55.000Z");
    site.assert_restores(35_000, "b010", 11..=35).await;
    site.assert_restores(58_000, "b055", 56..=58).await;
}

#[tokio::test]
async fn other_entry_at_the_last_position_is_a_gap() {
    let site = Site::new();
    site.fill().await;
    let forked = Database::new("h", 40..=50);
    forked.entries.borrow_mut()[0].point.term = 2;
    assert!(site.archive(&mut site.archiver(&forked)).await.needs_backup);
    assert_eq!(site.ranges().await, [(10, 40)]);
}

#[tokio::test]
async fn deleted_segment_is_a_gap() {
    let site = Site::new();
    let database = site.fill().await;
    let backup = site.find(LATEST, 35_000).await.unwrap();
    fs::remove_file(&site.segments()[1]).unwrap();
    refused(site.find(LATEST, 35_000).await, "a gap from 1970-01-01T00:00:20.000Z");
    refused(site.open().replay(&backup, 35_000).await, "has a gap after 1970-01-01T00:00:20.000Z");
    assert!(site.archive(&mut site.archiver(&database)).await.needs_backup);
    site.assert_restores(20_000, "b010", 11..=20).await;
}

#[tokio::test]
async fn backup_whose_last_entry_was_undone_is_passed_over() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", Point::new(25, 0, 25_000)).await;
    site.assert_restores(30_000, "b010", 11..=30).await;
    refused(site.find("b025", 30_000).await, "a failover may have undone");
}

#[tokio::test]
async fn histories_are_never_mixed() {
    let site = Site::new();
    site.fill().await;
    let restored = Database::new("new", 40..=60);
    let mut archiver = site.archiver(&restored);
    assert!(site.archive(&mut archiver).await.needs_backup);
    site.back_up("new", point(50)).await;
    site.archive(&mut archiver).await;
    assert_eq!(site.ranges().await, [(10, 40), (50, 60)]);

    site.open().delete(HOME, "b010").await.unwrap();
    assert_eq!(site.segments().len(), 1);
    site.assert_restores(60_000, "b050", 51..=60).await;
}

#[tokio::test]
async fn verification_marks_a_corrupt_segment_as_a_gap() {
    for site in [Site::new(), Site::encrypted()] {
        site.fill().await;
        let backup = site.find(LATEST, 40_000).await.unwrap();
        site.open().verify_log(&backup, &Meter::new(None)).await.unwrap();
        let segments = site.segments();
        let mut content = fs::read(&segments[1]).unwrap();
        *content.last_mut().unwrap() ^= 1;
        fs::write(&segments[1], content).unwrap();

        refused(site.restore(40_000).await, "missing or corrupt");
        assert_eq!(site.ranges().await, [(10, 40)]);
        refused(site.open().verify_log(&backup, &Meter::new(None)).await, "missing or corrupt");
        assert_eq!(site.ranges().await, [(10, 20)]);
    }
}

#[tokio::test]
async fn segment_under_another_name_is_corrupt() {
    for site in [Site::new(), Site::encrypted()] {
        site.fill().await;
        let segments = site.segments();
        fs::copy(&segments[2], &segments[1]).unwrap();
        refused(site.restore(40_000).await, "missing or corrupt");
    }
}

#[tokio::test]
async fn log_is_encrypted_and_needs_each_of_its_keys() {
    let site = Site::encrypted();
    let database = site.fill().await;
    site.add_key("b");
    database.write(41..=50);
    site.archive(&mut site.archiver(&database)).await;
    for segment in site.segments() {
        assert!(zstd::decode_all(fs::read(segment).unwrap().as_slice()).is_err());
    }
    site.assert_restores(50_000, "b010", 11..=50).await;

    fs::remove_file(site.path("keys/b")).unwrap();
    refused(site.find(LATEST, 50_000).await, "encrypted with key ID");
    site.assert_restores(35_000, "b010", 11..=35).await;
}

#[tokio::test]
async fn replaced_key_ends_the_ranges_and_calls_for_a_backup() {
    let site = Site::encrypted();
    let database = site.fill().await;
    let mut archiver = site.archiver(&database);
    site.archive(&mut archiver).await;
    fs::write(site.path("keys/a"), "z".repeat(32)).unwrap();
    database.write(41..=50);
    let status = site.archive(&mut archiver).await;
    assert!(status.needs_backup && status.restorable.is_empty() && status.missing_key.is_some());

    site.back_up("h", point(45)).await;
    let status = site.archive(&mut archiver).await;
    assert!(!status.needs_backup);
    assert_eq!(status.missing_key_backup.as_deref(), Some("b010"));
    assert_eq!(seconds(&status.restorable), [(45, 50)]);
    assert_eq!(site.ranges().await, [(45, 50)]);
    site.assert_restores(50_000, "b045", 46..=50).await;
}

#[tokio::test]
async fn deletion_keeps_the_log_back_to_the_oldest_backup() {
    let site = Site::new();
    site.fill().await;
    for end in [15, 25, 35] {
        site.back_up("h", point(end)).await;
    }
    site.open().delete(HOME, "b015").await.unwrap();
    assert_eq!(site.ranges().await, [(10, 40)]);
    site.open().delete(HOME, "b010").await.unwrap();
    assert_eq!(site.segments().len(), 2);
    site.assert_restores(30_000, "b025", 26..=30).await;
}

#[tokio::test]
async fn log_of_a_backup_that_an_older_pilot_deleted_is_pruned_later() {
    let site = Site::new();
    site.fill().await;
    for end in [25, 35] {
        site.back_up("h", point(end)).await;
    }
    fs::remove_file(site.path("orders/1/complete/b010.json")).unwrap();
    assert_eq!(site.ranges().await, [(25, 40)]);
    site.open().delete(HOME, "b025").await.unwrap();
    assert_eq!(site.segments().len(), 1);
    assert_eq!(files_below(&site.path("orders/1/log/bases")).len(), 1);
}

#[tokio::test]
async fn deletion_keeps_the_log_of_a_running_backup() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", point(35)).await;
    site.open().record_base(HOME, "c", &Base::new("h".to_owned(), point(25))).await.unwrap();
    site.open().delete(HOME, "b010").await.unwrap();
    assert_eq!(site.segments().len(), 2);
}

#[tokio::test]
async fn backlog_is_split_into_segments_that_overlap() {
    let site = Site::new();
    let database = Database::new("h", 10..=15);
    for entry in database.entries.borrow_mut().iter_mut() {
        entry.content = vec![7; SEGMENT_BYTES / 2];
    }
    site.back_up("h", point(10)).await;
    assert_eq!(site.archiver(&database).pass(site.tasks()).await, Some(Progress::Behind));
    assert_eq!(site.segments().len(), 3);
    let (_, entries) = site.restore(15_000).await.unwrap();
    assert!(entries[..] == database.entries.borrow()[1..]);
}

#[tokio::test]
async fn replay_stops_at_the_first_later_entry_if_a_clock_went_back() {
    let site = Site::new();
    let database = Database::new("h", 10..=20);
    database.entries.borrow_mut()[6].point.time = 12_500;
    site.back_up("h", point(10)).await;
    site.archive(&mut site.archiver(&database)).await;
    site.assert_restores(13_000, "b010", 11..=13).await;
}

#[tokio::test]
async fn running_archiver_reports_the_range_after_its_survey() {
    let site = Site::new();
    let database = Database::new("h", 1..=20);
    site.back_up("h", point(10)).await;
    let (sender, mut statuses) = tokio::sync::watch::channel(ArchiveStatus::default());
    let run = site.archiver(&database).run(|| site.tasks(), |status| drop(sender.send_replace(status)));
    let status = tokio::select! {
        never = run => match never {},
        status = statuses.wait_for(|status| status.surveyed.is_some()) => status.unwrap().clone(),
    };
    assert_eq!(status.surveyed, Some(1));
    assert_eq!(seconds(&status.restorable), [(10, 20)]);
}

/// A member whose entry 11 has more than two pieces, all of one byte that differs between members.
struct LargeEntry {
    byte: u8,
    /// The number of pieces that it returns before it fails.
    pieces_left: Rc<Cell<usize>>,
}

const LARGE: u64 = 2 * PIECE_BYTES + 1;

impl LogSource for LargeEntry {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        Box::pin(async { Ok("h".to_owned()) })
    }

    fn read(&mut self, from: u64, _bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        let entry = |number| Entry::with_rest(point(number), b"head".to_vec(), if number == 11 { LARGE } else { 0 });
        let entries: Vec<Entry> = (from..=12).map(entry).collect();
        Box::pin(async { Ok(entries) })
    }

    fn read_rest(&mut self, _position: u64, _offset: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(async move {
            let left = self.pieces_left.get().checked_sub(1).ok_or_else(|| Failure::transient("the member is down"))?;
            self.pieces_left.set(left);
            Ok(vec![self.byte; bytes])
        })
    }
}

impl Site {
    fn large_archiver(&self, byte: u8, pieces_left: &Rc<Cell<usize>>) -> Archiver<'_> {
        let source = LargeEntry { byte, pieces_left: Rc::clone(pieces_left) };
        Archiver::new(&self.storage, HOME.to_owned(), Box::new(source))
    }

    fn pieces(&self) -> Vec<PathBuf> {
        files_below(&self.path("orders/1/log/pieces"))
    }

    async fn restore_large(&self) -> Result<Vec<u8>> {
        let (name, entries) = self.restore(12_000).await?;
        let backup = self.find(&name, 12_000).await?;
        let repository = self.open();
        let replay = repository.replay(&backup, 12_000).await?;
        assert!(replay.bytes() > LARGE);
        let mut rest = Vec::new();
        let collect = |piece: &[u8]| {
            rest.extend_from_slice(piece);
            Ok(())
        };
        replay.read_rest(&entries[0], &Meter::new(None), collect).await?;
        Ok(rest)
    }
}

#[tokio::test]
async fn pieces_of_two_primaries_never_mix() {
    let site = Site::encrypted();
    site.back_up("h", point(10)).await;
    assert_eq!(site.large_archiver(1, &Rc::new(Cell::new(1))).pass(site.tasks()).await, None);
    assert_eq!(site.large_archiver(2, &Rc::new(Cell::new(3))).pass(site.tasks()).await, Some(Progress::Behind));
    assert!(site.restore_large().await.unwrap() == vec![2; usize::try_from(LARGE).unwrap()]);

    assert_eq!(site.pieces().len(), 4);
    site.back_up("h", point(12)).await;
    site.open().delete(HOME, "b010").await.unwrap();
    assert_eq!(site.pieces().len(), 0);
}

#[tokio::test]
async fn interrupted_upload_of_pieces_goes_on_where_it_was() {
    let site = Site::new();
    site.back_up("h", point(10)).await;
    let pieces_left = Rc::new(Cell::new(2));
    let mut archiver = site.large_archiver(1, &pieces_left);
    assert_eq!(archiver.pass(site.tasks()).await, None);
    pieces_left.set(1);
    assert_eq!(archiver.pass(site.tasks()).await, Some(Progress::Behind));
    assert_eq!(site.restore_large().await.unwrap().len() as u64, LARGE);
}

#[tokio::test]
async fn verification_marks_a_missing_piece_as_a_gap() {
    let site = Site::new();
    site.back_up("h", point(10)).await;
    site.large_archiver(1, &Rc::new(Cell::new(3))).pass(site.tasks()).await;
    let backup = site.find(LATEST, 12_000).await.unwrap();
    site.open().verify_log(&backup, &Meter::new(None)).await.unwrap();
    fs::remove_file(&site.pieces()[2]).unwrap();

    refused(site.restore_large().await, "log/pieces/h/");
    refused(site.open().verify_log(&backup, &Meter::new(None)).await, "missing or corrupt");
    assert!(site.ranges().await.is_empty());
}

#[tokio::test]
async fn no_range_starts_at_a_backup_that_failed_its_verification() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", point(25)).await;
    let repository = site.open();
    let oldest = repository.find(&[HOME.to_owned()], "b010").await.unwrap();
    repository.note_verification(&oldest, &Err(Failure::transient("timed out"))).await;
    assert_eq!(site.ranges().await, [(10, 40)]);
    let damaged = Err(protocol::cause::bad_object("a file is missing or corrupt".to_owned()));
    repository.note_verification(&oldest, &damaged).await;
    assert_eq!(site.ranges().await, [(25, 40)]);
    repository.note_verification(&oldest, &Ok(())).await;
    assert_eq!(site.ranges().await, [(10, 40)]);

    repository.note_verification(&oldest, &damaged).await;
    repository.delete(HOME, "b010").await.unwrap();
    assert_eq!(files_below(&site.path("orders/1/log/bases")).len(), 1);
}
