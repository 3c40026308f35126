//! Directories with more files than fit into memory, or than should each be resolved from the volume's root.

use super::{Entry, Volume, if_found, outside};
use crate::system::permissions;
use rustix::fs::{AtFlags, Dir, FileType, OFlags, Stat};
use std::collections::BinaryHeap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// The most names that [`SortedNames`] holds, which take about 4 MB.
const WINDOW: usize = 1 << 16;

/// An open directory of a volume. No method follows a link.
pub(crate) struct Directory(OwnedFd);

impl Volume<'_> {
    /// The entries of a directory. One that does not exist has none.
    pub fn entries(self, directory: &Path) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        visit_names(self, directory, |name, kind| {
            entries.push(Entry { path: directory.join(name), kind });
            Ok(())
        })?;
        Ok(entries)
    }

    pub(crate) fn directory(self, path: &Path) -> io::Result<Directory> {
        self.resolve(path, OFlags::RDONLY | OFlags::DIRECTORY).map(Directory)
    }

    /// Adds up a figure of each regular file in and below a directory.
    pub(crate) fn sum_below(self, path: &Path, figure: impl Fn(&Stat) -> u64) -> io::Result<u64> {
        let mut sum = 0_u64;
        let mut paths = vec![path.to_owned()];
        while let Some(path) = paths.pop() {
            let Some(directory) = if_found(self.directory(&path))? else { continue };
            directory.visit(|name, kind| {
                if kind.is_dir() {
                    paths.push(path.join(name));
                } else if kind.is_file() {
                    sum = sum.saturating_add(if_found(directory.stat(name))?.as_ref().map_or(0, &figure));
                }
                Ok(())
            })?;
        }
        Ok(sum)
    }
}

impl Directory {
    /// Creates an empty file, unless anything has that name.
    pub(crate) fn create_new(&self, name: &str, mode: u32) -> io::Result<File> {
        if name.contains('/') {
            return Err(outside());
        }
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        Ok(rustix::fs::openat(&self.0, name, flags, permissions(mode))?.into())
    }

    /// Creates an empty file in the place of any file, link or FIFO of that name.
    pub(crate) fn create(&self, name: &str, mode: u32) -> io::Result<File> {
        match self.create_new(name, mode) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                self.unlink(name.as_ref())?;
                self.create_new(name, mode)
            }
            result => result,
        }
    }

    /// Whether a regular file has this name.
    pub(crate) fn has_file(&self, name: &str) -> bool {
        self.stat(name.as_ref()).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode).is_file())
    }

    /// Removes the entries that are not directories. Some file systems then skip a few.
    pub(super) fn remove_files(&self) -> io::Result<()> {
        self.visit(|name, kind| if kind.is_dir() { Ok(()) } else { if_found(self.unlink(name)).map(drop) })
    }

    fn visit(&self, mut visit: impl FnMut(&OsStr, FileType) -> io::Result<()>) -> io::Result<()> {
        let mut entries = Dir::new(self.0.try_clone()?)?;
        entries.rewind();
        for entry in entries {
            let entry = entry?;
            let name = entry.file_name().to_bytes();
            if matches!(name, b"." | b"..") {
                continue;
            }
            let name = OsStr::from_bytes(name);
            // Some file systems do not list the type.
            if entry.file_type() != FileType::Unknown {
                visit(name, entry.file_type())?;
            } else if let Some(stat) = if_found(self.stat(name))? {
                visit(name, FileType::from_raw_mode(stat.st_mode))?;
            }
        }
        Ok(())
    }

    fn stat(&self, name: &OsStr) -> io::Result<Stat> {
        Ok(rustix::fs::statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW)?)
    }

    fn unlink(&self, name: &OsStr) -> io::Result<()> {
        Ok(rustix::fs::unlinkat(&self.0, name, AtFlags::empty())?)
    }
}

/// Calls `visit` with the name and type of each entry, in no order. A directory that does not exist has none.
pub fn visit_names(
    volume: Volume<'_>,
    path: &Path,
    visit: impl FnMut(&OsStr, FileType) -> io::Result<()>,
) -> io::Result<()> {
    match if_found(volume.directory(path))? {
        Some(directory) => directory.visit(visit),
        None => Ok(()),
    }
}

/// The names of a directory's regular files and directories, in order. That of a directory ends with `/`.
///
/// It reads a large directory several times, and returns every entry that exists throughout exactly once.
pub struct SortedNames<'a> {
    volume: Volume<'a>,
    path: PathBuf,
    window: std::vec::IntoIter<String>,
    /// The name after which the next window starts, if there is another.
    after: Option<String>,
}

impl<'a> SortedNames<'a> {
    /// Reads nothing yet.
    pub fn new(volume: Volume<'a>, path: PathBuf) -> Self {
        Self { volume, path, window: Vec::new().into_iter(), after: Some(String::new()) }
    }

    /// The next name. It fails for one that is not UTF-8.
    pub fn next_name(&mut self) -> io::Result<Option<String>> {
        if self.window.len() == 0
            && let Some(after) = &self.after
        {
            let mut names = self.lowest_after(after)?;
            names.sort_unstable();
            self.after = if names.len() == WINDOW { names.last().cloned() } else { None };
            // A file that is replaced meanwhile can be listed twice.
            names.dedup();
            self.window = names.into_iter();
        }
        Ok(self.window.next())
    }

    fn lowest_after(&self, after: &str) -> io::Result<Vec<String>> {
        let mut lowest: BinaryHeap<String> = BinaryHeap::new();
        let mut text = String::new();
        visit_names(self.volume, &self.path, |name, kind| {
            let name = name.to_str().ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "a name is not UTF-8"))?;
            text.clear();
            text.push_str(name);
            if kind.is_dir() {
                text.push('/');
            }
            if !(kind.is_dir() || kind.is_file()) || text.as_str() <= after {
                return Ok(());
            }
            if lowest.len() < WINDOW {
                lowest.push(text.clone());
            } else if let Some(mut highest) = lowest.peek_mut()
                && text < *highest
            {
                std::mem::swap(&mut *highest, &mut text);
            }
            Ok(())
        })?;
        Ok(lowest.into_vec())
    }
}
