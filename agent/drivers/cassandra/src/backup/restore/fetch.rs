//! Loads a member's share of the backup into the staging tables, and keeps the SSTables that result.
//!
//! Loading an SSTable twice is harmless, so an interrupted batch is repeated.

use super::batch::{downloads, fitting};
use super::folders::remove_attempts;
use super::jmx::{self, Call};
use super::plan::{BATCH_BYTES, Placement, REPAIR_BYTES, REPAIR_TABLES, RestorePlan};
use super::sealed::{SEALED, Sealed, sealed_folder};
use super::share::{Division, Sstable};
use super::{salvage, staging};
use crate::backup::task::Task;
use crate::backup::{schema, snapshot};
use driver_core::backup::download::Reader;
use driver_core::backup::{Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The workspace entry with [`Fetched`].
const FETCHED: &str = "fetched";

/// How much of this member's share Cassandra has accepted.
#[derive(Default, Serialize, Deserialize)]
struct Fetched {
    sstables: usize,
    bytes: u64,
}

/// Stops work that stages data before it fills the volume of the live data.
async fn while_space_lasts(task: &Task<'_>, work: impl Future<Output = Result<()>>) -> Result<()> {
    let stopped = "the data volume is more than 95% full and filling, so staging has stopped: expand the volume";
    tokio::select! {
        result = work => result,
        result = snapshot::watch_disk(&task.server.settings.volume, stopped) => result,
    }
}

pub(super) async fn fetch(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    while_space_lasts(task, fetch_share(task, plan)).await
}

async fn fetch_share(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let mut fetched: Fetched = task.workspace.load(FETCHED)?.unwrap_or_default();
    task.meter.set(fetched.bytes, plan.bytes.values().sum());
    let repository = &task.repository()?;
    let backup = &task.backup(repository).await?;
    staging::create(task, plan).await?;
    let mut division = Division::new(task.rank()?, plan.ring.len());
    let mut passed = 0;
    for host in backup.marker.members.keys() {
        let manifest = plan.losses.manifest(repository, backup, host).await?;
        let mut own = division.sstables(plan, host, &manifest);
        own.retain(|sstable| sstable.is_own);
        let mut left = own.get(fetched.sstables.saturating_sub(passed)..).unwrap_or_default();
        passed += own.len();
        while !left.is_empty() {
            let (batch, rest) = left.split_at(fitting(left.iter().map(Sstable::bytes), BATCH_BYTES));
            await_compactions(task, plan).await?;
            let reader = Reader { repository, backup, host, meter: task.meter };
            let intact = salvage::download_intact(task, plan, reader, batch).await?;
            salvage::load_accepted(task, plan, reader, &intact).await?;
            fetched.sstables += batch.len();
            fetched.bytes += batch.iter().map(Sstable::bytes).sum::<u64>();
            task.workspace.save(FETCHED, &fetched)?;
            task.workspace.remove_below(&downloads(task))?;
            left = rest;
        }
    }
    Ok(())
}

/// Waits until this member has merged the copies that were streamed to it, so that they do not pile up.
async fn await_compactions(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    if plan.keyspaces.values().all(|keyspace| keyspace.placement != Placement::Streamed) {
        return Ok(());
    }
    let mut session = task.server.session().await?;
    // One compaction may just have ended, and the next not yet begun.
    let mut quiet_polls = 0;
    while quiet_polls < 2 {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let is_busy = session.busy_keyspaces().await?.iter().any(|keyspace| schema::is_staging(keyspace));
        quiet_polls = if is_busy { 0 } else { quiet_polls + 1 };
    }
    Ok(())
}

/// Hints are not backed up, so replicas that were restored one to one can differ.
pub(super) async fn reconcile(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let size = |name: &&String| plan.bytes.get(*name).copied().unwrap_or_default();
    let differ = plan
        .keyspaces
        .iter()
        .filter(|(_, keyspace)| keyspace.placement != Placement::Streamed && keyspace.replicas > 1);
    task.meter.set(0, plan.bytes.values().sum());
    for (keyspace, staged) in differ {
        let tables =
            plan.schema.tables.iter().filter(|(name, table)| table.base.is_none() && schema::split(name).0 == keyspace);
        let tables: Vec<&String> = tables.map(|(name, _)| name).collect();
        let mut left = tables.as_slice();
        while !left.is_empty() {
            let (group, rest) = left.split_at(fitting(left.iter().map(size), REPAIR_BYTES).min(REPAIR_TABLES));
            let mut arguments = vec!["repair", "--full", "-pr", "--skip-paxos", "--", &staged.staging];
            arguments.extend(group.iter().map(|name| schema::split(name).1));
            let receipt = format!("repaired-{}-{}", staged.staging, left.len());
            task.workspace.once(&receipt, while_space_lasts(task, task.server.nodetool(&arguments))).await?;
            task.meter.advance(group.iter().map(size).sum());
            left = rest;
        }
    }
    Ok(())
}

/// Moves a snapshot of the staging tables into the workspace.
pub(super) async fn seal(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let fetched: Fetched = task.workspace.load(FETCHED)?.unwrap_or_default();
    let planned: u64 = plan.bytes.values().sum();
    if fetched.bytes != planned {
        return Err(Failure::permanent(format!(
            "{} bytes were staged, but the manifests list {planned}",
            fetched.bytes
        )));
    }
    task.workspace.once(SEALED, keep_snapshot(task, plan)).await?;
    remove_attempts(task.workspace)
}

async fn keep_snapshot(task: &Task<'_>, plan: &RestorePlan) -> Result<Sealed> {
    await_compactions(task, plan).await?;
    staging::check_intact(task, plan).await?;
    let tag = &format!("staged-{:08x}", rand::random::<u32>());
    let calls = plan.keyspaces.values().map(|keyspace| Call::Snapshot { tag, keyspace: &keyspace.staging });
    jmx::run(task, &calls.collect::<Vec<_>>()).await?;
    let mut sealed = Sealed::new();
    for (name, staged) in &staging::check_intact(task, plan).await? {
        let snapshot = task.server.settings.folder("data").join(staged).join("snapshots").join(tag);
        let mut files = snapshot::files_in(task.server.settings, &snapshot)?;
        files.retain(|file| file != "schema.cql" && !file.contains('/'));
        let folder = sealed_folder(task, name);
        let failed = &io_failure("keep the staged files in", &folder);
        let kept = task.workspace.volume();
        task.workspace.remove_below(&folder)?;
        kept.create_directories(folder.parent().unwrap_or(&folder)).map_err(failed)?;
        Volume::new(&task.server.settings.volume).move_to(&snapshot, kept, &folder).map_err(failed)?;
        let sizes = sealed.entry(name.clone()).or_default();
        for file in files {
            sizes.insert(file.clone(), kept.metadata(&folder.join(file)).map_err(failed)?.len());
        }
    }
    // The staging tables are dropped next, so these links must survive a power cut.
    task.workspace.sync_volume()?;
    Ok(sealed)
}
