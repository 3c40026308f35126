//! Uploads files while the database writes them, for a database whose log repairs such a copy.

use super::format::{Chunk, File, Manifest};
use super::keys::OVERHEAD;
use super::meter::REQUESTS;
use super::upload::{Reusable, Target, stamp};
use super::{Meter, Repository, Result, io_failure};
use crate::volume::{Volume, if_found};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A file that was written more recently may be written again without getting another modification time.
const SETTLED_AFTER: Duration = Duration::from_secs(2);

/// Where the content of a file comes from.
enum Source<'a> {
    /// A file that may shrink or vanish. What is missing is stored as zeros.
    Changing(&'a Path),
    /// A file that must keep its content.
    Fixed(&'a Path),
    Memory(&'a [u8]),
}

/// An upload to which files are added in the order that the database requires. After a failure, begin another: it reuses the chunks.
pub struct LiveUpload<'a> {
    repository: &'a Repository,
    volume: Volume<'a>,
    target: Target<'a>,
    meter: &'a Meter,
    reusable: Reusable<'a>,
    previous: BTreeMap<String, File>,
    files: Vec<File>,
}

impl Repository {
    /// Begins an upload that reads nothing outside `volume`.
    ///
    /// # Errors
    /// If the destination fails.
    pub async fn begin_live_upload<'a>(
        &'a self,
        volume: Volume<'a>,
        target: Target<'a>,
        meter: &'a Meter,
    ) -> Result<LiveUpload<'a>> {
        let (reusable, previous) = self.reusable(target).await?;
        meter.set(0, 0);
        Ok(LiveUpload { repository: self, volume, target, meter, reusable, previous, files: Vec::new() })
    }
}

impl LiveUpload<'_> {
    /// Adds files that may change meanwhile, by their paths in the backup. Each has the size that it has now, or is left out
    /// if it is gone.
    ///
    /// # Errors
    /// If a file cannot be read, or the destination fails.
    pub async fn add_changing(&mut self, sources: &BTreeMap<String, PathBuf>) -> Result<()> {
        let mut changed = Vec::new();
        for (path, source) in sources {
            let metadata = if_found(self.volume.metadata(source)).map_err(io_failure("inspect", source))?;
            let Some(metadata) = metadata else { continue };
            let mut file = File { path: path.clone(), size: metadata.len(), stamp: stamp(&metadata), chunks: vec![] };
            self.expect(file.size);
            if let Some(chunks) = self.previous.remove(path).and_then(|old| self.reusable.unchanged(&old, &file)) {
                self.meter.advance(file.size);
                self.files.push(File { chunks, ..file });
                continue;
            }
            let age = metadata.modified().ok().and_then(|modified| modified.elapsed().ok());
            if age.is_none_or(|age| age < SETTLED_AFTER) {
                file.stamp.clear();
            }
            changed.push((file, Source::Changing(source)));
        }
        self.store(changed).await
    }

    /// Adds the first `size` bytes of a file, which must not change.
    ///
    /// # Errors
    /// If the file is shorter or cannot be read, or the destination fails.
    pub async fn add_start(&mut self, path: &str, source: &Path, size: u64) -> Result<()> {
        self.expect(size);
        self.store(vec![(File { path: path.to_owned(), size, ..File::default() }, Source::Fixed(source))]).await
    }

    /// Adds a file with this content.
    ///
    /// # Errors
    /// If the destination fails.
    pub async fn add_content(&mut self, path: &str, content: &[u8]) -> Result<()> {
        let size = content.len() as u64;
        self.expect(size);
        self.store(vec![(File { path: path.to_owned(), size, ..File::default() }, Source::Memory(content))]).await
    }

    /// Writes the manifest, with the files that were added.
    ///
    /// # Errors
    /// If the destination fails.
    pub async fn finish(self, mut manifest: Manifest) -> Result<()> {
        manifest.files = self.files;
        manifest.generation = self.reusable.generation;
        let Target { home, name, host } = self.target;
        self.repository.write_manifest(home, name, host, &manifest).await
    }

    fn expect(&self, bytes: u64) {
        let (done, total) = self.meter.progress();
        self.meter.set(done, total.saturating_add(bytes));
    }

    async fn store(&mut self, files: Vec<(File, Source<'_>)>) -> Result<()> {
        let (mut files, sources): (Vec<File>, Vec<Source<'_>>) = files.into_iter().unzip();
        let mut parts = Vec::new();
        for (index, file) in files.iter_mut().enumerate() {
            file.chunks = vec![Chunk::default(); file.extents().count()];
            parts.push(file.extents().enumerate().map(move |(part, extent)| (index, part, extent)));
        }
        let upload = &*self;
        let sources = &sources;
        let store_part = |(index, part, (offset, length)): (usize, usize, (u64, usize))| async move {
            Result::Ok((index, part, upload.store_part(&sources[index], offset, length).await?))
        };
        let mut uploads = stream::iter(parts.into_iter().flatten()).map(store_part).buffer_unordered(REQUESTS);
        while let Some((index, part, chunk)) = uploads.try_next().await? {
            files[index].chunks[part] = chunk;
        }
        drop(uploads);
        self.files.append(&mut files);
        Ok(())
    }

    async fn store_part(&self, source: &Source<'_>, offset: u64, length: usize) -> Result<Chunk> {
        let _memory = self.meter.reserve(length).await?;
        // Hashing what is already uploaded would otherwise never let progress reports or an abort through.
        tokio::task::yield_now().await;
        let mut content = Vec::with_capacity(length + OVERHEAD);
        match source {
            Source::Changing(path) => {
                if_found(self.read(path, offset, length, &mut content)).map_err(io_failure("read", path))?;
                content.resize(length, 0);
            }
            Source::Fixed(path) => {
                self.read(path, offset, length, &mut content).map_err(io_failure("read", path))?;
                if content.len() < length {
                    return Err(io_failure("read", path)(ErrorKind::UnexpectedEof.into()));
                }
            }
            Source::Memory(all) => content.extend(all.iter().skip(offset as usize).take(length)),
        }
        let chunk = self.repository.store_chunk(self.target, &self.reusable, content, self.meter).await?;
        self.reusable.add(chunk, length);
        Ok(chunk)
    }

    /// Appends up to `length` bytes of a file to `content`.
    fn read(&self, path: &Path, offset: u64, length: usize, content: &mut Vec<u8>) -> io::Result<usize> {
        let mut file = self.volume.open(path)?;
        file.seek(SeekFrom::Start(offset))?;
        file.take(length as u64).read_to_end(content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::StorageArgs;
    use crate::backup::download::Reader;
    use crate::backup::format::Member;
    use crate::testing::Pod;
    use std::fs;
    use std::time::UNIX_EPOCH;

    const TARGET: Target<'static> = Target { home: "orders/1", name: "first", host: "a" };

    fn repository(folder: &Path) -> Repository {
        let destination = format!("file://{}", folder.display()).parse().ok();
        Repository::open(&StorageArgs { destination, ..StorageArgs::default() }).unwrap()
    }

    fn manifest() -> Manifest {
        Manifest { member: Member { pod: "orders-0".to_owned(), ..Member::default() }, ..Manifest::default() }
    }

    #[tokio::test]
    async fn backup_has_the_added_files_without_those_that_are_gone() {
        let pod = Pod::new();
        let folder = tempfile::tempdir().unwrap();
        let repository = repository(folder.path());
        let meter = Meter::new(None);
        for name in ["fresh", "settled", "log"] {
            fs::write(pod.at(name), name).unwrap();
        }
        fs::File::open(pod.at("settled")).unwrap().set_modified(UNIX_EPOCH).unwrap();
        let sources = ["fresh", "gone", "settled"].map(|name| (name.to_owned(), pod.at(name)));

        let mut upload = repository.begin_live_upload(Volume::new(&pod.volume), TARGET, &meter).await.unwrap();
        upload.add_changing(&sources.into()).await.unwrap();
        upload.add_start("log", &pod.at("log"), 2).await.unwrap();
        upload.add_content("label", b"text").await.unwrap();
        upload.finish(manifest()).await.unwrap();
        assert_eq!(meter.progress(), (18, 18));

        repository.commit(TARGET.home, "shop", TARGET.name, 0, 1).await.unwrap();
        let backup = repository.list(TARGET.home).await.unwrap().remove(0);
        let files = repository.manifest(&backup, "a").await.unwrap().files;
        let trusted: Vec<&str> = files.iter().filter(|file| !file.stamp.is_empty()).map(|file| &*file.path).collect();
        assert_eq!(trusted, ["settled"]);
        let reader = Reader { repository: &repository, backup: &backup, host: "a", meter: &meter };
        reader.download(&files, &pod.at("copy")).await.unwrap();
        let copy = |file: &File| fs::read_to_string(pod.at("copy").join(&file.path)).unwrap();
        assert_eq!(files.iter().map(copy).collect::<Vec<_>>(), ["fresh", "settled", "lo", "text"]);
    }

    #[tokio::test]
    async fn only_a_changing_file_may_shrink_or_vanish() {
        let pod = Pod::new();
        let folder = tempfile::tempdir().unwrap();
        let repository = repository(folder.path());
        let meter = Meter::new(None);
        let upload = repository.begin_live_upload(Volume::new(&pod.volume), TARGET, &meter).await.unwrap();
        fs::write(pod.at("short"), "ab").unwrap();
        for (name, padded) in [("short", b"ab\0\0"), ("gone", b"\0\0\0\0")] {
            let path = pod.at(name);
            let chunk = upload.store_part(&Source::Changing(&path), 0, 4).await.unwrap();
            assert_eq!(chunk, upload.store_part(&Source::Memory(padded), 0, 4).await.unwrap());
            assert!(upload.store_part(&Source::Fixed(&path), 0, 4).await.is_err());
        }
    }
}
