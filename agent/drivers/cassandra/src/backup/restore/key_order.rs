//! Checks that an SSTable's `Index.db` lists its keys in the order of their tokens.
//!
//! That file has no checksum, and Cassandra imports it with a changed key. Scans then return wrong rows, which a repair
//! copies to the other replicas. A changed key has an unrelated token, so it almost always breaks the order.

use driver_core::backup::{Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

/// The SSTable versions whose index is known to have this layout.
const VERSIONS: [&str; 3] = ["na-", "nb-", "oa-"];
/// `Statistics.db` names the partitioner within this many bytes.
const HEAD_BYTES: u64 = 128;

/// Whether this file is an index with keys out of order. Other formats and partitioners are not checked.
pub(super) async fn is_broken(volume: Volume<'_>, path: &Path) -> Result<bool> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let Some(sstable) = name.strip_suffix("-big-Index.db") else { return Ok(false) };
    if !VERSIONS.iter().any(|version| sstable.starts_with(version)) {
        return Ok(false);
    }
    let statistics = path.with_file_name(format!("{sstable}-big-Statistics.db"));
    let mut head = Vec::new();
    let read = volume.open(&statistics).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
    // Cassandra itself rejects an SSTable without that file.
    if read.is_err() || !String::from_utf8_lossy(&head).contains("Murmur3Partitioner") {
        return Ok(false);
    }
    let index = BufReader::new(volume.open(path).map_err(io_failure("read", path))?);
    match tokio::task::spawn_blocking(move || is_ordered(index)).await.map_err(Failure::transient)? {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(true),
        ordered => Ok(!ordered.map_err(io_failure("read", path))?),
    }
}

/// An entry has a key, its position in `Data.db`, and the index of the partition's rows.
fn is_ordered(mut index: impl BufRead) -> io::Result<bool> {
    let mut key = Vec::new();
    let mut previous = None;
    while !index.fill_buf()?.is_empty() {
        let length = u16::from_be_bytes([byte(&mut index)?, byte(&mut index)?]);
        key.resize(length.into(), 0);
        index.read_exact(&mut key)?;
        let token = token(&key);
        let position = number(&mut index)?;
        if previous.is_some_and(|(last_token, last_position)| token < last_token || position <= last_position) {
            return Ok(false);
        }
        previous = Some((token, position));
        let row_index = number(&mut index)?;
        if row_index > 0 && io::copy(&mut index.by_ref().take(row_index), &mut io::sink())? < row_index {
            return Ok(false);
        }
    }
    Ok(true)
}

fn byte(input: &mut impl Read) -> io::Result<u8> {
    let mut byte = [0];
    input.read_exact(&mut byte)?;
    Ok(byte[0])
}

/// The leading ones of a number's first byte count its further bytes.
fn number(input: &mut impl Read) -> io::Result<u64> {
    let first = byte(input)?;
    let mut number = u64::from(first) & (0xff >> first.leading_ones());
    for _ in 0..first.leading_ones() {
        number = (number << 8) | u64::from(byte(input)?);
    }
    Ok(number)
}

/// Cassandra's variant of the 128-bit Murmur3 hash, in which the bytes after the last whole block are signed.
fn token(key: &[u8]) -> i64 {
    const C1: u64 = 0x87c3_7b91_1142_53d5;
    const C2: u64 = 0x4cf5_ad43_2745_937f;
    let mix_low = |word: u64| word.wrapping_mul(C1).rotate_left(31).wrapping_mul(C2);
    let mix_high = |word: u64| word.wrapping_mul(C2).rotate_left(33).wrapping_mul(C1);
    let mut low = 0_u64;
    let mut high = 0_u64;
    let (blocks, tail) = key.as_chunks::<16>();
    for block in blocks {
        let (words, _) = block.as_chunks::<8>();
        low ^= mix_low(u64::from_le_bytes(words[0]));
        low = low.rotate_left(27).wrapping_add(high).wrapping_mul(5).wrapping_add(0x52dc_e729);
        high ^= mix_high(u64::from_le_bytes(words[1]));
        high = high.rotate_left(31).wrapping_add(low).wrapping_mul(5).wrapping_add(0x3849_5ab5);
    }
    let mut words = [0_u64; 2];
    for (at, byte) in tail.iter().enumerate() {
        words[at / 8] ^= i64::from(byte.cast_signed()).cast_unsigned() << (at % 8 * 8);
    }
    low ^= mix_low(words[0]) ^ key.len() as u64;
    high ^= mix_high(words[1]) ^ key.len() as u64;
    low = low.wrapping_add(high);
    high = high.wrapping_add(low);
    match avalanche(low).wrapping_add(avalanche(high)).cast_signed() {
        i64::MIN => i64::MAX,
        token => token,
    }
}

fn avalanche(mut word: u64) -> u64 {
    for factor in [0xff51_afd7_ed55_8ccd, 0xc4ce_b9fe_1a85_ec53] {
        word = (word ^ (word >> 33)).wrapping_mul(factor);
    }
    word ^ (word >> 33)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_equal_those_of_the_python_driver() {
        for (length, expected) in [
            (1, 8_767_593_904_841_234_184),
            (9, -4_572_749_116_631_959_270),
            (16, 718_616_588_775_281_580),
            (47, -6_889_201_393_076_271_990),
        ] {
            assert_eq!(token(&Vec::from_iter(200..200 + length)), expected);
        }
    }

    #[test]
    fn changed_key_breaks_the_order() {
        // The integers 5, 1 and 3 have rising tokens. The first entry has a row index, and the second a long position.
        let index = |first: u8| [0, 4, 0, 0, 0, first, 0, 2, 9, 9, 0, 4, 0, 0, 0, 1, 0x81, 0, 0];
        assert!(is_ordered(index(5).as_slice()).expect("whole entries"));
        assert!(!is_ordered(index(3).as_slice()).expect("whole entries"));
    }
}
