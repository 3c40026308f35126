//! Uploads a member's snapshot.

use super::checked::{CHECKED, CORRUPT, FileCheck};
use super::format::{File, Manifest};
use super::packer::Input;
use super::reuse::Layout;
use super::target::Target;
use super::uploader::{Content, Uploader};
use super::{Meter, Repository, Result};
use crate::volume::Volume;
use protocol::backup::Failure;
use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

impl Repository {
    /// Uploads the chunks that the destination lacks, and then the manifest. `sources` maps paths in the backup to files on `volume`.
    ///
    /// # Errors
    /// If a file has vanished or the destination fails. Another call resumes.
    pub async fn upload(
        &self,
        volume: Volume<'_>,
        target: Target<'_>,
        manifest: Manifest,
        sources: &BTreeMap<String, PathBuf>,
        meter: &Meter,
    ) -> Result<()> {
        self.upload_checked(volume, target, manifest, sources, meter, None).await.map(drop)
    }

    /// Uploads files that have checksums of their own. Returns the paths of those that `check` finds corrupt.
    ///
    /// # Errors
    /// As [`Self::upload`].
    pub async fn upload_checked(
        &self,
        volume: Volume<'_>,
        target: Target<'_>,
        mut manifest: Manifest,
        sources: &BTreeMap<String, PathBuf>,
        meter: &Meter,
        check: Option<Arc<dyn FileCheck>>,
    ) -> Result<Vec<String>> {
        // A member with tokens has only its part of the data.
        let layout = if manifest.member.tokens.is_empty() { Layout::Shared } else { Layout::PerMember };
        let mut uploader = Uploader::begin(self, volume, target, layout, meter).await?;
        // The result of a check is kept in a stamp, which a packed file lacks.
        if check.is_none() && uploader.packs(sources.len()) {
            let inputs = sources.iter().map(|(path, source)| {
                Result::Ok(Input { file: describe(volume, path, source)?, source: source.clone(), is_changing: false })
            });
            let sizes = inputs.clone().map(|input| input.map(|input| input.file.size));
            meter.set(0, sizes.sum::<Result<u64>>()?);
            uploader.store_packed(inputs).await?;
            manifest.files.clear();
            return uploader.finish(manifest).await.map(|()| Vec::new());
        }
        if let Some(check) = check.clone() {
            uploader.inspector =
                Some(Arc::new(move |path: &str, offset: u64, chunk: &[u8]| check.inspect(path, offset, chunk)));
        }
        let mut unchanged = 0;
        manifest.files = Vec::with_capacity(sources.len());
        for (path, source) in sources {
            let mut file = describe(volume, path, source)?;
            if let Some(expected) = check.as_ref().and_then(|check| check.expected(path)) {
                file.stamp = format!("{}{CHECKED}{expected}", file.stamp);
            }
            if uploader.reuse_unchanged(&mut file) {
                unchanged += file.size;
            }
            manifest.files.push(file);
        }
        meter.set(unchanged, manifest.files.iter().map(|file| file.size).sum());

        let files = manifest.files.iter_mut().zip(sources.values().map(|source| Content::Fixed(source)));
        uploader.store(files.filter(|(file, _)| file.chunks.is_empty())).await?;
        let mut corrupt = Vec::new();
        for file in &mut manifest.files {
            if check.as_ref().is_some_and(|check| check.is_corrupt(file)) {
                CORRUPT.clone_into(&mut file.stamp);
                corrupt.push(file.path.clone());
            }
        }
        uploader.finish(manifest).await?;
        Ok(corrupt)
    }
}

fn describe(volume: Volume<'_>, path: &str, source: &Path) -> Result<File> {
    let metadata = volume.metadata(source).map_err(|error| {
        Failure::permanent(format!(
            "snapshot file {} is gone or unreadable ({error}): take another backup",
            source.display()
        ))
    })?;
    Ok(File { path: path.to_owned(), size: metadata.len(), stamp: stamp(&metadata), chunks: Vec::new() })
}

/// The [`File::stamp`] of a file.
pub(super) fn stamp(metadata: &Metadata) -> String {
    format!("{}:{}.{}", metadata.ino(), metadata.mtime(), metadata.mtime_nsec())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::StorageArgs;
    use crate::testing::Pod;

    #[tokio::test]
    async fn file_outside_the_volume_is_not_read() {
        let pod = Pod::new();
        pod.link("link", "private/token");
        let volume = Volume::new(&pod.volume);
        let destination = format!("file://{}", pod.volume.display()).parse().ok();
        let repository = Repository::open(&StorageArgs { destination, ..StorageArgs::default() }).unwrap();
        let target = Target { home: "orders/1", name: "first", host: "a" };
        let meter = Meter::new(None);
        let read = async |source: &Path| {
            let uploader = Uploader::begin(&repository, volume, target, Layout::Shared, &meter).await?;
            uploader.store_part("x", Content::Fixed(source), 0, 1).await
        };
        std::fs::write(pod.at("inside"), "x").unwrap();
        assert!(read(&pod.at("inside")).await.is_ok());
        for source in [pod.at("link"), pod.volume.with_file_name("private/token")] {
            assert!(source.is_file());
            assert!(describe(volume, "x", &source).is_err() && read(&source).await.is_err());
        }
    }
}
