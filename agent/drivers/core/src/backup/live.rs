//! Uploads files while the database writes them, for a database whose log repairs such a copy.

use super::format::{File, Manifest};
use super::packer::Input;
use super::reuse::Layout;
use super::target::Target;
use super::upload::stamp;
use super::uploader::{Content, Inspector, MOST_UNPACKED, Uploader};
use super::{Meter, Repository, Result, io_failure};
use crate::volume::{Volume, if_found};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A file that was written more recently may be written again without getting another modification time.
const SETTLED_AFTER: Duration = Duration::from_secs(2);

/// An upload to which files are added in the order that the database requires. After a failure, begin another: it reuses the chunks.
pub struct LiveUpload<'a> {
    uploader: Uploader<'a>,
    volume: Volume<'a>,
    meter: &'a Meter,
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
        let uploader = Uploader::begin(self, volume, target, Layout::Shared, meter).await?;
        meter.set(0, 0);
        Ok(LiveUpload { uploader, volume, meter, files: Vec::new() })
    }
}

impl LiveUpload<'_> {
    /// Adds any number of files that may change meanwhile, sorted by their paths in the backup. Each has the size that it has now,
    /// or is left out if it is gone. The size of the directory `bulk` is the expected total until all are listed.
    ///
    /// # Errors
    /// If a file cannot be read, or the destination fails.
    pub async fn add_changing(
        &mut self,
        sources: impl Iterator<Item = Result<(String, PathBuf)>>,
        bulk: &Path,
    ) -> Result<()> {
        let volume = self.volume;
        let mut inputs =
            sources.filter_map(|listed| listed.and_then(|listed| describe(volume, listed)).transpose()).fuse();
        let first: Vec<Input> = inputs.by_ref().take(MOST_UNPACKED + 1).collect::<Result<_>>()?;
        let packs = self.uploader.packs(self.files.len() + first.len());
        let inputs = first.into_iter().map(Ok).chain(inputs);
        if packs { self.add_packed(inputs, bulk).await } else { self.add_chunked(inputs).await }
    }

    async fn add_packed(&mut self, inputs: impl Iterator<Item = Result<Input>>, bulk: &Path) -> Result<()> {
        let meter = self.meter;
        let (_, mut listed) = meter.progress();
        let bytes = self.volume.sum_below(bulk, |file| u64::try_from(file.st_size).unwrap_or_default());
        self.expect(bytes.map_err(io_failure("list", bulk))?);
        let count = |input: &Result<Input>| {
            listed = listed.saturating_add(input.as_ref().map_or(0, |input| input.file.size));
            let (done, total) = meter.progress();
            meter.set(done, total.max(listed));
        };
        self.uploader.store_packed(inputs.inspect(count)).await?;
        meter.set(listed, listed);
        Ok(())
    }

    async fn add_chunked(&mut self, inputs: impl Iterator<Item = Result<Input>>) -> Result<()> {
        let mut changed = Vec::new();
        for input in inputs {
            let Input { mut file, source, .. } = input?;
            self.expect(file.size);
            if self.uploader.reuse_unchanged(&mut file) {
                self.meter.advance(file.size);
                self.files.push(file);
            } else {
                changed.push((file, source));
            }
        }
        self.uploader
            .store(changed.iter_mut().map(|(file, source)| (file, Content::Changing(source.as_path()))))
            .await?;
        self.files.extend(changed.into_iter().map(|(file, _)| file));
        Ok(())
    }

    /// Adds the first `size` bytes of a file, which must not change.
    ///
    /// # Errors
    /// If the file is shorter or cannot be read, or the destination fails.
    pub async fn add_start(&mut self, path: &str, source: &Path, size: u64) -> Result<()> {
        self.expect(size);
        self.store(vec![(File { path: path.to_owned(), size, ..File::default() }, Content::Fixed(source))]).await
    }

    /// Adds a file with this content.
    ///
    /// # Errors
    /// If the destination fails.
    pub async fn add_content(&mut self, path: &str, content: &[u8]) -> Result<()> {
        let size = content.len() as u64;
        self.expect(size);
        self.store(vec![(File { path: path.to_owned(), size, ..File::default() }, Content::Memory(content))]).await
    }

    /// Writes the manifest, with the files that were added.
    ///
    /// # Errors
    /// If the destination fails.
    pub async fn finish(self, mut manifest: Manifest) -> Result<()> {
        manifest.files = self.files;
        self.uploader.finish(manifest).await
    }

    /// Shows each chunk that is read from now on to `inspector`. A file that has not changed is not read.
    pub fn inspect_with(&mut self, inspector: Inspector) {
        self.uploader.inspector = Some(inspector);
    }

    fn expect(&self, bytes: u64) {
        let (done, total) = self.meter.progress();
        self.meter.set(done, total.saturating_add(bytes));
    }

    async fn store(&mut self, mut files: Vec<(File, Content<'_>)>) -> Result<()> {
        self.uploader.store(files.iter_mut().map(|(file, content)| (file, *content))).await?;
        self.files.extend(files.into_iter().map(|(file, _)| file));
        Ok(())
    }
}

/// A file as it is now, or `None` if it is gone.
fn describe(volume: Volume<'_>, (path, source): (String, PathBuf)) -> Result<Option<Input>> {
    let metadata = if_found(volume.metadata(&source)).map_err(io_failure("inspect", &source))?;
    let Some(metadata) = metadata else { return Ok(None) };
    let age = metadata.modified().ok().and_then(|modified| modified.elapsed().ok());
    let stamp = if age.is_some_and(|age| age >= SETTLED_AFTER) { stamp(&metadata) } else { String::new() };
    let file = File { path, size: metadata.len(), stamp, chunks: Vec::new() };
    Ok(Some(Input { file, source, is_changing: true }))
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
        upload.add_changing(sources.into_iter().map(Ok), &pod.volume).await.unwrap();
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
            let chunk = upload.uploader.store_part(name, Content::Changing(&path), 0, 4).await.unwrap();
            assert_eq!(chunk, upload.uploader.store_part(name, Content::Memory(padded), 0, 4).await.unwrap());
            assert!(upload.uploader.store_part(name, Content::Fixed(&path), 0, 4).await.is_err());
        }
    }
}
