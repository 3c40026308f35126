//! The pause before the last restart of an upgrade, for a database whose last restart is the point of no return.

use crate::id::PilotName;
use crate::record::ClusterRecord;
use serde::{Deserialize, Serialize};

const KEY: &str = "upgradePause";

/// The field `upgradePause` of the cluster state. It is present while one member has yet to start the new release line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct UpgradePause {
    /// The last member.
    pub member: PilotName,
    /// The new release line, such as `3.6`.
    pub line: String,
    /// When the pause began, in Unix seconds.
    pub since: u64,
    /// Whether the last member may start it.
    pub approved: bool,
}

impl UpgradePause {
    /// A pause that is not approved.
    pub fn new(member: PilotName, line: String, since: u64) -> Self {
        Self { member, line, since, approved: false }
    }

    /// The recorded pause.
    pub fn of(record: &ClusterRecord) -> Option<Self> {
        Self::deserialize(record.later.get(KEY)?).ok()
    }

    /// Records a pause, or that there is none.
    pub fn store(pause: Option<&Self>, record: &mut ClusterRecord) {
        match pause {
            Some(pause) => record.later.insert(KEY.to_owned(), serde_json::json!(pause)),
            None => record.later.remove(KEY),
        };
    }

    /// Whether the last member may start this release line.
    pub fn approves(record: &ClusterRecord, line: &str) -> bool {
        Self::of(record).is_some_and(|pause| pause.approved && pause.line == line)
    }
}
