//! Ties a backup to its place in the log.

use super::Point;
use crate::backup::format::DAMAGED;
use crate::backup::meter::REQUESTS;
use crate::backup::{Backup, Repository, Result};
use futures_util::future::try_join_all;
use policies::job::backup::request::check_name;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Where in the log a backup ends. Like the backup's marker, it is never encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// The log's history.
    pub history: String,
    /// The entry after which a restore replays the log. Its time is the earliest to which the backup can be restored.
    pub point: Point,
}

impl Base {
    /// A backup that ends at this point of that history.
    pub fn new(history: String, point: Point) -> Self {
        Self { history, point }
    }
}

pub(super) fn bases_folder(home: &str) -> String {
    format!("{home}/log/bases")
}

/// The file beside a base which says that its backup has failed a verification.
pub(super) fn damage_mark(backup: &str) -> String {
    format!("{backup}.json{DAMAGED}")
}

impl Repository {
    /// Records where a backup ends. Call it before the upload, because archiving starts from there.
    ///
    /// # Errors
    /// If the history is not a plain name, or the destination fails.
    pub async fn record_base(&self, home: &str, name: &str, base: &Base) -> Result<()> {
        check_name(&base.history).map_err(Failure::permanent)?;
        let json = serde_json::to_vec_pretty(base).map_err(Failure::permanent)?;
        self.store.put(&format!("{}/{name}.json", bases_folder(home)), json).await
    }

    /// Where a backup ends, if its database has a log archive.
    ///
    /// # Errors
    /// If that cannot be read.
    pub async fn base(&self, backup: &Backup) -> Result<Option<Base>> {
        self.read_base(&backup.home, &backup.marker.name).await
    }

    /// The bases by the names of their backups, which may be running, failed or deleted.
    pub(super) async fn bases(&self, home: &str) -> Result<BTreeMap<String, Base>> {
        let mut bases = BTreeMap::new();
        let files = self.store.names(&bases_folder(home)).await?;
        let names: Vec<&str> = files.iter().filter_map(|file| file.strip_suffix(".json")).collect();
        for names in names.chunks(REQUESTS) {
            let read = try_join_all(names.iter().map(|name| self.read_base(home, name))).await?;
            for (name, base) in names.iter().zip(read) {
                bases.extend(base.map(|base| ((*name).to_owned(), base)));
            }
        }
        Ok(bases)
    }

    /// The complete backups that have a base, by name and oldest first.
    pub(super) async fn complete_bases(&self, home: &str) -> Result<Vec<(String, Base)>> {
        let mut bases = self.bases(home).await?;
        if bases.is_empty() {
            return Ok(Vec::new());
        }
        Ok(self.list(home).await?.iter().filter_map(|backup| bases.remove_entry(&backup.marker.name)).collect())
    }

    /// The same without the backups that have failed their last verification.
    pub(super) async fn intact_bases(&self, home: &str) -> Result<Vec<(String, Base)>> {
        let mut bases = self.complete_bases(home).await?;
        if !bases.is_empty() {
            let files = self.store.names(&bases_folder(home)).await?;
            bases.retain(|(name, _)| !files.contains(&damage_mark(name)));
        }
        Ok(bases)
    }

    /// Records whether a backup's files could be read back, so that no time is listed as restorable for a damaged one.
    pub(in crate::backup) async fn note_verification(&self, backup: &Backup, result: &Result<()>) {
        if let Err(error) = self.update_damage_mark(backup, result).await {
            tracing::warn!(%error, backup = backup.marker.name, "cannot record a verification in the log archive");
        }
    }

    async fn update_damage_mark(&self, backup: &Backup, result: &Result<()>) -> Result<()> {
        let folder = bases_folder(&backup.home);
        let mark = damage_mark(&backup.marker.name);
        let files = self.store.names(&folder).await?;
        match result {
            Ok(()) if files.contains(&mark) => self.store.delete(folder, vec![mark]).await,
            Err(error) if !files.is_empty() && error.damage().is_some() => {
                self.store.put(&format!("{folder}/{mark}"), Vec::new()).await
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    async fn read_base(&self, home: &str, name: &str) -> Result<Option<Base>> {
        self.read_base_in(&bases_folder(home), name).await
    }

    pub(super) async fn read_base_in(&self, folder: &str, name: &str) -> Result<Option<Base>> {
        let key = format!("{folder}/{name}.json");
        let Some(json) = self.store.get(&key).await? else { return Ok(None) };
        match serde_json::from_slice::<Base>(&json) {
            Ok(base) if check_name(&base.history).is_ok() => Ok(Some(base)),
            Ok(_) | Err(_) => Err(Failure::permanent(format!(
                "{key} is corrupt: recover it, or remove it from {}. Without it, backup {name} can only be restored as it \
                 was taken",
                self.store.destination
            ))),
        }
    }
}
