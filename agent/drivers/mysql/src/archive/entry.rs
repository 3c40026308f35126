//! The stored form of an entry: the transaction at one position, after any transactions without a position that came before it.
//!
//! An entry starts with the byte 1, two big-endian numbers of eight bytes and a format description. The numbers are those of
//! [`Head`]. Whole transactions follow as the member has logged them, and any further format descriptions that they need.
//! The entry ends in the format with which it starts.

use super::event::{Format, Header};
use driver_core::backup::log::{Entry, Point};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::rc::Rc;

const VERSION: u8 = 1;
/// Larger entries are stored in pieces.
pub(super) const LARGEST_INLINE: u64 = 4 << 20;

/// Adjacent transactions in a binary log.
pub(super) struct Run {
    pub(super) file: Rc<File>,
    pub(super) format: Rc<Format>,
    pub(super) bytes: Range<u64>,
    pub(super) count: u64,
}

/// What an entry says about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    /// The least number of GTIDs that a server has once it has applied the entry. It reveals transactions that were left out.
    pub(super) total: u64,
    /// The number of its transactions that do not have its position.
    pub(super) others: u64,
}

enum Part {
    Format(Rc<Format>),
    Transactions(Rc<File>, Range<u64>),
}

impl Part {
    fn length(&self) -> u64 {
        match self {
            Self::Format(format) => format.event().len() as u64,
            Self::Transactions(_, bytes) => bytes.end - bytes.start,
        }
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        match self {
            Self::Format(format) => {
                let offset = usize::try_from(offset).map_err(io::Error::other)?;
                buffer.copy_from_slice(&format.event()[offset..offset + buffer.len()]);
                Ok(())
            }
            Self::Transactions(file, bytes) => file.read_exact_at(buffer, bytes.start + offset),
        }
    }
}

/// An entry whose transactions are still in the member's files.
pub(super) struct Planned {
    pub(super) point: Point,
    head: Head,
    format: Rc<Format>,
    parts: Vec<Part>,
}

impl Planned {
    pub(super) fn new(point: Point, head: Head, format: Rc<Format>, runs: Vec<Run>) -> Self {
        let mut parts = Vec::new();
        let mut current = Rc::clone(&format);
        for run in runs {
            if run.format != current {
                current = run.format;
                parts.push(Part::Format(Rc::clone(&current)));
            }
            parts.push(Part::Transactions(run.file, run.bytes));
        }
        if current != format {
            parts.push(Part::Format(Rc::clone(&format)));
        }
        Self { point, head, format, parts }
    }

    pub(super) fn to_entry(&self) -> io::Result<Entry> {
        let mut content = vec![VERSION];
        content.extend_from_slice(&self.head.total.to_be_bytes());
        content.extend_from_slice(&self.head.others.to_be_bytes());
        content.extend_from_slice(self.format.event());
        let length: u64 = self.parts.iter().map(Part::length).sum();
        if length > LARGEST_INLINE {
            return Ok(Entry::with_rest(self.point, content, length));
        }
        let events = self.read_events(0, length)?;
        Ok(Entry::new(self.point, [content, events].concat()))
    }

    /// Up to `length` bytes at this offset in what follows the first format description.
    pub(super) fn read_events(&self, mut offset: u64, mut length: u64) -> io::Result<Vec<u8>> {
        let mut events = Vec::new();
        for part in &self.parts {
            let skipped = offset.min(part.length());
            let taken = length.min(part.length() - skipped);
            let filled = events.len();
            events.resize(filled + usize::try_from(taken).map_err(io::Error::other)?, 0);
            part.read(skipped, &mut events[filled..])?;
            offset -= skipped;
            length -= taken;
        }
        Ok(events)
    }
}

/// An entry's content, as it was stored.
pub(super) struct Stored<'a> {
    pub(super) head: Head,
    /// The format description.
    pub(super) format: &'a [u8],
    /// Empty if the events are in pieces.
    pub(super) events: &'a [u8],
}

impl<'a> Stored<'a> {
    /// `None` if the entry is of another version, or cut off.
    pub(super) fn parse(content: &'a [u8]) -> Option<Self> {
        let rest = content.strip_prefix(&[VERSION])?;
        let (total, rest) = rest.split_first_chunk()?;
        let (others, rest) = rest.split_first_chunk()?;
        let length = Header(*rest.first_chunk()?).length();
        let (format, events) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        let head = Head { total: u64::from_be_bytes(*total), others: u64::from_be_bytes(*others) };
        Some(Self { head, format, events })
    }
}
