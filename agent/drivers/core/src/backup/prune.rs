//! Deletes a backup, and the chunks and the log that no backup needs any more.

use super::chunk::{Chunk, SHARED};
use super::chunk_table::ChunkTable;
use super::fetch::{Fetched, Source};
use super::file_list::FileList;
use super::format::DAMAGED;
use super::pages::Page;
use super::{Backup, Repository, Result};
use protocol::backup::Failure;
use protocol::cause::bad_object;

impl Repository {
    /// Deletes a backup, if it exists, and everything that only deleted or failed backups used. It can be repeated.
    ///
    /// # Errors
    /// If it is the newest backup, which running uploads build on. If another backup's manifest cannot be read, no chunk
    /// that it may need is deleted.
    pub async fn delete(&self, home: &str, name: &str) -> Result<()> {
        let mut kept = self.list(home).await?;
        let Some(newest) = kept.last().map(|backup| backup.marker.clone()) else { return Ok(()) };
        if newest.name == name {
            return Err(Failure::permanent(format!(
                "{name} is the newest backup, which is always kept: take another first"
            )));
        }
        self.store.delete(format!("{home}/complete"), vec![format!("{name}.json")]).await?;
        kept.retain(|backup| backup.marker.name != name);

        for other in self.store.folders(&format!("{home}/manifests")).await? {
            // Names start with the time. Those after the newest backup's may belong to a running one.
            if (other == name || other < newest.name) && kept.iter().all(|backup| backup.marker.name != other) {
                let folder = format!("{home}/manifests/{other}");
                self.store.delete(folder.clone(), self.store.names(&folder).await?).await?;
            }
        }
        // The log goes first, because a damaged backup stops the rest, and one may be kept for years.
        self.prune_log(home, &kept, name).await?;
        for folder in self.store.folders(&format!("{home}/chunks")).await? {
            let needed = self.needed_chunks(&kept, &folder).await?;
            let is_unused = |name: &str| match Chunk::parse(name.trim_end_matches(DAMAGED), folder == SHARED) {
                Some(chunk) if chunk.generation <= newest.generation => Ok(needed.get(chunk)?.is_none()),
                Some(_) | None => Ok(false),
            };
            self.store.delete_where(&format!("{home}/chunks/{folder}"), is_unused).await?;
        }
        Ok(())
    }

    /// The chunks in the folder of a host, or in [`SHARED`], that these backups need.
    async fn needed_chunks(&self, backups: &[Backup], folder: &str) -> Result<ChunkTable> {
        let is_shared = folder == SHARED;
        let mut needed = Needed { is_shared, ..Needed::default() };
        for backup in backups {
            for host in backup.marker.members.keys().filter(|host| is_shared || *host == folder) {
                let source = self.source(backup, host).map_err(|error| without_key(backup, &error))?;
                needed.add(&backup.marker.name, source, self.file_list(backup, host).await?).await?;
            }
        }
        Ok(needed.chunks)
    }
}

fn without_key(backup: &Backup, error: &Failure) -> Failure {
    bad_object(format!("unused chunks cannot be found without the key of backup {}: {error}", backup.marker.name))
}

/// The chunks of one folder that must stay.
#[derive(Default)]
struct Needed {
    is_shared: bool,
    chunks: ChunkTable,
    /// The index chunks whose entries are in `chunks`. They are apart, because a file's content could equal one.
    read: ChunkTable,
}

impl Needed {
    fn is_read(&self, chunk: Chunk) -> bool {
        matches!(self.read.get(chunk), Ok(Some(_)))
    }

    async fn add(&mut self, backup: &str, source: Source<'_>, list: FileList) -> Result<()> {
        let unknown = |damage: Failure| {
            Failure::permanent(format!(
                "backup {backup} is damaged, so unused chunks cannot be found: delete it too. {damage}"
            ))
        };
        let mut sections = source.sections(list.sections);
        while let Some(loaded) = sections.next().await? {
            let loaded = loaded.map_err(|damaged| unknown(source.corrupt_list(damaged)))?;
            for part in loaded.shared_objects() {
                self.chunks.insert(part.chunk, 0)?;
            }
            let mut files = loaded.section.files;
            let is_new = |chunk: &Chunk| chunk.is_shared == self.is_shared && !self.is_read(*chunk);
            files.retain(|file| file.chunks.iter().any(is_new));
            let visit = |number: usize, page: Fetched<Page>| {
                let page = page.map_err(|damaged| unknown(source.corrupt(&files[number], damaged)))?;
                if let Some(index) = page.index {
                    self.read.insert(index.chunk, 0)?;
                }
                page.objects().try_for_each(|part| self.chunks.insert(part.chunk, 0))
            };
            source.visit_pages(&files, visit).await?;
        }
        Ok(())
    }
}
