//! Which tables a repair covers, and which it has left out.

use crate::id::OperationId;
use crate::maintenance::RepairHistory;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The start of the name of a restore's temporary keyspaces. No repair or cleanup job touches them.
pub const STAGING_PREFIX: &str = "pilotmesh_restore_";

/// The start of a scheduled repair's job name. It tells members to apply the policy's exclusions.
pub const SCHEDULED_PREFIX: &str = "scheduled-";

/// Whether this job is a repair that the schedule has started.
pub fn is_scheduled(job: &OperationId) -> bool {
    job.as_str().starts_with(SCHEDULED_PREFIX)
}

/// What repair depends on in a table's schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TableFacts {
    /// Its `gc_grace_seconds`.
    pub grace: u64,
    /// Whether it uses `TimeWindowCompactionStrategy`.
    pub time_window: bool,
}

impl TableFacts {
    /// `gc_grace_seconds` has 31 bits, so this one is free.
    const TIME_WINDOW: u64 = 1 << 63;

    /// The facts of one table.
    pub fn new(grace: u32, time_window: bool) -> Self {
        Self { grace: grace.into(), time_window }
    }

    /// Its value in [`Tables`](crate::maintenance::Tables). For most tables that is just `gc_grace_seconds`.
    pub fn pack(self) -> u64 {
        if self.time_window { self.grace | Self::TIME_WINDOW } else { self.grace }
    }

    /// Reads such a value.
    pub fn unpack(value: u64) -> Self {
        Self { grace: value & !Self::TIME_WINDOW, time_window: value & Self::TIME_WINDOW != 0 }
    }
}

/// A bounded set of keyspaces and tables. It may include more tables than were added, but never fewer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TableSet(BTreeSet<String>);

impl TableSet {
    /// Beyond this many names, keyspaces stand for their tables. The cluster state has to fit into one ConfigMap.
    const MAX_NAMES: usize = 500;

    /// Whether it includes `keyspace.table`.
    pub fn contains(&self, table: &str) -> bool {
        self.0.contains(table) || self.0.contains(keyspace_of(table))
    }

    /// Whether it includes this keyspace, or any of its tables.
    pub fn has_part_of(&self, unit: &str) -> bool {
        self.names().any(|name| keyspace_of(name) == unit)
    }

    /// Adds keyspaces and tables.
    pub fn add(&mut self, names: &[&str]) {
        for name in names {
            if !self.contains(name) {
                self.0.insert((*name).to_owned());
            }
        }
        if self.0.len() > Self::MAX_NAMES {
            self.0 = self.names().map(|name| keyspace_of(name).to_owned()).collect();
        }
    }

    /// The keyspaces and tables, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

fn keyspace_of(name: &str) -> &str {
    name.split_once('.').map_or(name, |(keyspace, _)| keyspace)
}

/// What scheduled repairs have left out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LeftOut {
    /// Everything that the policy has excluded at any time during the latest scheduled repair.
    pub by_scheduled_run: TableSet,
    /// What the repair in [`RepairHistory::all`] did not cover.
    pub by_last_complete: TableSet,
    /// The start of the last repair that left out nothing, in Unix seconds. Kept only while later ones leave out something.
    pub nothing_at: Option<u64>,
}

impl LeftOut {
    /// The last successful repair of a table.
    pub fn last_repair(&self, history: &RepairHistory, table: &str) -> Option<u64> {
        if self.by_last_complete.contains(table) {
            history.tables.get(table).copied().or(self.nothing_at)
        } else {
            history.of(table)
        }
    }
}
