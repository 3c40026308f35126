//! The system calls behind the faults. They take a descriptor, so they cannot reach another file system than the proven one.

use super::{DiskError, failed};
use rustix::fs::{AtFlags, FallocateFlags, Mode, OFlags, fallocate, major, minor, openat, unlinkat};
use rustix::io::Errno;
use rustix::ioctl::{Opcode, Setter, ioctl, opcode};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const FIFREEZE: Opcode = opcode::read_write::<u32>(b'X', 119);
const FITHAW: Opcode = opcode::read_write::<u32>(b'X', 120);
const EXT4_IOC_SHUTDOWN: Opcode = opcode::read::<u32>(b'X', 125);
const EXT4_GOING_FLAGS_NOLOGFLUSH: u32 = 2;
const BALLAST: &str = "ballast";
const BLOCK: u64 = 4096;

/// The open root directory of a file system that is proven to be in a given image.
pub(super) struct Mount {
    root: File,
    path: PathBuf,
    device: u64,
}

impl Mount {
    pub(super) fn open(path: &Path, image: &Path) -> Result<Self, DiskError> {
        let root = File::open(path).map_err(failed("open", path))?;
        let device = root.metadata().map_err(failed("inspect", path))?.dev();
        if !is_backed_by(device, image) {
            return Err(DiskError::Foreign(path.to_owned()));
        }
        Ok(Self { root, path: path.to_owned(), device })
    }

    pub(super) fn device(&self) -> u64 {
        self.device
    }

    /// Blocks all writers, which cannot be killed meanwhile. Reads still work.
    pub(super) fn freeze(&self) -> Result<(), DiskError> {
        self.control::<FIFREEZE>(0).map_err(failed("freeze", &self.path))
    }

    pub(super) fn thaw(&self) -> Result<(), DiskError> {
        self.control::<FITHAW>(0).map_err(failed("thaw", &self.path))
    }

    /// Drops the unflushed writes, and fails all IO until the next mount.
    pub(super) fn shut_down(&self) -> Result<(), DiskError> {
        self.control::<EXT4_IOC_SHUTDOWN>(EXT4_GOING_FLAGS_NOLOGFLUSH).map_err(failed("shut down", &self.path))
    }

    /// Allocates all free blocks. They are not written, so the image does not grow.
    pub(super) fn fill(&self) -> Result<(), DiskError> {
        let flags = OFlags::CREATE | OFlags::EXCL | OFlags::WRONLY | OFlags::CLOEXEC;
        let ballast = openat(&self.root, BALLAST, flags, Mode::RUSR).map_err(failed("fill", &self.path))?;
        let mut size = 0;
        let mut step = super::BYTES;
        while step >= BLOCK {
            match fallocate(&ballast, FallocateFlags::empty(), size, step) {
                Ok(()) => size += step,
                Err(Errno::NOSPC) => step /= 2,
                Err(error) => return Err(failed("fill", &self.path)(error)),
            }
        }
        Ok(())
    }

    pub(super) fn free(&self) -> Result<(), DiskError> {
        unlinkat(&self.root, BALLAST, AtFlags::empty()).map_err(failed("free", &self.path))?;
        // The ballast must not come back with a power cut.
        self.root.sync_all().map_err(failed("flush", &self.path))
    }

    #[allow(unsafe_code, reason = "rustix has no wrapper for these requests")]
    fn control<const REQUEST: Opcode>(&self, argument: u32) -> Result<(), Errno> {
        // SAFETY: each of the three requests above reads at most one `u32` through the pointer, and writes nothing.
        unsafe { ioctl(&self.root, Setter::<REQUEST, u32>::new(argument)) }
    }
}

/// Whether this device is a loop device on this image.
pub(super) fn is_backed_by(device: u64, image: &Path) -> bool {
    let attribute = format!("/sys/dev/block/{}:{}/loop/backing_file", major(device), minor(device));
    fs::read_to_string(attribute).is_ok_and(|file| Path::new(file.trim_end_matches('\n')) == image)
}
