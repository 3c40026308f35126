//! Uploads a member's snapshot.
//!
//! An upload reuses only the chunks of the newest complete backup and those of a later generation. Pruning removes neither, so
//! it is safe beside an upload, even on a member that was frozen or cut off.

use super::format::{Chunk, File, Manifest};
use super::keys::{Cipher, OVERHEAD};
use super::meter::REQUESTS;
use super::{Backup, Meter, Repository, Result, io_failure};
use crate::volume::Volume;
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol::backup::Failure;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

/// Smaller files are always read, because a database may rewrite some of them in place.
const TRUSTED_FROM: u64 = 1 << 20;

/// Where an upload goes.
#[derive(Debug, Clone, Copy)]
pub struct Target<'a> {
    /// The cluster's folder.
    pub home: &'a str,
    /// The backup's name.
    pub name: &'a str,
    /// The member's host ID.
    pub host: &'a str,
}

/// The chunks in the destination that an upload may refer to.
pub(super) struct Reusable<'a> {
    cipher: Cipher<'a>,
    /// The generation of the chunks that the upload adds.
    pub(super) generation: u32,
    sizes: RefCell<BTreeMap<Chunk, u64>>,
}

impl Reusable<'_> {
    fn find(&self, hash: [u8; 32], length: usize) -> Option<Chunk> {
        let sizes = self.sizes.borrow();
        let mut copies = sizes.range(Chunk { hash, generation: 0 }..=Chunk { hash, generation: self.generation });
        copies.find(|(_, size)| **size == self.cipher.stored_size(length)).map(|(chunk, _)| *chunk)
    }

    /// The chunks of a file that need not be read, because it is as the previous backup found it.
    pub(super) fn unchanged(&self, old: &File, file: &File) -> Option<Vec<Chunk>> {
        if old.size < TRUSTED_FROM || old.size != file.size || old.stamp != file.stamp {
            return None;
        }
        old.parts().map(|(chunk, _, length)| self.find(chunk.hash, length)).collect()
    }

    /// Adds a chunk that has been stored.
    pub(super) fn add(&self, chunk: Chunk, length: usize) {
        self.sizes.borrow_mut().insert(chunk, self.cipher.stored_size(length));
    }
}

impl Repository {
    /// Uploads the chunks that the destination lacks, and then the manifest. `sources` maps paths in the backup to local files.
    ///
    /// # Errors
    /// If a file has vanished or the destination fails. Another call resumes.
    pub async fn upload(
        &self,
        target: Target<'_>,
        manifest: Manifest,
        sources: &BTreeMap<String, PathBuf>,
        meter: &Meter,
    ) -> Result<()> {
        self.upload_from(None, target, manifest, sources, meter).await
    }

    /// [`Self::upload`] that reads nothing outside `volume`, if there is one.
    pub async fn upload_from(
        &self,
        volume: Option<Volume<'_>>,
        target: Target<'_>,
        mut manifest: Manifest,
        sources: &BTreeMap<String, PathBuf>,
        meter: &Meter,
    ) -> Result<()> {
        let (reusable, mut previous) = self.reusable(target).await?;

        let (mut unchanged, mut changed) = (0, Vec::new());
        for (index, (path, source)) in sources.iter().enumerate() {
            let mut file = describe(volume, path, source)?;
            if let Some(chunks) = previous.remove(path).and_then(|old| reusable.unchanged(&old, &file)) {
                file.chunks = chunks;
                unchanged += file.size;
            } else {
                file.chunks = vec![Chunk::default(); file.extents().count()];
                changed.push(file.extents().enumerate().map(move |(part, extent)| (index, part, source, extent)));
            }
            manifest.files.push(file);
        }
        drop(previous);
        meter.set(unchanged, manifest.files.iter().map(|file| file.size).sum());

        let upload_part = async |(index, part, source, (offset, length)): (usize, usize, &PathBuf, (u64, usize))| {
            let _memory = meter.reserve(length).await?;
            // Hashing what is already uploaded would otherwise never let progress reports or an abort through.
            tokio::task::yield_now().await;
            let chunk = self.store_chunk(target, &reusable, read(volume, source, offset, length)?, meter).await?;
            Result::Ok((index, part, chunk))
        };
        let mut uploads = stream::iter(changed.into_iter().flatten()).map(upload_part).buffer_unordered(REQUESTS);
        while let Some((index, part, chunk)) = uploads.try_next().await? {
            manifest.files[index].chunks[part] = chunk;
        }
        manifest.generation = reusable.generation;
        self.write_manifest(target.home, target.name, target.host, &manifest).await
    }

    /// The chunks that an upload may reuse, and this member's files in the newest backup.
    pub(super) async fn reusable(&self, target: Target<'_>) -> Result<(Reusable<'_>, BTreeMap<String, File>)> {
        let newest = self.list(target.home).await?.pop();
        let generation = newest.as_ref().map_or(0, |backup| backup.marker.generation).saturating_add(1);
        let previous = self.previous_files(newest, target.host).await?;
        let mut sizes = self.stored_chunks(target.home, target.host).await?;
        let mut referenced: Vec<Chunk> = previous.values().flat_map(|file| file.chunks.iter().copied()).collect();
        referenced.sort_unstable();
        sizes.retain(|chunk, _| chunk.generation == generation || referenced.binary_search(chunk).is_ok());
        Ok((Reusable { cipher: self.keys.current(), generation, sizes: RefCell::new(sizes) }, previous))
    }

    /// The chunk with this content, which is uploaded unless it can be reused.
    pub(super) async fn store_chunk(
        &self,
        Target { home, host, .. }: Target<'_>,
        reusable: &Reusable<'_>,
        content: Vec<u8>,
        meter: &Meter,
    ) -> Result<Chunk> {
        let length = content.len();
        let hash = reusable.cipher.hash(&content);
        let known = reusable.find(hash, length);
        let chunk = known.unwrap_or(Chunk { hash, generation: reusable.generation });
        if known.is_none() {
            meter.throttle(length).await;
            let stored = reusable.cipher.encrypt(&hash, content)?;
            self.store.put_chunk(&format!("{home}/chunks/{host}/{chunk}"), stored).await?;
        }
        meter.advance(length as u64);
        Ok(chunk)
    }

    /// This member's files in the newest backup, if their chunks can be reused.
    async fn previous_files(&self, newest: Option<Backup>, host: &str) -> Result<BTreeMap<String, File>> {
        let same_key = |backup: &Backup| backup.marker.key_id.as_deref() == self.keys.current().id();
        let Some(newest) = newest.filter(|backup| same_key(backup) && backup.marker.members.contains_key(host)) else {
            return Ok(BTreeMap::new());
        };
        match self.manifest(&newest, host).await {
            Ok(manifest) => Ok(manifest.files.into_iter().map(|file| (file.path.clone(), file)).collect()),
            Err(error) if error.permanent => {
                tracing::warn!(%error, "cannot read the previous backup, so everything is uploaded again");
                Ok(BTreeMap::new())
            }
            Err(error) => Err(error),
        }
    }
}

fn describe(volume: Option<Volume<'_>>, path: &str, source: &Path) -> Result<File> {
    let metadata = match volume {
        Some(volume) => volume.metadata(source),
        None => source.metadata(),
    };
    let metadata = metadata.map_err(|error| {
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

fn read(volume: Option<Volume<'_>>, source: &Path, offset: u64, length: usize) -> Result<Vec<u8>> {
    let mut content = vec![0; length + OVERHEAD];
    content.truncate(length);
    let file = match volume {
        Some(volume) => volume.open(source),
        None => std::fs::File::open(source),
    };
    file.and_then(|file| file.read_exact_at(&mut content, offset)).map_err(io_failure("read", source))?;
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Pod;

    #[test]
    fn file_outside_the_volume_is_not_read() {
        let pod = Pod::new();
        pod.link("link", "private/token");
        let volume = Some(Volume::new(&pod.volume));
        for source in [pod.at("link"), pod.volume.with_file_name("private/token")] {
            assert!(read(None, &source, 0, 1).is_ok());
            assert!(describe(volume, "x", &source).is_err() && read(volume, &source, 0, 1).is_err());
        }
    }
}
