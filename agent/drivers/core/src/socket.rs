//! Unix sockets in directories of any depth.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

/// The kernel takes 107 bytes, and a server may also create `PATH.lock`.
const LONGEST_PATH: usize = 100;

/// A path to a Unix socket that is short enough. It is valid while this value lives.
#[derive(Debug)]
pub struct SocketPath {
    text: String,
    /// The socket's directory, if the path leads through its descriptor.
    handle: Option<File>,
}

impl SocketPath {
    /// A path that is valid in this process. It fails if a long path's directory cannot be opened.
    pub fn new(path: &Path) -> io::Result<Self> {
        let text = path.to_string_lossy().into_owned();
        if text.len() <= LONGEST_PATH {
            return Ok(Self { text, handle: None });
        }
        let directory = File::open(path.parent().unwrap_or(path))?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let text = format!("/proc/self/fd/{}/{name}", directory.as_raw_fd());
        Ok(Self { text, handle: Some(directory) })
    }

    /// A path that is also valid in the programs that this process runs.
    pub fn inherited(path: &Path) -> io::Result<Self> {
        let socket = Self::new(path)?;
        if let Some(directory) = &socket.handle {
            rustix::io::fcntl_setfd(directory, rustix::io::FdFlags::empty())?;
        }
        Ok(socket)
    }

    /// The path.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The path without the socket's name.
    pub fn directory(&self) -> &str {
        self.text.rsplit_once('/').map_or(".", |(directory, _)| directory)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::{UnixListener, UnixStream};

    #[test]
    fn socket_is_reached_in_a_deep_directory() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("d".repeat(120)).join("server.sock");
        std::fs::create_dir(path.parent().unwrap()).unwrap();
        let socket = SocketPath::new(&path).unwrap();
        let _listener = UnixListener::bind(socket.text()).unwrap();
        assert!(path.exists());
        assert!(Path::new(socket.directory()).join("server.sock").exists());
        UnixStream::connect(SocketPath::new(&path).unwrap().text()).unwrap();
    }
}
