//! Finds an earlier backup from which the log leads to the same time as from a damaged one.

use super::Base;
use crate::backup::chunk::Chunk;
use crate::backup::fetch::Fetched;
use crate::backup::pages::Page;
use crate::backup::single::only_member;
use crate::backup::{Backup, Repository, Result};

impl Repository {
    /// The name and base of the backup to replay instead of this one. `None` if this one seems intact, or no other will do.
    ///
    /// `damaged` names the backups that the cluster state marks so.
    pub async fn substitute_base(
        &self,
        backup: &Backup,
        target: u64,
        damaged: &[String],
    ) -> Result<Option<(String, Base)>> {
        if !damaged.contains(&backup.marker.name) && seems_intact(self, backup, &[]).await? {
            return Ok(None);
        }
        earlier_base(self, backup, target, damaged, &[]).await
    }
}

/// The newest earlier backup of the same history that reaches the target, and is not known to be damaged.
pub(in crate::backup) async fn earlier_base(
    repository: &Repository,
    backup: &Backup,
    target: u64,
    damaged: &[String],
    corrupt: &[Chunk],
) -> Result<Option<(String, Base)>> {
    let mut bases = repository.complete_bases(&backup.home).await?.into_iter().rev();
    let Some((_, own)) = bases.find(|(name, _)| *name == backup.marker.name) else { return Ok(None) };
    for (name, base) in bases.filter(|(name, base)| base.history == own.history && !damaged.contains(name)) {
        let route = repository.route(&backup.home, &base, target).await?;
        // The same gap follows all earlier backups.
        let barrier = repository.barrier_after(&backup.home, &base).await?;
        if !route.reaches(target) || barrier.is_some_and(|barrier| barrier.time <= target) {
            break;
        }
        let earlier = match repository.check_base(&backup.home, &name, &base, route, target).await {
            Err(error) if error.permanent => {
                tracing::warn!(%error, name, "cannot replay the log from an earlier backup");
                continue;
            }
            result => result?,
        };
        if seems_intact(repository, &earlier, corrupt).await? {
            return Ok(Some((name, base)));
        }
    }
    Ok(None)
}

/// Whether the destination lists all chunks of a backup, and none is `corrupt` or marked so. It reads no data.
async fn seems_intact(repository: &Repository, backup: &Backup, corrupt: &[Chunk]) -> Result<bool> {
    let (host, _) = only_member(&backup.marker)?;
    let list = match repository.file_list(backup, host).await {
        Err(error) if error.damage().is_some() => return Ok(false),
        result => result?,
    };
    let folder = list.folder(host);
    let stored = repository.stored_chunks(&backup.home, folder, |chunk| !corrupt.contains(&chunk)).await?;
    let source = repository.source(backup, host)?;
    let mut is_intact = true;
    let mut sections = source.sections(list.sections);
    while let Some(loaded) = sections.next().await? {
        let Ok(loaded) = loaded else { return Ok(false) };
        for part in loaded.shared_objects() {
            is_intact &= stored.has(source.cipher, &part)?;
        }
        let visit = |_: usize, page: Fetched<Page>| {
            is_intact &= page.is_ok();
            for part in page.iter().flat_map(Page::objects) {
                is_intact &= stored.has(source.cipher, part)?;
            }
            Ok(())
        };
        source.visit_pages(&loaded.section.files, visit).await?;
    }
    Ok(is_intact)
}
