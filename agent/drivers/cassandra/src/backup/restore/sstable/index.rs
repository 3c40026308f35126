//! `Index.db`, which has each partition's key, its position in the data, and the index of its rows.

use super::input::{bytes, require, short_bytes, skip};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek};

const MISMATCH: &str = "Index.db does not match Data.db";

pub(super) struct Entry {
    pub(super) key: Vec<u8>,
    position: u64,
}

pub(super) struct Entries<'a>(BufReader<&'a File>);

impl<'a> Entries<'a> {
    /// The entries from this offset in the index on.
    pub(super) fn at(mut index: &'a File, offset: u64) -> io::Result<Self> {
        index.seek(io::SeekFrom::Start(offset))?;
        Ok(Self(BufReader::new(index)))
    }

    pub(super) fn read(&mut self) -> io::Result<Option<Entry>> {
        let input = &mut self.0;
        if input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let key = short_bytes(input)?;
        let position = varint(input)?;
        let length = varint(input)?;
        if length > 0 {
            let mut row_index = input.by_ref().take(length);
            // It starts with the length of the partition's header. Whole entries, which a wrong length would skip, do not.
            require(varint(&mut row_index)? > key.len() as u64, MISMATCH)?;
            let rest = row_index.limit();
            skip(&mut row_index, rest)?;
        }
        Ok(Some(Entry { key, position }))
    }
}

/// Fails unless the uncompressed data has each entry's key at its position, and can be read to its end.
pub(super) fn check(index: &File, mut data: impl BufRead) -> io::Result<()> {
    let mut entries = Entries::at(index, 0)?;
    let mut offset = 0;
    while let Some(Entry { key, position }) = entries.read()? {
        require(if offset == 0 { position == 0 } else { position > offset }, MISMATCH)?;
        skip(&mut data, position - offset)?;
        require(short_bytes(&mut data)? == key, MISMATCH)?;
        offset = position + 2 + key.len() as u64;
    }
    require(offset > 0, MISMATCH)?;
    io::copy(&mut data, &mut io::sink()).map(drop)
}

/// Fails unless this is the last key. The data does not show where a partition ends, so only this finds lost entries.
pub(super) fn check_end(index: &File, key: &[u8]) -> io::Result<()> {
    let mut entries = Entries::at(index, 0)?;
    let mut last = None;
    while let Some(entry) = entries.read()? {
        last = Some(entry.key);
    }
    require(last.as_deref() == Some(key), "Index.db does not end with the last key of Summary.db")
}

/// The leading ones of a number's first byte count its further bytes.
fn varint(input: &mut impl Read) -> io::Result<u64> {
    let [first] = bytes(input)?;
    let mut number = u64::from(first) & (0xff >> first.leading_ones());
    for _ in 0..first.leading_ones() {
        let [next] = bytes(input)?;
        number = (number << 8) | u64::from(next);
    }
    Ok(number)
}
