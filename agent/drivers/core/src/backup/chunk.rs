//! The name of a chunk, as text and as a binary record.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU32;

/// Takes the place of the host ID for the chunks of members that each have all data.
pub(super) const SHARED: &str = "shared";
/// The size of a chunk's binary form, in bytes.
pub(super) const RECORD: usize = 40;

/// The name of a chunk: `HASH-GENERATION` in format 1, and `HASH-GENERATION-SIZE` from format 2 on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Chunk {
    pub(super) hash: [u8; 32],
    pub(super) generation: u32,
    /// The object's size, which format 1 lacks.
    pub(super) stored: Option<NonZeroU32>,
    /// Whether it is in the folder [`SHARED`], with which its name in a manifest then starts.
    pub(super) is_shared: bool,
    /// For a file in a pack, where its content is. This adds `@OFFSET/LENGTH` to the text, but no backup stores that form.
    pub(super) slice: Option<Slice>,
}

/// The place of a file in a pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slice {
    pub(super) offset: u32,
    pub(super) pack_length: NonZeroU32,
}

impl Slice {
    fn parse(text: &str) -> Option<Self> {
        let (offset, pack_length) = text.split_once('/')?;
        Some(Self { offset: offset.parse().ok()?, pack_length: pack_length.parse().ok()? })
    }
}

impl Chunk {
    /// Parses the name of an object.
    pub(super) fn parse(name: &str, is_shared: bool) -> Option<Self> {
        let mut parts = name.splitn(3, '-');
        let hash = hex::FromHex::from_hex(parts.next()?).ok()?;
        let generation = parts.next()?.parse().ok()?;
        let stored = parts.next().map(str::parse).transpose().ok()?;
        Some(Self { hash, generation, stored, is_shared, slice: None })
    }

    /// The key of its object, if it is part of this member's backup.
    pub(super) fn key(self, home: &str, host: &str) -> String {
        if self.is_shared { format!("{home}/chunks/{self}") } else { format!("{home}/chunks/{host}/{self}") }
    }

    pub(super) fn to_record(self) -> [u8; RECORD] {
        let mut record = [0; RECORD];
        record[..32].copy_from_slice(&self.hash);
        record[32..36].copy_from_slice(&self.generation.to_be_bytes());
        record[36..].copy_from_slice(&self.stored.map_or(0, NonZeroU32::get).to_be_bytes());
        record
    }

    pub(super) fn from_record(record: &[u8; RECORD], is_shared: bool) -> Self {
        let [hash @ .., g0, g1, g2, g3, s0, s1, s2, s3] = *record;
        let generation = u32::from_be_bytes([g0, g1, g2, g3]);
        let stored = NonZeroU32::new(u32::from_be_bytes([s0, s1, s2, s3]));
        Self { hash, generation, stored, is_shared, slice: None }
    }
}

impl fmt::Display for Chunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_shared {
            write!(f, "{SHARED}/")?;
        }
        write!(f, "{}-{}", hex::encode(self.hash), self.generation)?;
        if let Some(size) = self.stored {
            write!(f, "-{size}")?;
        }
        match self.slice {
            Some(Slice { offset, pack_length }) => write!(f, "@{offset}/{pack_length}"),
            None => Ok(()),
        }
    }
}

impl From<Chunk> for String {
    fn from(chunk: Chunk) -> Self {
        chunk.to_string()
    }
}

impl TryFrom<String> for Chunk {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        const INVALID: &str = "invalid chunk name";
        let (name, slice) = match name.split_once('@') {
            Some((name, slice)) => (name, Some(Slice::parse(slice).ok_or(INVALID)?)),
            None => (name.as_str(), None),
        };
        let chunk = match name.split_once('/') {
            Some((SHARED, name)) => Self::parse(name, true),
            Some(_) => None,
            None => Self::parse(name, false),
        };
        Ok(Self { slice, ..chunk.ok_or(INVALID)? })
    }
}

/// A chunk with the place of its content.
#[derive(Debug, Clone, Copy)]
pub(super) struct Part {
    pub(super) chunk: Chunk,
    pub(super) offset: u64,
    pub(super) length: usize,
}
