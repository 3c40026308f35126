//! Works out what a member restores, and refuses a restore that cannot succeed before any data has changed.

use super::placement::{Layout, counterpart};
use super::{Task, roles, schema};
use crate::backup::format::{File, Manifest, Member, Schema, Table};
use crate::backup::{Backup, Result, name_matches, require_space};
use policies::version::Version;
use protocol::backup::{Action, Failure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The workspace entry of the plan.
pub(super) const SAVED: &str = "plan";

/// Downloads are imported once they reach this size. Each import starts a JVM, so small tables wait for all their files.
pub(super) const BATCH_BYTES: u64 = 256 << 20;

/// One member's part of a restore.
#[derive(Serialize, Deserialize)]
pub(super) struct RestorePlan {
    /// The selected part of the backup's schema.
    pub(super) schema: Schema,
    pub(super) roles: roles::Rows,
    /// The datacenter that the backup was taken in.
    pub(super) datacenter: String,
    /// When it was taken, in Unix seconds.
    pub(super) created: u64,
    /// For each keyspace, whose files to import.
    pub(super) sources: BTreeMap<String, Source>,
    /// The size of those files.
    pub(super) bytes: u64,
}

#[derive(Serialize, Deserialize, PartialEq)]
pub(super) enum Source {
    /// The saved member with this host ID, which owned the same rows.
    Counterpart(String),
    /// All saved members. With `cleanup`, this member owns only some of the rows.
    All { cleanup: bool },
}

impl RestorePlan {
    pub(super) fn source(&self, table: &str) -> Option<&Source> {
        self.sources.get(schema::split(table).0)
    }

    /// The tables to import from this saved member.
    pub(super) fn tables_from<'a>(&'a self, host: &str) -> Vec<(&'a String, &'a Table)> {
        let is_other = |name: &str| matches!(self.source(name), Some(Source::Counterpart(other)) if other != host);
        self.schema.tables.iter().filter(|(name, _)| !is_other(name)).collect()
    }
}

/// A table's SSTable components. Cassandra rebuilds the secondary indexes that have folders of their own.
pub(super) fn sstables<'a>(manifest: &'a Manifest, table: &Table) -> Vec<&'a File> {
    let is_component = |(folder, name): (&str, &str)| folder == table.folder && name != "schema.cql";
    manifest.files.iter().filter(|file| file.path.rsplit_once('/').is_some_and(is_component)).collect()
}

pub(super) fn size(files: &[&File]) -> u64 {
    files.iter().map(|file| file.size).sum()
}

/// Whether the selection covers a keyspace as a whole.
pub(super) fn selects_keyspace(only: &[String], keyspace: &str) -> bool {
    only.is_empty() || only.iter().any(|pattern| name_matches(pattern, keyspace))
}

pub(super) async fn make(task: &Task<'_>, backup: &Backup) -> Result<RestorePlan> {
    let (work, rank) = (&task.run.task.work, task.rank()?);
    let hosts: Vec<&String> = backup.marker.members.keys().collect();
    let saved = || backup.marker.members.values().map(|summary| &summary.member);
    let mut session = task.server.session().await?;
    let (own, live) = (session.member("").await?, schema::read(&mut session).await?);
    saved().try_for_each(|member| check_version(member, &own)).map_err(Failure::permanent)?;
    let Manifest { member, schema, roles, .. } = task.repository.manifest(backup, hosts[0]).await?;
    let schema = select(schema, &work.only).map_err(Failure::permanent)?;
    check_schema(task, &schema, &live).await?;

    let mut ring = session.ring().await?;
    ring.retain(|(host, ..)| task.run.ring.iter().any(|member| Some(member.as_str()) == host.as_deref()));
    ring.sort();
    if ring.len() != task.run.ring.len() {
        return Err(Failure::transient("system.peers_v2 does not list every member exactly once"));
    }
    let (datacenter, created) = (member.datacenter, backup.marker.created);
    let mut plan = RestorePlan { schema, roles, datacenter, created, sources: BTreeMap::new(), bytes: 0 };
    let mut replicas = BTreeMap::new();
    for (keyspace, replication) in &plan.schema.replication {
        let replication = &schema::in_datacenter(replication, &plan.datacenter, &own.datacenter);
        let before = Layout { members: saved().map(|m| (m.rack.as_str(), m.tokens.as_slice())).collect(), replication };
        let is_recreated = work.action == Action::Replace && selects_keyspace(&work.only, keyspace);
        let after = Layout {
            members: ring
                .iter()
                .map(|(_, rack, tokens)| (rack.as_deref().unwrap_or_default(), tokens.as_slice()))
                .collect(),
            replication: live.replication.get(keyspace).filter(|_| !is_recreated).unwrap_or(replication),
        };
        let source = match counterpart(&before, &after, rank) {
            Some(index) => Source::Counterpart(hosts[index].clone()),
            None => Source::All { cleanup: !after.all_own_everything() },
        };
        plan.sources.insert(keyspace.clone(), source);
        replicas.insert(keyspace.as_str(), after.replicas().unwrap_or(ring.len()) as u64);
    }

    let (mut bytes, mut kept, mut temporary) = (0, 0, 0);
    for host in hosts.into_iter().filter(|host| !plan.tables_from(host).is_empty()) {
        let manifest = task.repository.manifest(backup, host).await?;
        for (name, table) in plan.tables_from(host) {
            let size = size(&sstables(&manifest, table));
            bytes += size;
            if plan.source(name) == Some(&Source::All { cleanup: true }) {
                kept += size / ring.len() as u64 * replicas[schema::split(name).0];
                temporary = temporary.max(size + bytes.min(BATCH_BYTES));
            } else {
                kept += size;
            }
        }
    }
    require_space(task.workspace.0, kept + kept / 10 + temporary)?;
    Ok(RestorePlan { bytes, ..plan })
}

fn check_version(saved: &Member, own: &Member) -> std::result::Result<(), String> {
    let line = |member: &Member| Version::parse(&member.version.split('.').take(2).collect::<Vec<_>>().join("."));
    let has_new_format =
        |member: &Member| member.compatibility_mode.as_deref().is_some_and(|mode| mode != "CASSANDRA_4");
    if saved.partitioner != own.partitioner {
        Err(format!(
            "the backup uses {}, but this cluster uses {}: create it with the first",
            saved.partitioner, own.partitioner
        ))
    } else if line(saved) > line(own) {
        Err(format!(
            "the backup is from Cassandra {}, but this cluster runs {}: upgrade it first",
            saved.version, own.version
        ))
    } else if has_new_format(saved) && !has_new_format(own) {
        Err("the backup has Cassandra 5's SSTable format, which this cluster cannot read: set storage_compatibility_mode to NONE".to_owned())
    } else {
        Ok(())
    }
}

/// The selected keyspaces and tables. Views and indexes follow their tables.
fn select(mut schema: Schema, only: &[String]) -> std::result::Result<Schema, String> {
    let tables = schema.tables.iter().filter(|(_, table)| table.base.is_none()).map(|(name, _)| name);
    let names: Vec<&str> = schema.replication.keys().chain(tables).map(String::as_str).collect();
    if let Some(unknown) = only.iter().find(|pattern| !names.iter().any(|name| name_matches(pattern, name))) {
        return Err(format!("the backup has no keyspace or table `{unknown}`; it has {}", names.join(", ")));
    }
    schema.tables.retain(|name, table| {
        let name = table.base.as_ref().unwrap_or(name);
        selects_keyspace(only, schema::split(name).0) || only.iter().any(|pattern| name_matches(pattern, name))
    });
    let has_tables = |keyspace: &str| schema.tables.keys().any(|name| schema::split(name).0 == keyspace);
    schema.replication.retain(|keyspace, _| selects_keyspace(only, keyspace) || has_tables(keyspace));
    schema.objects.retain(|object| {
        schema.replication.contains_key(&object.keyspace)
            && object.table.as_ref().is_none_or(|name| schema.tables.contains_key(name))
    });
    Ok(schema)
}

/// Checks that the pilot can create this schema, and that the tables that stay can take the data.
async fn check_schema(task: &Task<'_>, saved: &Schema, live: &Schema) -> Result<()> {
    roles::read(task.server).await.map_err(|error| {
        Failure::transient(format!("a restore needs a superuser, so check the superuser Secret: {error}"))
    })?;
    let mut session = task.server.session().await?;
    for (kind, setting) in
        [("materialized_view", "materialized_views_enabled"), ("function", "user_defined_functions_enabled")]
    {
        if let Some(object) = saved.objects.iter().find(|object| object.kind == kind)
            && session.setting(setting).await?.as_deref() == Some("false")
        {
            return Err(Failure::permanent(format!("the backup has {kind} {}: set {setting} to true", object.name)));
        }
    }
    let mismatch =
        saved.tables.iter().find_map(|(name, table)| Some((name, schema::mismatch(table, live.tables.get(name)?)?)));
    match mismatch.filter(|_| task.run.task.work.action == Action::Restore) {
        Some((name, why)) => Err(Failure::permanent(format!(
            "table {name} does not fit the backup, because {why}: drop it, or restore with --replace"
        ))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_of_a_newer_release_or_format_is_refused() {
        let member = |version: &str, mode: Option<&str>| Member {
            version: version.into(),
            compatibility_mode: mode.map(Into::into),
            ..Member::default()
        };
        let members = [member("4.1.10", None), member("5.0.9", Some("CASSANDRA_4")), member("5.0.2", Some("NONE"))];
        for (from, saved) in members.iter().enumerate() {
            for (to, own) in members.iter().enumerate() {
                assert_eq!(check_version(saved, own).is_ok(), from <= to, "{saved:?} to {own:?}");
            }
        }
    }
}
