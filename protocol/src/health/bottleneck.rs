//! What slows a member's clients down. It is reported, and only the CPU limit also holds back a lower limit for other members.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// A lasting problem in a member's vital signs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Bottleneck {
    /// Its kind.
    pub cause: BottleneckCause,
    /// The measured figures, as a clause. It has no text from the database.
    pub message: String,
    /// True if clients are blocked or refused, or read outdated data.
    pub urgent: bool,
}

/// The kinds of bottleneck. An earlier one often causes a later one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum BottleneckCause {
    /// Sessions wait long for a lock.
    Locks,
    /// The cluster has room for few or no more shards.
    #[serde(rename = "shard-limit")]
    #[strum(serialize = "shard-limit")]
    ClusterLimit,
    /// The container's CPU limit throttles the server.
    CpuLimit,
    /// The container is close to its memory limit.
    Memory,
    /// The JVM's heap stays nearly full.
    Heap,
    /// Reads scan many tombstones.
    Tombstones,
    /// The server rejects requests.
    Rejections,
    /// Requests wait in the server's queues.
    Queue,
    /// Few connections are left.
    Connections,
    /// The replica is behind.
    Lag,
    /// A replication slot without a consumer keeps the log.
    UnreadSlot,
    /// The volume will soon be full.
    DiskFilling,
    /// A transaction has been open for long.
    OldTransaction,
    /// An idle transaction keeps old row versions from being removed.
    HeldCleanup,
    /// Commits wait longer for replicas than they did.
    SlowReplicas,
    /// Commits wait longer for the server's log than they did.
    SlowLog,
    /// Sessions wait longer for each other than they did.
    Contention,
    /// Sessions wait longer for their clients than they did.
    SlowClients,
    /// Statements have begun to overflow to temporary files.
    Spills,
    /// Statements take longer than they did.
    SlowStatements,
    /// Clients open far more connections than they did.
    ConnectionStorm,
    /// A running transaction keeps old row versions. A batch does that too, so it only explains another cause.
    LongSnapshot,
    /// A kind that a newer pilot reports.
    #[serde(other)]
    Unknown,
}

impl BottleneckCause {
    /// The name in JSON and metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether it follows from a comparison with the member's last hour.
    pub fn is_slowdown(self) -> bool {
        (Self::SlowReplicas..=Self::ConnectionStorm).contains(&self)
    }
}
