//! What a database reports about admin work, its role and its lag, in terms that hold for every database.
//!
//! The report travels under its own gossip key, beside [`crate::report::Report`]. OpenSearch and Elasticsearch do not send one:
//! theirs is derived from [`crate::search::SearchReport`].

use crate::report::DatabaseReport;
use crate::search::SearchReport;

use crate::archive::ArchiveStatus;
use crate::datacenter::DatacenterReport;
use crate::id::{DatabaseIdentity, OperationId, PilotName};
use crate::named_call::Maintenance;
use crate::primary::HandOverStatus;
use crate::rebuild::RebuildStage;
use crate::regroup::GroupReport;
use crate::removal::RemovalReport;
use crate::unreplicated::{TableScan, TablesAtRisk};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub use crate::search::{Goal, Roles};

/// One member's view of itself and its cluster. Start from `default()`, which claims nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AdminReport {
    /// The goals for which this pilot would make an admin call if the coordinator commanded it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub due: Vec<Goal>,
    /// The member's role. Absent if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<MemberRole>,
    /// The database's election term in which the member has that role. Of two members that claim to be the primary, the one with
    /// the higher term is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// True if the member votes in the database's own elections.
    pub voter: bool,
    /// How far the member is behind the primary. Absent on the primary, and if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag: Option<Lag>,
    /// How far the member has handed its data to the others.
    pub drain: Drain,
    /// Whether the cluster serves all of its data, as this member sees it. Absent if it cannot tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available: Option<bool>,
    /// The cluster's health in the database's own words, if it has more to say than `available`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health: Option<ClusterHealth>,
    /// True if the member holds no data, like an arbiter. The policy's rules leave it out of their facts.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub holds_no_data: bool,
    /// True if the member's volume is a cache that is always nearly full. The policy's rules ignore its usage.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub disk_is_cache: bool,
    /// The number of shard copies on the member, if the database has shards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<u32>,
    /// Remarks about the member for `pilot status`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Further columns for `pilot status` and the status page.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<Column>,
    /// True on a primary that the database lets switch over to no member now, as during some upgrades. It is then restarted or
    /// removed without a switchover.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cannot_hand_over: bool,
    /// The ID of the member that holds new logins until it is the primary. Its pod joins the write Service at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_primary: Option<DatabaseIdentity>,
    /// On the coordinator, during a switchover: the only pod with the label `primary`. Its pilot fills this in, not its driver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub labelled_primary: Option<PilotName>,
    /// True on a replica that goes on serving reads during an election. Its pod stays in the read Service.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keeps_readers: bool,
    /// What would be lost if this member became the primary, and the remedy. A switchover to it is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unfit_successor: Option<String>,
    /// The tables with rows that the database does not replicate. The driver fills this in, and it is never sent.
    #[serde(skip)]
    pub unreplicated: TableScan,
    /// The primary's tables whose rows a planned step would lose. Absent if this member does not know.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tables_at_risk: Option<TablesAtRisk>,
    /// The switchover that this member was last commanded to make. Its pilot fills this in, not its driver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hand_over: Option<HandOverStatus>,
    /// The maintenance that this pilot would do if the coordinator commanded it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub maintenance: Vec<Maintenance>,
    /// True while the pilot does maintenance, removes a member or stages a recovery. Its pilot fills this in, not its driver.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub busy: bool,
    /// The number of log entries that the member has applied. Present only while it has no primary, to compare survivors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<u64>,
    /// True if the member is too far behind to catch up, and must copy all data again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
    /// The transactions that the member has and its group lacks, in a few words. It stays outside the group while it has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diverged: Option<String>,
    /// The member's place in the replication group, if the pilots bootstrap that group. Absent while the server does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupReport>,
    /// True if the member is configured to leave out a part of the data, such as indexes. It takes no backups.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub partial_copy: bool,
    /// The recovery for which the member has staged its data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staged: Option<OperationId>,
    /// The state of the log archive, on the primary. Its pilot fills this in, not its driver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveStatus>,
    /// The member's part in a standby or its source. Absent without a log archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<Box<crate::standby::StandbyReport>>,
    /// The ring beyond this datacenter. Absent without a `ring` section or other datacenters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub datacenters: Option<DatacenterReport>,
    /// Whether this datacenter has its data. Absent unless it has joined an existing ring.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rebuild: Option<RebuildStage>,
    /// The member's part in the removal of its datacenter. Absent unless one is under way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub removal: Option<RemovalReport>,
    /// The next step for each keyspace that does not have its declared replication factor.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub factor_steps: Vec<crate::job::replication::FactorStep>,
    /// True while this member is about to give the roles more replicas. A rolling restart waits for that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub replicates_roles: bool,
    /// The conditions that the member raises, by type, with their messages.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub conditions: BTreeMap<String, String>,
    /// The members whose data this one has found to differ from the majority's.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inconsistent_members: Vec<String>,
    /// The database's own checks for `pilot doctor`, by name. Each has a warning with its remedy, or null if it has passed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<String, Option<String>>,
}

impl AdminReport {
    /// The report that follows from the main report of a pilot that sends none, without the parts that are only displayed.
    pub fn derived_facts(database: &DatabaseReport) -> Option<Self> {
        database.search.as_deref().map(SearchReport::admin_facts)
    }

    /// The same with its health, notes and columns.
    pub fn derived(database: &DatabaseReport) -> Option<Self> {
        database.search.as_deref().map(SearchReport::admin_report)
    }
}

/// The admin reports that pilots have sent, by pod name.
pub type AdminReports = BTreeMap<PilotName, Arc<AdminReport>>;

/// A member's role in its database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MemberRole {
    /// The elected member: a primary, leader or cluster manager.
    Primary,
    /// A full member that is not the primary.
    Secondary,
    /// A member that receives data and cannot be elected yet.
    Learner,
    /// A role that a newer pilot reports.
    #[serde(other)]
    Unknown,
}

/// How far a member is behind the primary.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Lag {
    /// The distance in the database's own unit, such as log entries or bytes. Only comparable within one cluster.
    pub behind: u64,
    /// The distance in milliseconds, if the database can tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub millis: Option<u64>,
    /// True if the member is close enough to serve reads and to become the primary.
    pub caught_up: bool,
}

impl Lag {
    /// A lag without a time.
    pub fn new(behind: u64, caught_up: bool) -> Self {
        Self { behind, millis: None, caught_up }
    }
}

/// The progress of moving a member's data to the others before it is removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "state")]
pub enum Drain {
    /// The member is not being drained.
    #[default]
    None,
    /// The drain is running.
    Running {
        /// What is left to move, in the database's own unit. Null if unknown.
        remaining: Option<u64>,
    },
    /// The drain cannot finish.
    Blocked {
        /// The database's explanation.
        reason: String,
    },
    /// The other members have all of its data.
    Done,
    /// A state that a newer pilot reports.
    #[serde(other)]
    Unknown,
}

/// A cluster's health, as one member sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterHealth {
    /// How bad it is.
    pub level: HealthLevel,
    /// One line for `pilot status`.
    pub summary: String,
    /// What is wrong, as a sentence. Empty for a healthy cluster.
    pub problem: String,
    /// What the user can do about it.
    pub remedy: String,
}

impl ClusterHealth {
    /// A health whose summary also states the problem, if there is one.
    pub fn new(level: HealthLevel, summary: impl Into<String>, remedy: impl Into<String>) -> Self {
        let summary = summary.into();
        let problem = if level == HealthLevel::Healthy { String::new() } else { summary.clone() };
        Self { level, problem, summary, remedy: remedy.into() }
    }
}

/// How healthy a cluster is, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HealthLevel {
    /// All data has all of its copies.
    Healthy,
    /// All data is served, but some has too few copies.
    Degraded,
    /// Some data is not served.
    Unavailable,
}

/// One cell of a member's row in a status table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Column {
    /// The heading, such as `SHARDS`.
    pub name: String,
    /// This member's value. Empty if it is unknown.
    pub value: String,
}

impl Column {
    /// A cell under this heading.
    pub fn new(name: impl Into<String>, value: impl Into<String>) -> Self {
        Self { name: name.into(), value: value.into() }
    }
}
