//! The stored form of log entries. Released segments must stay readable: another form needs other names.
//!
//! A segment's name has seven numbers of 16 hexadecimal digits, and then the key ID or `plain`, all joined by `-`. The numbers are
//! the position, term and time of its first entry, the same of its last, and its size before compression.
//!
//! Its content is one Zstandard frame, encrypted like a chunk. In the frame, each entry follows its position, term, time and
//! length, as big-endian numbers of eight bytes. If the length's highest bit is set, the entry goes on in pieces, and
//! their total size and the number of their upload come before its content.

use super::entry::Upload;
use super::{Entry, Point};
use crate::backup::format::DAMAGED;
use crate::backup::store::Listed;
use crate::backup::{Repository, Result};
use protocol::backup::Failure;
use std::io::{self, Read, Write};

/// The bytes before each entry.
const HEADER: usize = 32;
/// The further bytes before an entry that has pieces.
const PIECES_HEADER: usize = 16;
/// The bit in the length of such an entry.
const HAS_PIECES: u64 = 1 << 63;
/// The largest segment before compression, in bytes. Compressed, it must still fit the store's limit.
const LARGEST: u64 = 60 << 20;
/// Stands for the key ID of a segment that is not encrypted.
const PLAIN: &str = "plain";

/// The log of one history in a destination.
#[derive(Clone, Copy)]
pub(super) struct Log<'a> {
    pub(super) repository: &'a Repository,
    pub(super) home: &'a str,
    pub(super) history: &'a str,
}

/// What the path of a segment says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Segment {
    /// The position at which its folder starts.
    pub(super) folder: u64,
    pub(super) first: Point,
    pub(super) last: Point,
    /// Its size before compression.
    pub(super) bytes: u64,
    pub(super) key_id: Option<String>,
}

impl Segment {
    pub(super) fn parse(folder: u64, name: &str) -> Option<Self> {
        let (numbers, key_id) = name.rsplit_once('-')?;
        let mut numbers = numbers.split('-');
        let mut number = || parse_number(numbers.next()?);
        let first = Point::new(number()?, number()?, number()?);
        let last = Point::new(number()?, number()?, number()?);
        let bytes = number()?;
        let is_key_id = key_id.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if numbers.next().is_some() || !is_key_id || bytes > LARGEST || first.position > last.position {
            return None;
        }
        Some(Self { folder, first, last, bytes, key_id: (key_id != PLAIN).then(|| key_id.to_owned()) })
    }

    /// The most bytes that reading it takes, for its object and its entries.
    pub(super) fn memory(&self) -> usize {
        2 * self.bytes as usize
    }

    fn name(&self) -> String {
        let Self { first, last, bytes, .. } = *self;
        let numbers = [first.position, first.term, first.time, last.position, last.term, last.time, bytes];
        let numbers = numbers.map(|number| format!("{number:016x}")).join("-");
        format!("{numbers}-{}", self.key_id.as_deref().unwrap_or(PLAIN))
    }
}

pub(super) fn parse_number(digits: &str) -> Option<u64> {
    let is_number = digits.len() == 16 && digits.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    if !is_number {
        return None;
    }
    u64::from_str_radix(digits, 16).ok()
}

/// The bytes that an entry takes in a segment before compression.
pub(super) fn stored_size(entry: &Entry) -> usize {
    let header = if entry.upload.is_some() { HEADER + PIECES_HEADER } else { HEADER };
    header + entry.content.len()
}

pub(super) fn histories_folder(home: &str) -> String {
    format!("{home}/log/segments")
}

impl Log<'_> {
    /// The folders in the order of the log. Each holds few enough segments for one listing.
    pub(super) async fn folders(self) -> Result<Vec<u64>> {
        let parent = format!("{}/{}", histories_folder(self.home), self.history);
        let names = self.repository.store.folders(&parent).await?;
        let mut folders: Vec<u64> = names.iter().filter_map(|name| parse_number(name)).collect();
        folders.sort_unstable();
        Ok(folders)
    }

    pub(super) fn folder_key(self, folder: u64) -> String {
        format!("{}/{}/{folder:016x}", histories_folder(self.home), self.history)
    }

    pub(super) fn key(self, segment: &Segment) -> String {
        format!("{}/{}", self.folder_key(segment.folder), segment.name())
    }

    /// The segments in a folder, except those that were found corrupt or that a lifecycle rule has archived.
    pub(super) async fn segments(self, folder: u64) -> Result<Vec<Segment>> {
        let mut segments = Vec::new();
        let mut unreadable = Vec::new();
        let visit = |object: Listed<'_>| {
            match object.name.strip_suffix(DAMAGED) {
                Some(name) => unreadable.extend(Segment::parse(folder, name)),
                None if object.is_archived => {}
                None => segments.extend(Segment::parse(folder, object.name)),
            }
            Ok(())
        };
        self.repository.store.list_with_tiers(&self.folder_key(folder), visit).await?;
        segments.retain(|segment| !unreadable.contains(segment));
        Ok(segments)
    }

    /// Stores these entries as one segment, unless it exists.
    pub(super) async fn write(self, folder: u64, entries: &[Entry]) -> Result<Segment> {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return Err(Failure::permanent("a segment of the log needs an entry"));
        };
        let bytes = entries.iter().map(stored_size).sum::<usize>() as u64;
        if bytes > LARGEST {
            return Err(Failure::permanent(format!(
                "the log entries at position {} have {bytes} bytes, more than the limit of {LARGEST}",
                last.point.position
            )));
        }
        let cipher = self.repository.keys.current();
        let key_id = cipher.id().map(str::to_owned);
        let segment = Segment { folder, first: first.point, last: last.point, bytes, key_id };
        let compressed = encode(entries, bytes).map_err(Failure::transient)?;
        let stored = cipher.encrypt(self.context(&segment).as_bytes(), compressed)?;
        self.repository.store.create(&self.key(&segment), stored).await?;
        Ok(segment)
    }

    /// A segment's entries, or `None` if it is missing or corrupt.
    pub(super) async fn read(self, segment: &Segment) -> Result<Option<Vec<Entry>>> {
        Ok(self.read_frame(segment).await?.and_then(|compressed| decode(&compressed, segment)))
    }

    /// As [`Self::read`], in one buffer.
    pub(super) async fn unpack(self, segment: &Segment) -> Result<Option<Unpacked>> {
        Ok(self.read_frame(segment).await?.and_then(|compressed| Unpacked::new(&compressed, segment)))
    }

    async fn read_frame(self, segment: &Segment) -> Result<Option<Vec<u8>>> {
        let cipher = self.repository.keys.find(segment.key_id.as_deref())?;
        let Some(stored) = self.repository.store.get(&self.key(segment)).await? else { return Ok(None) };
        Ok(cipher.decrypt(self.context(segment).as_bytes(), stored))
    }

    /// Ties the encrypted content to its history and name.
    fn context(self, segment: &Segment) -> String {
        format!("log/{}/{}", self.history, segment.name())
    }
}

/// The content of a segment, whose entries are read in place.
pub(super) struct Unpacked(Vec<u8>);

/// An entry in an [`Unpacked`] segment.
pub(super) struct EntryRef<'a> {
    pub(super) point: Point,
    pub(super) content: &'a [u8],
    /// The size of its rest, and the number of that upload.
    pub(super) pieces: Option<(u64, u64)>,
}

impl Unpacked {
    fn new(compressed: &[u8], segment: &Segment) -> Option<Self> {
        let unpacked = Self(zstd::bulk::decompress(compressed, usize::try_from(segment.bytes).ok()?).ok()?);
        let is_as_named =
            unpacked.entries().next()?.point == segment.first && unpacked.entries().last()?.point == segment.last;
        is_as_named.then_some(unpacked)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = EntryRef<'_>> {
        let mut bytes = self.0.as_slice();
        std::iter::from_fn(move || {
            let mut number = || {
                let (number, rest) = bytes.split_first_chunk()?;
                bytes = rest;
                Some(u64::from_be_bytes(*number))
            };
            let point = Point::new(number()?, number()?, number()?);
            let length = number()?;
            let pieces = if length & HAS_PIECES == 0 { None } else { Some((number()?, number()?)) };
            let content = bytes.split_off(..usize::try_from(length & !HAS_PIECES).ok()?)?;
            Some(EntryRef { point, content, pieces })
        })
    }
}

fn encode(entries: &[Entry], bytes: u64) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    encoder.include_checksum(true)?;
    // Most segments are small, and the encoder then allocates little.
    encoder.set_pledged_src_size(Some(bytes))?;
    for Entry { point, content, rest, upload } in entries {
        let flag = if upload.is_some() { HAS_PIECES } else { 0 };
        let header = [point.position, point.term, point.time, content.len() as u64 | flag].map(u64::to_be_bytes);
        encoder.write_all(header.as_flattened())?;
        if let Some(upload) = upload {
            encoder.write_all([*rest, upload.number].map(u64::to_be_bytes).as_flattened())?;
        }
        encoder.write_all(content)?;
    }
    encoder.finish()
}

fn decode(compressed: &[u8], segment: &Segment) -> Option<Vec<Entry>> {
    let mut decoder = zstd::Decoder::with_buffer(compressed).ok()?;
    let mut entries = Vec::new();
    let mut left = segment.bytes;
    while left > 0 {
        let mut header = [[0; 8]; 4];
        decoder.read_exact(header.as_flattened_mut()).ok()?;
        let [position, term, time, length] = header.map(u64::from_be_bytes);
        let mut entry = Entry::new(Point::new(position, term, time), Vec::new());
        if length & HAS_PIECES != 0 {
            let mut header = [[0; 8]; 2];
            decoder.read_exact(header.as_flattened_mut()).ok()?;
            let [rest, number] = header.map(u64::from_be_bytes);
            entry.rest = rest;
            entry.upload = Some(Upload { number, key_id: segment.key_id.clone() });
        }
        let length = length & !HAS_PIECES;
        left = left.checked_sub(stored_size(&entry) as u64)?.checked_sub(length)?;
        entry.content = vec![0; usize::try_from(length).ok()?];
        decoder.read_exact(&mut entry.content).ok()?;
        entries.push(entry);
    }
    // Reading to the end makes the decoder compare the checksum.
    let is_at_end = decoder.read(&mut [0]).ok()? == 0;
    let is_as_named = entries.first()?.point == segment.first && entries.last()?.point == segment.last;
    (is_at_end && is_as_named && is_in_order(&entries)).then_some(entries)
}

pub(super) fn is_in_order(entries: &[Entry]) -> bool {
    entries.is_sorted_by(|a, b| a.point.position < b.point.position)
}
