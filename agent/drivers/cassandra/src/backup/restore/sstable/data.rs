//! Decompresses `Data.db`, whose chunks `CompressionInfo.db` lists.

use super::input::{bytes, require, short_bytes};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};

const MISMATCH: &str = "CompressionInfo.db does not match Data.db";
/// Larger chunks are not checked, to bound the pilot's memory. The default is 16 KiB.
const LARGEST_CHUNK: u32 = 4 << 20;
const BUFFER_BYTES: usize = 256 << 10;
const CHECKSUM_BYTES: u64 = 4;

enum Compressor {
    Lz4,
    Zstd(zstd::bulk::Decompressor<'static>),
    Noop,
}

struct Chunks {
    data: BufReader<File>,
    data_length: u64,
    /// The offset of the next chunk.
    offset: u64,
    /// The offsets of the chunks after it.
    offsets: BufReader<File>,
    chunks_left: u32,
    bytes_left: u64,
    compressor: Compressor,
    chunk_length: u32,
    /// A chunk of at least this length is stored without compression.
    raw_from: u32,
    current: Cursor<Vec<u8>>,
}

/// The uncompressed data. `None` if it has another compressor.
pub(super) fn content(data: File, compression: Option<File>) -> io::Result<Option<Box<dyn BufRead>>> {
    let data_length = data.metadata()?.len();
    let data = BufReader::with_capacity(BUFFER_BYTES, data);
    let Some(mut info) = compression.map(BufReader::new) else { return Ok(Some(Box::new(data))) };
    let compressor = match short_bytes(&mut info)?.as_slice() {
        b"LZ4Compressor" => Compressor::Lz4,
        b"ZstdCompressor" => Compressor::Zstd(zstd::bulk::Decompressor::new()?),
        b"NoopCompressor" => Compressor::Noop,
        _ => return Ok(None),
    };
    for _ in 0..u32::from_be_bytes(bytes(&mut info)?) {
        let _option = short_bytes(&mut info)?;
        let _value = short_bytes(&mut info)?;
    }
    let chunk_length = u32::from_be_bytes(bytes(&mut info)?);
    let raw_from = u32::from_be_bytes(bytes(&mut info)?);
    let bytes_left = u64::from_be_bytes(bytes(&mut info)?);
    let chunks_left = u32::from_be_bytes(bytes(&mut info)?);
    let offset = u64::from_be_bytes(bytes(&mut info)?);
    require(chunk_length.is_power_of_two() && offset == 0, MISMATCH)?;
    if chunk_length > LARGEST_CHUNK {
        return Ok(None);
    }
    let chunks = Chunks {
        data,
        data_length,
        offset,
        offsets: info,
        chunks_left,
        bytes_left,
        compressor,
        chunk_length,
        raw_from,
        current: Cursor::default(),
    };
    Ok(Some(Box::new(BufReader::with_capacity(BUFFER_BYTES, chunks))))
}

impl Chunks {
    /// The next chunk as it is stored, if it has the right checksum.
    fn read_stored(&mut self) -> io::Result<Vec<u8>> {
        require(self.chunks_left > 0, MISMATCH)?;
        self.chunks_left -= 1;
        let end = if self.chunks_left == 0 { self.data_length } else { u64::from_be_bytes(bytes(&mut self.offsets)?) };
        let length = end.saturating_sub(self.offset + CHECKSUM_BYTES);
        require(length > 0 && length <= 2 * u64::from(LARGEST_CHUNK), MISMATCH)?;
        self.offset = end;
        let mut stored = vec![0; length as usize];
        self.data.read_exact(&mut stored)?;
        require(crc32fast::hash(&stored) == u32::from_be_bytes(bytes(&mut self.data)?), MISMATCH)?;
        Ok(stored)
    }

    fn read_chunk(&mut self) -> io::Result<Vec<u8>> {
        let mut stored = self.read_stored()?;
        let length = self.bytes_left.min(self.chunk_length.into()) as usize;
        self.bytes_left -= length as u64;
        let chunk = match &mut self.compressor {
            _ if stored.len() >= self.raw_from as usize => {
                // The last one is padded.
                stored.truncate(length);
                stored
            }
            Compressor::Noop => stored,
            Compressor::Zstd(decompressor) => decompressor.decompress(&stored, length).unwrap_or_default(),
            // The block follows its uncompressed length.
            Compressor::Lz4 => {
                lz4_flex::block::decompress(stored.get(4..).unwrap_or_default(), length).unwrap_or_default()
            }
        };
        require(chunk.len() == length, MISMATCH)?;
        Ok(chunk)
    }
}

impl Read for Chunks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.current.fill_buf()?.is_empty() && self.bytes_left > 0 {
            self.current = Cursor::new(self.read_chunk()?);
        }
        self.current.read(buffer)
    }
}
