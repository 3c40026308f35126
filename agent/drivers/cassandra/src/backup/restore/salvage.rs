//! Downloads SSTables, and goes on without a damaged one if the other replicas have its rows.
//!
//! Members stage their shares independently, and two of them could each skip one copy of the same rows. So a member that
//! finds damage first reads all other copies of that table itself.

use super::fetch::downloads;
use super::plan::RestorePlan;
use super::share::{Division, Sstable};
use crate::backup::{Task, datacenters, digests};
use driver_core::backup::download::Reader;
use driver_core::backup::{Meter, Result};
use driver_core::internal::backup::Integrity;
use protocol::backup::Failure;
use protocol::internal::cause::{Damage, bad_data};
use std::collections::BTreeMap;
use std::path::Path;
use std::slice;

/// The workspace entry with [`Salvaged`].
const SALVAGED: &str = "salvaged";

/// The tables whose other copies have proved sufficient, each with the first damage that was found.
type Salvaged = BTreeMap<String, String>;

/// Names the saved member whose files a failure is about.
pub(in crate::backup) fn in_part(reader: Reader<'_>, error: Failure) -> Failure {
    let pod = reader.backup.marker.members.get(reader.host).map_or(reader.host, |summary| &summary.member.pod);
    Failure { message: format!("the part of {pod}: {error}"), ..error }
}

/// Downloads SSTables into a folder, and fails if one is damaged. Streaming would not notice a wrong digest.
pub(super) async fn download(task: &Task<'_>, reader: Reader<'_>, batch: &[Sstable<'_>], folder: &Path) -> Result<()> {
    let volume = task.workspace.volume();
    reader.download_to(volume, batch.iter().flat_map(|sstable| sstable.files.iter().copied()), folder).await?;
    for sstable in batch {
        for data in sstable.files.iter().filter(|file| Integrity::of(file) == Integrity::Unchecked) {
            if let Some(digest) = digests::digest_path(&data.path)
                && sstable.files.iter().any(|file| file.path == digest)
                && !digests::is_intact(volume, &folder.join(&data.path), &folder.join(&digest)).await?
            {
                return Err(bad_data(format!("{} does not match its digest", data.path)));
            }
        }
    }
    Ok(())
}

/// Separates damage from the failures that say nothing about the backup.
fn damage_in(result: Result<()>) -> Result<Option<Failure>> {
    match result {
        Ok(()) => Ok(None),
        Err(error) if Damage::decode(&error.message).is_some() => Ok(Some(error)),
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
    if damage_in(download(task, reader, batch, &folder).await)?.is_none() {
        return Ok(batch.to_vec());
    }
    task.meter.set(done, total);
    let mut salvaged: Salvaged = task.workspace.load(SALVAGED)?.unwrap_or_default();
    let mut intact = Vec::new();
    for sstable in batch {
        let table = sstable.table;
        let Some(damage) = damage_in(download(task, reader, slice::from_ref(sstable), &folder).await)? else {
            intact.push(sstable.clone());
            continue;
        };
        let damage = in_part(reader, damage);
        tracing::warn!(table, %damage, "an SSTable of the backup is damaged");
        if salvaged.contains_key(table) {
            continue;
        }
        if !others_suffice(task, plan, reader, sstable).await? {
            return Err(Failure::permanent(format!(
                "too few replicas of {table} are intact, so leave it out with --only: {damage}"
            )));
        }
        salvaged.insert(table.to_owned(), damage.message);
        task.workspace.save(SALVAGED, &salvaged)?;
    }
    Ok(intact)
}

/// Whether enough other members' copies of a damaged SSTable's table are intact.
async fn others_suffice(
    task: &Task<'_>,
    plan: &RestorePlan,
    reader: Reader<'_>,
    damaged: &Sstable<'_>,
) -> Result<bool> {
    let Some(table) = plan.schema.tables.get(damaged.table) else { return Ok(false) };
    let mut lost = plan.losses.hosts(&table.folder);
    lost.insert(reader.host);
    let meter = Meter::new(task.run.bandwidth);
    for host in reader.backup.marker.members.keys() {
        if !plan.losses.tolerates(&table.folder, lost.len()) {
            break;
        }
        let other = Reader { host, meter: &meter, ..reader };
        if !lost.contains(host.as_str()) && !is_copy_intact(task, plan, other, damaged.table).await? {
            lost.insert(host);
        }
    }
    Ok(plan.losses.tolerates(&table.folder, lost.len()))
}

async fn is_copy_intact(task: &Task<'_>, plan: &RestorePlan, reader: Reader<'_>, table: &str) -> Result<bool> {
    let manifest = reader.repository.manifest(reader.backup, reader.host).await?;
    let folder = downloads(task).join("other-copies").join(reader.host);
    let sstables = Division::new(0, 1).sstables(plan, reader.host, &manifest);
    for sstable in sstables.iter().filter(|sstable| sstable.table == table) {
        let downloaded = download(task, reader, slice::from_ref(sstable), &folder).await;
        task.workspace.remove_below(&folder)?;
        if damage_in(downloaded)?.is_some() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// What this member has skipped. The damage in these notes makes the coordinator mark the backup.
pub(super) fn notes(task: &Task<'_>) -> Result<Vec<String>> {
    let salvaged: Salvaged = task.workspace.load(SALVAGED)?.unwrap_or_default();
    let text = "warning: other replicas stand in for damaged SSTables, so rows written below QUORUM may be missing, and \
                rows deleted over gc_grace_seconds before the backup may come back in";
    let warning = datacenters::listing(text, &salvaged.keys().collect::<Vec<_>>());
    Ok(warning.into_iter().chain(salvaged.into_values()).collect())
}
