//! Binary logs for tests.

use super::cursor::Logs;
use super::event::{self, Format, MAGIC};
use super::position;
use driver_core::volume::Volume;
use std::fs::OpenOptions;
use std::io::Write;
use std::path::PathBuf;
use steps::database::mysql::group::{GroupName, Lineage};
use steps::database::mysql::gtid::{GtidSet, Source};

/// The format description of MySQL 8.4, in a file that is in use.
const FORMAT: &str = "e609346b0f010000007b0000007f00000001000400382e342e320000000000000000000000000000000000000000000000\
    000000000000000000000000000000000000000000000000000013000d0008000000000400040000006300041a08000000000000020000000a0a0a\
    2a2a001234000a280000014ef5c6bd";
const WRITE_ROWS: u8 = 30;

pub(super) fn format() -> Format {
    Format::parse(hex::decode(FORMAT).unwrap()).unwrap()
}

pub(super) fn format_without_checksums() -> Format {
    let mut event = hex::decode(FORMAT).unwrap();
    let algorithm = event.len() - event::CHECKSUM - 1;
    event[algorithm] = 0;
    Format::parse(event).unwrap()
}

pub(super) fn lineage() -> Lineage {
    Lineage::derive("orders")
}

pub(super) fn group(generation: u64) -> GroupName {
    GroupName::new(lineage(), generation)
}

pub(super) fn at(generation: u64, number: u64) -> u64 {
    position::of(lineage(), &group(generation).source(), number).unwrap()
}

/// The source of transactions that come from another database.
pub(super) fn outside() -> Source {
    Source::untagged("bbbbbbbb-0000-0000-0000-000000000001".parse().unwrap())
}

/// A member's data directory.
pub(super) struct Member {
    folder: tempfile::TempDir,
    names: Vec<String>,
    format: Format,
    logged: GtidSet,
    pub(super) purged: GtidSet,
}

impl Member {
    pub(super) fn new(format: Format) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut member =
            Self { folder, names: Vec::new(), format, logged: GtidSet::default(), purged: GtidSet::default() };
        member.rotate();
        member
    }

    pub(super) fn logs(&self) -> Logs<'_> {
        Logs { volume: Volume::new(self.folder.path()), directory: self.folder.path(), names: &self.names }
    }

    pub(super) fn executed(&self) -> GtidSet {
        let mut executed = self.purged.clone();
        executed.add(&self.logged);
        executed
    }

    pub(super) fn newest_file(&self) -> PathBuf {
        self.folder.path().join(self.names.last().unwrap())
    }

    pub(super) fn append(&self, bytes: &[u8]) {
        let mut file = OpenOptions::new().create(true).append(true).open(self.newest_file()).unwrap();
        file.write_all(bytes).unwrap();
    }

    /// Begins a file as a server does that then fails to start.
    pub(super) fn begin_file(&mut self) {
        self.names.push(format!("binlog.{:06}", self.names.len() + 1));
        self.append(&MAGIC);
        self.append(self.format.event());
    }

    pub(super) fn rotate(&mut self) {
        self.begin_file();
        let mut body = (self.logged.intervals().count() as u64).to_le_bytes().to_vec();
        for (source, numbers) in self.logged.intervals() {
            body.extend(source.uuid().to_bytes());
            body.extend([1, *numbers.start(), numbers.end() + 1].map(u64::to_le_bytes).as_flattened());
        }
        self.append(&self.format.build(event::PREVIOUS_GTIDS, 0, &body));
    }

    /// The events of a transaction with these rows, which is committed in that second.
    pub(super) fn transaction(&mut self, source: &Source, number: u64, second: u64, rows: &[u8]) -> Vec<u8> {
        self.replicated(source, number, [second, second], rows)
    }

    /// The same, with the seconds of its commit on this member and on the first server.
    pub(super) fn replicated(&mut self, source: &Source, number: u64, seconds: [u64; 2], rows: &[u8]) -> Vec<u8> {
        let [committed, original] = seconds.map(|second| second * 1_000_000);
        self.logged.insert(source, number);
        let rows = self.format.build(WRITE_ROWS, 0, rows);
        let mut body = vec![0];
        body.extend(source.uuid().to_bytes());
        body.extend(number.to_le_bytes());
        body.push(2);
        body.extend([0; 16]);
        body.extend(&(committed | event::HAS_ORIGINAL).to_le_bytes()[..7]);
        body.extend(&original.to_le_bytes()[..7]);
        body.push(254);
        let length = event::HEADER + body.len() + 8 + self.format.trailer() + rows.len();
        body.extend((length as u64).to_le_bytes());
        [self.format.build(event::GTID, 0, &body), rows].concat()
    }

    pub(super) fn commit(&mut self, source: &Source, number: u64, second: u64) {
        let events = self.transaction(source, number, second, b"row");
        self.append(&events);
    }

    /// Commits these numbers of a generation, in this order and in one second.
    pub(super) fn commit_all(&mut self, generation: u64, numbers: &[u64], second: u64) {
        for number in numbers {
            self.commit(&group(generation).source(), *number, second);
        }
    }
}
