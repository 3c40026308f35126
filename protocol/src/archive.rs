//! The log archive, as it is gossiped and recorded, and the target time of a restore.
//!
//! All times are in Unix milliseconds.

use crate::backup::{Failure, Work};
use crate::restore::log_target::LogTarget;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Separates a cluster's name from the target time in [`Work::from`]. No name holds it, so a pilot that does not know target
/// times finds no such cluster, and fails instead of restoring the backup alone.
pub const AT: char = '@';

/// The [`Work::from`] for a restore from this source, which is `NAME`, `NAME/ID` or this cluster, to that time.
pub fn with_target_time(from: Option<&str>, time: u64) -> String {
    let from = from.unwrap_or_default();
    match from.split_once('/') {
        Some((cluster, id)) => format!("{cluster}{AT}{time}/{id}"),
        None => format!("{from}{AT}{time}"),
    }
}

/// The time to which a task restores, or `None` if it restores a backup as it was taken.
///
/// # Errors
/// If the task has a target that this release cannot read.
pub fn target_time(work: &Work) -> Result<Option<u64>, Failure> {
    Ok(LogTarget::of(work)?.map(LogTarget::time))
}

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::restore::Source;

    fn work(from: &str) -> Work {
        Work { from: Some(from.to_owned()), ..Work::default() }
    }

    #[test]
    fn target_time_survives_pinning() {
        for (from, cluster) in [(None, None), (Some("old"), Some("old")), (Some("old/7"), Some("old"))] {
            let requested = work(&with_target_time(from, 1_500));
            let pinned = work(&Source::of(&requested).pinned_to("9"));
            assert_eq!(target_time(&pinned), Ok(Some(1_500)));
            assert_eq!(Source::of(&pinned).cluster, cluster);
            assert_eq!(Source::of(&pinned).id, Some("9"));
        }
        assert_eq!(target_time(&work("old/7")), Ok(None));
    }

    #[test]
    fn older_pilot_reads_the_target_as_part_of_the_cluster_name() {
        assert_eq!(with_target_time(None, 1_500), "@1500");
        assert_eq!(with_target_time(Some("old/7"), 1_500), "old@1500/7");
    }

    #[test]
    fn target_of_a_newer_pilot_is_an_error() {
        assert!(target_time(&work("old@position-5/7")).is_err_and(|failure| failure.permanent));
    }
}
