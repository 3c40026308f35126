//! The clusters that have had one name in a destination.

use super::format::Marker;
use super::log::cursor::last_entry;
use super::timeline::Timeline;
use super::{BackupSettings, Repository, Result};
use protocol::backup::Failure;
use protocol::backup::protection::is_first_backup;

/// A cluster that has a complete backup.
#[derive(Debug, Clone)]
pub struct StoredCluster {
    /// Its folder, `NAME/CLUSTER-ID`.
    pub home: String,
    /// The oldest backup that is kept.
    pub oldest: Marker,
    /// The newest backup.
    pub newest: Marker,
    /// Up to when it is known to have taken writes, in Unix milliseconds.
    pub last_write: u64,
    pub(crate) timeline: Timeline,
}

/// The other clusters of this name in the cluster's own destination. The one with the latest write comes last.
///
/// # Errors
/// If the destination cannot be read.
pub async fn earlier_clusters(settings: &BackupSettings, own_id: &str) -> Result<Vec<StoredCluster>> {
    let own = format!("{}/{own_id}", settings.cluster);
    Repository::open(&settings.storage)?.clusters(&settings.cluster, &[&own]).await
}

impl StoredCluster {
    /// Whether it may have replaced a cluster that took writes until this time: it took later ones, and did not begin empty.
    pub fn outlives(&self, time: u64) -> bool {
        !is_first_backup(&self.oldest.name) && self.last_write > time
    }

    /// Whether it may go on from data of this time: all its backups are later, and it did not begin empty.
    pub fn may_continue(&self, time: u64) -> bool {
        !is_first_backup(&self.oldest.name) && self.oldest.created.saturating_mul(1000) > time
    }
}

impl Repository {
    /// Up to when the cluster with this home is known to have taken writes, if it has a backup.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn last_write(&self, home: &str) -> Result<Option<u64>> {
        Ok(self.clusters(home, &[]).await?.pop().map(|cluster| cluster.last_write))
    }

    /// The clusters that `NAME` or `NAME/CLUSTER-ID` stands for, except these homes. The latest write comes last.
    pub(crate) async fn clusters(&self, name: &str, except: &[&str]) -> Result<Vec<StoredCluster>> {
        let homes = if name.contains('/') { vec![name.to_owned()] } else { self.homes(name).await? };
        let mut clusters = Vec::new();
        for home in homes.iter().filter(|home| !except.contains(&home.as_str())) {
            let backups = self.list(home).await?;
            let Some((oldest, newest)) = backups.first().zip(backups.last()) else { continue };
            let timeline = self.timeline(home).await?;
            let mut last_write = newest.marker.created.saturating_mul(1000);
            if let Some(base) = self.base(newest).await? {
                let last = last_entry(self, home, &base.history).await?.unwrap_or(base.point);
                last_write = timeline.data_time(&base.history, last.time.max(base.point.time));
            }
            let oldest = oldest.marker.clone();
            let newest = newest.marker.clone();
            clusters.push(StoredCluster { home: home.clone(), oldest, newest, last_write, timeline });
        }
        clusters.sort_by_key(|cluster| cluster.last_write);
        Ok(clusters)
    }

    /// Fails if a cluster without a backup was promoted after the `last` of those that were `found` had stopped.
    async fn refuse_replaced(
        &self,
        name: &str,
        own: &str,
        found: &[StoredCluster],
        last: &StoredCluster,
    ) -> Result<()> {
        if name.contains('/') {
            return Ok(());
        }
        for home in self.homes(name).await? {
            let is_new = home != own && found.iter().all(|cluster| cluster.home != home);
            if is_new && self.timeline(&home).await?.promoted() > Some(last.last_write) {
                return Err(Failure::permanent(format!(
                    "the source {home} has no backup yet: wait for its first one. If it is lost, set \
                     `follow.archive.cluster` to {}, whose data is older",
                    last.home
                )));
            }
        }
        Ok(())
    }

    /// The cluster of this name that a standby follows: the only one with backups other than the `own` home, or else the one
    /// that was promoted after all others had stopped.
    pub(crate) async fn find_source(&self, name: &str, own: &str) -> Result<String> {
        let found = self.clusters(name, &[own]).await?;
        let Some((last, others)) = found.split_last() else {
            return Err(Failure::permanent(format!(
                "{} has no backup of another cluster `{name}`: check `follow.archive.cluster` and `destination`, or wait \
                 for the source's first backup",
                self.store.destination
            )));
        };
        self.refuse_replaced(name, own, &found, last).await?;
        if others.iter().all(|other| Some(other.last_write) <= last.timeline.promoted()) {
            return Ok(last.home.clone());
        }
        let homes: Vec<&str> = found.iter().rev().map(|cluster| cluster.home.as_str()).collect();
        Err(Failure::permanent(format!(
            "several clusters have had the name `{name}`: set `follow.archive.cluster` to one of {}. The first has the \
             latest writes",
            homes.join(", ")
        )))
    }
}
