//! `Summary.db`, which has a sample of the keys with their offsets in the index, and then the first and the last key.

use super::index::Entries;
use super::input::{bytes, require};
use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::fs::FileExt;

const MISMATCH: &str = "Summary.db does not match Index.db";
const HEADER_BYTES: u64 = 24;
const OFFSET_BYTES: u64 = 8;
const LONGEST_KEY: u64 = u16::MAX as u64;

/// The number of samples, and their bytes.
fn read_header(mut summary: &File) -> io::Result<(u64, u64)> {
    summary.rewind()?;
    let _interval: [u8; 4] = bytes(&mut summary)?;
    let count = u64::from(u32::from_be_bytes(bytes(&mut summary)?));
    let size = u64::from_be_bytes(bytes(&mut summary)?);
    require(count > 0 && size < summary.metadata()?.len(), MISMATCH)?;
    Ok((count, size))
}

/// The SSTable's last key, with which the file ends.
pub(super) fn last_key(mut summary: &File) -> io::Result<Vec<u8>> {
    let (_, size) = read_header(summary)?;
    summary.seek(io::SeekFrom::Start(HEADER_BYTES + size))?;
    let _first = read_key(summary)?;
    let last = read_key(summary)?;
    require(summary.stream_position()? == summary.metadata()?.len(), MISMATCH)?;
    Ok(last)
}

/// Fails unless the index has each sample at its offset, and starts with the first key.
pub(super) fn check(mut summary: &File, index: &File) -> io::Result<()> {
    let (count, size) = read_header(summary)?;
    let start_of = |number: u64| {
        let mut start = [0; 4];
        summary.read_exact_at(&mut start, HEADER_BYTES + 4 * number).map(|()| u64::from(u32::from_le_bytes(start)))
    };
    let index_length = index.metadata()?.len();
    for number in 0..count {
        let start = start_of(number)?;
        let end = if number + 1 == count { size } else { start_of(number + 1)? };
        let length = end.saturating_sub(start + OFFSET_BYTES);
        require(length <= LONGEST_KEY, MISMATCH)?;
        let mut sample = vec![0; (length + OFFSET_BYTES) as usize];
        summary.read_exact_at(&mut sample, HEADER_BYTES + start)?;
        let (key, mut rest) = sample.split_at(length as usize);
        let offset = u64::from_le_bytes(bytes(&mut rest)?);
        require(offset < index_length && has_key(index, offset, key)?, MISMATCH)?;
    }

    summary.seek(io::SeekFrom::Start(HEADER_BYTES + size))?;
    require(has_key(index, 0, &read_key(summary)?)?, MISMATCH)
}

fn has_key(index: &File, offset: u64, key: &[u8]) -> io::Result<bool> {
    Ok(Entries::at(index, offset)?.read()?.is_some_and(|entry| entry.key == key))
}

fn read_key(mut summary: &File) -> io::Result<Vec<u8>> {
    let length = u32::from_be_bytes(bytes(&mut summary)?);
    require(u64::from(length) <= LONGEST_KEY, MISMATCH)?;
    let mut key = vec![0; length as usize];
    summary.read_exact(&mut key)?;
    Ok(key)
}
