//! Writes the files of a pack.
//!
//! A flush and a rename for each would take most of a restore's time. So they get their names at once, are flushed together,
//! and count as downloaded only if they match their hashes.

use super::chunk::{Chunk, Part};
use super::format::File;
use super::keys::Cipher;
use super::{Result, io_failure};
use crate::volume::{Directory, ORDINARY, OwnedVolume, Volume};
use protocol::backup::Failure;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The wanted files of one pack. There is at least one.
pub(super) struct Packed<'a> {
    pub(super) pack: Part,
    pub(super) files: Vec<&'a File>,
}

impl Packed<'_> {
    pub(super) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size).sum()
    }
}

/// Files by how they are stored.
#[derive(Default)]
pub(super) struct Grouped<'a> {
    pub(super) chunked: Vec<&'a File>,
    pub(super) packs: BTreeMap<Chunk, Packed<'a>>,
    pub(super) empty: Vec<&'a File>,
}

impl<'a> Grouped<'a> {
    pub(super) fn new(files: impl IntoIterator<Item = &'a File>) -> Self {
        let mut grouped = Self::default();
        for file in files {
            if let [chunk @ Chunk { slice: Some(slice), .. }] = file.chunks[..] {
                let chunk = Chunk { slice: None, ..chunk };
                let pack = Part { chunk, offset: 0, length: slice.pack_length.get() as usize };
                grouped.packs.entry(chunk).or_insert(Packed { pack, files: Vec::new() }).files.push(file);
            } else if file.size == 0 {
                grouped.empty.push(file);
            } else {
                grouped.chunked.push(file);
            }
        }
        grouped
    }
}

/// Files for a thread to write, by directory.
pub(super) struct Outputs {
    volume: OwnedVolume,
    directories: Vec<(PathBuf, Vec<Output>)>,
}

struct Output {
    /// Its path in the backup.
    path: String,
    name: String,
    offset: usize,
    size: usize,
    hash: String,
}

impl Outputs {
    /// Creates the directories for packed or empty files.
    pub(super) fn prepare(volume: Volume<'_>, folder: &Path, files: &[&File]) -> Result<Self> {
        let mut by_directory: BTreeMap<&str, Vec<Output>> = BTreeMap::new();
        for file in files {
            let (directory, name) = file.path.rsplit_once('/').unwrap_or(("", &file.path));
            let slice = file.chunks.first().and_then(|chunk| chunk.slice);
            by_directory.entry(directory).or_default().push(Output {
                path: file.path.clone(),
                name: name.to_owned(),
                offset: slice.map_or(0, |slice| slice.offset as usize),
                size: file.size as usize,
                hash: file.stamp.clone(),
            });
        }
        let mut directories = Vec::new();
        for (directory, outputs) in by_directory {
            let path = folder.join(directory);
            volume.create_directories(&path).map_err(io_failure("create", &path))?;
            directories.push((path, outputs));
        }
        Ok(Self { volume: OwnedVolume::of(volume), directories })
    }

    /// Whether an earlier attempt has written all of them.
    pub(super) fn are_written(&self, cipher: Cipher<'_>) -> bool {
        let is_written =
            |directory: &Path, output: &Output| self.read_intact(&directory.join(&output.name), output, cipher).is_ok();
        self.directories.iter().all(|(path, outputs)| outputs.iter().all(|output| is_written(path, output)))
    }

    /// Writes them from the directory of the live data. It fails at the first that differs there.
    pub(super) fn copy_from(&self, live: &Path, cipher: Cipher<'_>) -> Result<()> {
        self.for_each(|directory, output| {
            let content = self.read_intact(&live.join(&output.path), output, cipher)?;
            directory.create(&output.name, ORDINARY)?.write_all(&content)
        })
    }

    fn read_intact(&self, path: &Path, output: &Output, cipher: Cipher<'_>) -> io::Result<Vec<u8>> {
        let content = self.volume.volume().read(path, output.size as u64)?;
        if hex::encode(cipher.hash(&content)) != output.hash {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(content)
    }

    /// Writes them from the content of their pack.
    pub(super) fn write(&self, pack: &[u8]) -> Result<()> {
        self.for_each(|directory, output| {
            let content = pack.get(output.offset..).and_then(|rest| rest.get(..output.size));
            directory.create(&output.name, ORDINARY)?.write_all(content.ok_or(io::ErrorKind::UnexpectedEof)?)
        })
    }

    /// Creates those that do not exist, without content.
    pub(super) fn create_empty(&self) -> Result<()> {
        self.for_each(|directory, output| match directory.create_new(&output.name, ORDINARY) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && directory.has_file(&output.name) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                directory.create(&output.name, ORDINARY).map(drop)
            }
            result => result.map(drop),
        })
    }

    fn for_each(&self, write: impl Fn(&Directory, &Output) -> io::Result<()>) -> Result<()> {
        for (path, outputs) in &self.directories {
            let directory = self.volume.volume().directory(path).map_err(io_failure("write to", path))?;
            for output in outputs {
                write(&directory, output).map_err(|error| io_failure("write", &path.join(&output.name))(error))?;
            }
        }
        Ok(())
    }
}

/// Makes the files that were written under `folder` durable.
pub(super) async fn flush(volume: Volume<'_>, folder: &Path) -> Result<()> {
    let volume = OwnedVolume::of(volume);
    let path = folder.to_owned();
    let flushing = tokio::task::spawn_blocking(move || volume.volume().sync_file_system(&path));
    flushing.await.map_err(Failure::transient)?.map_err(io_failure("write to", folder))
}
