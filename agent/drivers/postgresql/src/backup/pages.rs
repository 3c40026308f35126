//! Verifies the checksum of each page that a backup reads.
//!
//! A page that the server is writing can be read half old and half new, and the backup's WAL repairs it. So a page with a wrong
//! checksum is only a suspect. It is corrupt if it is still the same when the backup ends, and that WAL has not written it.

use crate::volume::Files;
use crc_fast::CrcAlgorithm;
use driver_core::volume::{ORDINARY, if_found};
use page_checksum::page::{PAGE, is_intact};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The number of pages in a relation's file. There is no row if the server has no checksums, or another page size.
pub(super) const LAYOUT: &str = "SELECT setting FROM pg_settings WHERE name = 'segment_size' \
    AND current_setting('data_checksums') = 'on' AND current_setting('block_size') = '8192'";
/// The file on the volume with the last backup's corrupt pages. The next backup does not read an unchanged file again.
const KNOWN: &str = "corrupt-pages";
const LARGEST_KNOWN: u64 = 4 << 20;
/// Far more than the pages that a backup reads while they are written.
const MOST_SUSPECTS: usize = 10_000;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Suspect {
    path: String,
    offset: u64,
    digest: u64,
}

/// The check of one backup.
pub(super) struct PageCheck {
    pages_per_file: u32,
    suspects: Mutex<BTreeSet<Suspect>>,
}

impl PageCheck {
    pub(super) fn new(pages_per_file: u32) -> Self {
        Self { pages_per_file, suspects: Mutex::default() }
    }

    fn suspects(&self) -> MutexGuard<'_, BTreeSet<Suspect>> {
        self.suspects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks the whole pages in a chunk of a file.
    pub(super) fn inspect(&self, path: &str, start: u64, chunk: &[u8]) {
        let Some(segment) = segment_of(path) else { return };
        let (pages, _) = chunk.as_chunks::<PAGE>();
        for (page, offset) in pages.iter().zip((start..).step_by(PAGE)) {
            let block = u64::from(segment) * u64::from(self.pages_per_file) + offset / PAGE as u64;
            if u32::try_from(block).is_ok_and(|block| !is_intact(page, block)) {
                let mut suspects = self.suspects();
                if suspects.len() < MOST_SUSPECTS {
                    suspects.insert(Suspect { path: path.to_owned(), offset, digest: digest(page) });
                }
            }
        }
    }

    /// Describes the corrupt pages, if there are any. `wal` is the range of LSNs that the backup has.
    pub(super) fn conclude(&self, files: &Files, wal: &RangeInclusive<u64>) -> io::Result<Option<String>> {
        let volume = files.volume();
        let known = files.root.join(KNOWN);
        let mut suspects = std::mem::take(&mut *self.suspects());
        if let Some(json) = if_found(volume.read(&known, LARGEST_KNOWN))? {
            // A damaged list must not prevent backups.
            suspects.extend(serde_json::from_slice::<Vec<Suspect>>(&json).unwrap_or_default());
        }
        let mut corrupt = Vec::new();
        for suspect in suspects {
            if corrupt.len() < MOST_SUSPECTS && segment_of(&suspect.path).is_some() && suspect.is_corrupt(files, wal)? {
                corrupt.push(suspect);
            }
        }
        let Some(Suspect { path, offset, .. }) = corrupt.first() else {
            return volume.remove_file(&known).map(|()| None);
        };
        volume.replace(&known, &serde_json::to_vec(&corrupt)?, ORDINARY)?;
        let first = format!("block {} of {}", offset / PAGE as u64, path.escape_debug());
        Ok(Some(match corrupt.len() - 1 {
            0 => first,
            more => format!("{first} and {more} more"),
        }))
    }
}

impl Suspect {
    fn is_corrupt(&self, files: &Files, wal: &RangeInclusive<u64>) -> io::Result<bool> {
        let Some(file) = if_found(files.volume().open(&files.data_dir.join(&self.path)))? else { return Ok(false) };
        let mut page = [0; PAGE];
        match file.read_exact_at(&mut page, self.offset) {
            Ok(()) => Ok(digest(&page) == self.digest && !wal.contains(&lsn(&page))),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
            Err(error) => Err(error),
        }
    }
}

fn digest(page: &[u8; PAGE]) -> u64 {
    crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, page)
}

fn lsn(page: &[u8; PAGE]) -> u64 {
    let (words, _) = page.as_chunks::<4>();
    (u64::from(u32::from_ne_bytes(words[0])) << 32) | u64::from(u32::from_ne_bytes(words[1]))
}

/// Which of a relation's files this is, such as 2 for `base/5/16400_vm.2`.
///
/// `None` for other files, and for a free space map: a crash can tear its pages, which the server then rebuilds.
fn segment_of(path: &str) -> Option<u32> {
    if !["base/", "global/", "pg_tblspc/"].iter().any(|top| path.starts_with(top)) {
        return None;
    }
    let (_, name) = path.rsplit_once('/')?;
    let (fork, segment) = name.split_once('.').unwrap_or((name, "0"));
    fork.trim_end_matches("_vm").trim_end_matches("_init").parse::<u32>().ok()?;
    segment.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const TABLE: &str = "base/5/16400";
    const PAGES_PER_FILE: u32 = 131_072;
    /// Its LSN is 0x0101_0101_0101_0101.
    const BAD: [u8; PAGE] = [1; PAGE];

    /// A volume whose table has this content.
    fn volume(content: &[u8]) -> (tempfile::TempDir, Files) {
        let root = tempfile::tempdir().unwrap();
        let files = crate::launch::Launch::example_in(root.path()).files;
        fs::create_dir_all(files.data_dir.join("base/5")).unwrap();
        fs::write(files.data_dir.join(TABLE), content).unwrap();
        (root, files)
    }

    fn after_reading(path: &str, offset: u64, content: &[u8]) -> PageCheck {
        let check = PageCheck::new(PAGES_PER_FILE);
        check.inspect(path, offset, content);
        check
    }

    #[test]
    fn checksum_depends_on_the_block_in_the_whole_relation() {
        // From pageinspect: page_checksum(decode(repeat('01', 8192), 'hex'), 131073)
        let mut page = BAD;
        page[8..10].copy_from_slice(&1178_i16.to_ne_bytes());
        assert!(after_reading("base/5/16400.1", 8192, &page).suspects().is_empty());
        assert_eq!(after_reading(TABLE, 8192, &page).suspects().len(), 1);
    }

    #[test]
    fn new_pages_partial_pages_and_other_files_are_no_suspects() {
        assert!(after_reading(TABLE, 0, &[0; PAGE]).suspects().is_empty());
        assert!(after_reading(TABLE, 0, &BAD[..4096]).suspects().is_empty());
        for path in ["global/pg_control", "pg_xact/0000", "base/5/pg_filenode.map", "base/5/16400_fsm"] {
            assert!(after_reading(path, 0, &BAD).suspects().is_empty(), "{path}");
        }
    }

    #[test]
    fn page_that_the_server_was_writing_is_not_corrupt() {
        let rewritten = [2; PAGE];
        for (now, wal) in [(&rewritten[..], 1..=2), (&[][..], 1..=2), (&BAD[..], 1..=0x0101_0101_0101_0101)] {
            let (_root, files) = volume(now);
            assert_eq!(after_reading(TABLE, 0, &BAD).conclude(&files, &wal).unwrap(), None);
        }
    }

    #[test]
    fn corrupt_page_is_reported_until_it_changes() {
        let (_root, files) = volume(&BAD);
        let conclude = |read: &[u8]| after_reading(TABLE, 0, read).conclude(&files, &(1..=2)).unwrap();
        assert_eq!(conclude(&BAD).unwrap(), "block 0 of base/5/16400");
        assert_eq!(conclude(&[]).unwrap(), "block 0 of base/5/16400");
        fs::write(files.data_dir.join(TABLE), [0; PAGE]).unwrap();
        assert_eq!(conclude(&[]), None);
    }
}
