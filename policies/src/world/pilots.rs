//! The `Pilot` objects that `kubectl get pilots` lists.

use super::ObjectRead;
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, Uid};
use serde::{Deserialize, Serialize};

/// What the object of a pilot tells.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PilotStatus {
    /// The set that its pod is of.
    pub set: String,
    /// The coordinator hears it. What it does not hear it cannot tell.
    pub heard: bool,
    /// What its database does.
    pub database: DatabasePhase,
    /// It coordinates.
    pub coordinates: bool,
    /// As whom its database is a member.
    pub identity: Option<DatabaseIdentity>,
    /// The version that its database runs.
    pub version: Option<String>,
}

/// Such an object as it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PilotObject {
    /// The object.
    pub object: ObjectRead,
    /// The pod that it belongs to, and goes with.
    pub pod: Option<Uid>,
    /// What it tells; none where that is nothing that can be read.
    pub status: Option<PilotStatus>,
}
