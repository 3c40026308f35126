//! Makes the server's processes wait where they open a file, which no setting of PostgreSQL can do.
//!
//! A door is a write lease on that file (`fcntl(2)`), which needs no privilege. The kernel opens it when the supervisor exits,
//! and once a process has waited for `fs.lease-break-time`, which is 45 seconds by default.

use std::ffi::c_int;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

const RETRY_EVERY: Duration = Duration::from_micros(100);
/// On a starved machine, a process may take this long to get through.
pub(super) const PASSED_WITHIN: Duration = Duration::from_secs(5);

/// The kernel announces each waiting process with `SIGIO`, which would end the supervisor. The handler stays installed.
pub(super) fn ignore_knocks() -> io::Result<()> {
    signal(SignalKind::io()).map(drop)
}

/// Whether a kernel of this release refuses a lease while a process is on its way through. An older one would shut it in again.
fn counts_waiters(release: &str) -> bool {
    let numbers: Vec<u32> = release.split(['.', '-']).map_while(|number| number.trim().parse().ok()).collect();
    numbers[..] >= [6, 1][..]
}

/// Dropping it opens it.
pub(super) struct Door(File);

impl Door {
    /// An open door.
    pub(super) fn at(path: &Path) -> io::Result<Self> {
        if !counts_waiters(&std::fs::read_to_string("/proc/sys/kernel/osrelease")?) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "that needs Linux 6.1 or later"));
        }
        File::open(path).map(Self)
    }

    /// Waits until no other process has the file open. It fails on a file system without leases, such as NFS.
    pub(super) fn close(&self, patience: Duration) -> io::Result<()> {
        let began = Instant::now();
        loop {
            match self.control(libc::F_SETLEASE, libc::F_WRLCK) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock && began.elapsed() < patience => {
                    thread::sleep(RETRY_EVERY);
                }
                result => return result.map(drop),
            }
        }
    }

    pub(super) fn open(&self) {
        // This fails only if it is open already.
        let _ = self.control(libc::F_SETLEASE, libc::F_UNLCK);
    }

    /// Whether a process has come to this closed door.
    pub(super) fn is_awaited(&self) -> bool {
        !matches!(self.control(libc::F_GETLEASE, 0), Ok(libc::F_WRLCK))
    }

    /// Lets the waiting processes through, and closes behind them.
    pub(super) fn let_through(&self) -> io::Result<()> {
        self.open();
        self.close(PASSED_WITHIN)
    }

    #[allow(unsafe_code, reason = "neither `rustix` nor `nix` wraps leases")]
    fn control(&self, command: c_int, argument: c_int) -> io::Result<c_int> {
        // SAFETY: The descriptor is open, and both commands take an integer and access no memory.
        let result = unsafe { libc::fcntl(self.0.as_raw_fd(), command, argument) };
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
    }
}

impl Drop for Door {
    /// A child that is being started shares the descriptor, so closing that may not be enough.
    fn drop(&mut self) {
        self.open();
    }
}

/// A thread that attends to doors, because the runtime's timers are too coarse. Dropping it ends the thread and its doors.
pub(super) struct Keeper {
    stop: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Keeper {
    pub(super) fn repeat(pause: Duration, mut round: impl FnMut() + Send + 'static) -> io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        let attend = move || {
            while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                round();
            }
        };
        Ok(Self { stop, thread: Some(thread::Builder::new().name("doors".to_owned()).spawn(attend)?) })
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        // These fail only after a panic, which has been reported and has opened the doors.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn reader_waits_until_it_is_let_through() {
        ignore_knocks().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("door");
        std::fs::write(&path, "18").unwrap();
        let door = match Door::at(&path) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                return summary::missing_tool("file leases", "run the tests on Linux 6.1 or later");
            }
            door => door.unwrap(),
        };
        door.close(PASSED_WITHIN).unwrap();
        assert!(!door.is_awaited());

        let reader = thread::spawn(|| std::fs::read_to_string(path).unwrap());
        while !door.is_awaited() {
            thread::sleep(RETRY_EVERY);
        }
        assert!(!reader.is_finished());
        door.let_through().unwrap();
        assert_eq!(reader.join().unwrap(), "18");
        assert!(!door.is_awaited());
    }

    #[test]
    fn older_kernels_get_no_doors() {
        let releases = ["4.4.0\n", "5.15.0-1064-azure\n", "6.0.19\n", "6.1.0-28-amd64\n", "6.12.8+\n", "7.0-rc1\n", ""];
        assert_eq!(releases.map(counts_waiters), [false, false, false, true, true, true, false]);
    }
}
