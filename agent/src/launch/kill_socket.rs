//! A second socket, on which the agent has the database killed. A request is one datagram with the process ID in decimal.
//!
//! The launcher's main thread writes to the data volume, and may hang with it. This socket's thread never touches that volume.

use super::children::signal_group;
use driver_core::volume::if_found;
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use steps::launch::machine::Signal;

/// The running database, which is the only process group that a request can kill.
#[derive(Clone, Default)]
pub(super) struct Target(Arc<Mutex<Option<u32>>>);

impl Target {
    pub(super) fn set(&self, pid: Option<u32>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = pid;
    }

    fn named_by(&self, request: &[u8]) -> Option<u32> {
        let pid: u32 = str::from_utf8(request).ok()?.parse().ok()?;
        let running = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        (running == Some(pid)).then_some(pid)
    }
}

fn path_beside(main_socket: &Path) -> PathBuf {
    main_socket.with_extension("kill")
}

/// Sends a request without waiting. It fails if the launcher is from before 0.2.0, and so lacks this socket.
pub(crate) fn request(main_socket: &Path, pid: u32) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    socket.send_to(pid.to_string().as_bytes(), path_beside(main_socket)).map(drop)
}

/// Serves requests until the process exits. Call it before `target` is set, because the socket gets its mode only after it is bound.
pub(super) fn listen(main_socket: &Path, target: Target) -> io::Result<()> {
    remove(main_socket)?;
    let path = path_beside(main_socket);
    let socket = UnixDatagram::bind(&path)?;
    fs::set_permissions(&path, Permissions::from_mode(0o660))?;
    std::thread::Builder::new().name("kill-socket".to_owned()).spawn(move || serve(&socket, &target)).map(drop)
}

pub(super) fn remove(main_socket: &Path) -> io::Result<()> {
    if_found(fs::remove_file(path_beside(main_socket))).map(drop)
}

fn serve(socket: &UnixDatagram, target: &Target) {
    let mut datagram = [0; 16];
    loop {
        let length = match socket.recv(&mut datagram) {
            Ok(length) => length,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(error) => {
                tracing::warn!(%error, "cannot read from the kill socket");
                return;
            }
        };
        if let Some(pid) = target.named_by(&datagram[..length])
            && let Err(error) = signal_group(pid, Signal::Kill)
        {
            tracing::warn!(pid, %error, "cannot kill the database");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_running_database_can_be_named() {
        let target = Target::default();
        assert_eq!(target.named_by(b"42"), None);
        target.set(Some(42));
        assert_eq!(target.named_by(b"42"), Some(42));
        for other in ["41", "-42", "0", ""] {
            assert_eq!(target.named_by(other.as_bytes()), None, "{other}");
        }
    }

    #[test]
    fn request_fails_unless_a_launcher_listens() {
        let directory = tempfile::tempdir().expect("a directory");
        let main_socket = directory.path().join("launcher.sock");
        assert!(request(&main_socket, 42).is_err());
        listen(&main_socket, Target::default()).expect("it listens");
        assert!(request(&main_socket, 42).is_ok());
    }
}
