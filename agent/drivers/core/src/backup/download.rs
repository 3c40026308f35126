//! Reads a backup's files. Every chunk is checked against its hash.

use super::format::{Chunk, DAMAGED, File, SchemaObject};
use super::meter::REQUESTS;
use super::{Backup, Meter, Repository, Result, io_failure, require_space};
use crate::volume::{ORDINARY, Volume};
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol::backup::Failure;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;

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

impl Reader<'_> {
    /// Reads these files without keeping them. Corrupt chunks are marked, so that the next backup uploads them again.
    ///
    /// # Errors
    /// If a chunk is missing or corrupt, or the destination fails.
    pub async fn verify(self, files: impl IntoIterator<Item = &File>) -> Result<()> {
        let parts =
            files.into_iter().flat_map(|file| file.parts().map(move |(chunk, _, length)| (file, chunk, length)));
        let check = |(file, chunk, length)| async move {
            let _memory = self.meter.reserve(length).await?;
            Result::Ok((file, chunk, self.chunk(chunk, length).await?.is_some()))
        };
        let mut checks = stream::iter(parts).map(check).buffer_unordered(REQUESTS);
        let mut result = Ok(());
        while let Some((file, chunk, is_intact)) = checks.try_next().await? {
            if is_intact {
                continue;
            }
            result = Err(self.corrupt(file, chunk));
            if let Err(error) = self.repository.store.put(&format!("{}{DAMAGED}", self.key(chunk)), Vec::new()).await {
                tracing::warn!(%error, %chunk, "cannot mark a corrupt chunk");
            }
        }
        result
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
        stream::iter(files)
            .map(Ok)
            .try_for_each_concurrent(REQUESTS, |file| self.download_file(volume, file, folder))
            .await
    }

    async fn download_file(self, volume: Volume<'_>, file: &File, folder: &Path) -> Result<()> {
        let (path, partial) = (folder.join(&file.path), folder.join(format!("{}.partial", file.path)));
        if volume.metadata(&path).is_ok() {
            self.meter.advance(file.size);
            return Ok(());
        }
        let failed = &io_failure("write", &path);
        volume.create_directories(path.parent().unwrap_or(folder)).map_err(failed)?;
        let output = volume.create(&partial, ORDINARY).map_err(failed)?;
        let write = |(chunk, offset, length)| {
            let output = &output;
            async move {
                let _memory = self.meter.reserve(length).await?;
                let content = self.chunk(chunk, length).await?.ok_or_else(|| self.corrupt(file, chunk))?;
                output.write_all_at(&content, offset).map_err(failed)
            }
        };
        stream::iter(file.parts()).map(Ok).try_for_each_concurrent(REQUESTS, write).await?;
        tokio::fs::File::from_std(output).sync_data().await.map_err(failed)?;
        volume.rename(&partial, &path).map_err(failed)
    }

    /// A chunk's content, or `None` if it is missing or corrupt.
    async fn chunk(self, chunk: Chunk, length: usize) -> Result<Option<Vec<u8>>> {
        let cipher = self.repository.cipher(self.backup)?;
        self.meter.throttle(length).await;
        let content =
            self.repository.store.get(&self.key(chunk)).await?.and_then(|stored| cipher.decrypt(&chunk.hash, stored));
        self.meter.advance(length as u64);
        Ok(content.filter(|content| content.len() == length && cipher.hash(content) == chunk.hash))
    }

    fn key(self, chunk: Chunk) -> String {
        format!("{}/chunks/{}/{chunk}", self.backup.home, self.host)
    }

    fn corrupt(self, file: &File, chunk: Chunk) -> Failure {
        Failure::permanent(format!(
            "a chunk of {} is missing or corrupt: use another backup, and take a new one. The object is {}",
            file.path,
            self.key(chunk)
        ))
    }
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
