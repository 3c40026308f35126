//! A member's plan of a restore, which all later steps read from the workspace.

use super::fit::{self, Mode};
use crate::backup::datacenters::Replication;
use crate::backup::losses::Losses;
use crate::backup::session::Session;
use crate::backup::task::Task;
use crate::backup::{excluded, roles, schema};
use driver_core::backup::Result;
use driver_core::backup::format::Schema;
use protocol::backup::Failure;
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
    /// The part of it in this datacenter, which the staging keyspace has. A drill's plan lacks it.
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
    let message = "this member has no plan for the restore: upgrade all pilots, then run the restore again";
    task.workspace.load(SAVED)?.ok_or_else(|| Failure::permanent(message))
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

/// One repair covers tables up to this size, so that a failure repeats little.
pub(super) const REPAIR_BYTES: u64 = 1 << 30;
pub(super) const REPAIR_TABLES: usize = 50;
