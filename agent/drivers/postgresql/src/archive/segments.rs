//! The names and the size of the files that hold WAL.

use super::error::WalError;
use driver_core::volume::{Volume, if_found};
use std::path::Path;

const SMALLEST: u64 = 1 << 20;
const LARGEST: u64 = 1 << 30;

/// The `wal_segment_size` of a data directory, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SegmentSize(pub(super) u64);

impl SegmentSize {
    /// The size of the segments in a directory. The server gives a file such a name only once it has that size.
    pub(super) fn find(volume: Volume<'_>, directory: &Path) -> Result<Self, WalError> {
        let mut largest = 0;
        for entry in volume.entries(directory).map_err(WalError::io("list", directory))? {
            if !is_segment_name(entry.name()) {
                continue;
            }
            let metadata = if_found(volume.metadata(&entry.path)).map_err(WalError::io("inspect", &entry.path))?;
            largest = largest.max(metadata.map_or(0, |metadata| metadata.len()));
        }
        if !largest.is_power_of_two() || !(SMALLEST..=LARGEST).contains(&largest) {
            return Err(WalError::File { path: directory.to_owned(), problem: "it has no whole WAL segment" });
        }
        Ok(Self(largest))
    }

    /// The LSN of the first byte of the segment that holds this one.
    pub(super) fn start(self, lsn: u64) -> u64 {
        lsn - lsn % self.0
    }

    /// The name of the file that holds the byte at `lsn`.
    pub(super) fn name(self, timeline: u32, lsn: u64) -> String {
        format!("{timeline:08X}{:08X}{:08X}", lsn >> 32, (lsn & 0xFFFF_FFFF) / self.0)
    }

    /// The timeline and the first LSN of the segment with this name.
    pub(super) fn parse(self, name: &str) -> Option<(u32, u64)> {
        if !is_segment_name(name) {
            return None;
        }
        let number = |at: usize| u32::from_str_radix(&name[at..at + 8], 16).ok();
        let start = (u64::from(number(8)?) << 32).checked_add(u64::from(number(16)?) * self.0)?;
        Some((number(0)?, start))
    }
}

fn is_segment_name(name: &str) -> bool {
    name.len() == 24 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_depends_on_the_segment_size() {
        assert_eq!(SegmentSize(16 << 20).name(26, 0x16_B374_D848), "0000001A00000016000000B3");
        assert_eq!(SegmentSize(1 << 20).name(26, 0x16_B374_D848), "0000001A0000001600000B37");
        assert_eq!(SegmentSize(1 << 20).parse("0000001A0000001600000B37"), Some((26, 0x16_B370_0000)));
        assert_eq!(SegmentSize(1 << 20).parse("0000001A0000001600000B37.partial"), None);
    }
}
