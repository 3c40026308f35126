//! Stored and gossiped state of repairs, SSTable upgrades and major upgrades.

use crate::id::{DatabaseIdentity, OperationId};
use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The tables that need repair, as `keyspace.table`, each with its packed
/// [`TableFacts`](crate::coverage::TableFacts). Too large for gossip.
pub type Tables = Arc<BTreeMap<String, u64>>;

/// Cassandra's `storage_compatibility_mode`, in the order of an upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Display)]
pub enum StorageMode {
    /// Files stay readable by the previous major version.
    #[serde(rename = "CASSANDRA_4")]
    #[display("CASSANDRA_4")]
    Compatible,
    /// Files have the new format, and new features wait for all members.
    #[serde(rename = "UPGRADING")]
    #[display("UPGRADING")]
    Upgrading,
    /// All formats and features of the running version are in use.
    #[serde(rename = "NONE")]
    #[display("NONE")]
    Current,
}

impl StorageMode {
    /// Reads the value of the setting.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Compatible, Self::Upgrading, Self::Current].into_iter().find(|mode| mode.to_string() == text)
    }
}

/// The settings and load of a serving member that maintenance depends on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MaintenanceFacts {
    /// The mode that it runs in. Null if its version has none.
    pub storage_mode: Option<StorageMode>,
    /// The mode that its pilot starts it in, once an upgrade has been approved.
    pub pinned_mode: Option<StorageMode>,
    /// Whether Cassandra's own repair scheduler is on.
    pub auto_repair: bool,
    /// Tasks in the queue of its compaction thread pool.
    pub queued_compactions: u32,
    /// For how long it keeps the writes that a member has missed while it is down. Absent if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint_window_seconds: Option<u64>,
}

/// The cluster's maintenance at a glance, as the coordinator reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MaintenanceSummary {
    /// Whether the cluster is paused.
    pub paused: bool,
    /// When the last complete repair started, in Unix seconds. It does not apply to tables that the policy leaves out.
    pub last_repair: Option<u64>,
    /// When the next scheduled repair is due, in Unix seconds.
    pub next_repair: Option<u64>,
    /// Whether the condition `RepairOverdue` is set.
    pub repair_overdue: bool,
    /// Whether a major upgrade waits for `pilot approve`.
    pub awaits_approval: bool,
    /// A cancelled job whose last piece is still running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopping: Option<OperationId>,
}

/// One run of a job over all members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The job's name.
    pub job: OperationId,
    /// How it stands.
    pub state: RunState,
    /// What started it.
    pub trigger: Trigger,
    /// When it was started, in Unix seconds.
    pub started: u64,
    /// The `keyspace` or `keyspace.table` that it is limited to.
    pub scope: Option<String>,
    /// A digest of the members. If they change, token ranges have moved and the run starts over.
    pub ring: String,
    /// The members that have finished their share.
    pub done: BTreeSet<DatabaseIdentity>,
}

/// How a run stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunState {
    /// It is running or paused.
    Active,
    /// Every member has finished its share.
    Finished,
    /// A user has cancelled it.
    Cancelled,
}

/// What started a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trigger {
    /// A schedule or an upgrade.
    Automatic,
    /// A user.
    Request,
    /// A user who does not want it to wait for a maintenance window.
    UrgentRequest,
}

/// When tables were repaired. A time is the start of a run in Unix seconds, because later writes may have been missed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepairHistory {
    /// When the pilots began to watch for overdue repairs.
    pub since: Option<u64>,
    /// Scheduled times up to this one have been dealt with.
    pub scheduled_until: Option<u64>,
    /// The last successful repair of all tables, except those in [`LeftOut`](crate::coverage::LeftOut).
    pub all: Option<u64>,
    /// The last successful repair of each table, for at most [`Self::MAX_TABLES`] tables.
    pub tables: BTreeMap<String, u64>,
}

impl RepairHistory {
    /// Further tables share the time in `all`. The cluster state has to fit into one ConfigMap.
    pub const MAX_TABLES: usize = 1_000;

    /// Whether no repair was ever scheduled or finished.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The last successful repair of a table. A table that was created later has no writes from before it.
    pub fn of(&self, table: &str) -> Option<u64> {
        self.tables.get(table).copied().or(self.all)
    }
}

/// Whether a job with this scope includes `keyspace.table`. A scope is a keyspace, a table, or the result of [`all_except`].
pub fn covers(scope: Option<&str>, table: &str) -> bool {
    let Some(scope) = scope else { return true };
    let matches = |name: &str| table.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
    match scope.strip_prefix('!') {
        Some(names) => !names.split(',').any(matches),
        None => matches(scope),
    }
}

/// The scope that includes everything but these keyspaces and tables.
pub fn all_except(names: &[&str]) -> Option<String> {
    (!names.is_empty()).then(|| format!("!{}", names.join(",")))
}

/// The steps that follow the rollout of a new major version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeRecord {
    /// The name by which a user approves leaving the old storage format.
    pub operation: OperationId,
    /// The mode that members start in. It is absent until the approval, and never goes back.
    pub mode: Option<StorageMode>,
    /// Whether all members have reached the last mode and the SSTable upgrade has been started.
    pub finished: bool,
}

/// The last request for a job that the coordinator has dealt with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandledRequest {
    /// The annotation's value.
    pub value: String,
    /// Why it was refused.
    pub refusal: Option<String>,
}
