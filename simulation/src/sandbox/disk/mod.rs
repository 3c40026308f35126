//! A volume on an ext4 file system of its own, which can hang, crawl, fill up, fail and lose power.
//!
//! Every fault acts on a [`Mount`], which proves that it is the file system in this disk's image.

mod machines;
mod mount;
mod namespace;
mod sickness;
#[cfg(test)]
mod tests;

pub(crate) use machines::{Machines, Outage};
pub(crate) use namespace::enter_namespace;
pub(crate) use sickness::Sickness;

use super::engine::MARK;
use super::layout::Layout;
use mount::Mount;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const JANITOR: &str = include_str!("../../../assets/disk/janitor.sh");
/// The image is sparse, so only the blocks that were written take space.
const BYTES: u64 = 8 << 30;
/// How long killed processes may take to close their files.
const RELEASED_WITHIN: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(50);

/// Why a disk cannot be created or changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DiskError {
    #[error("cannot {doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    #[error("`{program}` failed: {message}")]
    Refused { program: String, message: String },
    #[error("{} is not a file system that this run created", .0.display())]
    Foreign(PathBuf),
    #[error("{} is still mounted in another mount namespace", .0.display())]
    InUse(PathBuf),
    #[error("the pod {0} has no disk of its own")]
    NoDisk(String),
}

/// A mounted image. Both are removed when this is dropped or the process dies.
pub(crate) struct Disk {
    path: PathBuf,
    image: PathBuf,
    janitor: Child,
}

impl Disk {
    /// Mounts a new file system as the sandbox's volume with this name.
    pub(crate) fn create(layout: &Layout, volume: &str) -> Result<Self, DiskError> {
        let path = layout.volume(volume);
        fs::create_dir_all(&path).map_err(failed("create", &path))?;
        let path = fs::canonicalize(&path).map_err(failed("resolve", &path))?;
        let image = path.with_extension("img");
        let file = File::create_new(&image).map_err(failed("create", &image))?;
        let janitor = Command::new("sh")
            .args(["-c", JANITOR, "janitor"])
            .args([&path, &image])
            .arg(format!("{MARK}={}", layout.root().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .map_err(failed("start the cleanup process for", &image))?;
        let disk = Self { path, image, janitor };
        file.set_len(BYTES).map_err(failed("extend", &disk.image))?;
        let options = ["-q", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1"];
        run(Command::new("mkfs.ext4").args(options).arg(&disk.image))?;
        disk.mount()?;
        // A server without a pilot needs an empty directory.
        fs::remove_dir(disk.path.join("lost+found")).map_err(failed("empty", &disk.path))?;
        Ok(disk)
    }

    fn open(&self) -> Result<Mount, DiskError> {
        Mount::open(&self.path, &self.image)
    }

    fn mount(&self) -> Result<(), DiskError> {
        run(Command::new("mount").args(["-t", "ext4", "-o", "loop,noinit_itable"]).args([&self.image, &self.path]))
    }

    /// Mounts the file system again, which replays its journal. `kill_users` is called until no process uses it.
    async fn remount(&self, kill_users: impl Fn()) -> Result<(), DiskError> {
        let device = self.open()?.device();
        let deadline = Instant::now() + RELEASED_WITHIN;
        loop {
            kill_users();
            sleep(POLL).await;
            match run(Command::new("umount").arg(&self.path)) {
                Ok(()) => break,
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_busy) => {}
            }
        }
        // Until the loop device is free, a mount would get the old file system with its cache.
        while mount::is_backed_by(device, &self.image) {
            if Instant::now() > deadline {
                return Err(DiskError::InUse(self.image.clone()));
            }
            sleep(POLL).await;
        }
        self.mount()
    }

    /// Replaces the file system, which no process may use, with a plain directory that has its files.
    async fn into_directory(self) -> Result<(), DiskError> {
        self.remount(|| {}).await?;
        let path = self.path.clone();
        let copy = path.with_extension("copy");
        run(Command::new("cp").args(["--archive", "--sparse=always"]).args([&path, &copy]))?;
        drop(self);
        fs::rename(&copy, &path).map_err(failed("rename", &copy))
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let notified = self.janitor.stdin.take().map_or(Ok(()), |mut input| writeln!(input));
        if let Err(error) = notified.and(self.janitor.wait()) {
            tracing::warn!(%error, image = %self.image.display(), "cannot remove a disk");
        }
    }
}

fn run(command: &mut Command) -> Result<(), DiskError> {
    let program = command.get_program().to_string_lossy().into_owned();
    // In its own process group, Ctrl-C does not interrupt it.
    let output = command.process_group(0).output().map_err(failed("run", Path::new(&program)))?;
    if output.status.success() {
        return Ok(());
    }
    let message = String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default().to_owned();
    Err(DiskError::Refused { program, message })
}

fn failed<E: Into<io::Error>>(doing: &'static str, path: &Path) -> impl FnOnce(E) -> DiskError {
    move |source| DiskError::Io { doing, path: path.to_owned(), source: source.into() }
}
