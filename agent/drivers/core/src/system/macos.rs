//! The calls on macOS.

use super::Links;
use rustix::fs::{AtFlags, Mode, OFlags, RawMode};
use rustix::io::{Errno, Result};
use rustix::process::Signal;
use rustix::time::ClockId;
use std::fs::File;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

/// The monotonic clock that also counts the time asleep.
pub const BOOT_CLOCK: ClockId = ClockId::Monotonic;

/// Opens a file only to inspect it, or to resolve names in it. A FIFO must not block that.
pub(crate) const PATH_ONLY: OFlags = OFlags::RDONLY.union(OFlags::NONBLOCK);

/// Fails: only a pod needs it.
pub fn die_with_parent(_signal: Signal) -> Result<()> {
    Err(Errno::NOSYS)
}

/// Fails: only a pod needs it.
pub fn adopt_orphans() -> Result<()> {
    Err(Errno::NOSYS)
}

/// Leaves the page cache to the kernel.
pub fn evict_from_cache(_file: &File, _offset: u64) -> Result<()> {
    Ok(())
}

pub(crate) fn copy_range(_from: &File, _to: &File, _offset: u64, _length: usize) -> Result<usize> {
    Err(rustix::io::Errno::NOSYS)
}

pub(crate) fn stop_reading_ahead(_file: &File) -> Result<()> {
    Ok(())
}

pub(crate) fn permissions(mode: u32) -> Mode {
    Mode::from_raw_mode((mode & 0o7777) as RawMode)
}

/// Fails as an old Linux does, so that the caller opens one component at a time.
pub(crate) fn open_beneath(_root: &OwnedFd, _path: &Path, _flags: OFlags, _links: Links) -> Result<OwnedFd> {
    Err(Errno::NOSYS)
}

pub(crate) fn create_unnamed(directory: &OwnedFd) -> Result<OwnedFd> {
    static CREATED: AtomicU64 = AtomicU64::new(0);
    let name = format!(".pilot-{}-{}", std::process::id(), CREATED.fetch_add(1, Ordering::Relaxed));
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    let file = rustix::fs::openat(directory, &name, flags, permissions(0o600))?;
    rustix::fs::unlinkat(directory, &name, AtFlags::empty())?;
    Ok(file)
}

/// `sync` hands all writes to the drives, and `F_FULLFSYNC` has this one empty its cache.
pub(crate) fn sync_file_system(directory: &OwnedFd) -> Result<()> {
    rustix::fs::sync();
    rustix::fs::fcntl_fullfsync(directory)
}
