//! Compares an SSTable's `Data.db` with its `Digest.crc32`, which holds the CRC-32 of the whole file in decimal.

use crc32fast::Hasher;
use driver_core::backup::format::File;
use driver_core::backup::{FileCheck, Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// More bytes than a valid digest has.
const DIGEST_BYTES: u64 = 16;
const BUFFER_BYTES: usize = 256 << 10;

/// The path of the digest, if this is that of a data file.
pub(super) fn digest_path(data: &str) -> Option<String> {
    data.strip_suffix("-Data.db").map(|sstable| format!("{sstable}-Digest.crc32"))
}

fn read_digest(volume: Volume<'_>, path: &Path) -> Result<String> {
    let mut text = Vec::new();
    let read = volume.open(path).and_then(|file| file.take(DIGEST_BYTES).read_to_end(&mut text));
    read.map_err(io_failure("read", path))?;
    Ok(String::from_utf8_lossy(&text).trim().to_owned())
}

/// Whether a data file on the volume matches its digest.
pub(super) async fn is_intact(volume: Volume<'_>, data: &Path, digest: &Path) -> Result<bool> {
    let expected = read_digest(volume, digest)?;
    let file = volume.open(data).map_err(io_failure("read", data))?;
    let found = tokio::task::spawn_blocking(move || checksum(file)).await.map_err(Failure::transient)?;
    Ok(found.map_err(io_failure("read", data))?.to_string() == expected)
}

fn checksum(mut file: impl Read) -> io::Result<u32> {
    let mut hasher = Hasher::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hasher.finalize()),
            length => hasher.update(&buffer[..length]),
        }
    }
}

/// The check of one upload, by the paths of the data files.
pub(super) struct Digests(BTreeMap<String, DataFile>);

struct DataFile {
    expected: String,
    sum: Mutex<Sum>,
}

/// The checksum of a file whose chunks arrive in any order.
#[derive(Default)]
struct Sum {
    /// Covers the first `length` bytes.
    hasher: Hasher,
    length: u64,
    /// The length and the checksum of each chunk that came early, by its offset.
    early: BTreeMap<u64, (u64, Hasher)>,
}

impl Sum {
    fn add(&mut self, offset: u64, length: u64, hasher: Hasher) {
        self.early.insert(offset, (length, hasher));
        while let Some((length, hasher)) = self.early.remove(&self.length) {
            self.hasher.combine(&hasher);
            self.length += length;
        }
        if self.early.is_empty() {
            // An emptied map keeps a node, and a member can have many thousand SSTables.
            self.early = BTreeMap::new();
        }
    }
}

impl Digests {
    /// Reads the digests of a snapshot. `files` maps paths in the backup to local files.
    pub(super) fn read(volume: Volume<'_>, files: &BTreeMap<String, PathBuf>) -> Result<Self> {
        let mut digests = BTreeMap::new();
        for path in files.keys() {
            let Some(digest) = digest_path(path).and_then(|digest| files.get(&digest)) else { continue };
            // The upload reports a snapshot that is gone, with its remedy.
            if volume.metadata(digest).is_ok() {
                digests
                    .insert(path.clone(), DataFile { expected: read_digest(volume, digest)?, sum: Mutex::default() });
            }
        }
        Ok(Self(digests))
    }
}

impl FileCheck for Digests {
    fn expected(&self, path: &str) -> Option<&str> {
        Some(&self.0.get(path)?.expected)
    }

    fn inspect(&self, path: &str, offset: u64, chunk: &[u8]) {
        let Some(data) = self.0.get(path) else { return };
        let mut hasher = Hasher::new();
        hasher.update(chunk);
        data.sum.lock().unwrap_or_else(PoisonError::into_inner).add(offset, chunk.len() as u64, hasher);
    }

    fn is_corrupt(&self, file: &File) -> bool {
        let Some(data) = self.0.get(&file.path) else { return false };
        let sum = data.sum.lock().unwrap_or_else(PoisonError::into_inner);
        sum.length == file.size && sum.hasher.clone().finalize().to_string() != data.expected
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks these chunks against the digest of `123456789`.
    fn is_corrupt(size: u64, chunks: &[(u64, &str)]) -> bool {
        let data = DataFile { expected: "3421780262".to_owned(), sum: Mutex::default() };
        let digests = Digests([("a".to_owned(), data)].into());
        for (offset, chunk) in chunks {
            digests.inspect("a", *offset, chunk.as_bytes());
        }
        digests.is_corrupt(&File { path: "a".to_owned(), size, ..File::default() })
    }

    #[test]
    fn chunks_are_checked_in_any_order() {
        assert!(!is_corrupt(9, &[(8, "9"), (0, "1234"), (4, "5678")]));
        assert!(is_corrupt(9, &[(8, "9"), (0, "1234"), (4, "5679")]));
    }

    #[test]
    fn emptied_file_is_corrupt_and_reused_file_is_not() {
        assert!(is_corrupt(0, &[]));
        assert!(!is_corrupt(9, &[]));
    }
}
