//! Whether a member's volume works, and whether clients can commit. Every database reports both, under one gossip key.

pub mod bottleneck;

use crate::backup::protection::ProtectionReport;
use crate::backup::retention::KeySurvey;
use crate::health::bottleneck::Bottleneck;
use crate::id::PilotName;
use crate::job::replication::FactorStep;
use crate::primary::{Successor, Switchover};
use crate::record::import_claim::ImportReport;
use crate::record::rack_restart::Placement;
use crate::report::scaling;
use crate::restore::old_data::OldDataReport;
use crate::scaling::{Readings, RuleStatus};
use crate::tolerance::Tolerance;
use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::IntoStaticStr;

/// The gossip key of [`MemberHealth`], as JSON.
pub const KEY: &str = "health";

/// The health reports of the pilots that send one, by pod name.
pub type HealthReports = BTreeMap<PilotName, MemberHealth>;

/// What a pilot has measured of its member's volume and commits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberHealth {
    /// The state of the data volume.
    pub volume: VolumeCondition,
    /// The operating system's error, if the last write to the volume failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_error: Option<String>,
    /// The median time of a small write and flush, in milliseconds. A peer's figure is rounded up to 10, 20, 40 and so on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flush_millis: Option<u64>,
    /// True if the volume is full or close to it. Such a member does not take over from a full or slow primary.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub nearly_full: bool,
    /// The free space on the volume in MiB, while the database is not running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub free_mib: Option<u64>,
    /// Whether clients can commit through this member.
    pub commits: CommitState,
    /// Seconds since this member saw a write become durable on a majority. A peer reports it only while commits are stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_age_seconds: Option<u64>,
    /// Why commits are stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_error: Option<String>,
    /// True while the pilot keeps the server from writing, to copy its files for a backup.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub locked_for_backup: bool,
    /// When this pilot saw the current primary take over in a failover, in Unix seconds. Absent if it was cut off then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover_at: Option<u64>,
    /// The last failovers that this pilot has seen or heard of, oldest first. A pilot that has restarted learns them from its peers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failovers: Vec<Failover>,
    /// Why a new client cannot use this member, although it serves, with the remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login_error: Option<String>,
    /// What the server says that it survives, without the risks that the policy accepts. Absent unless it serves and has said so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerance: Option<Tolerance>,
    /// What slows this member's clients down.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bottlenecks: Vec<Bottleneck>,
    /// True for `health.cooldown` after the pilot has killed a server that answered no new connection.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub killed_for_logins: bool,
    /// True if the pilot counts its clients' transactions, so that a scale-in can wait for them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub counts_transactions: bool,
    /// The clients' running transactions and busy connections, while the member is being decommissioned or its pod terminates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_transactions: Option<u32>,
    /// The crashes of a server that runs under a supervisor, since that started. `unintendedEnds` does not include them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_crashes: Option<u32>,
    /// The memory limit of the database's container, and the one that the server is sized for. Absent without a limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<MemoryReport>,
    /// When the kernel last killed the database for lack of memory, in Unix seconds. Reported for an hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oom_killed_at: Option<u64>,
    /// The move of the primary role off an unready pod, if this pilot is the coordinator and has called for one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role_move: Option<RoleMove>,
    /// What the pilot does about its sick volume, or why it does nothing, as a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response: Option<String>,
    /// The state of the volume for which this member gave up the primary role. Reported for `health.cooldown`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resigned: Option<VolumeCondition>,
    /// In a token ring: whether some user data has a single replica in this datacenter. Absent if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub single_replicas: Option<bool>,
    /// The member's rack or zone, and whether that may restart at once. Present only with `rollout.by: rack`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// In a token ring: whether the database starts only after the pilot has checked that no spare replaces it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_gate: Option<bool>,
    /// True if the pilot has a backup destination, runs restore drills and reads backup format 2.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drills: bool,
    /// The newest backup format that the pilot reads. Absent before format 3, and without a backup destination.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_format: Option<u32>,
    /// Whether the backups' encryption keys are configured, if this pilot is the coordinator and no log is archived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_keys: Option<KeySurvey>,
    /// True if the pilot, as the coordinator, keeps other work from disturbing an import.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub import_claims: bool,
    /// True if the pilot can restore a keyspace with its declared replication factor. Only a token ring reports it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restores_factors: bool,
    /// The change of a replication factor that is not repaired yet, if this pilot is the coordinator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unrepaired_step: Option<FactorStep>,
    /// The cluster's import, if it has `follow.server`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub import: Option<ImportReport>,
    /// The data that was moved aside on the volume, if there is any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_data: Option<OldDataReport>,
    /// The state of automatic backups, drills and the removal of old data, if this pilot is the coordinator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protection: Option<ProtectionReport>,
    /// The member's vital signs that the policy's rules read, by their names in rules.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub facts: Readings,
    /// The state of the policy's rules, if this pilot is the coordinator. `/state` has it at the top level.
    #[serde(skip)]
    pub rules: Vec<RuleStatus>,
    /// What the pilot itself works around, if anything.
    #[serde(skip_serializing_if = "PilotProblems::is_empty")]
    pub pilot: PilotProblems,
}

/// A failover, as the pilot that saw it has dated and described it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Failover {
    /// When the new primary took over, in Unix seconds.
    pub time: u64,
    /// The new primary.
    pub to: PilotName,
    /// The former primary, the duration and the cause, in words.
    pub message: String,
}

/// A container's memory limit can change while its server runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MemoryReport {
    /// The present limit in MiB.
    pub limit_mib: u64,
    /// The limit that the server's caches or heap are sized for.
    pub sized_for_mib: u64,
    /// True if the pilot resizes the server's cache while it runs.
    pub online: bool,
}

/// Problems of a pilot that do not affect its database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PilotProblems {
    /// Why the policy file is rejected. The last accepted policy stays in effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy_error: Option<String>,
    /// True if some peer's gossip arrives only over TCP.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub gossip_over_tcp: bool,
    /// The pilot's crashes in this pod, if it has had any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crashes: Option<PilotCrashes>,
}

/// How often a pilot has crashed, hung or run out of memory in its pod.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PilotCrashes {
    /// Since the pod was created.
    pub total: u32,
    /// In the last ten minutes.
    pub recent: u32,
    /// How it ended last.
    pub last: String,
}

/// A call to move the primary role off a pod that no Service routes to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RoleMove {
    /// The primary.
    pub from: PilotName,
    /// The member that should take over.
    pub to: PilotName,
    /// The database's term. The call is void in any other.
    pub term: u64,
    /// True if the primary's pilot is down, so that the others must act.
    pub without_pilot: bool,
}

impl RoleMove {
    /// The hand-over that the primary's pilot makes, if that runs. It is not recorded, so it has no number.
    pub fn hand_over(&self) -> Switchover {
        Switchover::numbered(0, "unready", &self.to)
    }
}

/// A member's part in a [`RoleMove`] off a primary whose pilot is down.
#[derive(Debug, Clone)]
pub struct Demotion {
    /// The term of that primary.
    pub term: u64,
    /// This member, if it is the one to take over.
    pub successor: Option<Successor>,
}

/// The result of one new connection to the port that clients use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoginProbe {
    /// A client could work.
    Accepted,
    /// It could not, for this reason. Another member may do no better.
    Failed(String),
    /// The server serves its open connections, and does not even greet a new one.
    Unanswered,
    /// The pilot cannot tell, for example because its own Secret is wrong.
    Unknown,
}

impl PilotProblems {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The longest error in gossip, in bytes.
pub const MAX_ERROR_BYTES: usize = 240;
/// Changes below this flush time do not affect a peer's decision soon.
const NOTABLE_FLUSH_MILLIS: u64 = 320;

impl MemberHealth {
    /// The report without the figures that change all the time, so that the gossip of a healthy cluster can idle.
    #[must_use]
    pub fn for_gossip(mut self) -> Self {
        self.flush_millis = self.flush_millis.map(|millis| millis.div_ceil(10).next_power_of_two().saturating_mul(10));
        if self.commits != CommitState::Stalled {
            self.commit_age_seconds = None;
        }
        for error in
            [&mut self.volume_error, &mut self.commit_error, &mut self.login_error, &mut self.pilot.policy_error]
                .into_iter()
                .flatten()
        {
            error.truncate(error.floor_char_boundary(MAX_ERROR_BYTES));
        }
        self
    }

    /// The report among a pilot's gossip values, if it has a readable one.
    pub fn from_values(values: &BTreeMap<String, String>) -> Option<Self> {
        let mut health: Self = serde_json::from_str(values.get(KEY)?).ok()?;
        health.facts = scaling::read_facts(values);
        health.rules = scaling::read_rules(values);
        Some(health)
    }
}

/// Whether a new report differs from the last in something that a decision can depend on.
pub fn is_news(old: Option<&MemberHealth>, new: Option<&MemberHealth>) -> bool {
    let facts = |health: &MemberHealth| {
        let slow_flush = health.flush_millis.filter(|millis| *millis >= NOTABLE_FLUSH_MILLIS);
        let is_stalled = health.commits == CommitState::Stalled;
        (health.volume, slow_flush, health.nearly_full, is_stalled, health.resigned, health.start_gate, health.import)
    };
    let old_data = |health: &MemberHealth| health.old_data.clone();
    let rejects_policy = |health: &MemberHealth| health.pilot.policy_error.is_some();
    let clients = |health: &MemberHealth| (health.login_error.is_some(), health.role_move.clone());
    let is_idle = |health: &MemberHealth| health.running_transactions == Some(0);
    let memory = |health: &MemberHealth| (health.memory, health.oom_killed_at);
    old.map(facts) != new.map(facts)
        || old.map(memory) != new.map(memory)
        || old.and_then(|health| health.tolerance.as_ref()) != new.and_then(|health| health.tolerance.as_ref())
        || old.map(is_idle) != new.map(is_idle)
        || old.map(clients) != new.map(clients)
        || old.map(rejects_policy) != new.map(rejects_policy)
        || old.and_then(old_data) != new.and_then(old_data)
        || old.and_then(|health| health.placement.as_ref()) != new.and_then(|health| health.placement.as_ref())
}

/// The [`Switchover::cause`] of a hand-over that a primary makes by itself, because its volume is sick.
pub const HAND_OVER_CAUSE: &str = "sick-volume";

/// Such a hand-over. It is not recorded, so it has no number.
pub fn hand_over_to(successor: &PilotName) -> Switchover {
    Switchover::numbered(0, HAND_OVER_CAUSE, successor)
}

/// The state of a data volume, from a small write and flush.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr, Display)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
#[display("{}", self.as_str())]
pub enum VolumeCondition {
    /// Writes are flushed in time.
    Ok,
    /// Most flushes take longer than `health.slowFlush`.
    Slow,
    /// A flush has not returned for `health.hungAfter`.
    Hung,
    /// There is no room for the database's next files.
    Full,
    /// The file system is mounted read-only, usually after an error.
    ReadOnly,
    /// Writes return IO errors.
    Failing,
    /// Not measured yet, or a state that a newer pilot reports.
    #[default]
    #[serde(other)]
    Unknown,
}

impl VolumeCondition {
    /// Whether the volume is known to have a problem.
    pub fn is_sick(self) -> bool {
        !matches!(self, Self::Ok | Self::Unknown)
    }

    /// Whether nothing can be written, not even into a preallocated file.
    pub fn is_unwritable(self) -> bool {
        matches!(self, Self::Hung | Self::ReadOnly | Self::Failing)
    }

    /// The name in JSON, metrics and messages.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// What the user can do about a sick volume.
    pub fn remedy(self) -> Option<&'static str> {
        match self {
            Self::Ok | Self::Unknown => None,
            Self::Slow => Some("check the volume's IOPS and throughput limits, and what else uses its disk"),
            Self::Hung => {
                Some("check the node's kernel log, the storage backend, and for a snapshot that left it frozen")
            }
            Self::Full => Some("grow the volume; the member then returns by itself"),
            Self::ReadOnly | Self::Failing => Some(
                "check the node's kernel log, repair the disk, and delete the pod so that the volume is mounted again; \
                 if the disk is lost, use `pilot replace`",
            ),
        }
    }
}

/// Whether clients can commit through a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CommitState {
    /// It has seen a commit in the last few seconds.
    Ok,
    /// It should accept writes, and has committed none for several seconds.
    Stalled,
    /// It cannot tell, or a newer pilot reports another state.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The result of one check for commits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommitProbe {
    /// A write has become durable on a majority since the last check.
    Committed,
    /// This member should accept writes and does not, for this reason.
    Failed(String),
    /// Neither: a secondary saw no progress, the server is starting, or it refused the pilot's login.
    Unknown,
}
