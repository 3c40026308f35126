//! What the members' parts of a backup lack, and whether the other replicas make up for it.

use super::{datacenters, excluded};
use driver_core::backup::format::{Manifest, Schema};
use driver_core::backup::offline::Detail;
use driver_core::backup::{Backup, Integrity, Repository, Result};
use protocol::backup::{Failure, findings};
use protocol::cause::bad_object;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The findings of all members. Tables are known by their folders, which a restore under another name keeps.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Losses {
    /// The host IDs and pod names of the members that have a corrupt SSTable of a table.
    corrupt: BTreeMap<String, BTreeMap<String, String>>,
    /// The host IDs and pod names of the members whose manifest is lost, and with it their whole part.
    #[serde(default)]
    unreadable: BTreeMap<String, String>,
    /// How many members' copies of a keyspace may be unusable, while the rest still has every write at QUORUM.
    tolerated: BTreeMap<String, usize>,
    /// The keyspaces of which too many replicas were down.
    uncovered: BTreeSet<String>,
    /// The keyspaces that any member has left out. A changed policy does not reach all members at once.
    pub(super) excluded: BTreeSet<String>,
}

impl Losses {
    pub(super) async fn read(repository: &Repository, backup: &Backup) -> Result<Self> {
        let mut losses = Self::default();
        let members = backup.marker.members.len();
        for (host, summary) in &backup.marker.members {
            match repository.manifest(backup, host).await {
                Ok(manifest) => losses.add(host, &manifest, members),
                Err(error) if is_damage(&error) && losses.unreadable.len() + 1 < members => {
                    losses.unreadable.insert(host.clone(), summary.member.pod.clone());
                }
                Err(error) => return Err(error),
            }
        }
        Ok(losses)
    }

    /// The schema and the roles, from a part that can be read.
    pub(super) async fn catalog(&self, repository: &Repository, backup: &Backup) -> Result<Manifest> {
        let mut readable = backup.clone();
        readable.marker.members.retain(|host, _| !self.unreadable.contains_key(host));
        repository.catalog(&readable).await
    }

    /// A member's manifest. A lost one lists no files.
    pub(super) async fn manifest(&self, repository: &Repository, backup: &Backup, host: &str) -> Result<Manifest> {
        match (repository.manifest(backup, host).await, self.unreadable.get(host)) {
            (Err(error), Some(_)) if is_damage(&error) => Ok(Manifest::default()),
            // Another member may have planned with it, and would divide the files differently.
            (Ok(_), Some(pod)) => {
                Err(Failure::permanent(format!("the manifest of {pod} has reappeared: run the restore again")))
            }
            (result, _) => result,
        }
    }

    /// Adds the part of one of this many members.
    pub(super) fn add(&mut self, host: &str, manifest: &Manifest, members: usize) {
        for file in manifest.files.iter().filter(|file| Integrity::of(file) == Integrity::Corrupt) {
            let Some((folder, _)) = file.path.rsplit_once('/') else { continue };
            self.corrupt.entry(folder.to_owned()).or_default().insert(host.to_owned(), manifest.member.pod.clone());
        }
        for (keyspace, replication) in &manifest.schema.replication {
            let lacks_replicas = datacenters::is_degraded(replication) || datacenters::is_partial(replication);
            let replicas = datacenters::factor_in(replication, &manifest.member.datacenter).unwrap_or(1).min(members);
            let own = if lacks_replicas || datacenters::is_unrepaired(replication) { 0 } else { replicas / 2 };
            let tolerated = self.tolerated.entry(keyspace.clone()).or_insert(own);
            *tolerated = own.min(*tolerated);
            if datacenters::is_uncovered(replication) {
                self.uncovered.insert(keyspace.clone());
            }
        }
        self.excluded.extend(excluded::names(&manifest.schema).cloned());
    }

    /// The members whose copies of this table are corrupt or lost, by host ID.
    pub(super) fn hosts(&self, folder: &str) -> BTreeSet<&str> {
        let corrupt = self.corrupt.get(folder).into_iter().flat_map(BTreeMap::keys);
        corrupt.chain(self.unreadable.keys()).map(String::as_str).collect()
    }

    /// Whether a table is whole without the copies of this many members, whichever ranges they share.
    pub(super) fn tolerates(&self, folder: &str, members: usize) -> bool {
        let keyspace = folder.split('/').next().unwrap_or_default();
        !self.uncovered.contains(keyspace) && members <= self.tolerated.get(keyspace).copied().unwrap_or_default()
    }

    fn is_whole(&self, folder: &str) -> bool {
        // An excluded table has no folder.
        folder.is_empty() || self.tolerates(folder, self.hosts(folder).len())
    }

    /// Whether a restore uses none of a member's files of this table. Its intact SSTables could bring back the rows that
    /// tombstones in the corrupt one have deleted.
    pub(super) fn is_replaced(&self, folder: &str, host: &str) -> bool {
        self.hosts(folder).contains(host) && self.is_whole(folder)
    }

    /// The tables of this schema that may lack rows. Views are built again, so their files do not matter.
    pub(super) fn partial_tables<'a>(&self, schema: &'a Schema) -> Vec<&'a String> {
        let tables = schema.tables.iter().filter(|(_, table)| table.base.is_none() && !self.is_whole(&table.folder));
        tables.map(|(name, _)| name).collect()
    }

    /// The note that makes a backup or a restore of this schema partial.
    pub(super) fn partial_note(&self, schema: &Schema) -> Option<String> {
        partial_note(&self.partial_tables(schema))
    }

    /// What to know about a restore of this schema.
    pub(super) fn notes(&self, schema: &Schema) -> Vec<String> {
        let mut replaced = Vec::new();
        for (name, table) in schema.tables.iter().filter(|(_, table)| self.is_whole(&table.folder)) {
            let pods = self.corrupt.get(&table.folder).into_iter().flat_map(BTreeMap::values);
            replaced.extend(pods.map(|pod| format!("{name} of {pod}")));
        }
        let text = "warning: corrupt, so taken from the other replicas, which may lack rows written below QUORUM";
        let replaced = datacenters::listing(text, &replaced.iter().collect::<Vec<_>>());
        let text = "rows written below QUORUM may be missing, because the backup has lost the manifest of";
        let lost = datacenters::listing(text, &self.unreadable.values().collect::<Vec<_>>());
        let lost = lost.map(|note| format!("warning: {}", bad_object(note)));
        self.partial_note(schema).into_iter().chain(lost).chain(replaced).collect()
    }
}

/// The note that makes a backup or a restore partial, if there are such tables.
pub(super) fn partial_note(tables: &[&String]) -> Option<String> {
    let text = "too many replicas were down or corrupt, so rows may be missing in";
    datacenters::listing(text, tables).map(findings::partial)
}

/// Whether a failure is the backup's, and not that of the network or this member.
pub(super) fn is_damage(error: &Failure) -> bool {
    error.damage().is_some()
}

/// The tables that a backup has only in part and the keyspaces that it leaves out, if there are any.
pub(crate) async fn describe(repository: &Repository, backup: &Backup, saved: &Schema) -> Result<Vec<Detail>> {
    let losses = Losses::read(repository, backup).await?;
    let mut details = Vec::new();
    for (label, names) in [("partial", losses.partial_tables(saved)), ("excluded", losses.excluded.iter().collect())] {
        let names: Vec<&str> = names.into_iter().map(String::as_str).collect();
        if !names.is_empty() {
            details.push(Detail::new(label, names.join(", "), json!(names)));
        }
    }
    Ok(details)
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::backup::format::File;

    /// Whether a table is whole if the first members of a ring have a corrupt SSTable of it.
    fn is_whole(factor: u8, members: usize, corrupt: usize, is_degraded: bool) -> bool {
        let mut manifest = Manifest::default();
        manifest.schema.replication.insert("k".into(), [("replication_factor".into(), factor.to_string())].into());
        manifest.files.push(File { path: "k/t-1/nb-1-big-Data.db".into(), stamp: "corrupt".into(), ..File::default() });
        if is_degraded {
            datacenters::mark_degraded(&mut manifest.schema);
        }
        let mut losses = Losses::default();
        for host in 0..corrupt {
            losses.add(&host.to_string(), &manifest, members);
        }
        losses.is_whole("k/t-1")
    }

    #[test]
    fn unrepaired_replica_stands_in_for_no_other() {
        for (factor, is_tolerated) in [("2", false), ("3", true)] {
            let mut manifest = Manifest::default();
            manifest.member.datacenter = "dc".into();
            let replication = [("class".into(), "NetworkTopologyStrategy".into()), ("dc".into(), factor.into())];
            manifest.schema.replication.insert("k".into(), replication.into());
            datacenters::mark_unrepaired(&mut manifest.schema, "k", "dc");
            let mut losses = Losses::default();
            losses.add("a", &manifest, 3);
            assert_eq!(losses.tolerates("k/t-1", 1), is_tolerated);
        }
    }

    #[test]
    fn table_is_whole_while_every_quorum_has_an_intact_replica() {
        assert!(is_whole(2, 2, 1, false) && is_whole(3, 9, 1, false) && is_whole(5, 5, 2, false));
        assert!(!is_whole(1, 3, 1, false) && !is_whole(3, 9, 2, false));
        assert!(!is_whole(3, 1, 1, false), "a single member has the only copy");
        assert!(!is_whole(3, 2, 1, true), "another replica was down");
    }
}
