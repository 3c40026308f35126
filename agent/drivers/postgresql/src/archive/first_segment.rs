//! Repairs the first segment of a timeline after a power cut.
//!
//! A standby fetches the segment with the fork again, from its start, under the new timeline's name. A power cut before the flush
//! can keep the blocks after the fork and lose earlier ones. Recovery reads only that copy, although the parent's file is whole.

use super::error::WalError;
use super::wal::Wal;
use election::Lsn;
use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;

/// The bytes that are compared at once.
const CHUNK: usize = 256 << 10;

impl Wal<'_> {
    /// Durably gives this timeline's first segment the parent's bytes before `fork`. No server may be running.
    ///
    /// It changes nothing unless the parent has valid records from `redo` up to the fork.
    pub(crate) fn repair_first_segment(&self, parent: &Wal<'_>, redo: Lsn, fork: Lsn) -> Result<(), WalError> {
        let mut is_parent_verified = false;
        for at in (self.size.start(fork.0)..fork.0).step_by(CHUNK) {
            let length = CHUNK.min((fork.0 - at) as usize);
            let mut original = vec![0; length];
            match parent.read(at, &mut original) {
                Err(WalError::Missing(_)) => return Ok(()),
                result => result?,
            }
            let mut copy = vec![0; length];
            self.read(at, &mut copy)?;
            if copy == original {
                continue;
            }
            if !is_parent_verified && (redo > fork || parent.end_from(redo)? < fork) {
                return Ok(());
            }
            is_parent_verified = true;
            self.overwrite(at, &original)?;
        }
        Ok(())
    }

    fn overwrite(&self, at: u64, bytes: &[u8]) -> Result<(), WalError> {
        let (path, _) = self.open_segment(at)?;
        let offset = at % self.size.0;
        tracing::info!(file = %path.display(), offset, "repairing WAL from the previous timeline's segment");
        let file = OpenOptions::new().write(true).open(&path).map_err(WalError::io("open", &path))?;
        file.write_all_at(bytes, offset).map_err(WalError::io("write", &path))?;
        file.sync_data().map_err(WalError::io("sync", &path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::testing::{START, Server};
    use driver_core::volume::Volume;
    use election::Term;

    #[test]
    fn hole_in_either_copy_leaves_the_new_timeline_whole() {
        for damaged in ["000000030000000000000001", "000000010000000000000001"] {
            let mut server = Server::new();
            server.write(20_000);
            server.commit(1);
            let fork = server.end();
            server.promote(3);
            server.commit(2);
            let file = OpenOptions::new().write(true).open(server.path().join(damaged)).unwrap();
            file.write_all_at(&[0; 4096], 4096).unwrap();

            let parent = Wal::open(Volume::new(server.path()), server.path(), Term(1)).unwrap();
            server.wal().repair_first_segment(&parent, Lsn(START), fork).unwrap();
            assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), server.end(), "{damaged}");
        }
    }
}
