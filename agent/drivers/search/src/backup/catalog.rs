//! Which snapshots of a destination the pilots took, and for which cluster.

use super::api::{Api, CLUSTER_ID, Snapshot};
use super::damage;
use super::definitions::LARGEST;
use super::repository::{self, Repository};
use driver_core::backup::Result;
use protocol::backup::holdings::Holdings;
use protocol::backup::protection::is_first_backup;
use protocol::backup::{Failure, findings};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The key of a snapshot's metadata that holds the cluster's namespace.
const NAMESPACE: &str = "pilotmesh_namespace";
/// The key that names what `backup.exclude` has left out.
pub(super) const EXCLUDED: &str = "pilotmesh_excluded";
/// The key that says why the definitions could not be stored.
pub(super) const NO_DEFINITIONS: &str = "pilotmesh_no_definitions";
/// The key that names the definitions that were too large to store.
pub(super) const OVERSIZED: &str = "pilotmesh_oversized_definitions";

/// The note that makes a backup partial, if it lacks definitions.
pub(super) fn missing_definitions(snapshot: &Snapshot) -> Option<String> {
    if let Some(reason) = snapshot.metadata[NO_DEFINITIONS].as_str() {
        return Some(findings::partial(format!("it has no templates and pipelines, which need a new index: {reason}")));
    }
    let names = snapshot.metadata[OVERSIZED].as_str()?;
    Some(findings::partial(format!(
        "it lacks {names}, because a backup holds at most {} MiB of templates, pipelines and scripts: delete unused ones",
        LARGEST >> 20
    )))
}

/// The note on what even a complete backup was taken without.
pub(super) fn omission(snapshot: &Snapshot) -> Option<String> {
    let names = snapshot.metadata[EXCLUDED].as_str()?;
    Some(format!("`backup.exclude` left out {names}, which a restore neither creates nor changes"))
}

/// The pilots' backups in these lists of snapshots.
pub(super) fn holdings(lists: &[Vec<String>]) -> Holdings {
    let mut holdings = Holdings::default();
    for list in lists {
        holdings.add(list.iter().filter(|name| sequence(name).is_some()));
    }
    holdings
}

/// The metadata of a new snapshot.
pub(super) fn metadata(cluster_id: &str, namespace: &str) -> Value {
    json!({ CLUSTER_ID: cluster_id, NAMESPACE: namespace })
}

/// The last part of a name like `20260101-030000-7`. It rises from one backup of a cluster to the next.
fn sequence(name: &str) -> Option<u64> {
    let parts: Vec<&str> = name.split('-').collect();
    let is_number = |text: &str, digits| text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    match parts[..] {
        [date, time, sequence] | [date, time, sequence, "first" | "auto"]
            if is_number(date, 8) && is_number(time, 6) =>
        {
            sequence.parse().ok()
        }
        _ => None,
    }
}

pub(super) fn is_by_pilots(snapshot: &Snapshot) -> bool {
    let has_metadata = snapshot.metadata.as_object().is_some_and(|metadata| !metadata.is_empty());
    snapshot.cluster_id().is_some() || (!has_metadata && sequence(&snapshot.snapshot).is_some())
}

/// The snapshots of one repository.
pub(super) struct Listing {
    snapshots: Vec<Snapshot>,
    /// The backups that the repository lists, but whose description is lost or corrupt.
    pub(super) unreadable: Vec<String>,
}

/// Lists the repository at this path of the API.
pub(super) async fn list(api: &mut Api, path: &str) -> Result<Listing> {
    let mut unreadable = repository::names(api, path).await?;
    let fields = ["snapshot", "state", "metadata", "start_time_in_millis", "failures.reason"];
    let fields = fields.map(|field| format!("snapshots.{field}")).join(",");
    let snapshots = api.snapshots(&format!("{path}/_all?ignore_unavailable=true&filter_path={fields}")).await?;
    unreadable.retain(|name| sequence(name).is_some() && snapshots.iter().all(|found| found.snapshot != *name));
    Ok(Listing { snapshots, unreadable })
}

/// What `latest` stands for among a cluster's own backups.
pub(super) async fn find_own_latest(api: &mut Api, source: Option<&str>, own: &str) -> Result<String> {
    let mut catalog = Catalog::default();
    let mut failure = None;
    for repository in repository::registered(api, Repository::OWN).await? {
        match list(api, &repository.path()).await {
            Ok(listing) => catalog.add(repository, listing),
            Err(error) if !error.permanent => return Err(error),
            // The backups that followed the damage are in another repository.
            Err(_) if damage::marked(api, repository).await?.is_some() => {}
            Err(error) => failure = Some(error),
        }
    }
    // The oldest backups have no cluster ID.
    let source = source.or(catalog.last_writer().map(|_| own));
    catalog.latest_unless_unreadable(source, own, failure)
}

/// The contents of a cluster's repositories.
#[derive(Default)]
pub(super) struct Catalog {
    /// The complete and partial backups, oldest first.
    backups: Vec<Snapshot>,
    /// The repository of every snapshot that can be read, by the snapshot's name.
    places: BTreeMap<String, Repository>,
    unreadable: BTreeSet<String>,
    /// Whether a damaged repository could not be listed.
    lacks_repository: bool,
}

impl Catalog {
    pub(super) async fn read(api: &mut Api, repositories: &[Repository]) -> Result<Self> {
        let mut catalog = Self::default();
        for &repository in repositories {
            match list(api, &repository.path()).await {
                Ok(listing) => catalog.add(repository, listing),
                Err(error) if error.permanent && damage::marked(api, repository).await?.is_some() => {
                    tracing::warn!(%error, "cannot list the damaged snapshot repository {}", repository.name());
                    catalog.lacks_repository = true;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(catalog)
    }

    pub(super) fn add(&mut self, repository: Repository, listing: Listing) {
        self.unreadable.extend(listing.unreadable);
        for snapshot in listing.snapshots {
            // Another cluster's backup in an earlier repository can have the name of one of ours.
            self.places.entry(snapshot.snapshot.clone()).or_insert(repository);
            if snapshot.is_usable() && is_by_pilots(&snapshot) {
                self.backups.push(snapshot);
            }
        }
        self.backups.sort_by_key(|snapshot| snapshot.start_time_in_millis);
    }

    /// Adds the contents of another folder.
    pub(super) fn merge(&mut self, other: Self) {
        self.unreadable.extend(other.unreadable);
        self.places.extend(other.places);
        self.backups.extend(other.backups);
        self.backups.sort_by_key(|snapshot| snapshot.start_time_in_millis);
    }

    /// The names of all snapshots, also of those that cannot be read.
    pub(super) fn names(&self) -> BTreeSet<String> {
        self.places.keys().chain(&self.unreadable).cloned().collect()
    }

    /// The ID of the cluster that took the newest backup.
    pub(super) fn last_writer(&self) -> Option<&str> {
        self.backups.iter().rev().find_map(Snapshot::cluster_id)
    }

    /// Whether the repository with this number has a backup of that cluster.
    pub(super) fn has_backup_of(&self, cluster: &str, number: u8) -> bool {
        let own = self.backups.iter().filter(|backup| backup.cluster_id() == Some(cluster));
        own.filter_map(|backup| self.places.get(&backup.snapshot)).any(|place| place.number == number)
    }

    /// Whether a repository that this cluster writes to has a snapshot of this name.
    pub(super) fn has_started(&self, name: &str) -> bool {
        self.places.get(name).is_some_and(|place| !place.is_earlier)
    }

    /// Whether every repository and every backup's description could be read.
    pub(super) fn is_whole(&self) -> bool {
        self.unreadable.is_empty() && !self.lacks_repository
    }

    /// Whether a snapshot of this name has been started.
    pub(super) fn has(&self, name: &str) -> bool {
        self.places.contains_key(name)
    }

    /// Whether a repository lists this snapshot, or may do so in a list that cannot be read.
    pub(super) fn lists(&self, name: &str) -> bool {
        self.has(name) || self.unreadable.contains(name) || self.lacks_repository
    }

    /// The names of the backups in this repository.
    pub(super) fn backups_in(&self, repository: Repository) -> Vec<&String> {
        let names = self.backups.iter().map(|backup| &backup.snapshot);
        names.filter(|name| self.places.get(*name) == Some(&repository)).collect()
    }

    /// Whether this is the name of a backup, and no repository has it.
    pub(super) fn has_lost(&self, name: &str) -> bool {
        sequence(name).is_some() && !self.has(name)
    }

    /// The backups that are not known to be another cluster's, newest first.
    fn of(&self, cluster: &str) -> Vec<&Snapshot> {
        self.backups.iter().rev().filter(|snapshot| snapshot.cluster_id().is_none_or(|id| id == cluster)).collect()
    }

    /// The newest complete backup of this cluster, or else its newest partial one.
    pub(super) fn newest_of(&self, cluster: &str) -> Option<&str> {
        let is_partial = |snapshot: &&Snapshot| !snapshot.succeeded() || missing_definitions(snapshot).is_some();
        let newest = self.of(cluster).into_iter().min_by_key(is_partial)?;
        Some(&newest.snapshot)
    }

    /// Where this cluster has written last, unless it has left that folder.
    pub(super) fn repository_of_newest(&self, cluster: &str) -> Option<Repository> {
        let newest = self.of(cluster).first().copied()?;
        self.places.get(&newest.snapshot).copied().filter(|place| !place.is_earlier)
    }

    /// As [`Self::latest`]. A repository that cannot be listed may have a newer backup, so then the user must choose.
    pub(super) fn latest_unless_unreadable(
        &self,
        cluster: Option<&str>,
        own: &str,
        failure: Option<Failure>,
    ) -> Result<String> {
        let Some(failure) = failure else { return self.latest(cluster, own).map(str::to_owned) };
        if self.backups.is_empty() {
            return Err(failure);
        }
        Err(Failure::permanent(format!(
            "one snapshot repository cannot be read: to restore the newest backup in the others, name {} ({failure})",
            self.latest(cluster, own)?
        )))
    }

    /// What `latest` stands for in a restore into the cluster `own`. The restore may name the ID of its source.
    fn latest(&self, cluster: Option<&str>, own: &str) -> Result<&str> {
        let mut candidates = self.newest_of_each_cluster();
        if let Some(cluster) = cluster {
            candidates.retain(|snapshot| snapshot.cluster_id() == Some(cluster));
        }
        // A cluster that was recreated without its data must not hide the backups of the lost one. Any other cluster counts even
        // with only its first backup, because it may be that lost one.
        if candidates.len() > 1 {
            candidates.retain(|snapshot| snapshot.cluster_id() != Some(own) || !is_first_backup(&snapshot.snapshot));
        }
        match candidates[..] {
            [only] => match self.unreadable.last().filter(|name| **name > only.snapshot) {
                Some(name) => Err(Failure::permanent(format!(
                    "the newest backup, {name}, cannot be read: to restore the one before it, name {}",
                    only.snapshot
                ))),
                None => Ok(&only.snapshot),
            },
            [] => Err(Failure::permanent(
                "the destination has no complete backup that the pilots of that cluster took: check the cluster's \
                 name, name a snapshot, or use --from for an earlier cluster",
            )),
            _ => {
                let describe = |snapshot: &&Snapshot| match snapshot.cluster_id() {
                    Some(id) => format!("{} (cluster ID {id})", snapshot.snapshot),
                    None => snapshot.snapshot.clone(),
                };
                let newest: Vec<String> = candidates.iter().take(3).map(describe).collect();
                Err(Failure::permanent(format!(
                    "{} clusters of that name have backups there, so name the backup to restore; their newest are {}",
                    candidates.len(),
                    newest.join(", ")
                )))
            }
        }
    }

    /// Newest first. A backup without an ID counts as an earlier one of a cluster only if its number is lower.
    fn newest_of_each_cluster(&self) -> Vec<&Snapshot> {
        let mut clusters: Vec<(&Snapshot, Option<u64>)> = Vec::new();
        for snapshot in self.backups.iter().rev() {
            let known = clusters.iter_mut().find(|(newest, lowest)| match snapshot.cluster_id() {
                Some(id) => newest.cluster_id() == Some(id),
                None => sequence(&snapshot.snapshot) < *lowest,
            });
            match known {
                Some((_, lowest)) => *lowest = sequence(&snapshot.snapshot),
                None => clusters.push((snapshot, sequence(&snapshot.snapshot))),
            }
        }
        clusters.into_iter().map(|(newest, _)| newest).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata(cluster_id: &str) -> Value {
        super::metadata(cluster_id, "shop")
    }

    #[test]
    fn shared_folder_belongs_to_the_cluster_with_the_newest_backup() {
        assert_eq!(catalog(&[("20260101-030000-4", Value::Null)]).last_writer(), None);
        let shared = catalog(&[("20260101-030000-4", metadata("a")), ("20260102-030000-1", metadata("b"))]);
        assert_eq!(shared.last_writer(), Some("b"));
        assert!(shared.has_backup_of("a", 1) && !shared.has_backup_of("a", 2) && !shared.has_backup_of("c", 1));
    }

    #[test]
    fn other_cluster_with_only_its_first_backup_makes_latest_ambiguous() {
        let mut all = catalog(&[("20260101-030000-1-first", metadata("production"))]);
        all.merge(catalog(&[("20260102-030000-9", metadata("staging"))]));
        assert!(all.latest(None, "new").is_err());
    }

    fn catalog(snapshots: &[(&str, Value)]) -> Catalog {
        let parse = |(name, metadata): &(&str, Value)| {
            serde_json::from_value(json!({ "snapshot": name, "state": "SUCCESS", "metadata": metadata })).unwrap()
        };
        let mut catalog = Catalog::default();
        catalog
            .add(Repository::OWN, Listing { snapshots: snapshots.iter().map(parse).collect(), unreadable: Vec::new() });
        catalog
    }

    #[test]
    fn latest_skips_snapshots_of_other_tools() {
        let catalog = catalog(&[
            ("20260101-030000-4", Value::Null),
            ("20260102-030000-9", json!({ "policy": "nightly" })),
            ("logs-2026.01.03-03:00:00.000", Value::Null),
        ]);
        assert_eq!(catalog.latest(None, "b"), Ok("20260101-030000-4"));
        assert_eq!(catalog.newest_of("a"), Some("20260101-030000-4"));
    }

    #[test]
    fn backups_from_before_an_upgrade_belong_to_the_same_cluster() {
        let catalog = catalog(&[("20260101-030000-4", Value::Null), ("20260102-030000-9", metadata("a"))]);
        assert_eq!(catalog.latest(None, "b"), Ok("20260102-030000-9"));
    }

    #[test]
    fn first_backup_of_a_recreated_cluster_does_not_hide_the_lost_one() {
        let catalog = catalog(&[("20260101-030000-40", metadata("a")), ("20260102-030000-1-first", metadata("b"))]);
        assert_eq!(catalog.latest(None, "b"), Ok("20260101-030000-40"));
    }

    #[test]
    fn latest_does_not_choose_between_clusters() {
        for first in [metadata("a"), Value::Null] {
            let catalog = catalog(&[("20260101-030000-40", first), ("20260102-030000-1", metadata("b"))]);
            let refusal = catalog.latest(None, "b").unwrap_err().message;
            assert!(refusal.contains("20260102-030000-1 (cluster ID b), 20260101-030000-40"), "{refusal}");
            assert_eq!(catalog.latest(Some("b"), "b"), Ok("20260102-030000-1"));
            assert_eq!(catalog.newest_of("a"), Some("20260101-030000-40"));
            assert!(catalog.latest(Some("c"), "b").is_err());
        }
    }
}
