//! What the volume records about the member's place in its group.

use crate::volume::{Files, GROUP, JOIN, LEFT, MEMBER, ORIGIN, PROMISE};
use driver_core::health::crashes::REPLACE_MEMBER;
use std::io::{self, ErrorKind};
use steps::database::mysql::regroup::Ledger;

/// The notes. An unreadable ledger is an error, and never counts as an empty one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Notes {
    pub(super) ledger: Ledger,
    pub(super) has_left: bool,
    pub(super) has_been_online: bool,
    /// Whether the data was cloned for a join, and the member has never been `ONLINE` while the cluster state recorded it.
    pub(super) is_new: bool,
    /// Whether the data is from before the pilots, and they have not begun to make it a group.
    pub(super) is_untouched: bool,
}

impl Notes {
    pub(super) fn read(files: &Files) -> io::Result<Self> {
        let ledger = read_ledger(files)?;
        let has_left = files.note(LEFT)?.is_some();
        let has_been_online = files.note(GROUP)?.is_some();
        let is_unused = ledger == Ledger::default() && !has_left && !has_been_online;
        Ok(Self {
            ledger,
            has_left,
            has_been_online,
            is_new: !has_been_online && files.note(ORIGIN)?.as_deref() == Some(JOIN),
            // The pilots draw the ID of all data that they initialize, clone or restore.
            is_untouched: is_unused && files.note(MEMBER)?.is_none(),
        })
    }
}

fn read_ledger(files: &Files) -> io::Result<Ledger> {
    let Some(text) = files.note(PROMISE)? else { return Ok(Ledger::default()) };
    let damaged = format!("the file {PROMISE} is damaged: {REPLACE_MEMBER}");
    serde_json::from_str(&text).map_err(|_| io::Error::new(ErrorKind::InvalidData, damaged))
}

/// Returns once the ledger is on disk.
pub(super) fn write_ledger(files: &Files, ledger: Ledger) -> io::Result<()> {
    files.write_note(PROMISE, &serde_json::to_string(&ledger)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume() -> (tempfile::TempDir, Files) {
        let directory = tempfile::tempdir().unwrap();
        let files = Files { root: directory.path().to_owned(), data_dir: directory.path().join("data") };
        (directory, files)
    }

    #[test]
    fn promise_is_read_back_and_ends_standalone_service() {
        let (_directory, files) = volume();
        assert!(Notes::read(&files).unwrap().is_untouched);
        write_ledger(&files, Ledger::default().prepare(5).unwrap()).unwrap();
        let notes = Notes::read(&files).unwrap();
        assert_eq!(notes.ledger.floor(), 5);
        assert!(!notes.is_untouched);
    }

    #[test]
    fn data_that_a_pilot_has_made_never_serves_alone() {
        let (_directory, files) = volume();
        files.begin_member(&crate::volume::new_member_id()).unwrap();
        assert!(!Notes::read(&files).unwrap().is_untouched);
    }

    #[test]
    fn damaged_ledger_is_an_error() {
        let (_directory, files) = volume();
        files.write_note(PROMISE, "{\"promised\":").unwrap();
        assert_eq!(Notes::read(&files).unwrap_err().kind(), ErrorKind::InvalidData);
    }
}
