//! Works out what a member restores, and refuses a restore that cannot succeed before anything is downloaded.

use super::compatibility::{check_settings, check_version, release_line, remove_newer_options};
use super::fit::Mode;
use super::placement::{Layout, counterpart};
use super::plan::{BATCH_BYTES, Keyspace, Placement, RestorePlan, SAVED, ring};
use super::share::Division;
use super::{declared_users, fit, notes, select, shared_ring, staging};
use crate::backup::datacenters::Replication;
use crate::backup::losses::Losses;
use crate::backup::task::Task;
use crate::backup::{datacenters, excluded, roles, schema};
use crate::mutex::locked;
use driver_core::backup::format::{Manifest, Schema};
use driver_core::backup::{Backup, Repository, Result};
use protocol::backup::Failure;
use std::collections::{BTreeMap, BTreeSet};

/// Saves the plan, and returns what the user should know about it.
pub(super) async fn make(task: &Task<'_>) -> Result<Vec<String>> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let mut session = task.server.session().await?;
    let own = session.member("").await?;
    let others = session.other_datacenters().await?;
    if task.run.task.work.replaces() {
        shared_ring::check_replace(&others).map_err(Failure::permanent)?;
    }
    for summary in backup.marker.members.values() {
        check_version(&summary.member, &own)?;
    }
    let live_roles = roles::read(task.server).await.map_err(|error| {
        Failure::transient(format!("a restore needs a superuser, so check the superuser Secret: {error}"))
    })?;

    let work = &task.run.task.work;
    let selection = work.selection();
    let losses = Losses::read(&repository, &backup).await?;
    let Manifest { member, mut schema, roles, .. } = losses.catalog(&repository, &backup).await?;
    let live = schema::read(&mut session).await?;
    excluded::set_aside(&mut schema, &losses.excluded);
    let empty = if selection.only.is_empty() { excluded::add_missing(&mut schema, &live)? } else { BTreeSet::new() };
    datacenters::remove_unsaved(&mut schema, &member.datacenter);
    if datacenters::spans_datacenters(&schema) {
        for host in backup.marker.members.keys() {
            datacenters::add_marks(&mut schema, &losses.manifest(&repository, &backup, host).await?.schema);
        }
    }
    let schema = select::select(schema, selection).map_err(Failure::permanent)?;
    let partial = schema.replication.iter().filter(|(_, replication)| datacenters::is_partial(replication));
    let partial: Vec<&String> = partial.map(|(name, _)| name).collect();
    let warning = datacenters::listing("warning: rows that only other datacenters had are missing in", &partial);
    let degraded = schema.replication.values().any(datacenters::is_degraded);
    let degraded =
        degraded.then(|| "warning: members were down, so rows written below QUORUM may be missing".to_owned());
    let mut incomplete: BTreeSet<String> = partial.iter().map(|name| (*name).clone()).collect();
    if degraded.is_some() {
        incomplete.extend(schema.replication.keys().cloned());
    }
    // How the saved members shared the rows, under this datacenter's name.
    let mut saved_replication = schema.replication.clone();
    for replication in saved_replication.values_mut() {
        *replication = datacenters::only_in(replication, &member.datacenter, &own.datacenter);
    }
    let mut schema = datacenters::in_ring(schema, &member.datacenter, &own.datacenter, &others);
    if release_line(&member) > release_line(&own) {
        remove_newer_options(&mut schema);
    }
    check_settings(&mut session, &schema).await?;
    let whole = schema.replication.keys().filter(|keyspace| select::selects_keyspace(&selection.only, keyspace));
    let mode = match (&selection.rename, work.replaces()) {
        (Some(_), _) => Mode::Rename,
        (None, true) => Mode::Replace(whole.filter(|name| !empty.contains(*name)).cloned().collect()),
        (None, false) => Mode::Merge,
    };
    let table_name = |name: &String| schema::split(name).1.to_owned();
    let mut plan = RestorePlan {
        roles: roles::in_datacenter(roles, &member.datacenter, &own.datacenter),
        restores_roles: selection.only.is_empty(),
        created: backup.marker.created,
        ring: ring(task, &mut session).await?,
        keyspaces: BTreeMap::new(),
        renames_indexes: selection
            .rename
            .as_ref()
            .is_some_and(|to| Some(table_name(to)) != selection.only.first().map(table_name)),
        bytes: BTreeMap::new(),
        schema,
        mode,
        others,
        losses,
        empty,
        declared_factors: BTreeMap::new(),
    };
    if plan.others.is_empty() {
        let surviving = fit::surviving(&plan.schema, &live, &plan.mode);
        plan.declared_factors =
            locked(task.declared_factors).apply(&mut plan.schema, &surviving, &own.datacenter, plan.ring.len());
    }
    plan.keyspaces = place(task, &plan, &backup, &live, &saved_replication, &own.datacenter)?;
    // The saved members may not be the whole ring, so their tokens do not tell which rows they owned.
    for (_, keyspace) in plan.keyspaces.iter_mut().filter(|(name, _)| incomplete.contains(*name)) {
        keyspace.placement = Placement::Streamed;
    }
    let surviving = plan.fit(&live)?;
    super::grants::check(&plan, &live_roles)?;
    plan.bytes = measure(task, &plan, &repository, &backup, &saved_replication).await?;
    task.workspace.save(SAVED, &plan)?;
    let withheld = declared_users::enforce(&mut plan.roles, &live_roles, &locked(task.declared_users), &own.datacenter);
    let withheld = declared_users::note(&plan, &withheld);
    let notes = notes::of(&plan, &live, &surviving, &live_roles, task.run.task.started);
    Ok(warning.into_iter().chain(degraded).chain(withheld).chain(notes).collect())
}

fn place(
    task: &Task<'_>,
    plan: &RestorePlan,
    backup: &Backup,
    live_schema: &Schema,
    saved_replication: &BTreeMap<String, Replication>,
    datacenter: &str,
) -> Result<BTreeMap<String, Keyspace>> {
    let surviving = fit::surviving(&plan.schema, live_schema, &plan.mode);
    let saved =
        backup.marker.members.values().map(|summary| (summary.member.rack.as_str(), &summary.member.tokens[..]));
    let live = plan.ring.iter().map(|(_, rack, tokens)| (rack.as_deref().unwrap_or_default(), tokens.as_slice()));
    let scope = if plan.others.is_empty() { "" } else { datacenter };
    let mut keyspaces = BTreeMap::new();
    // The empty keyspaces come last, as in 0.4.0. All members must give a keyspace the same number.
    let mut numbered: Vec<_> = plan.schema.replication.iter().collect();
    numbered.sort_by_key(|(name, _)| plan.empty.contains(*name));
    for (number, (name, restored)) in numbered.into_iter().enumerate() {
        let replication = surviving.replication.get(name).unwrap_or(restored);
        let local = datacenters::only_in(replication, datacenter, datacenter);
        let before = Layout { members: saved.clone().collect(), replication: &saved_replication[name] };
        let after = Layout { members: live.clone().collect(), replication: &local };
        if replication.iter().all(|(option, factor)| option == "class" || factor == "0") {
            return Err(Failure::permanent(format!("keyspace {name} has no replicas: raise its replication factor")));
        }
        shared_ring::check_keyspace(name, replication, datacenter, &plan.others).map_err(Failure::permanent)?;
        let host = counterpart(&before, &after, task.rank()?).and_then(|index| backup.marker.members.keys().nth(index));
        let keyspace = Keyspace {
            staging: staging::name(&task.run.task.id, scope, number),
            replication: replication.clone(),
            local_replication: Some(local.clone()),
            replicas: after.replicas().unwrap_or(1) as u64,
            placement: host.cloned().map_or(Placement::Streamed, Placement::Counterpart),
        };
        keyspaces.insert(name.clone(), keyspace);
    }
    Ok(keyspaces)
}

/// Checks the free space, and returns the bytes that this member downloads of each table.
async fn measure(
    task: &Task<'_>,
    plan: &RestorePlan,
    repository: &Repository,
    backup: &Backup,
    saved_replication: &BTreeMap<String, Replication>,
) -> Result<BTreeMap<String, u64>> {
    let members = plan.ring.len() as u64;
    let mut division = Division::new(task.rank()?, plan.ring.len());
    let mut own: BTreeMap<String, u64> = BTreeMap::new();
    let mut kept = 0;
    let mut streamed = 0;
    let mut in_flight = 0;
    for host in backup.marker.members.keys() {
        let manifest = plan.losses.manifest(repository, backup, host).await?;
        for sstable in division.sstables(plan, host, &manifest) {
            let bytes = sstable.bytes();
            let keyspace = plan.keyspace_of(sstable.table)?;
            if sstable.is_own {
                *own.entry(sstable.table.to_owned()).or_default() += bytes;
            }
            if keyspace.placement == Placement::Streamed {
                kept += bytes * keyspace.replicas / members / saved_replicas(saved_replication, backup, sstable.table);
                streamed += bytes;
                // This member's download, and what all members send it at the same time.
                in_flight = in_flight.max(bytes.max(BATCH_BYTES) * (1 + keyspace.replicas));
            } else if sstable.is_own {
                kept += bytes;
            }
        }
    }
    task.workspace.require_space(kept + kept / 10 + in_flight.min(2 * streamed))?;
    Ok(own)
}

/// How many copies of each row the backup has.
fn saved_replicas(saved: &BTreeMap<String, Replication>, backup: &Backup, table: &str) -> u64 {
    let members = backup.marker.members.values().map(|summary| ("", summary.member.tokens.as_slice())).collect();
    let replication = saved.get(schema::split(table).0);
    replication.and_then(|replication| Layout { members, replication }.replicas()).unwrap_or(1).max(1) as u64
}
