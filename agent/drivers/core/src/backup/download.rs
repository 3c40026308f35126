//! Reads a backup's files. Every chunk is checked against its hash.

use super::codec::Workers;
use super::fetch::{Damaged, Fetched, Source};
use super::format::{DAMAGED, File, SchemaObject};
use super::meter::REQUESTS;
use super::pages::Part;
use super::{Backup, Meter, Repository, Result, io_failure, require_space};
use crate::volume::{ORDINARY, Volume};
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol::backup::Failure;
use rustix::fs::Advice;
use std::cell::Cell;
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::{fs, io};

/// Reads one member's part of a backup.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    /// The destination.
    pub repository: &'a Repository,
    /// The backup.
    pub backup: &'a Backup,
    /// The member's host ID.
    pub host: &'a str,
    /// Counts and limits the bytes.
    pub meter: &'a Meter,
}

impl<'a> Reader<'a> {
    /// Reads these files without keeping them. Corrupt chunks are marked, so that the next backup uploads them again.
    ///
    /// # Errors
    /// If a chunk is missing or corrupt, or the destination fails.
    pub async fn verify(self, files: impl IntoIterator<Item = &File>) -> Result<()> {
        let transfer = &self.transfer()?;
        let failure = &Cell::new(None);
        let report = &async |file: &File, damaged: Damaged| {
            failure.set(Some(transfer.source.corrupt(file, damaged)));
            let key = damaged.chunk.key(&self.backup.home, self.host);
            if let Err(error) = self.repository.store.put(&format!("{key}{DAMAGED}"), Vec::new()).await {
                tracing::warn!(%error, key, "cannot mark a corrupt chunk");
            }
        };
        let files = stream::iter(files).map(Ok);
        files.try_for_each_concurrent(REQUESTS, |file| transfer.verify_file(file, report)).await?;
        failure.take().map_or(Ok(()), Err)
    }

    /// Writes these files under `folder`. A file gets its name only when it is complete, so another call resumes.
    ///
    /// # Errors
    /// As [`Self::verify`], or if a file cannot be written.
    pub async fn download(self, files: impl IntoIterator<Item = &File>, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder).map_err(io_failure("create", folder))?;
        self.download_to(Volume::new(folder), files, folder).await
    }

    /// [`Self::download`] into a folder that the database container can write.
    pub async fn download_to(
        self,
        volume: Volume<'_>,
        files: impl IntoIterator<Item = &File>,
        folder: &Path,
    ) -> Result<()> {
        self.download_around(volume, files, folder, &|_: &File, _: Damaged| false).await
    }

    /// [`Self::download_to`] without the damaged files that `tolerate` accepts.
    pub(super) async fn download_around(
        self,
        volume: Volume<'_>,
        files: impl IntoIterator<Item = &File>,
        folder: &Path,
        tolerate: &impl Fn(&File, Damaged) -> bool,
    ) -> Result<()> {
        let transfer = &self.transfer()?;
        let files = stream::iter(files).map(Ok);
        files.try_for_each_concurrent(REQUESTS, |file| transfer.download_file(volume, file, folder, tolerate)).await
    }

    fn transfer(self) -> Result<Transfer<'a>> {
        let source = self.repository.source(self.backup, self.host)?;
        Ok(Transfer { source, workers: Workers::new(), meter: self.meter })
    }
}

/// One call of a [`Reader`].
struct Transfer<'a> {
    source: Source<'a>,
    workers: Workers,
    meter: &'a Meter,
}

impl Transfer<'_> {
    async fn verify_file(&self, file: &File, report: &impl AsyncFn(&File, Damaged)) -> Result<()> {
        let check = |part: Part| async move {
            if let Err(damaged) = self.fetch(part, |_| ()).await? {
                report(file, damaged).await;
            }
            Result::Ok(())
        };
        for page in 0..file.page_count() {
            match self.source.page(&self.workers, file, page).await? {
                Ok(page) => stream::iter(page.parts).map(Ok).try_for_each_concurrent(REQUESTS, check).await?,
                Err(damaged) => report(file, damaged).await,
            }
        }
        Ok(())
    }

    async fn download_file(
        &self,
        volume: Volume<'_>,
        file: &File,
        folder: &Path,
        tolerate: &impl Fn(&File, Damaged) -> bool,
    ) -> Result<()> {
        let path = folder.join(&file.path);
        let partial = folder.join(format!("{}.partial", file.path));
        if volume.metadata(&path).is_ok() {
            self.meter.advance(file.size);
            return Ok(());
        }
        let failed = &io_failure("write", &path);
        let damage = &OnceLock::new();
        volume.create_directories(path.parent().unwrap_or(folder)).map_err(failed)?;
        let output = Arc::new(volume.create(&partial, ORDINARY).map_err(failed)?);
        let download = |part: Part| {
            let output = Arc::clone(&output);
            let write = move |content: &[u8]| write_out(&output, content, part.offset);
            async move {
                match self.fetch(part, write).await? {
                    Ok(written) => written.map_err(failed)?,
                    Err(damaged) => _ = damage.get_or_init(|| damaged),
                }
                Result::Ok(())
            }
        };
        for page in 0..file.page_count() {
            match self.source.page(&self.workers, file, page).await? {
                Ok(page) => {
                    let parts = page.parts.into_iter().take_while(|_| damage.get().is_none());
                    stream::iter(parts).map(Ok).try_for_each_concurrent(REQUESTS, download).await?;
                }
                Err(damaged) => _ = damage.get_or_init(|| damaged),
            }
            let Some(&damaged) = damage.get() else { continue };
            if !tolerate(file, damaged) {
                return Err(self.source.corrupt(file, damaged));
            }
            return volume.remove_file(&partial).map_err(failed);
        }
        tokio::task::spawn_blocking(move || output.sync_data()).await.map_err(Failure::transient)?.map_err(failed)?;
        volume.rename(&partial, &path).map_err(failed)
    }

    async fn fetch<T: Send + 'static>(
        &self,
        part: Part,
        consume: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<Fetched<T>> {
        self.meter.throttle(part.length).await;
        let _memory = self.meter.reserve(self.source.cipher.object_size(part.chunk, part.length) as usize).await?;
        let fetched = self.source.fetch(&self.workers, part, consume).await?;
        self.meter.advance(part.length as u64);
        Ok(fetched)
    }
}

/// Writes, and has the kernel begin to flush. One large flush at the end would stall the live database's commits.
fn write_out(file: &fs::File, content: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(content, offset)?;
    Ok(rustix::fs::fadvise(file, offset, NonZeroU64::new(content.len() as u64), Advice::DontNeed)?)
}

impl Repository {
    /// Prepares `folder` for the export of a backup, and writes `backup.json` into it.
    ///
    /// # Errors
    /// If the backup's key is missing, or `folder` is too small or holds anything but an earlier export of it.
    pub fn begin_export(&self, backup: &Backup, folder: &Path, meter: &Meter) -> Result<()> {
        self.check_key(backup)?;
        let failed = &io_failure("write to", folder);
        fs::create_dir_all(folder).map_err(failed)?;
        let marker = serde_json::to_vec_pretty(&backup.marker).map_err(Failure::permanent)?;
        let bytes = backup.marker.summary().bytes;
        if fs::read_dir(folder).map_err(failed)?.next().is_none() {
            require_space(folder, bytes)?;
            fs::write(folder.join("backup.json"), marker).map_err(failed)?;
        } else if fs::read(folder.join("backup.json")).ok() != Some(marker) {
            return Err(Failure::permanent(format!("{} is not empty: export into a new directory", folder.display())));
        }
        meter.set(0, bytes);
        Ok(())
    }

    /// Writes a backup as plain files: `backup.json`, `schema.cql`, `roles.json` and a data directory per member.
    ///
    /// # Errors
    /// If the backup is damaged, or `folder` is too small or holds anything but an earlier export of it.
    pub async fn export(&self, backup: &Backup, folder: &Path, meter: &Meter) -> Result<()> {
        self.begin_export(backup, folder, meter)?;
        let failed = &io_failure("write to", folder);
        let catalog = self.catalog(backup).await?;
        let schema: Vec<String> = catalog.schema.objects.iter().map(SchemaObject::runnable_cql).collect();
        fs::write(folder.join("schema.cql"), schema.join("\n\n") + "\n").map_err(failed)?;
        fs::write(folder.join("roles.json"), serde_json::json!(catalog.roles).to_string()).map_err(failed)?;
        for (host, summary) in &backup.marker.members {
            let manifest = self.manifest(backup, host).await?;
            Reader { repository: self, backup, host, meter }
                .download(&manifest.files, &folder.join(&summary.member.pod))
                .await?;
        }
        Ok(())
    }
}
