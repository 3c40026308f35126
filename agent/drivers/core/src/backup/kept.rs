//! Checks the backups that a deletion would leave. It reads their lists of files, and none of their data.

use super::chunk::{Chunk, Part, SHARED};
use super::chunk_table::ChunkTable;
use super::fetch::{Fetched, Source};
use super::file_list::FileList;
use super::keys::Keys;
use super::pages::Page;
use super::reuse::Stored;
use super::{Backup, Repository, Result, StorageArgs};
use protocol::backup::retention::MissingKey;
use protocol::cause::bad_object;
use std::collections::BTreeSet;

/// A backup that cannot be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreadable {
    /// Its name.
    pub backup: String,
    /// What it lacks.
    pub problem: String,
}

impl Repository {
    /// One of these backups, oldest first, that lacks an object or its key. The newest are checked first.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn find_unreadable(&self, home: &str, names: &[&str]) -> Result<Option<Unreadable>> {
        let mut backups = self.list(home).await?;
        if let Some(gone) = names.iter().rfind(|name| backups.iter().all(|backup| backup.marker.name != **name)) {
            let problem = format!("{home}/complete/{gone}.json is missing");
            return Ok(Some(Unreadable { backup: (*gone).to_owned(), problem }));
        }
        backups.retain(|backup| names.contains(&backup.marker.name.as_str()));
        backups.reverse();
        let unreadable =
            |backup: &Backup, problem| Ok(Some(Unreadable { backup: backup.marker.name.clone(), problem }));
        for backup in &backups {
            if let Err(error) = self.check_key(backup) {
                return unreadable(backup, error.message);
            }
        }
        let hosts = backups.iter().flat_map(|backup| backup.marker.members.keys());
        let folders: BTreeSet<&str> = hosts.map(String::as_str).chain([SHARED]).collect();
        for name in folders {
            let stored = self.stored_chunks(home, name, |_| true).await?;
            let mut folder = Folder { name, stored, read: ChunkTable::default() };
            for backup in &backups {
                match folder.check(self, backup).await {
                    Err(error) if error.damage().is_some() => return unreadable(backup, error.message),
                    result => result?,
                }
            }
        }
        Ok(None)
    }

    /// The newest of a cluster's backups whose key is not configured.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn newest_without_key(&self, home: &str) -> Result<Option<MissingKey>> {
        let newest = self.list(home).await?.into_iter().rfind(|backup| self.check_key(backup).is_err());
        Ok(newest.and_then(|Backup { marker, .. }| Some(MissingKey { id: marker.key_id?, backup: marker.name })))
    }
}

/// The IDs of the configured encryption keys. It makes no request.
///
/// # Errors
/// If they cannot be read.
pub fn key_ids(storage: &StorageArgs) -> Result<Vec<String>> {
    Ok(Keys::read(storage.encryption_keys.as_deref())?.ids())
}

/// The chunks of one host, or the [`SHARED`] ones.
struct Folder<'a> {
    name: &'a str,
    stored: Stored,
    /// The index chunks whose entries are known to be there.
    read: ChunkTable,
}

impl Folder<'_> {
    /// Fails with a [`bad_object`] if the backup lacks anything here.
    async fn check(&mut self, repository: &Repository, backup: &Backup) -> Result<()> {
        let name = self.name;
        for host in backup.marker.members.keys().filter(|host| name == SHARED || *host == name) {
            let list = repository.file_list(backup, host).await?;
            if list.folder(host) == name {
                self.check_member(repository.source(backup, host)?, list).await?;
            }
        }
        Ok(())
    }

    async fn check_member(&mut self, source: Source<'_>, list: FileList) -> Result<()> {
        let Self { stored, read, .. } = self;
        let require = |part: &Part| -> Result<()> {
            if stored.has(source.cipher, part)? {
                return Ok(());
            }
            Err(bad_object(format!("{} is missing or corrupt", part.chunk.key(source.home, source.host))))
        };
        let mut sections = source.sections(list.sections);
        while let Some(loaded) = sections.next_intact().await? {
            loaded.shared_objects().iter().try_for_each(require)?;
            let is_read = |chunk: &Chunk| matches!(read.get(*chunk), Ok(Some(_)));
            let mut files = loaded.section.files;
            files.retain(|file| !file.chunks.iter().all(is_read));
            let visit = |number: usize, page: Fetched<Page>| {
                let page = page.map_err(|damaged| source.corrupt(&files[number], damaged))?;
                page.objects().try_for_each(require)?;
                page.index.map_or(Ok(()), |index| read.insert(index.chunk, 0))
            };
            source.visit_pages(&files, visit).await?;
        }
        Ok(())
    }
}
