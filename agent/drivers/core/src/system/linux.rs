//! The calls on Linux.

use super::Links;
use rustix::fs::{Advice, Mode, OFlags, ResolveFlags};
use rustix::io::Result;
use rustix::process::Signal;
use rustix::time::ClockId;
use std::fs::File;
use std::os::fd::OwnedFd;
use std::path::Path;

/// The monotonic clock that also counts the time asleep.
pub const BOOT_CLOCK: ClockId = ClockId::Boottime;

/// Opens a file only to inspect it, or to resolve names in it.
pub(crate) const PATH_ONLY: OFlags = OFlags::PATH;

/// Has this process get `signal` when the thread that has spawned it ends.
pub fn die_with_parent(signal: Signal) -> Result<()> {
    rustix::process::set_parent_process_death_signal(Some(signal))
}

/// Makes this process the parent of its descendants that lose theirs.
pub fn adopt_orphans() -> Result<()> {
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))
}

/// Has the kernel begin to flush a file from `offset` on, and drop from the page cache what is flushed already.
pub fn evict_from_cache(file: &File, offset: u64) -> Result<()> {
    rustix::fs::fadvise(file, offset, None, Advice::DontNeed)
}

/// Copies up to `length` bytes to the same offset in another file, and returns their number.
pub(crate) fn copy_range(from: &File, to: &File, offset: u64, length: usize) -> Result<usize> {
    let (mut read_at, mut write_at) = (offset, offset);
    rustix::fs::copy_file_range(from, Some(&mut read_at), to, Some(&mut write_at), length)
}

pub(crate) fn stop_reading_ahead(file: &File) -> Result<()> {
    rustix::fs::fadvise(file, 0, None, Advice::Random)
}

pub(crate) fn permissions(mode: u32) -> Mode {
    Mode::from_raw_mode(mode)
}

pub(crate) fn open_beneath(root: &OwnedFd, path: &Path, flags: OFlags, links: Links) -> Result<OwnedFd> {
    let links = match links {
        Links::Inside => ResolveFlags::NO_MAGICLINKS,
        Links::None => ResolveFlags::NO_SYMLINKS,
    };
    rustix::fs::openat2(root, path, flags, Mode::empty(), ResolveFlags::BENEATH | links)
}

pub(crate) fn create_unnamed(directory: &OwnedFd) -> Result<OwnedFd> {
    let flags = OFlags::RDWR | OFlags::TMPFILE | OFlags::EXCL | OFlags::CLOEXEC;
    rustix::fs::openat(directory, ".", flags, permissions(0o600))
}

pub(crate) fn sync_file_system(directory: &OwnedFd) -> Result<()> {
    rustix::fs::syncfs(directory)
}
