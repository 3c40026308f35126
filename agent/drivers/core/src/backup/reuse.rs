//! Finds out which stored chunks an upload may refer to.
//!
//! Those are the chunks of the newest complete backup and those of a later generation. Pruning removes neither, so it is safe
//! beside an upload, even on a member that was frozen or cut off.

use super::chunk::{Chunk, Part, SHARED};
use super::chunk_table::ChunkTable;
use super::codec::Workers;
use super::fetch::{Fetched, Source};
use super::file_list::Unread;
use super::format::{DAMAGED, File};
use super::keys::Cipher;
use super::meter::REQUESTS;
use super::pages::Page;
use super::section::SectionRef;
use super::store::Listed;
use super::target::Target;
use super::{Backup, Meter, Repository, Result};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};

/// Smaller files are always read, because a database may rewrite some of them in place.
pub(super) const TRUSTED_FROM: u64 = 1 << 20;

/// How an upload stores its chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// In the member's folder, because the other members have other data.
    PerMember,
    /// In one folder for all members.
    Shared,
}

/// The chunks in one folder of the destination.
#[derive(Default)]
pub(super) struct Stored {
    listed: ChunkTable,
    damaged: ChunkTable,
}

impl Stored {
    /// Whether a chunk is there in full, is not archived, and was not found corrupt.
    pub(super) fn has(&self, cipher: Cipher<'_>, part: &Part) -> Result<bool> {
        let is_whole = self.listed.get(part.chunk)? == Some(cipher.object_size(part.chunk, part.length));
        Ok(is_whole && self.damaged.get(part.chunk)?.is_none())
    }
}

/// What an upload need not store again.
pub(super) struct Reusable {
    /// The generation of the chunks that the upload adds.
    pub(super) generation: u32,
    pub(super) chunks: ChunkTable,
    pub(super) previous: Previous,
}

/// The files of the newest backup.
#[derive(Default)]
pub(super) struct Previous {
    /// In formats 1 and 2, the files that [`Self::trusts`], by path.
    pub(super) files: BTreeMap<String, File>,
    /// In format 3, where its files are listed.
    pub(super) sections: Vec<SectionRef>,
    trusts_stamps: bool,
    /// The paths of the large files that lack a chunk.
    incomplete: BTreeSet<String>,
    /// The folder of its chunks.
    folder: String,
    lacks_chunk: bool,
    /// Whether a part of its list of files or chunks cannot be read.
    has_bad_list: bool,
}

impl Previous {
    /// Whether a live file with the size and stamp of this one may take its chunks unread.
    pub(super) fn trusts(&self, file: &File) -> bool {
        self.trusts_stamps && file.size >= TRUSTED_FROM && !self.incomplete.contains(&file.path)
    }
}

impl Repository {
    /// Lists the chunks that `is_wanted` selects, in the folder of a host or in [`SHARED`].
    pub(super) async fn stored_chunks(
        &self,
        home: &str,
        folder: &str,
        is_wanted: impl Fn(Chunk) -> bool,
    ) -> Result<Stored> {
        let mut stored = Stored::default();
        let mut archived = 0_u64;
        let visit = |object: Listed<'_>| {
            let chunk = Chunk::parse(object.name.trim_end_matches(DAMAGED), folder == SHARED);
            let Some(chunk) = chunk.filter(|chunk| is_wanted(*chunk)) else { return Ok(()) };
            if object.name.ends_with(DAMAGED) {
                return stored.damaged.insert(chunk, 0);
            }
            if object.is_archived {
                archived += 1;
                return Ok(());
            }
            stored.listed.insert(chunk, u32::try_from(object.size).unwrap_or(u32::MAX))
        };
        self.store.list_with_tiers(&format!("{home}/chunks/{folder}"), visit).await?;
        if archived > 0 {
            tracing::warn!(
                chunks = archived,
                "archived chunks are not reused, and the backups that have them cannot be read"
            );
        }
        Ok(stored)
    }

    pub(super) async fn reusable(&self, target: Target<'_>, layout: Layout, meter: &Meter) -> Result<Reusable> {
        let newest = self.list(target.home).await?.pop();
        let generation = newest.as_ref().map_or(0, |backup| backup.marker.generation).saturating_add(1);
        let folder = if layout == Layout::Shared { SHARED } else { target.host };
        let stored = self.stored_chunks(target.home, folder, |_| true).await?;

        let mut reusable = Reusable { generation, chunks: ChunkTable::default(), previous: Previous::default() };
        for entry in stored.listed.entries() {
            let (chunk, size) = entry?;
            if chunk.generation == generation && stored.damaged.get(chunk)?.is_none() {
                reusable.chunks.insert(chunk, size)?;
            }
        }
        let has_same_key = |backup: &Backup| backup.marker.key_id.as_deref() == self.keys.current().id();
        let Some(newest) = newest.filter(has_same_key) else { return Ok(reusable) };
        for host in newest.marker.members.keys().filter(|host| layout == Layout::Shared || *host == target.host) {
            // Another member's inodes and times say nothing about this one's files.
            let trusts_stamps = host == target.host && !meter.reads_all_files;
            let added = self.add_intact(&newest, host, &stored, &mut reusable.chunks, trusts_stamps, meter).await;
            // After a change of the layout, the previous backup's chunks are not among those that were listed.
            let is_damaged = match &added {
                Ok(previous) => previous.has_bad_list || (previous.lacks_chunk && previous.folder == folder),
                Err(error) => error.damage().is_some(),
            };
            if is_damaged {
                meter.damaged_backup.set(Some(newest.marker.name.clone()));
            }
            match added {
                Ok(previous) if host == target.host || !newest.marker.members.contains_key(target.host) => {
                    reusable.previous = previous
                }
                Ok(_) => {}
                Err(error) if error.permanent => {
                    tracing::warn!(%error, "cannot read the previous backup, so its data is uploaded again");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(reusable)
    }

    /// Adds the stored chunks of a member's backup to `chunks`, and returns its files.
    async fn add_intact(
        &self,
        backup: &Backup,
        host: &str,
        stored: &Stored,
        chunks: &mut ChunkTable,
        trusts_stamps: bool,
        meter: &Meter,
    ) -> Result<Previous> {
        let source = self.source(backup, host)?;
        let list = self.file_list(backup, host).await?;
        let sections = list.sections.iter().filter_map(Unread::stored).cloned().collect();
        let folder = list.folder(host).to_owned();
        let mut previous = Previous { sections, trusts_stamps, folder, ..Previous::default() };
        let mut add = |part: &Part| -> Result<bool> {
            let is_stored = stored.has(source.cipher, part)?;
            if is_stored {
                chunks.insert(part.chunk, source.cipher.object_size(part.chunk, part.length))?;
            }
            Ok(is_stored)
        };
        let mut sections = source.sections(list.sections);
        while let Some(loaded) = sections.next().await? {
            let loaded = match loaded {
                Ok(loaded) => loaded,
                Err(damaged) => {
                    let error = source.corrupt_list(damaged);
                    tracing::warn!(%error, "some files of the previous backup are uploaded again");
                    previous.has_bad_list = true;
                    previous.sections.retain(|section| section.chunk != damaged.chunk);
                    continue;
                }
            };
            let mut objects = loaded.shared_objects();
            if meter.reads_all_files {
                objects = readable(source, stored, objects, meter).await?;
            }
            for part in &objects {
                previous.lacks_chunk |= !add(part)?;
            }
            let files = loaded.section.files;
            let visit = |number: usize, page: Fetched<Page>| {
                let mut is_complete = page.is_ok();
                for part in page.iter().flat_map(Page::objects) {
                    is_complete &= add(part)?;
                }
                previous.has_bad_list |= page.is_err();
                previous.lacks_chunk |= !is_complete;
                if !is_complete && previous.trusts(&files[number]) {
                    previous.incomplete.insert(files[number].path.clone());
                }
                Ok(())
            };
            source.visit_pages(&files, visit).await?;
            for file in files {
                if loaded.own.is_none() && previous.trusts(&file) {
                    previous.files.insert(file.path.clone(), file);
                }
            }
        }
        Ok(previous)
    }
}

/// The objects that match their hashes. A restore or a drill finds a damaged pack without marking it.
async fn readable(source: Source<'_>, stored: &Stored, objects: Vec<Part>, meter: &Meter) -> Result<Vec<Part>> {
    let workers = &Workers::new();
    let check = |part: Part| async move {
        if !stored.has(source.cipher, &part)? {
            return Ok(None);
        }
        meter.throttle(part.length).await;
        let _memory = meter.reserve(part.length).await?;
        Result::Ok(source.fetch(workers, part, |_| ()).await?.is_ok().then_some(part))
    };
    let checked: Vec<Option<Part>> = stream::iter(objects).map(check).buffer_unordered(REQUESTS).try_collect().await?;
    Ok(checked.into_iter().flatten().collect())
}
