//! Deletes a backup, and the chunks and the log that no backup needs any more.

use super::format::{Chunk, DAMAGED};
use super::{Repository, Result};
use protocol::backup::Failure;
use std::collections::BTreeSet;

impl Repository {
    /// Deletes a backup, if it exists, and everything that only deleted or failed backups used. It can be repeated.
    ///
    /// # Errors
    /// If it is the newest backup, which running uploads build on. If another backup's manifest cannot be read, none of that
    /// member's chunks is deleted.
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
        for host in self.store.folders(&format!("{home}/chunks")).await? {
            let mut needed = BTreeSet::new();
            for backup in kept.iter().filter(|backup| backup.marker.members.contains_key(&host)) {
                needed.extend(self.manifest(backup, &host).await?.files.into_iter().flat_map(|file| file.chunks));
            }
            let (folder, mut unused) = (format!("{home}/chunks/{host}"), Vec::new());
            let visit = |name: &str, _| {
                let chunk = Chunk::parse(name.trim_end_matches(DAMAGED));
                if chunk.is_some_and(|chunk| chunk.generation <= newest.generation && !needed.contains(&chunk)) {
                    unused.push(name.to_owned());
                }
            };
            self.store.list(&folder, visit).await?;
            self.store.delete(folder, unused).await?;
        }
        self.prune_log(home, &kept).await
    }
}
