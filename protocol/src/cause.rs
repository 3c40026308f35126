//! Why a task ended or a command was refused.
//!
//! A [`Cause`] is a field. Releases up to 0.4.0 have only a text, in which they look for the constants here. Those are
//! therefore wire format, and must not be reworded.

use crate::backup::Failure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt::Display;

pub(crate) const CANCELLED: &str = "cancelled";
pub(crate) const BAD_OBJECT_CODE: &str = "[BadObject]";
pub(crate) const BAD_DATA_CODE: &str = "[BadData]";
pub(crate) const JOIN_IN_PROGRESS: &str = "this join is already in progress";

/// Why the coordinator ends a backup task early. It is displayed as [`Outcome::error`](crate::backup::Outcome::error) stores it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TaskError {
    /// A user has cancelled it.
    #[error("{CANCELLED}")]
    Cancelled,
    /// It gives way to other work, which says nothing about its backup.
    #[error("interrupted, because {0}")]
    Interrupted(String),
    /// It cannot succeed.
    #[error(transparent)]
    Failed(Failure),
}

impl TaskError {
    /// Its kind.
    pub fn cause(&self) -> Cause {
        match self {
            Self::Cancelled | Self::Interrupted(_) => Cause::Other,
            Self::Failed(failure) => failure.cause(),
        }
    }
}

/// The kind of a backup task's failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "BackupFailureCause")]
pub enum Cause {
    /// A stored object is missing or corrupt.
    BadObject,
    /// The objects are as they were stored, but the database finds their content corrupt.
    BadData,
    /// The member lacks the memory or the space for a copy of the data.
    NoRoom,
    /// It says nothing about the backup.
    #[serde(other)]
    Other,
}

impl Cause {
    /// What it says about the backup.
    pub fn damage(self) -> Option<Damage> {
        match self {
            Self::BadObject => Some(Damage::Object),
            Self::BadData => Some(Damage::Data),
            Self::NoRoom | Self::Other => None,
        }
    }
}

/// The failure of a step that cannot use a stored object. The code comes first, because reports cut long messages.
pub fn bad_object(message: impl Display) -> Failure {
    Failure { cause: Some(Cause::BadObject), ..Failure::permanent(format!("{BAD_OBJECT_CODE} {message}")) }
}

/// The failure of a step that finds a backup's content corrupt, although its objects are as they were stored.
pub fn bad_data(message: impl Display) -> Failure {
    Failure { cause: Some(Cause::BadData), ..Failure::permanent(format!("{BAD_DATA_CODE} {message}")) }
}

/// The failure of a step that would take memory or space that the live server needs.
pub fn no_room(message: impl Display) -> Failure {
    Failure { cause: Some(Cause::NoRoom), ..Failure::permanent(message) }
}

/// What is wrong with a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// A [`bad_object`], which a verification finds too.
    Object,
    /// [`bad_data`], which only the database can see.
    Data,
}

/// How a recorded backup task has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// It has done its work.
    Succeeded,
    /// A user cancelled it before it changed any data.
    Cancelled,
    /// It failed with a [`bad_object`].
    BadObject,
    /// It ended early for any other reason.
    Failed,
}

/// Why a member refuses a command.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, thiserror::Error)]
#[serde(from = "String")]
pub enum Refusal {
    /// The member is already carrying out this join. The coordinator repeats the command until gossip shows the
    /// database running, so a healthy join can get this answer, and neither side records it as a decision.
    #[error("{JOIN_IN_PROGRESS}")]
    JoinInProgress,
    /// Any other reason, which is only reported.
    #[error("{0}")]
    Other(String),
}
