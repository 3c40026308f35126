//! Reads the kernel's counters of the volume's block device, which never waits for the device itself.

use policies::health::DeviceCounters;
use protocol::time::Timestamp;
use rustix::fs::{major, minor};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

const READ_INTERVAL: Duration = Duration::from_millis(1_500);
/// The unit of the counters, whatever the device's own sector size is.
const SECTOR_BYTES: u64 = 512;

pub(super) struct Device {
    counters: File,
    next_read: Timestamp,
}

impl Device {
    /// The device that holds `path`. `None` for a file system without one of its own, such as NFS or ZFS.
    pub(super) fn of(path: &Path) -> Option<Self> {
        let id = rustix::fs::lstat(path).ok()?.st_dev;
        let counters = File::open(format!("/sys/dev/block/{}:{}/stat", major(id), minor(id))).ok()?;
        Some(Self { counters, next_read: Timestamp::default() })
    }

    pub(super) fn read_if_due(&mut self, now: Timestamp) -> Option<DeviceCounters> {
        if now < self.next_read {
            return None;
        }
        self.next_read = now.plus(READ_INTERVAL);
        let mut line = [0; 512];
        let length = self.counters.read_at(&mut line, 0).ok()?;
        parse(str::from_utf8(line.get(..length)?).ok()?)
    }
}

/// The format is in the kernel's `Documentation/block/stat.rst`.
fn parse(line: &str) -> Option<DeviceCounters> {
    let fields: Vec<u64> = line.split_whitespace().map_while(|field| field.parse().ok()).collect();
    let [reads, _, sectors_read, _, writes, _, sectors_written, ..] = fields[..] else { return None };
    Some(DeviceCounters {
        requests: reads.saturating_add(writes),
        bytes_read: sectors_read.saturating_mul(SECTOR_BYTES),
        bytes_written: sectors_written.saturating_mul(SECTOR_BYTES),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completed_requests_and_sectors_are_read() {
        let expected = DeviceCounters { requests: 60, bytes_read: 15_360, bytes_written: 35_840 };
        assert_eq!(parse("  10 20   30 40 50 60 70 80 0 100 110\n"), Some(expected));
        assert_eq!(parse("10 20 30 40"), None);
    }
}
