use super::batch::Bytes;
use super::error::WalError;
use super::feed::{Feed, Next};
use super::rebuild::{Rebuilder, Rebuilt, cut};
use super::records::{EPOCH, PAGE};
use super::testing::{SEGMENT, START, Server};
use super::wal::Wal;
use driver_core::backup::log::{Entry, Point};
use driver_core::volume::Volume;
use election::{Lsn, Term};
use std::fs;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const FIRST_SEGMENT: &str = "000000010000000000000001";

/// A server, and the base of a backup that starts with its WAL.
fn backed_up() -> (Server, Point) {
    let mut server = Server::new();
    server.write(100);
    let base = server.commit(1);
    (server, base)
}

fn next(server: &Server, tail: Point, committed: Lsn) -> Result<Next, WalError> {
    Feed::default().read(&server.wal(), tail, committed, usize::MAX, Instant::now())
}

/// All entries after `tail` with their rests, read `bytes` at a time.
fn archive(server: &Server, mut tail: Point, bytes: usize) -> Vec<(Entry, Vec<u8>)> {
    let wal = server.wal();
    let mut feed = Feed::default();
    let mut archived = Vec::new();
    while tail.position < server.end().0 {
        let Next::Entries(entries) = feed.read(&wal, tail, server.end(), bytes, Instant::now()).unwrap() else {
            panic!("the WAL does not go on after {tail:?}");
        };
        tail = entries.last().unwrap().point;
        for entry in entries {
            let mut rest = Vec::new();
            if entry.rest > 0 {
                rest = feed.read_rest(&wal, entry.point.position, 0, entry.rest as usize).unwrap();
            }
            archived.push((entry, rest));
        }
    }
    archived
}

fn stage(server: &Server, base: Point) -> TempDir {
    let staged = TempDir::new().unwrap();
    for file in server.wal().files(Lsn(START), base).unwrap() {
        fs::copy(file.path, staged.path().join(file.name)).unwrap();
    }
    staged
}

fn rebuild(staged: &TempDir, base: Point, archived: &[(Entry, Vec<u8>)], target: u64) -> Result<Rebuilt, WalError> {
    let mut rebuilder = Rebuilder::new(Volume::new(staged.path()), staged.path(), base)?;
    for (entry, rest) in archived.iter().take_while(|(entry, _)| entry.point.time <= target) {
        rebuilder.add(entry)?;
        rebuilder.add_rest(rest)?;
    }
    rebuilder.finish()
}

/// Checks that the staged WAL is the server's up to `end`, and has nothing after it.
fn assert_ends_at(server: &Server, staged: &TempDir, rebuilt: Rebuilt, end: Point) {
    assert_eq!(Point::new(rebuilt.end, rebuilt.timeline.into(), rebuilt.until), end);
    let wal = Wal::open(Volume::new(staged.path()), staged.path(), Term(rebuilt.timeline)).unwrap();
    let segment_end = end.position.next_multiple_of(SEGMENT);
    let mut found = Vec::new();
    Bytes::new(&wal, segment_end).append(START, segment_end, &mut found).unwrap();
    let mut expected = server.bytes_until(end.position).to_vec();
    expected.resize(found.len(), 0);
    assert!(found == expected, "the WAL differs before {end:?}");
    assert!(matches!(wal.read(segment_end, &mut [0]), Err(WalError::Missing(_))));
}

/// Writes WAL with every kind of boundary, and returns its commits.
fn write_eventful_wal(server: &mut Server) -> Vec<Point> {
    let mut commits = Vec::new();
    server.write(20_000);
    commits.push(server.commit(10));
    server.switch();
    commits.push(server.commit(20));
    server.write(3 << 20);
    commits.push(server.commit(30));
    server.write(50);
    server.promote(3);
    server.write(50);
    server.promote(4);
    commits.push(server.commit(40));
    server.fill(PAGE);
    commits.push(server.commit(50));
    server.tear();
    commits.push(server.commit(60));
    server.switch();
    server.promote(9);
    commits.push(server.commit(70));
    commits
}

#[test]
fn restore_ends_exactly_at_the_last_commit_before_the_target() {
    let (mut server, base) = backed_up();
    let commits = write_eventful_wal(&mut server);
    let archived = archive(&server, base, usize::MAX);
    assert!(archived.iter().any(|(entry, _)| entry.rest > 0));
    // Each attempt finds what a longer one has left.
    let staged = stage(&server, base);
    for commit in commits.into_iter().rev().chain([base]) {
        let rebuilt = rebuild(&staged, base, &archived, commit.time + 5).unwrap();
        assert_ends_at(&server, &staged, rebuilt, commit);
    }
    assert_eq!(fs::read_dir(staged.path()).unwrap().count(), 1);
}

#[test]
fn rebuilt_history_file_equals_that_of_the_server() {
    let (mut server, base) = backed_up();
    write_eventful_wal(&mut server);
    let staged = stage(&server, base);
    rebuild(&staged, base, &archive(&server, base, usize::MAX), u64::MAX).unwrap();
    let name = "00000009.history";
    assert_eq!(fs::read(staged.path().join(name)).unwrap(), fs::read(server.path().join(name)).unwrap());
}

#[test]
fn entries_do_not_depend_on_where_reads_start_and_end() {
    let (mut server, base) = backed_up();
    write_eventful_wal(&mut server);
    assert!(archive(&server, base, 1) == archive(&server, base, usize::MAX));
}

#[test]
fn any_commit_can_be_the_base_of_a_backup() {
    let (mut server, _) = backed_up();
    for commit in write_eventful_wal(&mut server) {
        let found = server.wal().first_commit(Lsn(START), Lsn(commit.position - 8), server.end()).unwrap();
        assert_eq!(found, Some(commit));
        let staged = stage(&server, commit);
        let rebuilt = cut(Volume::new(staged.path()), staged.path(), commit).unwrap();
        assert_ends_at(&server, &staged, rebuilt, commit);
    }
}

#[test]
fn base_has_the_latest_time_if_the_clock_went_back() {
    let (mut server, _) = backed_up();
    server.commit(90);
    let last = server.commit(80);
    let base = server.wal().first_commit(Lsn(START), server.end(), server.end()).unwrap();
    assert_eq!(base, Some(Point::new(last.position, 1, EPOCH + 90)));
}

#[test]
fn unacknowledged_commit_is_not_read() {
    let (mut server, base) = backed_up();
    let acknowledged = server.commit(10);
    let later = server.commit(20);
    let Next::Entries(entries) = next(&server, base, Lsn(later.position - 8)).unwrap() else { panic!("no entries") };
    assert_eq!(entries.iter().map(|entry| entry.point).collect::<Vec<_>>(), [acknowledged]);
    assert_eq!(server.wal().first_commit(Lsn(START), server.end(), Lsn(acknowledged.position)).unwrap(), None);
}

#[test]
fn tail_ahead_of_the_member_is_awaited() {
    let (server, base) = backed_up();
    assert_eq!(next(&server, Point::new(base.position + 8, 1, 0), server.end()).unwrap(), Next::Awaited);
    assert_eq!(next(&server, Point::new(base.position, 2, 0), server.end()).unwrap(), Next::Awaited);
}

#[test]
fn tail_on_an_abandoned_branch_is_a_gap() {
    let (mut server, _) = backed_up();
    server.promote(3);
    let commit = server.commit(10);
    assert_eq!(next(&server, Point::new(commit.position, 1, 0), server.end()).unwrap(), Next::Gap);
    assert_eq!(next(&server, Point::new(commit.position, 2, 0), server.end()).unwrap(), Next::Gap);
}

#[test]
fn removed_segment_is_a_gap() {
    let (mut server, base) = backed_up();
    server.switch();
    server.commit(10);
    fs::remove_file(server.path().join(FIRST_SEGMENT)).unwrap();
    assert_eq!(next(&server, base, server.end()).unwrap(), Next::Gap);
}

#[test]
fn corrupt_wal_is_an_error_and_later_a_gap() {
    for (offset, problem) in [(5_000, "wrong checksum"), (PAGE + 9, "another address"), (PAGE + 17, "not continue")] {
        let (mut server, base) = backed_up();
        server.write(20_000);
        server.commit(10);
        let file = fs::File::options().write(true).open(server.path().join(FIRST_SEGMENT)).unwrap();
        file.write_all_at(&[0x77], offset).unwrap();
        let mut feed = Feed::default();
        let now = Instant::now();
        let error = feed.read(&server.wal(), base, server.end(), usize::MAX, now).unwrap_err();
        assert!(error.to_string().contains(problem), "{error}");
        let later = now + Duration::from_secs(600);
        assert_eq!(feed.read(&server.wal(), base, server.end(), usize::MAX, later).unwrap(), Next::Gap);
    }
}

#[test]
fn heartbeats_alone_wait_but_a_write_does_not() {
    let count = |server: &Server, tail| match next(server, tail, server.end()).unwrap() {
        Next::Entries(entries) => entries.len(),
        Next::Awaited | Next::Gap => panic!("no entries"),
    };
    let (mut server, base) = backed_up();
    server.heartbeat(1_000);
    assert_eq!(count(&server, base), 0);
    let tail = server.heartbeat(9_000);
    assert_eq!(count(&server, base), 2);
    server.commit(9_500);
    assert_eq!(count(&server, tail), 1);
}

#[test]
fn missing_entry_fails_the_restore() {
    let (mut server, base) = backed_up();
    server.commit(10);
    server.commit(20);
    let archived = archive(&server, base, usize::MAX);
    let error = rebuild(&stage(&server, base), base, &archived[1..], u64::MAX).unwrap_err();
    assert!(error.to_string().contains("does not continue"), "{error}");
}

#[test]
fn tablespace_is_reported_only_if_it_would_be_replayed() {
    let (mut server, base) = backed_up();
    server.create_tablespace("");
    let before = server.commit(10);
    server.create_tablespace("/mnt/fast");
    server.switch();
    let after = server.commit(20);
    let archived = archive(&server, base, usize::MAX);
    let staged = stage(&server, base);
    assert_eq!(rebuild(&staged, base, &archived, before.time).unwrap().tablespace_after, None);
    assert_eq!(rebuild(&staged, base, &archived, after.time).unwrap().tablespace_after, Some(before.time));
    let during_backup = server.wal().first_commit(Lsn(START), server.end(), server.end());
    assert!(matches!(during_backup, Err(WalError::Tablespace { .. })));
}
