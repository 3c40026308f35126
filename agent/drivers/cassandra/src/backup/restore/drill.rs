//! A drill: one member imports every member's SSTables into staging tables, a portion at a time.
//!
//! The staging keyspaces have no replicas. So Cassandra streams, repairs and serves none of their rows, and `nodetool cleanup`
//! discards a portion without involving another member.

use super::fit::Mode;
use super::plan::{self, Keyspace, Placement, RestorePlan};
use super::share::{Division, Sstable};
use super::{batch, compatibility, salvage, select, staging};
use crate::backup::losses::Losses;
use crate::backup::session::{Server, Session};
use crate::backup::task::Task;
use crate::backup::{datacenters, excluded};
use driver_core::backup::download::Reader;
use driver_core::backup::drill::{require_space, while_space_lasts};
use driver_core::backup::format::{Manifest, Member, Schema};
use driver_core::backup::{Backup, Repository, Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::{Failure, StepResult};
use protocol::coverage::STAGING_PREFIX;
use protocol::restore::Selection;
use std::collections::{BTreeMap, BTreeSet};

/// A portion has at most this many bytes, or else one SSTable.
const PORTION_BYTES: u64 = 1 << 30;

pub(in crate::backup) async fn run(task: &Task<'_>, queries: &[String]) -> Result<StepResult> {
    if !queries.is_empty() {
        return Err(Failure::permanent(
            "a drill of Cassandra cannot run queries, because it never holds a whole table: remove them, and use `pilot \
             restore --only TABLE --as NAME` to query a copy",
        ));
    }
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let session = &mut task.server.admin_session().await?;
    let own = session.member("").await?;
    require_one_release(session, &own).await?;
    let plan = make_plan(session, &own, &repository, &backup).await?;

    // An interrupted drill, also one of another member, may have left its keyspaces.
    let mut left = staging::existing(session).await?;
    left.retain(|name| name.starts_with(&prefix_in(&own.datacenter)));
    staging::drop_all(session, left).await?;
    task.workspace.remove()?;
    remove_folders(task.server).await?;

    let volume = &task.server.settings.volume;
    require_space(volume, measure(task, &plan, &repository, &backup).await?)?;
    // The cleanup drops the keyspaces of the saved plan.
    task.workspace.save(plan::SAVED, &plan)?;
    staging::create_objects(task, &plan, session).await?;
    let mut count = 0;
    for host in backup.marker.members.keys() {
        let reader = Reader { repository: &repository, backup: &backup, host, meter: task.meter };
        let verified = while_space_lasts(volume, verify_part(task, &plan, reader)).await;
        count += verified.map_err(|error| salvage::in_part(reader, error))?;
    }
    if let Some(partial) = plan.losses.partial_note(&plan.schema) {
        return Err(Failure::permanent(format!("the intact SSTables passed, but the backup is {partial}")));
    }
    let members = backup.marker.members.len();
    let note = format!("Cassandra accepted the schema, and verified {count} SSTables of {members} members");
    Ok(StepResult::from(backup.marker.summary()).with_notes([note].into_iter().chain(plan.losses.notes(&plan.schema))))
}

/// Starts the names of all drills' keyspaces.
fn prefix() -> String {
    format!("{STAGING_PREFIX}drill_")
}

/// The same for one datacenter. Another may run a drill at the same time.
fn prefix_in(datacenter: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, datacenter.as_bytes());
    format!("{}{}_", prefix(), hex::encode(&digest.as_ref()[..4]))
}

async fn require_one_release(session: &mut Session, own: &Member) -> Result<()> {
    let peers: Vec<(Option<String>,)> = session.rows("SELECT release_version FROM system.peers_v2").await?;
    for version in peers.into_iter().filter_map(|(version,)| version) {
        if version.split('.').take(2).ne(own.version.split('.').take(2)) {
            return Err(Failure::permanent(format!(
                "a drill changes the schema, which is unsafe while members run both {version} and {}: finish the upgrade",
                own.version
            )));
        }
    }
    Ok(())
}

async fn make_plan(
    session: &mut Session,
    own: &Member,
    repository: &Repository,
    backup: &Backup,
) -> Result<RestorePlan> {
    for summary in backup.marker.members.values() {
        compatibility::check_version(&summary.member, own)?;
    }
    let Manifest { member, mut schema, .. } = repository.catalog(backup).await?;
    let losses = Losses::read(repository, backup).await?;
    excluded::set_aside(&mut schema, &losses.excluded);
    // A new cluster would get these tables too.
    let empty = excluded::add_missing(&mut schema, &Schema::default())?;
    datacenters::remove_unsaved(&mut schema, &member.datacenter);
    let mut schema = select::select(schema, &Selection::default()).map_err(Failure::permanent)?;
    if compatibility::release_line(&member) > compatibility::release_line(own) {
        compatibility::remove_newer_options(&mut schema);
    }
    compatibility::check_settings(session, &schema).await?;

    // NetworkTopologyStrategy demands at least one replica.
    let replication = BTreeMap::from([
        ("class".to_owned(), "SimpleStrategy".to_owned()),
        ("replication_factor".to_owned(), "0".to_owned()),
    ]);
    let attempt = format!("{}{:08x}", prefix_in(&own.datacenter), rand::random::<u32>());
    let mut keyspaces = BTreeMap::new();
    for (number, name) in schema.replication.keys().enumerate() {
        let keyspace = Keyspace {
            staging: format!("{attempt}_{number}"),
            replication: replication.clone(),
            local_replication: None,
            replicas: 0,
            // This member imports the files of all saved members, so it needs no host ID here.
            placement: Placement::Counterpart(String::new()),
        };
        keyspaces.insert(name.clone(), keyspace);
    }
    Ok(RestorePlan {
        schema,
        mode: Mode::Merge,
        roles: BTreeMap::new(),
        restores_roles: false,
        created: backup.marker.created,
        ring: Vec::new(),
        keyspaces,
        renames_indexes: false,
        bytes: BTreeMap::new(),
        others: BTreeSet::new(),
        losses,
        empty,
        declared_factors: BTreeMap::new(),
    })
}

/// Sets the meter's total, and returns the most bytes that a portion can have.
async fn measure(task: &Task<'_>, plan: &RestorePlan, repository: &Repository, backup: &Backup) -> Result<u64> {
    let mut total = 0;
    let mut largest = PORTION_BYTES;
    for host in backup.marker.members.keys() {
        let manifest = repository.manifest(backup, host).await?;
        for sstable in Division::new(0, 1).sstables(plan, host, &manifest) {
            total += sstable.bytes();
            largest = largest.max(sstable.bytes());
        }
    }
    task.meter.set(0, total);
    Ok(largest.min(total))
}

/// Imports and discards one member's SSTables, and returns their number.
async fn verify_part(task: &Task<'_>, plan: &RestorePlan, reader: Reader<'_>) -> Result<usize> {
    let manifest = reader.repository.manifest(reader.backup, reader.host).await?;
    let sstables = Division::new(0, 1).sstables(plan, reader.host, &manifest);
    let mut left = sstables.as_slice();
    while !left.is_empty() {
        let (portion, rest) = left.split_at(batch::fitting(left.iter().map(Sstable::bytes), PORTION_BYTES));
        let usable = salvage::download(task, reader, portion, &batch::downloads(task).join(reader.host)).await?;
        batch::load_batch(task, plan, reader.host, &usable).await?;
        task.workspace.remove_below(&batch::downloads(task))?;
        let mut filled = BTreeSet::new();
        for sstable in portion {
            filled.insert(plan.keyspace_of(sstable.table)?.staging.as_str());
        }
        for keyspace in filled {
            task.server.nodetool(&["cleanup", "--jobs", "1", "--", keyspace]).await?;
        }
        left = rest;
    }
    Ok(sstables.len())
}

/// Removes the folders and snapshots that dropping a drill's keyspaces leaves on every member.
pub(super) async fn remove_folders(server: Server<'_>) -> Result<()> {
    let volume = Volume::new(&server.settings.volume);
    let data = server.settings.folder("data");
    // They are listed first, so that a keyspace that is created meanwhile is not taken for a dropped one.
    let mut folders = volume.entries(&data).map_err(io_failure("list", &data))?;
    folders.retain(|folder| folder.name().starts_with(&prefix()));
    if folders.is_empty() {
        return Ok(());
    }
    let existing = staging::existing(&mut server.session().await?).await?;
    for folder in folders.iter().filter(|folder| existing.iter().all(|name| name != folder.name())) {
        staging::remove_dropped(volume, &folder.path, true)?;
    }
    Ok(())
}
