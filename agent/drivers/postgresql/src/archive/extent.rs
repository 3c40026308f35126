//! How far the valid WAL in a directory goes. The supervisor needs this when it cannot query a server.

use super::error::WalError;
use super::records::{Record, Records};
use super::wal::Wal;
use election::Lsn;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;

const NO_LIMIT: u64 = 1 << 63;
/// The bytes that are compared with zeros at once.
const CHUNK: u64 = 256 << 10;

impl Wal<'_> {
    /// Whether a whole record begins at `start`, and ends by `limit` if there is one.
    ///
    /// Without a limit, it may find a stale record in a recycled segment.
    pub(crate) fn has_record(&self, start: Lsn, limit: Option<Lsn>) -> Result<bool, WalError> {
        let mut records = Records::new(self, start.0, limit.map_or(NO_LIMIT, |limit| limit.0));
        Ok(next_valid(&mut records)?.is_some())
    }

    /// Where recovery would stop if it began with the record at `start`. Nothing may be writing WAL.
    pub(crate) fn end_from(&self, start: Lsn) -> Result<Lsn, WalError> {
        let mut records = Records::new(self, start.0, NO_LIMIT);
        let mut end = start;
        while let Some(record) = next_valid(&mut records)? {
            end = Lsn(record.next);
        }
        Ok(end)
    }

    /// Whether an incomplete record begins at `start`, and fills the rest of its segment.
    pub(crate) fn is_torn_across_segments(&self, start: Lsn) -> Result<bool, WalError> {
        match Records::new(self, start.0, self.size.start(start.0) + self.size.0).read() {
            Ok(None) => Ok(!self.has_record(start, None)?),
            Ok(Some(_)) | Err(WalError::Invalid { .. } | WalError::Missing(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Durably overwrites such a record with zeros, up to the segment's end. No server may be running.
    pub(crate) fn erase_torn_record(&self, start: Lsn) -> Result<(), WalError> {
        if !self.is_torn_across_segments(start)? {
            return Ok(());
        }
        let (path, _) = self.open_segment(start.0)?;
        let offset = start.0 % self.size.0;
        let erase = || -> io::Result<()> {
            let mut file = OpenOptions::new().write(true).open(&path)?;
            file.seek(SeekFrom::Start(offset))?;
            io::copy(&mut io::repeat(0).take(self.size.0 - offset), &mut file)?;
            file.sync_all()
        };
        erase().map_err(WalError::io("write", &path))
    }

    /// Durably overwrites all that follows `end` with zeros, unless a whole record begins there.
    ///
    /// The server must not have streamed since it started. It would not request again what it remembers as received.
    pub(crate) fn erase_after(&self, end: Lsn) -> Result<(), WalError> {
        if self.has_record(end, None)? {
            return Ok(());
        }
        let mut at = end.0;
        loop {
            let path = match self.open_segment(at) {
                Ok((path, _)) => path,
                Err(WalError::Missing(_)) => return Ok(()),
                Err(error) => return Err(error),
            };
            let file = OpenOptions::new().read(true).write(true).open(&path);
            file.and_then(|file| erase_from(&file, at % self.size.0)).map_err(WalError::io("write", &path))?;
            at = self.size.start(at) + self.size.0;
        }
    }
}

/// Writes only where the file has other bytes than zeros, which is rare.
pub(super) fn erase_from(file: &File, mut offset: u64) -> io::Result<()> {
    let size = file.metadata()?.len();
    let zeros = vec![0_u8; CHUNK as usize];
    let mut found = zeros.clone();
    while offset < size {
        let length = CHUNK.min(size - offset) as usize;
        file.read_exact_at(&mut found[..length], offset)?;
        if found[..length] != zeros[..length] {
            file.write_all_at(&zeros[..length], offset)?;
        }
        offset += CHUNK;
    }
    file.sync_data()
}

/// A file that cannot be read is an error, and never the end.
fn next_valid(records: &mut Records<'_>) -> Result<Option<Record>, WalError> {
    let result = records.read();
    if matches!(result, Err(WalError::Invalid { .. } | WalError::Missing(_))) { Ok(None) } else { result }
}

#[cfg(test)]
mod tests {
    use crate::archive::testing::{SEGMENT, START, Server};
    use election::Lsn;

    #[test]
    fn end_is_after_the_last_record_of_the_newest_timeline() {
        let mut server = Server::new();
        server.commit(1);
        let fork = server.end();
        server.promote(3);
        assert!(!server.wal().has_record(fork, None).unwrap());
        server.write(20_000);
        server.commit(2);
        assert!(server.wal().has_record(fork, None).unwrap());
        assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), server.end());
    }

    #[test]
    fn only_a_record_torn_across_segments_is_erased() {
        let mut server = Server::new();
        server.commit(1);
        let sealed = server.end();
        assert!(!server.wal().is_torn_across_segments(sealed).unwrap());
        server.write(SEGMENT as usize);
        server.commit(2);
        server.wal().erase_torn_record(sealed).unwrap();
        assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), server.end());

        std::fs::remove_file(server.path().join("000000010000000000000002")).unwrap();
        assert!(server.wal().is_torn_across_segments(sealed).unwrap());
        server.wal().erase_torn_record(sealed).unwrap();
        assert!(!server.wal().is_torn_across_segments(sealed).unwrap());
        assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), sealed);
    }

    #[test]
    fn all_after_a_hole_is_erased() {
        let mut server = Server::new();
        server.commit(1);
        let sealed = server.end();
        server.write(SEGMENT as usize);
        server.commit(2);
        server.wal().erase_after(sealed).unwrap();
        assert_eq!(server.wal().end_from(Lsn(START)).unwrap(), server.end());

        let first = server.path().join("000000010000000000000001");
        let offset = (sealed.0 % SEGMENT) as usize;
        let mut bytes = std::fs::read(&first).unwrap();
        bytes[offset..offset + 8].fill(0);
        std::fs::write(&first, &bytes).unwrap();
        server.wal().erase_after(sealed).unwrap();
        bytes[offset..].fill(0);
        assert!(std::fs::read(&first).unwrap() == bytes);
        assert!(std::fs::read(server.path().join("000000010000000000000002")).unwrap().iter().all(|byte| *byte == 0));
    }

    #[test]
    fn record_that_is_not_fully_received_does_not_count() {
        let mut server = Server::new();
        server.commit(1);
        let replayed = server.end();
        server.commit(2);
        assert!(server.wal().has_record(replayed, Some(server.end())).unwrap());
        assert!(!server.wal().has_record(replayed, Some(Lsn(server.end().0 - 8))).unwrap());
    }
}
