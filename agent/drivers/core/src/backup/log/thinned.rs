//! Backups that stay without the log after them.
//!
//! Their bases move to a folder of their own. Pruning, by any release, then keeps no log for them, and no restore to a time
//! starts from them.

use super::Base;
use super::base::bases_folder;
use crate::backup::{Backup, Repository, Result};
use policies::job::backup::time;
use protocol::archive::TimeRange;

pub(super) fn thinned_folder(home: &str) -> String {
    format!("{home}/log/thinned")
}

impl Repository {
    /// Gives up the log after these backups, which the next deletion then removes. It can be repeated.
    ///
    /// # Errors
    /// If the destination fails.
    pub async fn thin(&self, home: &str, names: &[&str]) -> Result<()> {
        if names.is_empty() {
            return Ok(());
        }
        let store = &self.store;
        for file in store.names(&bases_folder(home)).await? {
            if !file.strip_suffix(".json").is_some_and(|name| names.contains(&name)) {
                continue;
            }
            let Some(base) = store.get(&format!("{}/{file}", bases_folder(home))).await? else { continue };
            store.put(&format!("{}/{file}", thinned_folder(home)), base).await?;
            store.delete(bases_folder(home), vec![file]).await?;
        }
        Ok(())
    }

    /// The names of a cluster's backups that were thinned. A release before 0.4.0 may have deleted some and left their names.
    ///
    /// # Errors
    /// If the destination cannot be listed.
    pub async fn thinned_backups(&self, home: &str) -> Result<Vec<String>> {
        let files = self.store.names(&thinned_folder(home)).await?;
        Ok(files.iter().filter_map(|file| file.strip_suffix(".json")).map(str::to_owned).collect())
    }

    /// Where in the log a backup ends, even if that log is no longer kept.
    ///
    /// # Errors
    /// If that cannot be read.
    pub async fn place_in_log(&self, backup: &Backup) -> Result<Option<Base>> {
        match self.base(backup).await? {
            Some(base) => Ok(Some(base)),
            None => self.read_base_in(&thinned_folder(&backup.home), &backup.marker.name).await,
        }
    }
}

/// The sentence that names the thinned backups next to a target, unless a restorable range is nearer on their side.
pub(super) async fn nearest(
    repository: &Repository,
    home: &str,
    ranges: &[TimeRange],
    target: u64,
) -> Result<Option<String>> {
    let thinned = repository.thinned_backups(home).await?;
    if thinned.is_empty() {
        return Ok(None);
    }
    let mut choices: Vec<(u64, Option<String>)> = Vec::new();
    choices.extend(ranges.iter().flat_map(|range| [(range.from, None), (range.to, None)]));
    for Backup { marker, .. } in repository.list(home).await? {
        if thinned.contains(&marker.name) {
            choices.push((marker.created.saturating_mul(1000), Some(marker.name)));
        }
    }
    choices.sort();
    let (before, after) = choices.split_at(choices.partition_point(|(time, _)| *time <= target));
    let describe =
        |(taken, name): &(u64, Option<String>)| Some(format!("{} of {}", name.as_ref()?, time::format(*taken)));
    let nearest: Vec<String> = before.last().into_iter().chain(after.first()).filter_map(describe).collect();
    if nearest.is_empty() {
        return Ok(None);
    }
    Ok(Some(format!("Or restore a backup whose log is no longer kept, without a time: {}", nearest.join(", or "))))
}
