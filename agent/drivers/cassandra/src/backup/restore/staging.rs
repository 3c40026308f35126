//! Creates and removes the staging keyspaces. The member with the lowest host ID changes the schema, and the others wait for it.

use super::plan::{Placement, RestorePlan};
use super::{agreement, fit, select, shared_ring};
use crate::backup::datacenters::{Replication, map_literal};
use crate::backup::schema::is_staging;
use crate::backup::session::{Server, Session};
use crate::backup::task::Task;
use crate::backup::{cql, schema};
use crate::quote::name as quoted;
use driver_core::backup::format::{Schema, SchemaObject};
use driver_core::backup::{Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use protocol::coverage::STAGING_PREFIX;
use protocol::id::OperationId;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The workspace entry with the folder of each staging table, which holds its ID.
const TABLES: &str = "staging-tables";
/// The type that is created last, in the first staging keyspace.
const READY: &str = "pilotmesh_staging_is_ready";
/// How long after its start a restore keeps tombstones, in seconds.
const KEEP_FOR: u64 = 30 * 86_400;
const POLL_EVERY: Duration = Duration::from_millis(200);

/// A name that no other task uses, so that a member that cleans up late drops nothing of the next.
///
/// Tasks of two datacenters can have the same name, so `scope` is this datacenter if the ring has others, and otherwise empty.
pub(super) fn name(task: &OperationId, scope: &str, number: usize) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, format!("{scope}{task}").as_bytes());
    format!("{STAGING_PREFIX}{}_{number}", hex::encode(&digest.as_ref()[..4]))
}

/// The plan's schema under the staging names.
fn staged_schema(plan: &RestorePlan) -> Schema {
    let moved = |schema, (name, keyspace): (&String, &super::plan::Keyspace)| {
        select::in_keyspace(schema, name, &keyspace.staging)
    };
    plan.keyspaces.iter().fold(plan.schema.clone(), moved)
}

pub(super) async fn existing(session: &mut Session) -> Result<Vec<String>> {
    let keyspaces: Vec<(String,)> = session.rows("SELECT keyspace_name FROM system_schema.keyspaces").await?;
    Ok(keyspaces.into_iter().map(|(name,)| name).filter(|name| is_staging(name)).collect())
}

/// The staging keyspaces that are not those of a restore in another datacenter.
async fn leftovers(session: &mut Session, plan: &RestorePlan) -> Result<Vec<String>> {
    let mut keyspaces: Vec<(String, Replication)> =
        session.rows("SELECT keyspace_name, replication FROM system_schema.keyspaces").await?;
    keyspaces.retain(|(name, replication)| is_staging(name) && !shared_ring::reaches(replication, &plan.others));
    Ok(keyspaces.into_iter().map(|(name, _)| name).collect())
}

pub(super) async fn drop_all(session: &mut Session, keyspaces: Vec<String>) -> Result<()> {
    for keyspace in keyspaces {
        session.run(&format!("DROP KEYSPACE IF EXISTS {}", quoted(&keyspace))).await?;
    }
    Ok(())
}

/// Returns once all members have the staging tables. They are never created again after this member has loaded anything.
pub(super) async fn create(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let created = async {
        create_or_await(task, plan).await?;
        folders(&mut task.server.session().await?, plan).await
    };
    task.workspace.once(TABLES, created).await?;
    check_intact(task, plan).await.map(drop)
}

/// The folder of each staging table, by the name of the table that it is for.
async fn folders(session: &mut Session, plan: &RestorePlan) -> Result<BTreeMap<String, String>> {
    let live = schema::read_with_staging(session).await?;
    let mut folders = BTreeMap::new();
    for (name, _) in plan.schema.tables.iter().filter(|(_, table)| table.base.is_none()) {
        let staged = format!("{}.{}", plan.keyspace_of(name)?.staging, schema::split(name).1);
        folders.insert(name.clone(), live.tables.get(&staged).ok_or_else(|| lost(name))?.folder.clone());
    }
    Ok(folders)
}

/// Fails if a staging table has been dropped or truncated. Returns the folders otherwise.
pub(super) async fn check_intact(task: &Task<'_>, plan: &RestorePlan) -> Result<BTreeMap<String, String>> {
    let session = &mut task.server.session().await?;
    let first: BTreeMap<String, String> = task.workspace.load(TABLES)?.unwrap_or_default();
    let now = folders(session, plan).await?;
    let truncated: Vec<(String,)> = session.rows("SELECT JSON truncated_at FROM system.local").await?;
    let truncated: String = truncated.into_iter().map(|(ids,)| ids.replace('-', "")).collect();
    for (name, folder) in &now {
        if first.get(name) != Some(folder) || folder.rsplit('-').next().is_some_and(|id| truncated.contains(id)) {
            return Err(lost(name));
        }
    }
    Ok(now)
}

fn lost(table: &str) -> Failure {
    Failure::permanent(format!("the staging table for {table} has been dropped or truncated: run the restore again"))
}

async fn create_or_await(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let Some(first) = plan.keyspaces.values().next().map(|keyspace| &keyspace.staging) else { return Ok(()) };
    let session = &mut task.server.admin_session().await?;
    let ready = ready_type(plan);
    while !is_ready(session, first, &ready).await? {
        if task.rank()? > 0 {
            tokio::time::sleep(POLL_EVERY).await;
            continue;
        }
        // No member has loaded anything yet, so an interrupted attempt starts over.
        let leftovers = leftovers(session, plan).await?;
        drop_all(session, leftovers).await?;
        agreement::await_agreement(task, session).await?;
        create_objects(task, plan, session).await?;
        session.run(&format!("CREATE TYPE {first}.{ready} (unused int)")).await?;
    }
    agreement::await_agreement(task, session).await
}

/// The name differs if the members' plans do, as when a changed factor has not reached every pod yet.
fn ready_type(plan: &RestorePlan) -> String {
    if plan.declared_factors.is_empty() {
        return READY.to_owned();
    }
    let factors: Vec<String> = plan.declared_factors.iter().map(|(name, factor)| format!("{name}={factor}")).collect();
    let digest = ring::digest::digest(&ring::digest::SHA256, factors.join(",").as_bytes());
    format!("{READY}_{}", hex::encode(&digest.as_ref()[..8]))
}

async fn is_ready(session: &mut Session, keyspace: &str, ready_type: &str) -> Result<bool> {
    let query = format!("SELECT type_name FROM system_schema.types WHERE keyspace_name = '{keyspace}'");
    let types: Vec<(String,)> = session.rows(&query).await?;
    match types.iter().find(|(name,)| name.starts_with(READY)) {
        Some((name,)) if name != ready_type => Err(Failure::permanent(
            "the members have planned the restore with different declared replication factors: run the restore again",
        )),
        found => Ok(found.is_some()),
    }
}

pub(super) async fn create_objects(task: &Task<'_>, plan: &RestorePlan, session: &mut Session) -> Result<()> {
    let staged = staged_schema(plan);
    let age = task.run.task.started.saturating_sub(plan.created);
    for (object, saved) in staged.objects.iter().zip(&plan.schema.objects) {
        let Some(keyspace) = plan.keyspaces.get(&saved.keyspace) else { continue };
        let statements = match object.kind.as_str() {
            "keyspace" => vec![create_keyspace(keyspace)],
            "table" => schema::create_statements(object, &table_options(object, &keyspace.placement, age)),
            _ => schema::create_statements(object, &[]),
        };
        for statement in statements.into_iter().chain(drop_at_once(object, &keyspace.placement)) {
            session.run(&statement).await.map_err(|error| schema::not_created(saved, error))?;
        }
    }
    let live = schema::read_with_staging(session).await?;
    for (name, _) in staged.tables.iter().filter(|(_, table)| table.base.is_none()) {
        fit::compare(name, &staged, &live).map_err(|why| {
            let table = schema::split(name).1;
            Failure::permanent(format!(
                "Cassandra cannot create table {table} as it was: {why}. Leave it out with --only"
            ))
        })?;
    }
    Ok(())
}

fn create_keyspace(keyspace: &super::plan::Keyspace) -> String {
    let replication = keyspace.local_replication.as_ref().unwrap_or(&keyspace.replication);
    format!("CREATE KEYSPACE {} WITH replication = {}", keyspace.staging, map_literal(replication))
}

fn table_options(table: &SchemaObject, placement: &Placement, age: u64) -> Vec<(&'static str, Option<String>)> {
    // Otherwise compaction could purge a restored tombstone before the row that it deletes arrives from another replica.
    let own_grace = cql::option(&table.cql, "gc_grace_seconds").and_then(|seconds| seconds.parse::<u64>().ok());
    let grace = (own_grace.unwrap_or_default() + age + KEEP_FOR).min(i32::MAX.cast_unsigned().into());
    let mut options = vec![("gc_grace_seconds", Some(grace.to_string())), ("cdc", None)];
    let has_windows = cql::option(&table.cql, "compaction").is_some_and(|value| value.contains("TimeWindowCompaction"));
    let compaction = match placement {
        Placement::Counterpart(_) => Some("{'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}"),
        // Each row arrives once for each saved replica. Both strategies merge the copies as they come.
        Placement::Streamed if has_windows => None,
        Placement::Streamed => Some("{'class': 'LeveledCompactionStrategy'}"),
    };
    options.extend(compaction.map(|compaction| ("compaction", Some(compaction.to_owned()))));
    options
}

/// What is built after the switch is staged only to see that Cassandra accepts it.
fn drop_at_once(object: &SchemaObject, placement: &Placement) -> Option<String> {
    let name = format!("{}.{}", quoted(&object.keyspace), quoted(&object.name));
    match object.kind.as_str() {
        "materialized_view" => Some(format!("DROP MATERIALIZED VIEW {name}")),
        // Cassandra streams a whole SSTable without its index files, and then rejects it for lacking them.
        "index" if !fit::is_storage_attached(object) || *placement == Placement::Streamed => {
            Some(format!("DROP INDEX {name}"))
        }
        _ => None,
    }
}

fn own(plan: &RestorePlan, mut keyspaces: Vec<String>) -> Vec<String> {
    keyspaces.retain(|name| plan.keyspaces.values().any(|keyspace| keyspace.staging == *name));
    keyspaces
}

/// Returns once no member has the staging keyspaces. The sealed files stay.
pub(super) async fn remove(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let session = &mut task.server.admin_session().await?;
    loop {
        let left = own(plan, existing(session).await?);
        if left.is_empty() {
            break;
        }
        if task.rank()? == 0 {
            drop_all(session, left).await?;
        } else {
            tokio::time::sleep(POLL_EVERY).await;
        }
    }
    agreement::await_agreement(task, session).await?;
    remove_snapshots(task.server, plan, &existing(session).await?)
}

pub(super) async fn clean_up(server: Server<'_>, plan: &RestorePlan) -> Result<()> {
    let left = own(plan, existing(&mut server.session().await?).await?);
    if !left.is_empty() {
        match server.admin_session().await {
            Ok(mut session) => drop_all(&mut session, left).await?,
            // Backups must go on without a superuser. The next restore drops these.
            Err(error) => {
                tracing::warn!(%error, keyspaces = ?left, "cannot drop the staging keyspaces of the last restore");
                return Ok(());
            }
        }
    }
    remove_snapshots(server, plan, &existing(&mut server.session().await?).await?)
}

/// Cassandra takes a snapshot of each table that is dropped, and leaves its folder. It may have done so only after the last
/// restore's cleanup, so the snapshots of all dropped staging keyspaces are removed.
fn remove_snapshots(server: Server<'_>, plan: &RestorePlan, existing: &[String]) -> Result<()> {
    let volume = Volume::new(&server.settings.volume);
    for folder in volume.entries(&server.settings.folder("data")).unwrap_or_default() {
        let name = folder.name().to_string();
        if !is_staging(&name) || existing.contains(&name) {
            continue;
        }
        // Another keyspace may be one that the next restore is just creating.
        let is_own = plan.keyspaces.values().any(|keyspace| keyspace.staging == name);
        remove_dropped(volume, &folder.path, is_own)?;
    }
    Ok(())
}

/// Removes the snapshots in the folder of a dropped keyspace, and on request the folders that are then empty.
pub(super) fn remove_dropped(volume: Volume<'_>, folder: &Path, with_folders: bool) -> Result<()> {
    for table in volume.entries(folder).unwrap_or_default() {
        for copies in ["snapshots", "backups"].map(|name| table.path.join(name)) {
            volume.remove_all(&copies).map_err(io_failure("remove", &copies))?;
        }
        if with_folders {
            // This fails while Cassandra is still deleting the table's files, which must be left to it.
            let _ = volume.remove_directory(&table.path);
        }
    }
    if with_folders {
        let _ = volume.remove_directory(folder);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_tasks_of_two_datacenters_stage_apart() {
        let task = OperationId::new("restore-20300102-020000-1");
        assert_ne!(name(&task, "east", 0), name(&task, "west", 0));
    }
}
