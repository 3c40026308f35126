//! What the cluster state holds about the protection that a destination gives without any setting.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The field `jobs.backupDefaults` of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupDefaults {
    /// Since when the default schedules apply, in Unix seconds. No earlier time of theirs is due or overdue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// The backups that the default schedule has started.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub daily: BTreeSet<String>,
    /// The destination is gone, and a user has approved that the cluster goes without backups.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub given_up: bool,
}
