//! The progress, bandwidth and memory of a transfer.

use super::format::CHUNK_SIZE;
use super::{Result, budget};
use protocol::backup::Failure;
use std::cell::Cell;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep_until};

/// The most requests in flight for one file or list.
pub(super) const REQUESTS: usize = 16;
/// The most requests in flight for the content of small files, whose time is all latency.
pub(super) const SMALL_REQUESTS: usize = 32;
/// The sections whose files are transferred at once, so that one's first and last requests leave no pause.
pub(super) const SECTIONS_IN_TRANSFER: usize = 3;
/// The most bytes in flight.
const BUFFERED: usize = 4 * CHUNK_SIZE;

/// Counts the bytes of a step, and limits their rate.
pub struct Meter {
    progress: Cell<(u64, u64)>,
    bandwidth: Option<u64>,
    /// When the bytes so far will have been paid for.
    free_at: Cell<Instant>,
    memory: Semaphore,
    /// Whether uploads also read the files that seem unchanged. They then reuse a chunk only if it has the hash of the live data.
    pub reads_all_files: bool,
    /// The previous backup, if an upload has found it damaged.
    pub(super) damaged_backup: Cell<Option<String>>,
}

impl Meter {
    /// A meter with a limit in bytes per second.
    pub fn new(bandwidth: Option<u64>) -> Self {
        // A throttled upload holds its memory while it waits, so it gets no more than it sends in a second.
        let buffered = bandwidth.unwrap_or(u64::MAX).clamp(budget::BESIDE_ARCHIVER as u64, BUFFERED as u64);
        Self {
            progress: Cell::default(),
            bandwidth,
            free_at: Cell::new(Instant::now()),
            memory: Semaphore::new(buffered as usize),
            reads_all_files: false,
            damaged_backup: Cell::default(),
        }
    }

    /// The bytes processed, and the bytes to process.
    pub fn progress(&self) -> (u64, u64) {
        self.progress.get()
    }

    /// Sets the bytes processed, and the bytes to process.
    pub fn set(&self, done: u64, total: u64) {
        self.progress.set((done, total));
    }

    /// Adds to the bytes processed.
    pub fn advance(&self, bytes: u64) {
        self.progress.update(|(done, total)| (done.saturating_add(bytes), total));
    }

    /// The name of the previous backup, if an upload has found it damaged.
    pub fn take_damaged_backup(&self) -> Option<String> {
        self.damaged_backup.take()
    }

    /// Waits until a request for a chunk of this size may begin.
    pub(super) async fn reserve(&self, bytes: usize) -> Result<Reservation<'_>> {
        let own = self.memory.acquire_many(share(bytes) as u32).await.map_err(Failure::permanent)?;
        Ok(Reservation { own, of_process: budget::reserve(bytes.min(CHUNK_SIZE)).await? })
    }

    /// Waits until this many bytes may be transferred.
    pub(super) async fn throttle(&self, bytes: usize) {
        let Some(bandwidth) = self.bandwidth else { return };
        let start = self.free_at.get().max(Instant::now());
        self.free_at.set(start + Duration::from_micros(bytes as u64 * 1_000_000 / bandwidth.max(1)));
        sleep_until(start).await;
    }

    /// Runs `work`, and calls `report` with the progress at this interval.
    pub async fn watch<T>(
        &self,
        every: Duration,
        mut report: impl FnMut(u64, u64),
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            if let Ok(result) = tokio::time::timeout(every, &mut work).await {
                return result;
            }
            let (done, total) = self.progress();
            report(done, total);
        }
    }
}

/// The memory of one request, until it is dropped.
pub(super) struct Reservation<'a> {
    own: SemaphorePermit<'a>,
    of_process: SemaphorePermit<'static>,
}

impl Reservation<'_> {
    /// Releases what an object of this size does not need.
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        drop(self.own.split(self.own.num_permits().saturating_sub(share(bytes))));
        drop(self.of_process.split(self.of_process.num_permits().saturating_sub(bytes)));
    }
}

/// What a request counts for. The lower bound limits their number.
fn share(bytes: usize) -> usize {
    bytes.clamp(BUFFERED / SMALL_REQUESTS, CHUNK_SIZE)
}
