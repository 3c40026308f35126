//! What a coordinator asks of one pilot, or allows it.

use crate::cause::Refusal;
use crate::epoch::Epoch;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, Uid};
use crate::named_call::NamedCall;
use crate::primary::Switchover;
use crate::search::Goal;
use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One command to one pod. Repeating it is harmless: it is known by its operation and kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// Whose time it belongs to.
    pub epoch: Epoch,
    /// Its number within the epoch.
    pub sequence: u64,
    /// The operation that it is a step of.
    pub operation: OperationId,
    /// The only pod that may obey it.
    pub pod: Uid,
    /// What to do.
    pub kind: CommandKind,
}

/// What a pilot may be told.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandKind {
    /// Start as the first member of a new cluster: its volume must be empty, or hold what an earlier try left.
    Initialize {
        /// The new cluster.
        cluster: ClusterId,
    },
    /// Start as a new member.
    Join {
        /// The cluster.
        cluster: ClusterId,
        /// This data is moved aside first. Any other data on the volume refuses the command.
        move_aside: Option<OldData>,
    },
    /// Hand the data over and leave for good. Irreversible once it streams.
    Decommission {
        /// Only if it still is this member.
        identity: DatabaseIdentity,
    },
    /// Peers have confirmed the leave: stop for good.
    EndAfterLeave,
    /// Drain and end; this member is expected back on its claim.
    DrainForRestart,
    /// Start as a new member that takes over the part of one whose data is lost.
    Replace {
        /// The cluster.
        cluster: ClusterId,
        /// Whose part: it is retired, and its process can never run again.
        identity: DatabaseIdentity,
        /// As for [`CommandKind::Join`].
        move_aside: Option<OldData>,
    },
    /// Make one admin call towards a goal. Only pilots that report such a call as due receive this.
    Administer {
        /// The goal, which is never [`Goal::Unknown`].
        goal: Goal,
    },
    /// Make another member the primary. The command's operation must be [`Switchover::operation`].
    Switchover(Switchover),
    /// Make this call. The command's operation must be [`NamedCall::operation`].
    Call(NamedCall),
    /// An admin command of a newer pilot. It is accepted, and nothing is done.
    Unknown,
}

/// Data on a new member's volume that nobody needs any more. It is moved aside, never deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Display)]
#[serde(rename_all = "kebab-case")]
pub enum OldData {
    /// That of an identity which is retired, or which no member ever saw.
    #[display("{_0}")]
    Of(DatabaseIdentity),
    /// What a start under this join left behind, which was given up before the identity was heard.
    #[display("begun-under-{_0}")]
    BegunUnder(OperationId),
}

/// The kind of a coordinator's command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "OrderName")]
#[display(rename_all = "kebab-case")]
pub enum CommandName {
    /// Start as the first member of a new cluster.
    #[serde(rename = "found")]
    #[display("found")]
    Initialize,
    /// Bootstrap as a new member, or as the replacement of a lost one.
    Join,
    /// Decommission.
    #[serde(rename = "leave")]
    #[display("leave")]
    Decommission,
    /// Stop the database after its decommission.
    EndAfterLeave,
    /// Drain and stop the database for a restart.
    #[serde(rename = "end-and-return")]
    #[display("end-and-return")]
    DrainForRestart,
    /// Make one admin call. This is never persisted or reported as the last accepted command.
    Administer,
}

impl CommandKind {
    /// Its kind alone.
    pub fn name(&self) -> CommandName {
        match self {
            Self::Initialize { .. } => CommandName::Initialize,
            Self::Join { .. } | Self::Replace { .. } => CommandName::Join,
            Self::Decommission { .. } => CommandName::Decommission,
            Self::EndAfterLeave => CommandName::EndAfterLeave,
            Self::DrainForRestart => CommandName::DrainForRestart,
            Self::Administer { .. } | Self::Switchover(_) | Self::Call(_) | Self::Unknown => CommandName::Administer,
        }
    }
}

/// What became of a command; durable at the pilot that obeyed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It is being carried out; the reports show how far it is.
    Obeyed,
    /// It was refused, and nothing was changed.
    Refused(Refusal),
}
