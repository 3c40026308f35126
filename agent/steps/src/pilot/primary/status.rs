//! The primary and its recent changes, as `/state` serves them.

use protocol::health::{Failover, VolumeCondition};
use protocol::id::PilotName;
use protocol::time::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The reason of a failover's Kubernetes Event.
pub const FAILOVER: &str = "Failover";

/// What one pilot has seen of the primary role since it started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PrimaryStatus {
    /// The primary's pod. Null if no reachable member is the primary.
    pub name: Option<PilotName>,
    /// Since when no reachable member is the primary, on this pilot's clock. Null if one is.
    pub absent_since: Option<Timestamp>,
    /// Since when this pilot has been watching, on its own clock.
    pub watching_since: Option<Timestamp>,
    /// The last 20 failovers and hand-overs, oldest first.
    pub changes: Vec<PrimaryChange>,
    /// The last three failovers that only other pilots saw in time, as while this one was down or cut off. Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missed: Vec<Failover>,
    /// The number of changes, by cause. A change is counted once its cause is final.
    pub counts: BTreeMap<ChangeCause, u64>,
    /// The current primary's last failed hand-over. Null after 10 minutes.
    pub failed_hand_over: Option<FailedHandOver>,
}

/// A hand-over that the database refused, or that had no effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailedHandOver {
    /// The member that was to become the primary.
    pub to: PilotName,
    /// Why it failed.
    pub error: String,
    /// True if a restart, decommission or maintenance needs it. False for `pilot switchover`, which is not retried.
    pub retried: bool,
}

/// A move of the primary role to another member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PrimaryChange {
    /// When this pilot saw the new primary, on its own clock.
    pub at: Timestamp,
    /// The former primary.
    pub from: PilotName,
    /// The new primary.
    pub to: PilotName,
    /// Why the role moved. It may be corrected in the first 10 seconds.
    pub cause: ChangeCause,
    /// The state of the former primary's volume, if that is the cause.
    pub volume: Option<VolumeCondition>,
    /// True if the kernel has killed the former primary's database for lack of memory.
    #[serde(default, rename = "oomKilled", skip_serializing_if = "std::ops::Not::not")]
    pub oom_killed: bool,
    /// The estimated time from the fault, or the start of the hand-over, to the new primary. Null if this pilot was cut off.
    pub seconds: Option<u64>,
}

/// Why the primary role moved.
// If there are signs of several causes, the one listed first explains the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeCause {
    /// The former primary's volume was unhealthy.
    Volume,
    /// Its database exited unexpectedly.
    Crash,
    /// Its pilot was unreachable, as after the loss of a node or a network partition.
    Unreachable,
    /// A planned hand-over. Every other cause is a failover.
    HandOver,
    /// Its pod stopped without a hand-over.
    Stopped,
    /// Its database ran, but did not answer or commit.
    Unresponsive,
    /// Its database stopped serving while the launcher saw no exit: it lost its majority, or crashed under a supervisor.
    NotServing,
    /// The pilot saw no fault, or a newer pilot reports another cause.
    #[serde(other)]
    Unknown,
}

impl ChangeCause {
    /// The causes of a failover, with their names in JSON and metrics.
    pub const FAILOVERS: [(Self, &'static str); 7] = [
        (Self::Volume, "volume"),
        (Self::Crash, "crash"),
        (Self::Unreachable, "unreachable"),
        (Self::Stopped, "stopped"),
        (Self::Unresponsive, "unresponsive"),
        (Self::NotServing, "not-serving"),
        (Self::Unknown, "unknown"),
    ];
}

impl PrimaryChange {
    /// Whether the change was unplanned.
    pub fn is_failover(&self) -> bool {
        self.cause != ChangeCause::HandOver
    }

    /// Whether this pilot saw it when it happened. One that was cut off learns of it later.
    pub fn is_timely(&self) -> bool {
        self.seconds.is_some()
    }

    /// The reason of its Kubernetes Event.
    pub fn reason(&self) -> &'static str {
        if self.is_failover() { FAILOVER } else { "HandOver" }
    }
}

impl fmt::Display for PrimaryChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, .. } = self;
        let kind = if self.is_failover() { "failover" } else { "switchover" };
        write!(f, "{kind} from {from} to {to}")?;
        if let Some(seconds) = self.seconds {
            write!(f, " in about {seconds} s")?;
        }
        if self.oom_killed && self.is_failover() {
            return write!(f, ": the database of {from} was OOMKilled");
        }
        match self.cause {
            ChangeCause::Volume => write!(f, ": the volume of {from} was {}", self.volume.unwrap_or_default()),
            ChangeCause::Crash => write!(f, ": the database of {from} crashed"),
            ChangeCause::Unreachable => write!(f, ": {from} was unreachable"),
            ChangeCause::HandOver => Ok(()),
            ChangeCause::Stopped => write!(f, ": the pod of {from} stopped without a switchover"),
            ChangeCause::Unresponsive => write!(f, ": the database of {from} stopped answering or committing"),
            ChangeCause::NotServing => write!(f, ": the database of {from} crashed or lost its majority"),
            ChangeCause::Unknown => write!(f, ": {from} has reported no fault, so check the database's log"),
        }
    }
}
