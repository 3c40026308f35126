//! Derives the condition of a volume from timed flushes, its free space and its device's counters.

use crate::policy::health::HealthPolicy;
use protocol::health::VolumeCondition;
use protocol::time::Timestamp;
use std::collections::VecDeque;
use std::time::Duration;

/// The pause between two flushes.
pub const FLUSH_INTERVAL: Duration = Duration::from_secs(1);

const MIB: u64 = 1 << 20;
/// The number of flushes in the median. As many quick ones in a row end a slow period.
const RECENT_FLUSHES: usize = 5;
/// Fewer slow flushes may be single freezes.
const MIN_SLOW_FLUSHES: usize = 3;
/// A single error may be transient.
const MIN_ERRORS: u32 = 2;
/// A device that moves this much is slow because of its load, which would follow the primary role.
const BUSY_BYTES_PER_SECOND: u64 = 5 * MIB;
const BUSY_REQUESTS_PER_SECOND: u64 = 250;
/// The period over which that is averaged.
const BUSY_WINDOW: Duration = Duration::from_secs(10);

/// The size of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Its capacity in bytes.
    pub total: u64,
    /// The bytes that an unprivileged process can still use. Zero if no inode is left.
    pub available: u64,
}

impl Space {
    /// Databases allocate their logs in large files, and fail before the last byte is used.
    fn reserve(self) -> u64 {
        (self.total / 50).clamp(24 * MIB, 128 * MIB)
    }
}

/// A write or flush that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlushError {
    /// What the error says about the volume. `Unknown` for one that is not the volume's, such as a missing permission.
    pub condition: VolumeCondition,
    /// The operating system's message.
    pub message: String,
}

/// What the volume's block device has completed so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeviceCounters {
    /// Reads and writes.
    pub requests: u64,
    /// Bytes read.
    pub bytes_read: u64,
    /// Bytes written.
    pub bytes_written: u64,
}

/// A period in which at least a third of the flushes were slow.
#[derive(Debug, Clone)]
struct SlowPeriod {
    start: Timestamp,
    end: Timestamp,
    slow: usize,
    quick: usize,
}

/// The recent measurements of one volume.
#[derive(Debug, Clone, Default)]
pub struct VolumeMonitor {
    /// The start of the flush that has not returned yet.
    pending: Option<Timestamp>,
    /// Whether that flush has counted as hung. It then does until it returns.
    pending_was_hung: bool,
    latencies: VecDeque<Duration>,
    slow_period: Option<SlowPeriod>,
    space: Option<Space>,
    is_full: bool,
    error: Option<FlushError>,
    errors_in_a_row: u32,
    device: VecDeque<(Timestamp, DeviceCounters)>,
}

impl VolumeMonitor {
    /// Notes the start of a flush.
    pub fn flush_started(&mut self, at: Timestamp) {
        self.pending = Some(at);
    }

    /// Takes the result of the flush that was started last.
    pub fn flush_ended(&mut self, at: Timestamp, result: Result<Space, FlushError>, policy: &HealthPolicy) {
        let Some(started) = self.pending.take() else { return };
        self.pending_was_hung = false;
        match result {
            Ok(space) => {
                self.error = None;
                self.errors_in_a_row = 0;
                self.record_space(space);
                self.record_latency(at, at.since(started), policy);
            }
            Err(error) => {
                self.error = Some(error);
                self.errors_in_a_row = self.errors_in_a_row.saturating_add(1);
            }
        }
    }

    fn record_space(&mut self, space: Space) {
        // Some network file systems report no size.
        self.space = (space.total > 0).then_some(space);
        // A server that fails on a full volume frees a little, which must not look like a recovery.
        let limit = if self.is_full { space.reserve() * 2 } else { space.reserve() };
        self.is_full = self.space.is_some() && space.available < limit;
    }

    fn record_latency(&mut self, at: Timestamp, latency: Duration, policy: &HealthPolicy) {
        if self.latencies.len() == RECENT_FLUSHES {
            self.latencies.pop_front();
        }
        self.latencies.push_back(latency);
        if latency >= policy.slow_flush {
            // One long freeze must not fill the whole period.
            let start = at.minus(latency.min(policy.slow_for / 4));
            let period = self.slow_period.get_or_insert(SlowPeriod { start, end: at, slow: 0, quick: 0 });
            period.end = at;
            period.slow += 1;
        } else if let Some(period) = &mut self.slow_period {
            period.quick += 1;
            let all_are_quick = self.latencies.iter().all(|latency| *latency < policy.slow_flush);
            if all_are_quick || period.quick > period.slow * 2 {
                self.slow_period = None;
            }
        }
    }

    /// Takes a reading of the block device's counters.
    pub fn record_device(&mut self, at: Timestamp, counters: DeviceCounters, policy: &HealthPolicy) {
        self.pending_was_hung = self.is_hung(at, policy);
        self.device.retain(|(earlier, _)| at.since(*earlier) <= BUSY_WINDOW);
        self.device.push_back((at, counters));
    }

    /// Restarts the timing, because the pilot was suspended and its flush with it.
    pub fn interrupt(&mut self, now: Timestamp) {
        if self.pending.is_some() {
            self.pending = Some(now);
            self.pending_was_hung = false;
        }
        self.slow_period = None;
    }

    /// The volume's condition.
    pub fn condition(&self, now: Timestamp, policy: &HealthPolicy) -> VolumeCondition {
        let waited = self.waited(now);
        if self.is_hung(now, policy) {
            return VolumeCondition::Hung;
        }
        if let Some(error) = self.error() {
            return error.condition;
        }
        let has_lasted =
            |period: &SlowPeriod| period.slow >= MIN_SLOW_FLUSHES && period.end.since(period.start) >= policy.slow_for;
        if self.is_full {
            VolumeCondition::Full
        } else if self.slow_period.as_ref().is_some_and(has_lasted) || waited >= policy.slow_for.max(policy.hung_after)
        {
            VolumeCondition::Slow
        } else if self.latencies.is_empty() {
            VolumeCondition::Unknown
        } else {
            VolumeCondition::Ok
        }
    }

    /// The error of the last flushes, if they keep failing.
    pub fn error(&self) -> Option<&FlushError> {
        if self.errors_in_a_row >= MIN_ERRORS { self.error.as_ref() } else { None }
    }

    /// The median time of the last flushes, or that of the running one if it is slow and longer.
    pub fn latency(&self, now: Timestamp, policy: &HealthPolicy) -> Option<Duration> {
        let mut sorted: Vec<Duration> = self.latencies.iter().copied().collect();
        sorted.sort_unstable();
        let median = sorted.get(sorted.len() / 2).copied();
        let waited = self.waited(now);
        if waited >= policy.slow_flush { median.max(Some(waited)) } else { median }
    }

    /// The capacity of the file system.
    pub fn capacity(&self) -> Option<u64> {
        self.space.map(|space| space.total)
    }

    /// The free space in MiB.
    pub fn free_mib(&self) -> Option<u64> {
        self.space.map(|space| space.available / MIB)
    }

    /// Whether the volume is too full to take over from one that is full.
    pub fn is_nearly_full(&self) -> bool {
        self.space.is_some_and(|space| space.available < space.reserve() * 3)
    }

    /// Whether the device completes enough work to explain slow flushes.
    pub fn is_busy(&self) -> bool {
        let Some(rate) = self.rate_since(0) else { return false };
        rate.requests >= BUSY_REQUESTS_PER_SECOND || rate.bytes_read + rate.bytes_written >= BUSY_BYTES_PER_SECOND
    }

    fn is_hung(&self, now: Timestamp, policy: &HealthPolicy) -> bool {
        self.pending_was_hung || (self.waited(now) >= policy.hung_after && !self.is_writing())
    }

    /// Whether the device wrote during the last three readings. A flush can queue behind a large checkpoint.
    fn is_writing(&self) -> bool {
        self.rate_since(self.device.len().saturating_sub(3)).is_some_and(|rate| rate.bytes_written >= MIB)
    }

    /// The counters' growth per second, from the reading at `index` to the last.
    fn rate_since(&self, index: usize) -> Option<DeviceCounters> {
        let (start, first) = self.device.get(index)?;
        let (end, last) = self.device.back()?;
        let millis = end.as_millis().saturating_sub(start.as_millis());
        let rate = |first: u64, last: u64| last.saturating_sub(first).saturating_mul(1_000).checked_div(millis);
        Some(DeviceCounters {
            requests: rate(first.requests, last.requests)?,
            bytes_read: rate(first.bytes_read, last.bytes_read)?,
            bytes_written: rate(first.bytes_written, last.bytes_written)?,
        })
    }

    fn waited(&self, now: Timestamp) -> Duration {
        self.pending.map_or(Duration::ZERO, |started| now.since(started))
    }
}

#[cfg(test)]
mod tests;
