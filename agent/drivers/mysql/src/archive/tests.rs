//! From members' binary logs, through entries, to relay logs.

use super::base;
use super::binlog::Reader;
use super::cursor::{Cursor, MOST_OVERTAKING, Opened};
use super::entry::LARGEST_INLINE;
use super::position::{BEGINNING, Positions};
use super::purge::{Archived, count_archived};
use super::relay::{Relay, RelayWriter};
use super::testing::{Member, at, format, format_without_checksums, group, lineage, outside};
use driver_core::backup::Result;
use driver_core::backup::log::{Entry, Point};
use driver_core::volume::Volume;
use protocol::restore::log_target::LogTarget;
use std::fs::{self, File};
use steps::database::mysql::group::{GroupName, Lineage};

fn open(member: &Member, position: u64) -> Box<Cursor> {
    match Cursor::open(member.logs(), lineage(), &member.purged, Point::new(position, 0, 0)).unwrap() {
        Opened::At(cursor) => cursor,
        Opened::Later(later) => panic!("the logs only continue from {later}"),
    }
}

fn read(member: &Member, cursor: &mut Cursor) -> Result<Vec<Entry>> {
    cursor.entries(member.logs(), &Positions::new(lineage(), &member.executed()), 1 << 20)
}

fn entries_after(member: &Member, position: u64) -> Vec<Entry> {
    read(member, &mut open(member, position)).unwrap()
}

fn positions(entries: &[Entry]) -> Vec<u64> {
    entries.iter().map(|entry| entry.point.position).collect()
}

/// The relay logs up to a second, and their GTIDs' numbers in order.
fn restore(entries: &[Entry], second: u64) -> (Relay, Vec<u64>) {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("relay");
    let target = second * 1000;
    let mut writer = RelayWriter::new(Volume::new(folder.path()), &directory, LogTarget::Time(target), 0).unwrap();
    for entry in entries {
        if entry.point.time > target {
            writer.add_until_target(entry).unwrap();
            break;
        }
        writer.add(entry).unwrap();
    }
    let relay = writer.finish().unwrap();
    let mut reader = Reader::new(File::open(directory.join(Relay::file_name(1))).unwrap()).unwrap();
    let mut numbers = Vec::new();
    while let Some(transaction) = reader.next_transaction().unwrap() {
        numbers.push(transaction.start.number);
        assert!(transaction.bytes.end <= relay.end);
    }
    (relay, numbers)
}

#[test]
fn entries_follow_the_gtids_across_files_and_generations() {
    let mut member = Member::new(format());
    member.commit_all(1, &[1, 3], 10);
    member.rotate();
    member.commit_all(1, &[2], 10);
    member.begin_file();
    member.rotate();
    member.commit_all(4, &[2, 1], 20);
    let entries = entries_after(&member, at(1, 1));
    assert_eq!(positions(&entries), [at(1, 2), at(1, 3), at(4, 1), at(4, 2)]);
    let (relay, numbers) = restore(&entries, 19);
    assert_eq!(numbers, [2, 3]);
    assert_eq!((relay.until, relay.total), (10_000, 3));
}

#[test]
fn transaction_waits_for_a_lower_number_that_is_being_written() {
    let mut member = Member::new(format());
    member.commit_all(1, &[1, 3], 10);
    let mut cursor = open(&member, BEGINNING);
    assert_eq!(positions(&read(&member, &mut cursor).unwrap()), [at(1, 1)]);

    let events = member.transaction(&group(1).source(), 2, 10, b"row");
    let (written, rest) = events.split_at(events.len() - 3);
    member.append(written);
    assert!(cursor.advance(lineage(), at(1, 1)));
    assert!(read(&member, &mut cursor).is_err());
    member.append(rest);
    assert_eq!(positions(&read(&member, &mut cursor).unwrap()), [at(1, 2), at(1, 3)]);
}

#[test]
fn entries_that_were_not_stored_are_returned_again() {
    let mut member = Member::new(format());
    member.commit_all(1, &[1, 2, 3], 10);
    let mut cursor = open(&member, BEGINNING);
    let entries = read(&member, &mut cursor).unwrap();
    assert!(cursor.advance(lineage(), at(1, 1)));
    assert_eq!(read(&member, &mut cursor).unwrap(), entries[1..]);
    assert!(!cursor.advance(lineage(), at(1, 9)));
}

#[test]
fn next_primary_continues_in_its_own_format_and_order() {
    let mut first = Member::new(format());
    first.commit_all(1, &[1, 2], 10);
    first.commit(&outside(), 70, 10);
    let mut entries = entries_after(&first, BEGINNING);

    let mut second = Member::new(format_without_checksums());
    second.commit(&outside(), 70, 10);
    second.commit_all(1, &[1, 2, 3], 10);
    entries.extend(entries_after(&second, at(1, 2)));
    let (relay, numbers) = restore(&entries, 10);
    assert_eq!(numbers, [1, 2, 70, 3]);
    assert_eq!((relay.gtids, relay.total), (second.executed(), 4));
}

#[test]
fn last_relay_log_has_only_a_rotation_so_that_the_server_cuts_no_other() {
    let mut member = Member::new(format());
    member.commit_all(1, &[1, 2], 10);
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("relay");
    let mut writer = RelayWriter::new(Volume::new(folder.path()), &directory, LogTarget::Time(10_000), 0).unwrap();
    for entry in entries_after(&member, BEGINNING) {
        writer.add(&entry).unwrap();
    }
    let relay = writer.finish().unwrap();
    assert_eq!((relay.files, relay.closing_file()), (1, 2));
    let closing = fs::read(directory.join("000002")).unwrap();
    let rotation = closing.strip_prefix(format().relay_log_head().as_slice()).unwrap();
    // MySQL 8.4 takes this event for the end of a transaction.
    let expected = "0000000004000000002d0000000000000000000400000000000000617263686976652e3030303030312e30692d";
    assert_eq!(hex::encode(rotation), expected);
}

#[test]
fn cloned_member_continues_only_from_its_clone() {
    let mut member = Member::new(format());
    member.purged.insert_range(&group(1).source(), 1..=5);
    member.commit_all(1, &[6], 10);
    let entries = entries_after(&member, at(1, 5));
    assert_eq!(positions(&entries), [at(1, 6)]);
    assert_eq!(restore(&entries, 10).0.total, 6);
    let earlier = Cursor::open(member.logs(), lineage(), &member.purged, Point::new(at(1, 4), 0, 0));
    assert!(matches!(earlier, Ok(Opened::Later(position)) if position == at(1, 5)));
}

#[test]
fn outside_transactions_are_restored_up_to_the_exact_time() {
    let mut member = Member::new(format());
    member.commit(&outside(), 70, 1);
    member.commit_all(1, &[1], 100);
    member.commit(&outside(), 71, 101);
    member.rotate();
    member.commit(&outside(), 72, 102);
    member.commit(&outside(), 73, 103);
    member.commit_all(1, &[2], 110);
    let entries = entries_after(&member, at(1, 1));
    assert_eq!(restore(&entries, 102).1, [71, 72]);
    let (relay, numbers) = restore(&entries, 110);
    assert_eq!(numbers, [71, 72, 73, 2]);
    assert_eq!(relay.total, 6);
}

#[test]
fn delayed_transactions_of_another_cluster_count_from_their_commit_in_this_one() {
    let other = GroupName::new(Lineage::derive("other"), 1).source();
    let mut member = Member::new(format());
    member.commit_all(1, &[1], 100);
    for (number, second) in [(71, 101), (72, 103)] {
        let events = member.replicated(&other, number, [second, 5], b"row");
        member.append(&events);
    }
    // This member's clock is behind that of the primary which committed it.
    let events = member.replicated(&group(1).source(), 2, [104, 110], b"row");
    member.append(&events);
    let entries = entries_after(&member, at(1, 1));
    let (relay, numbers) = restore(&entries, 102);
    assert_eq!((numbers, relay.until), (vec![71], 101_000));
    assert_eq!(restore(&entries, 109).1, [71, 72]);
}

#[test]
fn search_for_a_missing_transaction_ends_before_it_fills_the_memory() {
    let mut member = Member::new(format_without_checksums());
    let source = group(1).source();
    let later: Vec<u8> =
        (2..MOST_OVERTAKING + 2).flat_map(|number| member.transaction(&source, number, 10, b"")).collect();
    member.append(&later);
    member.commit_all(1, &[1], 10);
    let message = read(&member, &mut open(&member, BEGINNING)).unwrap_err().message;
    assert!(message.starts_with(&format!("the binary logs lack the transaction {}:1.", group(1))), "{message}");
}

#[test]
fn outside_transaction_stays_after_all_that_was_logged_before() {
    let mut member = Member::new(format());
    member.commit_all(1, &[2], 10);
    member.commit(&outside(), 70, 10);
    member.commit_all(1, &[1, 3], 10);
    assert_eq!(restore(&entries_after(&member, BEGINNING), 10).1, [1, 2, 70, 3]);
}

#[test]
fn transaction_with_a_number_from_gtid_next_keeps_its_place() {
    let mut member = Member::new(format());
    member.commit_all(1, &[3], 10);
    member.commit_all(1, &[1, 2, 4], 20);
    let entries = entries_after(&member, BEGINNING);
    assert_eq!(positions(&entries), [1, 2, 3, 4].map(|number| at(1, number)));
    let (relay, numbers) = restore(&entries, 20);
    assert_eq!(numbers, [3, 1, 2, 4]);
    assert_eq!(relay.total, 4);
}

#[test]
fn large_transaction_is_read_in_parts() {
    let mut member = Member::new(format());
    let rows = vec![7; usize::try_from(LARGEST_INLINE).unwrap()];
    let events = member.transaction(&group(1).source(), 1, 10, &rows);
    member.append(&events);
    member.commit_all(1, &[2], 10);
    let mut cursor = open(&member, BEGINNING);
    let entries = read(&member, &mut cursor).unwrap();
    assert_eq!(positions(&entries), [at(1, 1)]);
    assert!(entries[0].content.len() < 200);
    assert_eq!(entries[0].rest, events.len() as u64);
    let part = |offset| cursor.read_rest(at(1, 1), offset, 3 << 20).unwrap();
    assert!([part(0), part(3 << 20)].concat() == events);
}

#[test]
fn corrupt_or_encrypted_log_is_refused() {
    let mut member = Member::new(format());
    member.commit_all(1, &[1], 10);
    let mut bytes = fs::read(member.newest_file()).unwrap();
    let in_rows = bytes.len() - 5;
    bytes[in_rows] ^= 1;
    fs::write(member.newest_file(), &bytes).unwrap();
    assert!(read(&member, &mut open(&member, BEGINNING)).is_err_and(|failure| failure.message.contains("is corrupt")));

    bytes[0] = 0xfd;
    fs::write(member.newest_file(), &bytes).unwrap();
    let message = member.logs().open("binlog.000001").err().unwrap().message;
    assert!(message.contains("binlog_encryption") && message.contains("PURGE BINARY LOGS"), "{message}");
}

#[test]
fn log_is_purged_only_once_a_later_entry_is_archived() {
    let mut member = Member::new(format());
    member.commit_all(1, &[1, 2], 10);
    member.commit(&outside(), 70, 10);
    member.rotate();
    member.commit_all(1, &[3, 5], 10);
    member.rotate();
    member.commit_all(1, &[4, 6], 10);
    let count =
        |most, number| count_archived(member.logs(), most, Archived { lineage: lineage(), position: at(1, number) });
    assert_eq!([count(2, 2), count(2, 3), count(2, 5), count(2, 6)], [0, 1, 1, 2]);
    assert_eq!([count(1, 6), count(0, 6)], [1, 0]);
}

#[test]
fn base_is_before_the_first_hole_and_needs_a_group() {
    let name = group(2).to_string();
    let point = |executed: &str| base(&name, executed, 7).unwrap().unwrap().point;
    assert_eq!(point(&format!("{name}:1-4:6")), Point::new(at(2, 4), 0, 7));
    assert_eq!(point(&format!("{}:1-9", group(1))).position, at(1, 9));
    assert_eq!(point("").position, BEGINNING);
    assert_eq!(base("", "", 7), Ok(None));
}
