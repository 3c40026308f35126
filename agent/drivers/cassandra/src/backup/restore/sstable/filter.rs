//! `Filter.db`, the Bloom filter. A read by key skips an SSTable whose filter lacks one of that key's bits.

use super::index::Entries;
use super::input::{bytes, require};
use super::murmur;
use std::fs::File;
use std::io::{self, Read};

const MISMATCH: &str = "Filter.db does not match Index.db";
const HEADER_BYTES: u64 = 8;
/// More hash functions than Cassandra ever chooses.
const MOST_HASHES: u32 = 32;
/// A larger filter is checked in parts, each with another pass over the index.
const PART_BYTES: u64 = 16 << 20;

pub(super) fn check(mut filter: &File, index: &File) -> io::Result<()> {
    let file_length = filter.metadata()?.len();
    // A table with `bloom_filter_fp_chance = 1` has no filter.
    if file_length == 0 {
        return Ok(());
    }
    let hashes = u32::from_be_bytes(bytes(&mut filter)?);
    let length = 8 * u64::from(u32::from_be_bytes(bytes(&mut filter)?));
    require(hashes <= MOST_HASHES && HEADER_BYTES + length <= file_length, MISMATCH)?;
    for start in (0..length).step_by(PART_BYTES as usize) {
        let mut part = vec![0; PART_BYTES.min(length - start) as usize];
        filter.read_exact(&mut part)?;
        let mut entries = Entries::at(index, 0)?;
        while let Some(entry) = entries.read()? {
            let [step, mut hash] = murmur::hash(&entry.key);
            for _ in 0..hashes {
                let bit = hash.unsigned_abs() % (8 * length);
                let byte = (bit / 8).checked_sub(start).and_then(|at| part.get(at as usize));
                require(byte.is_none_or(|byte| byte & (1 << (bit % 8)) != 0), MISMATCH)?;
                hash = hash.wrapping_add(step);
            }
        }
    }
    Ok(())
}
