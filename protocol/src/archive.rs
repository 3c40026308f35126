//! The log archive, as it is gossiped and recorded.
//!
//! All times are in Unix milliseconds.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Times that can be restored, including both ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct TimeRange {
    /// The earliest time, in Unix milliseconds.
    pub from: u64,
    /// The latest time, in Unix milliseconds.
    pub to: u64,
}

/// The state of the log archive, as the pilot that writes it sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ArchiveStatus {
    /// The database's ID for its log. A restore of the whole cluster starts a new one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub history: String,
    /// The archive has everything that was committed before this time, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub complete_until: Option<u64>,
    /// The newest ranges of times that can be restored, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restorable: Vec<TimeRange>,
    /// The number of older ranges that are left out.
    pub older_ranges: usize,
    /// The number of backup steps that had run when the pilot last listed the destination. Absent until it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub surveyed: Option<u64>,
    /// True if the log leads from no complete backup to the present.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_backup: bool,
    /// By how many milliseconds the times in the log have gone back since the newest backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_went_back: Option<u64>,
    /// The time of the last archived transaction that cannot be replayed, in Unix milliseconds, unless a backup has followed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unreplayable: Option<u64>,
    /// The ID of an encryption key that a backup needs, and that is not configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_key: Option<String>,
    /// The newest backup that needs that key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_key_backup: Option<String>,
    /// Why archiving keeps failing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A backup that the pilots have started to close a gap.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapBackup {
    /// The history that had the gap.
    pub history: String,
    /// The backup's name.
    pub backup: String,
}

impl GapBackup {
    /// That backup, for a gap in this history.
    pub fn new(history: String, backup: String) -> Self {
        Self { history, backup }
    }
}
