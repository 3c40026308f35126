//! What a supervisor tells its pilot about the server. Either may be the older build, so every field has a default.

use super::upgrade::Upgrade;
use derive_more::Display;
use election::gate::Action;
use election::{Lsn, Position, VoterId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One look at the server. It decides when an election is tried and what is reported, and never whether a commit is safe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Observation {
    /// The version of the binaries that run on this data, such as `18.6`.
    pub version: Option<String>,
    /// The system identifier of the data.
    pub system_identifier: Option<u64>,
    /// The action that is running.
    pub activity: Option<Activity>,
    /// Why the last action or start failed. Cleared once the server follows or leads.
    pub failure: Option<String>,
    /// How often in a row the server has failed to start, or has exited soon after a start.
    pub crashes: u32,
    /// How often the server has exited unexpectedly under this supervisor.
    pub exits: u32,
    /// Whether the supervisor is shutting the server down in order to exit.
    pub stopping: bool,
    /// Whether the server has answered a query in the last few seconds.
    pub answers: bool,
    /// On a primary, whether the current query has had no answer for two seconds.
    pub overdue: bool,
    /// Whether `pg_hba.conf` admits clients, or would unless a major upgrade held them.
    pub admitted: bool,
    /// Whether this is a standby with clients, which stay during an election.
    pub keeps_clients: bool,
    /// This member's part in a change of the primary.
    pub succession: Succession,
    /// On a standby, the end of the WAL that it has received and flushed.
    pub received: Option<Lsn>,
    /// On a standby, the end of the WAL that it has replayed.
    pub replayed: Option<Lsn>,
    /// On a standby, the state of its WAL receiver.
    pub receiver: Receiver,
    /// On a primary, the end of the WAL that it has flushed.
    pub flushed: Option<Lsn>,
    /// On a primary, the end of the last heartbeat that was acknowledged without a warning since its promotion.
    pub acknowledged: Option<Position>,
    /// On a primary, its WAL senders to members.
    pub senders: Vec<Sender>,
    /// The logical failover slots that are usable here, or would be after a promotion. `None` if they are not known.
    pub failover_slots: Option<BTreeSet<String>>,
    /// The size of all databases, in bytes.
    pub size: Option<u64>,
    /// The conditions that the supervisor raises, by type.
    pub conditions: BTreeMap<String, String>,
    /// Checks for `pilot doctor`, by name. Each has a warning with its remedy, or nothing if it has passed.
    pub checks: BTreeMap<String, Option<String>>,
    /// The state of a major upgrade.
    pub upgrade: Upgrade,
}

/// A member's part in a change of the primary, as its clients see it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Succession {
    /// It is the primary, and stops once its successor is ready.
    Announced,
    /// It is to be the primary, and holds new logins until then.
    Holding,
    /// It holds them, the Services have had time to follow, and its readers have finished.
    Ready,
    /// It has no part.
    #[default]
    #[serde(other)]
    None,
}

impl Succession {
    /// Whether a new login waits until the member is the primary.
    pub fn holds_logins(self) -> bool {
        matches!(self, Self::Holding | Self::Ready)
    }
}

/// An action of the gate that is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// What it does.
    pub work: Work,
    /// Any number that changes while the action progresses, such as bytes copied or the replayed LSN.
    #[serde(default)]
    pub done: u64,
    /// The bytes to copy, for a clone or rewind that knows them. `done` is then in bytes too.
    #[serde(default)]
    pub total: Option<u64>,
}

impl Activity {
    /// Work that has just begun.
    pub fn new(work: Work) -> Self {
        Self { work, done: 0, total: None }
    }
}

/// The kinds of actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Display)]
#[serde(rename_all = "kebab-case")]
pub enum Work {
    /// Starting or disconnecting a standby, and replaying its WAL.
    #[display("replaying WAL")]
    Seal,
    /// Becoming the primary.
    #[display("promoting")]
    Promote,
    /// Changing the settings of a running server.
    #[display("reloading settings")]
    Configure,
    /// Running `pg_rewind`.
    #[display("rewinding")]
    Rewind,
    /// Replaying WAL after a rewind.
    #[display("catching up after a rewind")]
    CatchUp,
    /// Copying or installing a base backup.
    #[display("cloning a member")]
    Clone,
    /// Shutting down for a switchover.
    #[display("stopping for a switchover")]
    Stop,
    /// Running `pg_upgrade`.
    #[display("running pg_upgrade")]
    Upgrade,
    /// Work that this build does not know.
    #[serde(other)]
    #[display("working")]
    Unknown,
}

impl From<&Action> for Work {
    fn from(action: &Action) -> Self {
        match action {
            Action::Restart | Action::Disconnect => Self::Seal,
            Action::Promote { .. } => Self::Promote,
            Action::Narrow(_) | Action::Reconfigure(_) | Action::Connect(_) | Action::Admit => Self::Configure,
            Action::Rewind(_) => Self::Rewind,
            Action::CatchUp(_) => Self::CatchUp,
            Action::Clone { .. } | Action::Install => Self::Clone,
            Action::Stop => Self::Stop,
        }
    }
}

/// The state of a standby's connection to its primary.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Receiver {
    /// It is streaming.
    Streaming,
    /// It is not streaming, and the primary's address refuses TCP connections or its server is shutting down.
    Refused,
    /// It is not streaming, or its state is unknown.
    #[default]
    #[serde(other)]
    Idle,
}

/// A WAL sender of the primary.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Sender {
    /// The member that it streams to.
    pub standby: VoterId,
    /// The end of the WAL that the member has flushed.
    #[serde(default)]
    pub flushed: Option<Lsn>,
    /// The end of the WAL that it has replayed.
    #[serde(default)]
    pub replayed: Option<Lsn>,
    /// `replay_lag` of `pg_stat_replication`, in milliseconds.
    #[serde(default)]
    pub replay_lag_millis: Option<u64>,
}

impl Sender {
    /// A sender whose standby has reported nothing yet.
    pub fn new(standby: VoterId) -> Self {
        Self { standby, flushed: None, replayed: None, replay_lag_millis: None }
    }
}
