//! Works out what a member restores, and refuses a restore that cannot succeed before anything is downloaded.

use super::fit::{self, Mode};
use super::placement::{Layout, counterpart};
use super::share::Division;
use super::{declared_users, notes, select, shared_ring, staging, unstaged};
use crate::backup::datacenters::{self, Replication};
use crate::backup::losses::Losses;
use crate::backup::session::Session;
use crate::backup::{Task, cql, excluded, roles, schema};
use crate::datacenters::locked;
use driver_core::backup::format::{Manifest, Member, Schema};
use driver_core::backup::{Backup, Repository, Result};
use policies::world::version::Version;
use protocol::backup::{Action, Failure};
use protocol::restore::Selection;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The workspace entry of the plan.
pub(super) const SAVED: &str = "restore-plan";

/// A member downloads this much before it hands the files to Cassandra, or else one SSTable.
pub(super) const BATCH_BYTES: u64 = 256 << 20;

/// Each member's host ID, rack and tokens, sorted.
pub(super) type Ring = Vec<(Option<String>, Option<String>, Vec<String>)>;

/// One member's part of a restore.
#[derive(Serialize, Deserialize)]
pub(super) struct RestorePlan {
    /// The selected part of the backup's schema, under the names that it is to have.
    pub(super) schema: Schema,
    pub(super) mode: Mode,
    /// The backup's roles and permissions.
    pub(super) roles: roles::Rows,
    /// Whether missing roles are created.
    pub(super) restores_roles: bool,
    /// When the backup was taken, in Unix seconds.
    pub(super) created: u64,
    /// The ring that the data is staged for.
    pub(super) ring: Ring,
    pub(super) keyspaces: BTreeMap<String, Keyspace>,
    /// Whether the indexes have other names than their saved files.
    pub(super) renames_indexes: bool,
    /// What this member downloads, by table.
    pub(super) bytes: BTreeMap<String, u64>,
    /// The other datacenters of the ring.
    #[serde(default)]
    pub(super) others: BTreeSet<String>,
    /// What the backup is known to lack.
    #[serde(default)]
    pub(super) losses: Losses,
    /// The excluded keyspaces whose tables are created without rows.
    #[serde(default)]
    pub(super) empty: BTreeSet<String>,
    /// The keyspaces that get this declared factor instead of the backup's.
    #[serde(default)]
    pub(super) declared_factors: BTreeMap<String, u32>,
}

/// How a keyspace is staged.
#[derive(Serialize, Deserialize)]
pub(super) struct Keyspace {
    /// The name of its staging keyspace.
    pub(super) staging: String,
    /// The replication that it has after the switch.
    pub(super) replication: BTreeMap<String, String>,
    /// The part of it in this datacenter, which the staging keyspace has. An earlier release's plan lacks it.
    #[serde(default)]
    pub(super) local_replication: Option<Replication>,
    /// The number of members that hold each row.
    pub(super) replicas: u64,
    pub(super) placement: Placement,
}

/// How rows reach their replicas.
#[derive(Serialize, Deserialize, PartialEq)]
pub(super) enum Placement {
    /// This member imports the files of the saved member with this host ID, which owned the same rows.
    Counterpart(String),
    /// The members divide all files among them, and stream them.
    Streamed,
}

impl RestorePlan {
    pub(super) fn keyspace_of(&self, table: &str) -> Result<&Keyspace> {
        let keyspace = self.keyspaces.get(schema::split(table).0);
        keyspace.ok_or_else(|| Failure::permanent(format!("the backup has no keyspace for table {table}")))
    }

    /// Whether the saved files of a table's storage-attached indexes are of use. Streaming does not send them.
    pub(super) fn uses_index_files(&self, table: &str) -> bool {
        !self.renames_indexes && self.keyspace_of(table).is_ok_and(|keyspace| keyspace.placement != Placement::Streamed)
    }

    /// Refuses to drop a live table whose rows the backup lacks.
    fn check_nothing_is_lost(&self, live: &Schema) -> Result<()> {
        if !matches!(self.mode, Mode::Replace(_)) {
            return Ok(());
        }
        let is_live = |table: &&String| excluded::is_in_use(live, table);
        if let Some(table) = self.losses.partial_tables(&self.schema).into_iter().find(is_live) {
            return Err(Failure::permanent(format!(
                "the backup may lack rows of {table}, so it does not replace the live table: use another backup, leave \
                 the table out with --only, restore it with --as, or drop it first"
            )));
        }
        let mut empty = self.schema.tables.keys().filter(|name| self.empty.contains(schema::split(name).0));
        if let Some(table) = empty.find(is_live) {
            return Err(Failure::permanent(format!(
                "table {table} has been created meanwhile, and the backup leaves out its rows: run the restore again, \
                 which then keeps it"
            )));
        }
        Ok(())
    }

    /// What survives of the live schema, if the backup fits that.
    pub(super) fn fit(&self, live: &Schema) -> Result<Schema> {
        self.check_nothing_is_lost(live)?;
        let surviving = fit::surviving(&self.schema, live, &self.mode);
        fit::check(&self.schema, &surviving, &self.mode).map_err(Failure::permanent)?;
        for (name, keyspace) in &self.keyspaces {
            let replication = surviving.replication.get(name).or(self.schema.replication.get(name));
            if replication != Some(&keyspace.replication) {
                return Err(Failure::permanent(format!(
                    "the replication of keyspace {name} has changed since the data was staged: run the restore again"
                )));
            }
        }
        Ok(surviving)
    }
}

pub(super) fn load(task: &Task<'_>) -> Result<RestorePlan> {
    if let Some(plan) = task.workspace.load(SAVED)? {
        return Ok(plan);
    }
    // A coordinator of that release would end the task and make the pods ready, whatever it has dropped.
    let permanent = !unstaged::is_running(task.workspace)?;
    let message = "this member has no plan for the restore: upgrade all pilots, then run the restore again".to_owned();
    Err(Failure { permanent, ..Failure::permanent(message) })
}

/// Saves the plan, and returns what the user should know about it.
pub(super) async fn make(task: &Task<'_>) -> Result<Vec<String>> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let mut session = task.server.session().await?;
    let own = session.member("").await?;
    let others = session.other_datacenters().await?;
    if task.run.task.work.action == Action::Replace {
        shared_ring::check_replace(&others).map_err(Failure::permanent)?;
    }
    for summary in backup.marker.members.values() {
        check_version(&summary.member, &own)?;
    }
    let live_roles = roles::read(task.server).await.map_err(|error| {
        Failure::transient(format!("a restore needs a superuser, so check the superuser Secret: {error}"))
    })?;

    let work = &task.run.task.work;
    let selection = Selection::of(work);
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
    let schema = select::select(schema, &selection).map_err(Failure::permanent)?;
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
    let mode = match (&selection.rename, work.action) {
        (Some(_), _) => Mode::Rename,
        (None, Action::Replace) => Mode::Replace(whole.filter(|name| !empty.contains(*name)).cloned().collect()),
        (None, _) => Mode::Merge,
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

pub(super) async fn ring(task: &Task<'_>, session: &mut Session) -> Result<Ring> {
    task.rank()?;
    let mut ring = session.ring().await?;
    ring.retain(|(host, ..)| task.run.ring.iter().any(|member| Some(member.as_str()) == host.as_deref()));
    ring.sort();
    if ring.len() != task.run.ring.len() {
        return Err(Failure::transient("system.peers_v2 does not list every member exactly once"));
    }
    Ok(ring)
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
    // An older pilot does not know the empty keyspaces, and must give the others the same numbers.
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

pub(super) fn release_line(member: &Member) -> Option<Version> {
    Version::parse(&member.version.split('.').take(2).collect::<Vec<_>>().join("."))
}

pub(super) fn check_version(saved: &Member, own: &Member) -> Result<()> {
    // Cassandra 5.0 reports no mode if it has the default, which is the first of these.
    let has_new_format = |member: &Member| !matches!(member.compatibility_mode.as_deref(), Some("CASSANDRA_4") | None);
    let is_compatible = |member: &Member| member.version.starts_with("5.0.") && !has_new_format(member);
    if saved.partitioner != own.partitioner {
        return Err(Failure::permanent(format!(
            "the backup uses {}, but this cluster uses {}: create it with the first",
            saved.partitioner, own.partitioner
        )));
    }
    if release_line(saved) > release_line(own) && !is_compatible(saved) {
        return Err(Failure::permanent(format!(
            "the backup is from Cassandra {}, but this cluster runs {}: upgrade it first",
            saved.version, own.version
        )));
    }
    if has_new_format(saved) && !has_new_format(own) {
        return Err(Failure::permanent(
            "the backup has Cassandra 5's SSTable format, which this cluster cannot read: set \
             storage_compatibility_mode to NONE",
        ));
    }
    Ok(())
}

/// Cassandra 5 prints two options for every table that 4.1 does not know. Staging refuses whatever else it lacks.
pub(super) fn remove_newer_options(schema: &mut Schema) {
    for object in
        schema.objects.iter_mut().filter(|object| object.kind == "table" || object.kind == "materialized_view")
    {
        let without =
            |statement| cql::with_options(statement, &[("allow_auto_snapshot", None), ("incremental_backups", None)]);
        object.cql = cql::statements(&object.cql).into_iter().map(without).collect::<Vec<_>>().join(";\n");
    }
}

/// Staging would find these too, but a dry run does not stage.
pub(super) async fn check_settings(session: &mut Session, saved: &Schema) -> Result<()> {
    for (kind, text, setting) in [
        ("materialized_view", "", "materialized_views_enabled"),
        ("function", "", "user_defined_functions_enabled"),
        ("index", ".SASIIndex'", "sasi_indexes_enabled"),
        ("table", " MASKED WITH ", "dynamic_data_masking_enabled"),
    ] {
        if let Some(object) = saved.objects.iter().find(|object| object.kind == kind && object.cql.contains(text))
            && session.setting(setting).await?.as_deref() == Some("false")
        {
            let kind = kind.replace('_', " ");
            return Err(Failure::permanent(format!(
                "{kind} {} of the backup needs {setting}: set it to true",
                object.name
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_backup_in_a_newer_file_format_is_refused() {
        let member = |version: &str, mode: Option<&str>| Member {
            version: version.into(),
            compatibility_mode: mode.map(Into::into),
            ..Member::default()
        };
        let members = [member("4.1.10", None), member("5.0.9", Some("CASSANDRA_4")), member("5.0.2", Some("NONE"))];
        for (from, saved) in members.iter().enumerate() {
            for (to, own) in members.iter().enumerate() {
                assert_eq!(check_version(saved, own).is_ok(), from < 2 || to == 2, "{saved:?} to {own:?}");
            }
        }
    }
}
