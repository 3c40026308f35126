//! Writes and flushes one block on the volume, again and again, on a thread that may hang.

use super::Recorder;
use driver_core::volume::{ORDINARY, Volume};
use policies::health::{FLUSH_INTERVAL, FlushError, Space};
use protocol::health::VolumeCondition;
use rustix::io::Errno;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use steps::pilot::Measurement;

const FILE_NAME: &str = "flush.probe";
const BLOCK_BYTES: usize = 4096;

/// Starts the thread. It ends with the pilot.
pub(super) fn spawn(state_dir: &Path, recorder: Recorder) -> io::Result<()> {
    let mut probe = Probe::new(state_dir);
    let work = move || {
        while recorder.record(Measurement::FlushStarted) {
            recorder.record(Measurement::FlushEnded(probe.flush().map_err(|error| classify(&error))));
            std::thread::sleep(FLUSH_INTERVAL);
        }
    };
    std::thread::Builder::new().name("volume-probe".to_owned()).spawn(work).map(drop)
}

struct Probe {
    path: PathBuf,
    /// `None` after an error, because the volume may have been mounted again.
    file: Option<File>,
    /// Some file systems skip a write that changes nothing.
    filler: u8,
}

impl Probe {
    fn new(state_dir: &Path) -> Self {
        Self { path: state_dir.join(FILE_NAME), file: None, filler: 0 }
    }

    fn flush(&mut self) -> io::Result<Space> {
        let file = match self.file.take() {
            Some(file) => file,
            // The database container can replace both the file and its directory.
            None => Volume::around(&self.path, 2).create(&self.path, ORDINARY)?,
        };
        self.filler = self.filler.wrapping_add(1);
        file.write_all_at(&[self.filler; BLOCK_BYTES], 0)?;
        file.sync_data()?;
        let usage = rustix::fs::fstatvfs(&file)?;
        self.file = Some(file);
        let lacks_inodes = usage.f_files > 0 && usage.f_favail == 0;
        Ok(Space {
            total: usage.f_blocks.saturating_mul(usage.f_frsize),
            available: if lacks_inodes { 0 } else { usage.f_bavail.saturating_mul(usage.f_frsize) },
        })
    }
}

fn classify(error: &io::Error) -> FlushError {
    let condition = match Errno::from_io_error(error) {
        Some(Errno::NOSPC | Errno::DQUOT) => VolumeCondition::Full,
        Some(Errno::ROFS) => VolumeCondition::ReadOnly,
        Some(
            Errno::IO | Errno::BADMSG | Errno::STALE | Errno::NODEV | Errno::NXIO | Errno::NOTCONN | Errno::TIMEDOUT,
        ) => VolumeCondition::Failing,
        #[cfg(target_os = "linux")]
        Some(Errno::UCLEAN | Errno::REMOTEIO) => VolumeCondition::Failing,
        Some(_) | None => VolumeCondition::Unknown,
    };
    FlushError { condition, message: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_replaces_a_link_instead_of_writing_through_it() {
        let directory = tempfile::tempdir().expect("a directory");
        let other = directory.path().join("other");
        std::fs::write(&other, "data").expect("written");
        std::os::unix::fs::symlink(&other, directory.path().join(FILE_NAME)).expect("linked");
        let space = Probe::new(directory.path()).flush().expect("flushed");
        assert!(space.available < space.total);
        assert_eq!(std::fs::read(other).expect("read"), b"data");
        assert_eq!(std::fs::read(directory.path().join(FILE_NAME)).expect("read"), [1; BLOCK_BYTES]);
    }

    #[test]
    fn only_errors_of_the_storage_make_a_volume_sick() {
        for (errno, condition) in [
            (Errno::IO, VolumeCondition::Failing),
            (Errno::ROFS, VolumeCondition::ReadOnly),
            (Errno::DQUOT, VolumeCondition::Full),
            (Errno::ACCESS, VolumeCondition::Unknown),
            (Errno::MFILE, VolumeCondition::Unknown),
        ] {
            assert_eq!(classify(&errno.into()).condition, condition, "{errno}");
        }
    }
}
