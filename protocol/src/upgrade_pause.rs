//! The pause before an upgrade's point of no return: its last restart, or maintenance after that.

use crate::id::PilotName;
use crate::record::ClusterState;
use serde::{Deserialize, Serialize};

/// The field `upgradePause` of the cluster state. It is present while one member has yet to start the new release line, or
/// while irreversible maintenance is due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpgradePause {
    /// The last member, or the one whose PVC carries the approval of the maintenance.
    pub member: PilotName,
    /// The new release line, such as `3.6`.
    pub line: String,
    /// When the pause began, in Unix seconds.
    pub since: u64,
    /// Whether the last member may start it, or the maintenance may run.
    pub approved: bool,
    /// The name of the maintenance, if the pause is before that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<String>,
}

impl UpgradePause {
    /// A pause that is not approved.
    pub fn new(member: PilotName, line: String, since: u64) -> Self {
        Self { member, line, since, approved: false, maintenance: None }
    }

    /// Whether the last member may start this release line.
    pub fn approves(record: &ClusterState, line: &str) -> bool {
        record.upgrade_pause.as_ref().is_some_and(|pause| pause.approved && pause.line == line)
    }
}
