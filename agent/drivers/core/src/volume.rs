//! Access to a volume that the database container can write.
//!
//! A symbolic link on such a volume would resolve among the pilot's own mounts, which hold its token and keys, and a FIFO would
//! block a reader forever. So every path is resolved from a handle of the volume's root, and only regular files are opened.

mod directory;
pub mod old_data;
pub mod reading;

pub(crate) use directory::Directory;
pub use directory::{SortedNames, visit_names};

use crate::system::{self, Links, PATH_ONLY, permissions};
use rustix::fs::{AtFlags, FileType, Mode, OFlags};
use rustix::io::Errno;
use std::ffi::OsStr;
use std::fs::{File, Metadata};
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::OwnedFd;
use std::path::{Component, Path, PathBuf};

/// The kind of the error for a path that leads out of the volume.
pub const LEADS_OUTSIDE: ErrorKind = ErrorKind::CrossesDevices;

/// The permissions of a file that is no secret, before the umask.
pub const ORDINARY: u32 = 0o666;

/// Linux's `PATH_MAX`. It also limits how deep a recursion can go.
const LONGEST_PATH: usize = 4096;

/// A directory that no access can leave. Its methods take whole paths, which must begin with that directory's.
#[derive(Debug, Clone, Copy)]
pub struct Volume<'a> {
    root: &'a Path,
    links: Links,
}

/// A [`Volume`] for another thread.
pub(crate) struct OwnedVolume {
    root: PathBuf,
    links: Links,
}

impl OwnedVolume {
    pub(crate) fn of(volume: Volume<'_>) -> Self {
        Self { root: volume.root.to_owned(), links: volume.links }
    }

    pub(crate) fn volume(&self) -> Volume<'_> {
        Volume { root: &self.root, links: self.links }
    }
}

/// An entry of a directory.
#[derive(Debug)]
pub struct Entry {
    /// Its whole path.
    pub path: PathBuf,
    /// What it is. A link is not followed.
    pub kind: FileType,
}

impl Entry {
    /// Its name, or nothing if that is not UTF-8.
    pub fn name(&self) -> &str {
        self.path.file_name().and_then(OsStr::to_str).unwrap_or_default()
    }
}

impl<'a> Volume<'a> {
    /// The volume that is mounted at `root`. Relative links that stay inside it are followed, from Linux 5.6 on.
    pub fn new(root: &'a Path) -> Self {
        Self { root, links: Links::Inside }
    }

    /// The volume around one of the pilot's own paths, whose last `levels` components the database container can replace.
    ///
    /// No link is followed, because the root may lie above the mount point.
    pub fn around(path: &'a Path, levels: usize) -> Self {
        let root = path.ancestors().take(levels + 1).last().unwrap_or(path);
        Self { root, links: Links::None }
    }

    /// Opens a regular file for reading.
    pub fn open(self, path: &Path) -> io::Result<File> {
        self.open_regular(path, OFlags::RDONLY)
    }

    /// Opens a regular file for reading and writing.
    pub fn open_writable(self, path: &Path) -> io::Result<File> {
        self.open_regular(path, OFlags::RDWR)
    }

    /// The content of a regular file of at most `limit` bytes.
    pub fn read(self, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        self.open(path)?.take(limit.saturating_add(1)).read_to_end(&mut content)?;
        if content.len() as u64 > limit {
            return Err(io::Error::new(ErrorKind::FileTooLarge, format!("it is larger than {limit} bytes")));
        }
        Ok(content)
    }

    /// Creates an empty file in the place of any file, link or FIFO of that name.
    pub fn create(self, path: &Path, mode: u32) -> io::Result<File> {
        self.remove_file(path)?;
        let (directory, name) = self.parent(path)?;
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        Ok(rustix::fs::openat(directory, name, flags, permissions(mode))?.into())
    }

    /// Creates a file that has no name, on the file system of a directory.
    pub(crate) fn create_unnamed(self, directory: &Path) -> io::Result<File> {
        let directory = self.resolve(directory, PATH_ONLY | OFlags::DIRECTORY)?;
        Ok(system::create_unnamed(&directory)?.into())
    }

    /// Writes a file atomically and durably.
    pub fn replace(self, path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
        let new = path.with_added_extension("new");
        let mut file = self.create(&new, mode)?;
        file.write_all(content)?;
        file.sync_all()?;
        self.rename(&new, path)?;
        self.sync_directory(path.parent().unwrap_or(path))
    }

    /// The metadata of what a path leads to.
    pub fn metadata(self, path: &Path) -> io::Result<Metadata> {
        File::from(self.resolve(path, PATH_ONLY)?).metadata()
    }

    /// Whether a path leads to a directory inside the volume.
    pub fn is_directory(self, path: &Path) -> bool {
        self.metadata(path).is_ok_and(|metadata| metadata.is_dir())
    }

    /// Whether anything has this name, even a link that leads nowhere.
    pub fn exists(self, path: &Path) -> io::Result<bool> {
        Ok(if_found(self.kind(path))?.is_some())
    }

    /// Creates a directory and its parents, as far as they are missing. It does not create the volume's root.
    pub fn create_directories(self, path: &Path) -> io::Result<()> {
        let mut directory = self.root.to_owned();
        for component in self.relative(path)? {
            directory.push(component);
            let (parent, name) = self.parent(&directory)?;
            match rustix::fs::mkdirat(parent, name, permissions(0o777)) {
                Ok(()) | Err(Errno::EXIST) => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.resolve(path, PATH_ONLY | OFlags::DIRECTORY).map(drop)
    }

    /// Renames a file, a directory or a link itself.
    pub fn rename(self, from: &Path, to: &Path) -> io::Result<()> {
        self.move_to(from, self, to)
    }

    /// [`Self::rename`] to a path that is confined by another root, on the same mount.
    pub fn move_to(self, from: &Path, other: Volume<'_>, to: &Path) -> io::Result<()> {
        let (from, to) = (self.parent(from)?, other.parent(to)?);
        Ok(rustix::fs::renameat(from.0, from.1, to.0, to.1)?)
    }

    /// Gives a file a second name.
    pub fn hard_link(self, from: &Path, to: &Path) -> io::Result<()> {
        let (from, to) = (self.parent(from)?, self.parent(to)?);
        Ok(rustix::fs::linkat(from.0, from.1, to.0, to.1, AtFlags::empty())?)
    }

    /// Gives a file that is not on the volume a second name on it, if both are on one mount. A link at `from` is followed.
    pub fn link_from_outside(self, from: &Path, to: &Path) -> io::Result<()> {
        let (directory, name) = self.parent(to)?;
        Ok(rustix::fs::linkat(rustix::fs::CWD, from, directory, name, AtFlags::SYMLINK_FOLLOW)?)
    }

    /// Removes a file, or a link itself, if it exists.
    pub fn remove_file(self, path: &Path) -> io::Result<()> {
        if_found(self.unlink(path, AtFlags::empty())).map(drop)
    }

    /// Removes whatever has this name, with all that is below it. Links are removed, not followed.
    pub fn remove_all(self, path: &Path) -> io::Result<()> {
        if if_found(self.kind(path))? != Some(FileType::Directory) {
            return self.remove_file(path);
        }
        // Its files may be too many to list in memory.
        if let Some(directory) = if_found(self.directory(path))? {
            directory.remove_files()?;
        }
        for entry in self.entries(path)? {
            self.remove_all(&entry.path)?;
        }
        self.remove_directory(path)
    }

    /// Removes an empty directory, if it exists.
    pub fn remove_directory(self, path: &Path) -> io::Result<()> {
        if_found(self.unlink(path, AtFlags::REMOVEDIR)).map(drop)
    }

    /// Makes everything durable that has been written to a directory's file system.
    pub fn sync_file_system(self, directory: &Path) -> io::Result<()> {
        Ok(system::sync_file_system(&self.resolve(directory, OFlags::RDONLY | OFlags::DIRECTORY)?)?)
    }

    /// Makes the changes to a directory's entries durable.
    pub fn sync_directory(self, path: &Path) -> io::Result<()> {
        Ok(rustix::fs::fsync(self.resolve(path, OFlags::RDONLY | OFlags::DIRECTORY)?)?)
    }

    fn open_regular(self, path: &Path, access: OFlags) -> io::Result<File> {
        let file = File::from(self.resolve(path, access | OFlags::NONBLOCK | OFlags::NOCTTY)?);
        if !file.metadata()?.is_file() {
            return Err(io::Error::new(ErrorKind::InvalidData, "it is not a regular file"));
        }
        Ok(file)
    }

    fn kind(self, path: &Path) -> io::Result<FileType> {
        let (directory, name) = self.parent(path)?;
        Ok(FileType::from_raw_mode(rustix::fs::statat(directory, name, AtFlags::SYMLINK_NOFOLLOW)?.st_mode))
    }

    fn unlink(self, path: &Path, flags: AtFlags) -> io::Result<()> {
        let (directory, name) = self.parent(path)?;
        Ok(rustix::fs::unlinkat(directory, name, flags)?)
    }

    /// The directory that holds `path`, and its name there.
    fn parent(self, path: &Path) -> io::Result<(OwnedFd, &OsStr)> {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return Err(outside()) };
        Ok((self.resolve(parent, PATH_ONLY | OFlags::DIRECTORY)?, name))
    }

    fn relative(self, path: &Path) -> io::Result<&Path> {
        let relative = path.strip_prefix(self.root).map_err(|_| outside())?;
        if relative.as_os_str().len() >= LONGEST_PATH {
            return Err(Errno::NAMETOOLONG.into());
        }
        let descends = relative.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
        if descends { Ok(relative) } else { Err(outside()) }
    }

    fn resolve(self, path: &Path, flags: OFlags) -> io::Result<OwnedFd> {
        let relative = Path::new(".").join(self.relative(path)?);
        let flags = flags | OFlags::CLOEXEC;
        let root = rustix::fs::open(Path::new(".").join(self.root), HANDLE, Mode::empty())?;
        let open = || system::open_beneath(&root, &relative, flags, self.links);
        // The kernel gives up on a link with `..` if anything is renamed meanwhile.
        let attempts = std::iter::repeat_with(open).take(8).find(|opened| !matches!(opened, Err(Errno::AGAIN)));
        let opened = match attempts.unwrap_or(Err(Errno::AGAIN)) {
            // An older kernel, or a seccomp profile that does not know the call.
            Err(Errno::NOSYS | Errno::PERM) => open_without_links(root, &relative, flags),
            opened => opened,
        };
        match opened {
            Err(Errno::XDEV | Errno::LOOP) => Err(outside()),
            opened => Ok(opened?),
        }
    }
}

/// Opens a directory only to resolve names in it.
const HANDLE: OFlags = PATH_ONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

/// Opens a path one component at a time. It must not contain `..`.
fn open_without_links(mut directory: OwnedFd, path: &Path, flags: OFlags) -> Result<OwnedFd, Errno> {
    let mut names = path.iter().peekable();
    while let Some(name) = names.next() {
        if FileType::from_raw_mode(rustix::fs::statat(&directory, name, AtFlags::SYMLINK_NOFOLLOW)?.st_mode)
            == FileType::Symlink
        {
            // This only chooses the error. `NOFOLLOW` is the protection.
            return Err(Errno::LOOP);
        }
        let flags = if names.peek().is_some() { HANDLE } else { flags };
        directory = rustix::fs::openat(&directory, name, flags | OFlags::NOFOLLOW, Mode::empty())?;
    }
    Ok(directory)
}

fn outside() -> io::Error {
    io::Error::new(
        LEADS_OUTSIDE,
        "the path leaves the volume or has a symbolic link that the pilot does not follow; replace the link with a file, \
         directory or mount",
    )
}

/// Turns the error for a missing file into `None`.
pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests;
