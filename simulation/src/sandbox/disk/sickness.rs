//! The faults of a disk whose machine keeps running.

use super::mount::Mount;
use super::{Disk, DiskError};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The thread that keeps a disk sick.
type Worker = JoinHandle<Result<(), DiskError>>;

/// A slow disk alternates between these two.
const STALLS_FOR: Duration = Duration::from_secs(2);
const WORKS_FOR: Duration = Duration::from_millis(20);

/// What is wrong with a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Sickness {
    /// Writes block.
    Hung,
    /// Writes stall for 2 s at a time.
    Slow,
    /// It has no free block.
    Full,
    /// It returns IO errors until it is mounted again.
    Failing,
}

impl Sickness {
    pub(crate) const ALL: [Self; 4] = [Self::Hung, Self::Slow, Self::Full, Self::Failing];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Hung => "hung",
            Self::Slow => "slow",
            Self::Full => "full",
            Self::Failing => "failing",
        }
    }

    /// The longest write gap that it may cause in a database with a primary.
    pub(crate) fn longest_gap(self) -> Duration {
        match self {
            Self::Hung | Self::Full | Self::Failing => Duration::from_secs(20),
            Self::Slow => Duration::from_secs(60),
        }
    }
}

/// A fault in progress. Dropping it lifts the fault too, so also if a run is interrupted.
pub(crate) struct Sick {
    running: Option<(Sender<()>, Worker)>,
}

impl Disk {
    /// Begins a fault.
    pub(crate) fn sicken(&self, sickness: Sickness) -> Result<Sick, DiskError> {
        let mount = self.open()?;
        match sickness {
            Sickness::Hung | Sickness::Slow => mount.freeze()?,
            Sickness::Full => mount.fill()?,
            Sickness::Failing => mount.shut_down()?,
        }
        let (lift, lifted) = mpsc::channel();
        let thread = thread::spawn(move || sustain(&mount, sickness, &lifted));
        Ok(Sick { running: Some((lift, thread)) })
    }
}

/// Keeps a fault up until the channel closes.
fn sustain(mount: &Mount, sickness: Sickness, lifted: &Receiver<()>) -> Result<(), DiskError> {
    while lifted.recv_timeout(STALLS_FOR) == Err(RecvTimeoutError::Timeout) {
        if sickness == Sickness::Slow {
            mount.thaw()?;
            thread::sleep(WORKS_FOR);
            mount.freeze()?;
        }
    }
    match sickness {
        Sickness::Hung | Sickness::Slow => mount.thaw(),
        Sickness::Full => mount.free(),
        Sickness::Failing => Ok(()),
    }
}

impl Sick {
    pub(super) fn lift(&mut self) -> Result<(), DiskError> {
        let Some((lift, thread)) = self.running.take() else { return Ok(()) };
        drop(lift);
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl Drop for Sick {
    fn drop(&mut self) {
        if let Err(error) = self.lift() {
            tracing::warn!(%error, "cannot lift the fault of a disk");
        }
    }
}
