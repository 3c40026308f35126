//! Repairs that a coordinator asks for before somebody's part is taken over. They change nothing that anybody could miss, so reports
//! carry them: no order is needed, and a coordinator of before that asks does no harm.

use crate::id::{DatabaseIdentity, OperationId, PilotName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The coordinator's request to repair one member before a replacement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepairWish {
    /// The operation that needs the repair. Names are unique, so an earlier repair never counts for it.
    pub before: OperationId,
    /// The member to repair.
    pub by: PilotName,
    /// The host IDs of the lost members. Every other member that owns data must stay up during the repair.
    pub without: Vec<DatabaseIdentity>,
}

/// The state of the last requested repair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RepairState {
    /// The repair is running.
    Running(OperationId),
    /// The repair succeeded, and all members except the lost ones were up throughout.
    Done(OperationId),
    /// The repair failed and will be retried.
    Failed(OperationId),
}
