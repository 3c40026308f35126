//! Stages SSTables, and goes on without a damaged one if the other replicas have its rows.
//!
//! Members stage their shares independently, and two of them could each skip one copy of the same rows. So a member that
//! skips a copy marks it with a type in the staging keyspace, and counts all members' marks before it seals its files.

use super::agreement;
use super::batch::{downloads, load_batch};
use super::plan::RestorePlan;
use super::share::Sstable;
use super::sstable::{self, Verdict};
use crate::backup::losses::{is_damage, partial_note};
use crate::backup::task::Task;
use crate::backup::{datacenters, digests, excluded, schema};
use driver_core::backup::download::Reader;
use driver_core::backup::format::Schema;
use driver_core::backup::{Integrity, Result};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use protocol::backup::findings::Note;
use protocol::cause::{Damage, bad_data, bad_object};
use std::collections::BTreeMap;
use std::path::Path;
use std::slice;

/// The workspace entry with [`Salvaged`].
const SALVAGED: &str = "salvaged";
/// The workspace entry with the salvaged tables that have too few intact copies.
const PARTIAL: &str = "partial";

/// The tables of which this member has skipped files, each with the first damage that was found.
type Salvaged = BTreeMap<String, Note>;

/// Names the saved member whose files a failure is about.
pub(in crate::backup) fn in_part(reader: Reader<'_>, error: Failure) -> Failure {
    let pod = reader.backup.marker.members.get(reader.host).map_or(reader.host, |summary| &summary.member.pod);
    Failure { message: format!("the part of {pod}: {error}"), ..error }
}

/// Downloads SSTables into a folder, and fails if one is damaged. Returns them with the components to load.
pub(super) async fn download<'a>(
    task: &Task<'_>,
    reader: Reader<'_>,
    batch: &[Sstable<'a>],
    folder: &Path,
) -> Result<Vec<Sstable<'a>>> {
    let volume = task.workspace.volume();
    reader.download_to(volume, batch.iter().flat_map(|sstable| sstable.files.iter().copied()), folder).await?;
    let mut usable = batch.to_vec();
    for sstable in &mut usable {
        check_digest(volume, sstable, folder).await?;
        check_components(volume, sstable, folder).await?;
    }
    Ok(usable)
}

/// Streaming would not notice a wrong digest.
async fn check_digest(volume: Volume<'_>, sstable: &Sstable<'_>, folder: &Path) -> Result<()> {
    for data in sstable.files.iter().filter(|file| Integrity::of(file) == Integrity::Unchecked) {
        if let Some(digest) = digests::digest_path(&data.path)
            && sstable.files.iter().any(|file| file.path == digest)
            && !digests::is_intact(volume, &folder.join(&data.path), &folder.join(&digest)).await?
        {
            return Err(bad_data(format!("{} does not match its digest", data.path)));
        }
    }
    Ok(())
}

/// Takes out the damaged components that Cassandra can build again.
async fn check_components(volume: Volume<'_>, sstable: &mut Sstable<'_>, folder: &Path) -> Result<()> {
    let Some(name) = sstable.files.iter().copied().find_map(|file| file.path.strip_suffix("-Data.db")) else {
        return Ok(());
    };
    match sstable::check(volume, &folder.join(name)).await? {
        Verdict::Damaged(damage) => Err(bad_data(format!("in SSTable {name}, {damage}"))),
        Verdict::UsableWithout(components) => {
            for component in components {
                let path = format!("{name}-{component}");
                tracing::warn!(file = path, "a component in the backup is damaged, so Cassandra builds it again");
                sstable.files.retain(|file| file.path != path);
            }
            Ok(())
        }
    }
}

/// Separates damage from the failures that say nothing about the backup.
fn damage_in(result: Result<()>) -> Result<Option<Failure>> {
    match result {
        Ok(()) => Ok(None),
        Err(error) if is_damage(&error) => Ok(Some(error)),
        Err(error) => Err(error),
    }
}

/// Downloads a batch, and returns the SSTables to load.
pub(super) async fn download_intact<'a>(
    task: &Task<'_>,
    plan: &RestorePlan,
    reader: Reader<'_>,
    batch: &[Sstable<'a>],
) -> Result<Vec<Sstable<'a>>> {
    let folder = downloads(task).join(reader.host);
    let (done, total) = task.meter.progress();
    match download(task, reader, batch, &folder).await {
        Err(error) if is_damage(&error) => task.meter.set(done, total),
        result => return result,
    }
    let mut intact = Vec::new();
    for sstable in batch {
        match download(task, reader, slice::from_ref(sstable), &folder).await {
            Err(damage) if is_damage(&damage) => skip(task, plan, reader, sstable.table, damage).await?,
            result => intact.extend(result?),
        }
    }
    Ok(intact)
}

/// Loads a downloaded batch, without the tables whose files Cassandra rejects. Loading a file twice changes no row.
pub(super) async fn load_accepted(
    task: &Task<'_>,
    plan: &RestorePlan,
    reader: Reader<'_>,
    batch: &[Sstable<'_>],
) -> Result<()> {
    if damage_in(load_batch(task, plan, reader.host, batch).await)?.is_none() {
        return Ok(());
    }
    for sstables in batch.chunk_by(|one, other| one.table == other.table) {
        if let Some(damage) = damage_in(load_batch(task, plan, reader.host, sstables).await)? {
            skip(task, plan, reader, sstables[0].table, damage).await?;
        }
    }
    Ok(())
}

/// The name of the type that marks a saved member's copy of a table as damaged.
fn mark(table: &str, host: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, format!("{table}/{host}").as_bytes());
    format!("pilotmesh_skipped_{}", hex::encode(&digest.as_ref()[..12]))
}

/// Tells the other members that this copy of a table is damaged.
async fn skip(task: &Task<'_>, plan: &RestorePlan, reader: Reader<'_>, table: &str, damage: Failure) -> Result<()> {
    let damage = in_part(reader, damage);
    tracing::warn!(table, %damage, "an SSTable of the backup is damaged");
    let mut salvaged: Salvaged = task.workspace.load(SALVAGED)?.unwrap_or_default();
    salvaged.entry(table.to_owned()).or_insert(damage.message.into());
    task.workspace.save(SALVAGED, &salvaged)?;
    let name = format!("{}.{}", plan.keyspace_of(table)?.staging, mark(table, reader.host));
    task.server.admin_session().await?.run(&format!("CREATE TYPE IF NOT EXISTS {name} (unused int)")).await?;
    check(task, plan).await.map(drop)
}

/// The note that makes the restore partial, if too many copies are damaged of a table that this member has skipped.
/// It is final once all have staged their shares.
pub(super) async fn check(task: &Task<'_>, plan: &RestorePlan) -> Result<Option<String>> {
    let Some(salvaged) = task.workspace.load::<Salvaged>(SALVAGED)? else { return Ok(None) };
    let mut partial = Salvaged::new();
    let backup = task.backup(&task.repository()?).await?;
    let session = &mut task.server.admin_session().await?;
    agreement::await_agreement(task, session).await?;
    for (name, table) in &plan.schema.tables {
        let Some(damage) = salvaged.get(name) else { continue };
        let staging = &plan.keyspace_of(name)?.staging;
        let statement = format!("SELECT type_name FROM system_schema.types WHERE keyspace_name = '{staging}'");
        let marks: Vec<(String,)> = session.rows(&statement).await?;
        let hosts = backup.marker.members.keys().map(String::as_str);
        let mut lost = plan.losses.hosts(&table.folder);
        lost.extend(hosts.filter(|host| marks.contains(&(mark(name, host),))));
        if !plan.losses.tolerates(&table.folder, lost.len()) {
            partial.insert(name.clone(), damage.clone());
        }
    }
    task.workspace.save(PARTIAL, &partial)?;
    spare_live_tables(task, &schema::read(session).await?)?;
    Ok(partial_note(&partial.keys().collect::<Vec<_>>()))
}

/// Fails if a table that lacks rows and deletes would replace a live one, or be merged into it.
pub(super) fn spare_live_tables(task: &Task<'_>, live: &Schema) -> Result<()> {
    let partial: Salvaged = task.workspace.load(PARTIAL)?.unwrap_or_default();
    match partial.iter().find(|(name, _)| excluded::is_in_use(live, name)) {
        Some((name, damage)) => {
            let message = format!(
                "too few replicas of {name} are intact, so leave it out with --only, or restore it with --as: {damage}"
            );
            let is_bad_data = damage.damage() == Some(Damage::Data);
            Err(if is_bad_data { bad_data(message) } else { bad_object(message) })
        }
        None => Ok(()),
    }
}

/// What this member has skipped. The damage in these notes makes the coordinator mark the backup.
pub(super) fn notes(task: &Task<'_>) -> Result<Vec<Note>> {
    let salvaged: Salvaged = task.workspace.load(SALVAGED)?.unwrap_or_default();
    let text = "warning: other replicas stand in for damaged SSTables, so rows written below QUORUM may be missing, and \
                rows deleted over gc_grace_seconds before the backup may come back in";
    let partial: Salvaged = task.workspace.load(PARTIAL)?.unwrap_or_default();
    let whole: Vec<&String> = salvaged.keys().filter(|name| !partial.contains_key(*name)).collect();
    let warning = datacenters::listing(text, &whole);
    Ok(warning.map(Note::from).into_iter().chain(salvaged.into_values()).collect())
}
