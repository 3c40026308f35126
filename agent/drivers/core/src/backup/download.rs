//! Reads a backup's files. Every chunk is checked against its hash.

use super::chunk::Part;
use super::codec::{Codec, Workers};
use super::fetch::{Damaged, Fetched, Source};
use super::file_list::Unread;
use super::format::{DAMAGED, File, SchemaObject};
use super::meter::{REQUESTS, SECTIONS_IN_TRANSFER, SMALL_REQUESTS};
use super::unpack::{self, Grouped, Outputs, Packed};
use super::{Backup, Meter, Repository, Result, io_failure, local, require_space};
use crate::volume::{ORDINARY, Volume};
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol::backup::Failure;
use std::cell::Cell;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::{fs, io};

/// Packed files are flushed after this many bytes. One large flush at the end would stall the live database's commits.
const FLUSH_EVERY: u64 = 128 << 20;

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

/// What a restore need not download.
#[derive(Clone, Copy, Default)]
pub(super) struct Shortcuts<'a> {
    /// The directory of the live data, which has its files under the same paths as the backup.
    pub(super) live: Option<&'a Path>,
    /// Whether a file is not needed at all.
    pub(super) leaves_out: Option<&'a dyn Fn(&File) -> bool>,
}

impl<'a> Reader<'a> {
    /// Reads these files without keeping them. Corrupt chunks are marked, so that the next backup uploads them again.
    ///
    /// # Errors
    /// If a chunk is missing or corrupt, or the destination fails.
    pub async fn verify(self, files: impl IntoIterator<Item = &File>) -> Result<()> {
        let transfer = self.transfer()?;
        transfer.verify(Grouped::new(files)).await?;
        transfer.finding.take().map_or(Ok(()), Err)
    }

    /// [`Self::verify`] for all files and their list, which is never in memory as a whole.
    pub async fn verify_all(self) -> Result<()> {
        let transfer = &self.transfer()?;
        let verify = |unread: Unread| async move {
            match transfer.source.load(&transfer.workers, unread).await? {
                Ok(loaded) => transfer.verify(Grouped::new(&loaded.section.into_files())).await?,
                Err(damaged) => transfer.mark(damaged, transfer.source.corrupt_list(damaged)).await,
            }
            Result::Ok(())
        };
        let list = self.repository.file_list(self.backup, self.host).await?;
        stream::iter(list.sections).map(Ok).try_for_each_concurrent(SECTIONS_IN_TRANSFER, verify).await?;
        transfer.finding.take().map_or(Ok(()), Err)
    }

    /// Writes these files under `folder`. Another call resumes: a file gets its name only when it is complete, or else is from
    /// a pack, and is compared with its hash.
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
        let transfer = self.transfer()?;
        transfer.download(volume, Grouped::new(files), folder, &|_: &File, _: Damaged| false).await?;
        transfer.flush_above(0, volume, folder).await
    }

    /// [`Self::download`] for all files.
    pub(super) async fn export(self, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder).map_err(io_failure("create", folder))?;
        self.download_all(Volume::new(folder), folder).await
    }

    /// [`Self::download_to`] for all files, whose list is never in memory as a whole.
    pub async fn download_all(self, volume: Volume<'_>, folder: &Path) -> Result<()> {
        self.download_around(volume, folder, Shortcuts::default(), &|_: &File, _: Damaged| false).await.map(drop)
    }

    /// [`Self::download_all`] without the damaged files that `tolerate` accepts. Returns the bytes that the live data had.
    pub(super) async fn download_around(
        self,
        volume: Volume<'_>,
        folder: &Path,
        shortcuts: Shortcuts<'a>,
        tolerate: &impl Fn(&File, Damaged) -> bool,
    ) -> Result<u64> {
        let transfer = &Transfer { live: shortcuts.live, ..self.transfer()? };
        let download = |unread: Unread| async move {
            let loaded = transfer.source.load(&transfer.workers, unread).await?;
            let mut files = loaded.map_err(|damaged| transfer.source.corrupt_list(damaged))?.section.into_files();
            for file in files.extract_if(.., |file| shortcuts.leaves_out.is_some_and(|leaves_out| leaves_out(file))) {
                self.meter.advance(file.size);
            }
            transfer.download(volume, Grouped::new(&files), folder, tolerate).await
        };
        let list = self.repository.file_list(self.backup, self.host).await?;
        stream::iter(list.sections).map(Ok).try_for_each_concurrent(SECTIONS_IN_TRANSFER, download).await?;
        transfer.flush_above(0, volume, folder).await?;
        Ok(transfer.from_live.get())
    }

    fn transfer(self) -> Result<Transfer<'a>> {
        let source = self.repository.source(self.backup, self.host)?;
        Ok(Transfer {
            source,
            workers: Workers::new(),
            meter: self.meter,
            finding: Cell::new(None),
            unflushed: Cell::new(0),
            live: None,
            from_live: Cell::new(0),
        })
    }
}

/// One call of a [`Reader`].
struct Transfer<'a> {
    source: Source<'a>,
    workers: Workers,
    meter: &'a Meter,
    /// The last damage that a verification has found.
    finding: Cell<Option<Failure>>,
    /// The bytes of the packed files since the last flush.
    unflushed: Cell<u64>,
    /// See [`Shortcuts::live`].
    live: Option<&'a Path>,
    /// The bytes that were taken from there.
    from_live: Cell<u64>,
}

impl Transfer<'_> {
    async fn verify(&self, files: Grouped<'_>) -> Result<()> {
        let chunked = stream::iter(files.chunked).map(Ok);
        let packs = stream::iter(files.packs.into_values()).map(Ok);
        tokio::try_join!(
            chunked.try_for_each_concurrent(SMALL_REQUESTS, |file| self.verify_file(file)),
            packs.try_for_each_concurrent(SMALL_REQUESTS, |packed| self.verify_pack(packed)),
        )?;
        Ok(())
    }

    /// Keeps later backups from reusing a chunk.
    async fn mark(&self, damaged: Damaged, finding: Failure) {
        self.finding.set(Some(finding));
        let key = damaged.chunk.key(self.source.home, self.source.host);
        if let Err(error) = self.source.store.put(&format!("{key}{DAMAGED}"), Vec::new()).await {
            tracing::warn!(%error, key, "cannot mark a corrupt chunk");
        }
    }

    async fn verify_pack(&self, packed: Packed<'_>) -> Result<()> {
        if let Err(damaged) = self.fetch_uncounted(packed.pack, |_| ()).await? {
            self.mark(damaged, self.source.corrupt(packed.files[0], damaged)).await;
        }
        self.meter.advance(packed.bytes());
        Ok(())
    }

    async fn verify_file(&self, file: &File) -> Result<()> {
        let check = |part: Part| async move {
            if let Err(damaged) = self.fetch(part, |_| ()).await? {
                self.mark(damaged, self.source.corrupt(file, damaged)).await;
            }
            Result::Ok(())
        };
        for page in 0..file.page_count() {
            match self.source.page(&self.workers, file, page).await? {
                Ok(page) => stream::iter(page.parts).map(Ok).try_for_each_concurrent(REQUESTS, check).await?,
                Err(damaged) => self.mark(damaged, self.source.corrupt(file, damaged)).await,
            }
        }
        Ok(())
    }

    async fn download(
        &self,
        volume: Volume<'_>,
        files: Grouped<'_>,
        folder: &Path,
        tolerate: &impl Fn(&File, Damaged) -> bool,
    ) -> Result<()> {
        let chunked = stream::iter(files.chunked).map(Ok);
        let packs = stream::iter(files.packs.into_values()).map(Ok);
        let empty = Outputs::prepare(volume, folder, &files.empty)?;
        let ((), (), created) = tokio::try_join!(
            chunked.try_for_each_concurrent(SMALL_REQUESTS, |file| self.download_file(volume, file, folder, tolerate)),
            packs.try_for_each_concurrent(SMALL_REQUESTS, |packed| self.unpack(volume, packed, folder, tolerate)),
            self.workers.run(move |_| empty.create_empty()),
        )?;
        created
    }

    async fn unpack(
        &self,
        volume: Volume<'_>,
        packed: Packed<'_>,
        folder: &Path,
        tolerate: &impl Fn(&File, Damaged) -> bool,
    ) -> Result<()> {
        let outputs = Outputs::prepare(volume, folder, &packed.files)?;
        let key = self.source.cipher.to_owned_key();
        let live = self.live.map(Path::to_owned);
        let look = move |_: &mut Codec| {
            let is_written = outputs.are_written(key.cipher());
            let is_copied = !is_written && live.is_some_and(|live| outputs.copy_from(&live, key.cipher()).is_ok());
            (is_written, is_copied, outputs)
        };
        let (is_written, is_copied, outputs) = self.workers.run(look).await?;
        if is_copied {
            self.from_live.update(|bytes| bytes + packed.bytes());
        } else if !is_written {
            match self.fetch_uncounted(packed.pack, move |content| outputs.write(content)).await? {
                Ok(written) => written?,
                Err(damaged) => {
                    if let Some(needed) = packed.files.iter().find(|file| !tolerate(file, damaged)) {
                        return Err(self.source.corrupt(needed, damaged));
                    }
                    // An interrupted attempt may have left a part of them.
                    for path in packed.files.iter().map(|file| folder.join(&file.path)) {
                        volume.remove_file(&path).map_err(io_failure("remove", &path))?;
                    }
                }
            }
        }
        self.meter.advance(packed.bytes());
        self.unflushed.update(|bytes| bytes + packed.bytes());
        self.flush_above(FLUSH_EVERY, volume, folder).await
    }

    async fn flush_above(&self, bytes: u64, volume: Volume<'_>, folder: &Path) -> Result<()> {
        if self.unflushed.get() <= bytes {
            return Ok(());
        }
        self.unflushed.set(0);
        unpack::flush(volume, folder).await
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
        let live = &self.live.and_then(|live| volume.open(&live.join(&file.path)).ok()).map(Arc::new);
        let download = |part: Part| {
            let output = Arc::clone(&output);
            async move {
                if let Some(live) = live
                    && self.copy_from_live(live, &output, part).await?
                {
                    return Ok(());
                }
                let write = move |content: &[u8]| write_out(&output, content, part.offset);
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

    async fn copy_from_live(&self, live: &Arc<fs::File>, output: &Arc<fs::File>, part: Part) -> Result<bool> {
        let cipher = self.source.cipher;
        let is_copied = local::copy_part(&self.workers, cipher, Arc::clone(live), Arc::clone(output), part).await?;
        if is_copied {
            self.meter.advance(part.length as u64);
            self.from_live.update(|bytes| bytes + part.length as u64);
        }
        Ok(is_copied)
    }

    async fn fetch<T: Send + 'static>(
        &self,
        part: Part,
        consume: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<Fetched<T>> {
        let fetched = self.fetch_uncounted(part, consume).await?;
        self.meter.advance(part.length as u64);
        Ok(fetched)
    }

    async fn fetch_uncounted<T: Send + 'static>(
        &self,
        part: Part,
        consume: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<Fetched<T>> {
        self.meter.throttle(part.length).await;
        let _memory = self.meter.reserve(self.source.cipher.object_size(part.chunk, part.length) as usize).await?;
        self.source.fetch(&self.workers, part, consume).await
    }
}

/// Writes, and has the kernel begin to flush. One large flush at the end would stall the live database's commits.
///
/// The kernel drops only what it has flushed, so each call covers the earlier parts too. The file then needs little page cache.
fn write_out(file: &fs::File, content: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(content, offset)?;
    Ok(crate::system::evict_from_cache(file, 0)?)
}

impl Repository {
    /// Prepares `folder` for the export of a backup, and writes `backup.json` into it.
    ///
    /// # Errors
    /// If the backup's key is missing, or `folder` is too small or holds anything but an earlier export of it.
    pub(super) fn begin_export(&self, backup: &Backup, folder: &Path, meter: &Meter) -> Result<()> {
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
            Reader { repository: self, backup, host, meter }.export(&folder.join(&summary.member.pod)).await?;
        }
        Ok(())
    }
}
