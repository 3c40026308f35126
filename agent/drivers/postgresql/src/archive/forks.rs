//! Makes a standby's old timelines end where its primary has left them.
//!
//! Until the standby has the next timeline's copy of a segment, recovery reads the old one, also past the fork. If it goes on
//! there, it acknowledges WAL of the new timeline that it never received. It goes on with
//!
//! - whole records that a power cut has left after a hole, once streaming has filled the hole, or
//! - stale bytes at the end of a recycled segment, which pass for a record that continues in the next one.

use super::error::WalError;
use super::records::RECORD_HEADER;
use super::wal::Wal;
use crate::access::PRIVATE;
use election::{History, Lsn, Position};
use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// As a record's length, or as the start of a page's header, this ends the WAL.
const END: [u8; 8] = [0; 8];

impl Wal<'_> {
    /// Durably ends the WAL at each fork after `sealed`, which must be in this history. No WAL receiver may be running.
    pub(crate) fn end_at_forks(&self, history: &History, sealed: Position) -> Result<(), WalError> {
        let mut begin = Lsn(0);
        for fork in &history.forks {
            if *fork > sealed {
                let path = self.directory.join(self.size.name(fork.timeline.0, fork.lsn.0));
                self.end_at(&path, begin, fork.lsn).map_err(WalError::io("write", &path))?;
            }
            begin = fork.lsn;
        }
        Ok(())
    }

    /// `path` is the fork's segment, on a timeline that starts at `begin`.
    fn end_at(&self, path: &Path, begin: Lsn, fork: Lsn) -> io::Result<()> {
        let offset = fork.0 % self.size.0;
        if self.volume.exists(path)? {
            let file = OpenOptions::new().write(true).open(path)?;
            file.write_all_at(&END, offset)?;
            return file.sync_data();
        }
        // A restartpoint may yet recycle a segment to this name. The server rejects a stale header only if it is whole.
        let splits_header = self.size.0 - offset < RECORD_HEADER as u64;
        // A timeline's first segment is never a recycled one, and an empty file would hide its ancestor's.
        let is_first = begin.0 >= self.size.start(fork.0);
        if splits_header && !is_first { self.create_empty(path) } else { Ok(()) }
    }

    fn create_empty(&self, path: &Path) -> io::Result<()> {
        let new = path.with_extension("new");
        let file = self.volume.create(&new, PRIVATE)?;
        file.set_len(self.size.0)?;
        file.sync_all()?;
        self.volume.rename(&new, path)?;
        self.volume.sync_directory(&self.directory)
    }
}

#[cfg(test)]
mod tests {
    use crate::archive::testing::{SEGMENT, START, Server};
    use election::{History, Lsn, Position, Term};
    use std::fs;

    fn at(timeline: u32, lsn: u64) -> Position {
        Position { timeline: Term(timeline), lsn: Lsn(lsn) }
    }

    fn history(forks: &[Position]) -> History {
        History { timeline: Term(9), forks: forks.to_vec() }
    }

    #[test]
    fn wal_ends_only_at_a_fork_after_the_seal() {
        let mut server = Server::new();
        server.commit(1);
        let sealed = at(1, server.end().0);
        server.commit(2);
        let fork = at(1, server.end().0);
        server.commit(3);

        server.wal().end_at_forks(&history(&[sealed]), sealed).unwrap();
        server.wal().end_at_forks(&history(&[fork]), at(9, START)).unwrap();
        assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), server.end());
        server.wal().end_at_forks(&history(&[fork]), sealed).unwrap();
        assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), fork.lsn);
    }

    #[test]
    fn fork_at_a_segment_end_is_followed_by_no_stale_bytes() {
        let mut server = Server::new();
        server.commit(1);
        let sealed = at(1, server.end().0);
        let forks = [at(1, 2 * SEGMENT - 16), at(2, 2 * SEGMENT - 8), at(3, 5 * SEGMENT - 16), at(4, 7 * SEGMENT - 24)];
        server.wal().end_at_forks(&history(&forks), sealed).unwrap();

        let read = |name: &str| fs::read(server.path().join(name)).unwrap();
        assert_eq!(read("000000010000000000000001")[SEGMENT as usize - 16..][..8], [0; 8]);
        assert!(read("000000030000000000000004") == vec![0; SEGMENT as usize]);
        assert_eq!(fs::read_dir(server.path()).unwrap().count(), 2);
    }
}
