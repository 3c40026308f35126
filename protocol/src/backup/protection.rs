//! What the coordinator records and gossips about automatic backups, drills and old data.

use crate::backup::drill::{Drills, PassedDrill};
use crate::id::{DatabaseIdentity, OperationId};
use crate::restore::old_data::OldDataRemoval;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Ends the name of the backup that a new cluster takes of itself, usually before it has any data.
pub const FIRST_SUFFIX: &str = "-first";

/// Whether a new cluster took this backup of itself.
pub fn is_first_backup(name: &str) -> bool {
    name.ends_with(FIRST_SUFFIX)
}

/// Why the cluster needs a backup that no schedule calls for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupCause {
    /// It is new.
    NewCluster,
    /// Its destination has no backup of it.
    NoBackup,
    /// A restore or recovery has started it again from staged data.
    Reseed,
    /// A restore has loaded data into it.
    #[serde(other)]
    Restore,
}

/// A backup that the pilots have yet to complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DueBackup {
    /// Why it is needed.
    pub cause: BackupCause,
    /// Since when, in Unix seconds.
    pub since: u64,
}

/// A full restore for which the members fence their clients, so that the log archive gets the last commits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closing {
    /// The restore's name.
    pub task: OperationId,
    /// Since when, in Unix seconds.
    pub since: u64,
}

/// The field `jobs.protection` of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Protection {
    /// Present until the next backup is complete.
    pub due: Option<DueBackup>,
    /// The schedule and results of drills.
    pub drills: Drills,
    /// Present from just before a full restore's switch until its end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closing: Option<Closing>,
    /// The old data that is being removed.
    pub removal: Option<OldDataRemoval>,
    /// The backups that the pilots have yet to verify, because a task has found a bad object.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub suspects: BTreeSet<String>,
    /// The latest host IDs that served until their decommission was granted, oldest first. Leaving one out only keeps its data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub decommissioned: Vec<DatabaseIdentity>,
}

/// The coordinator's report on automatic backups, drills and old data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ProtectionReport {
    /// True if no backup has completed since the cluster was created, restored or recovered.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub backup_due: bool,
    /// True if the only good backup is the one from the cluster's creation, and no log is archived after it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_first_backup: bool,
    /// When `backup.schedule` next calls for a backup, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_backup: Option<u64>,
    /// The last drill that passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drill_passed: Option<PassedDrill>,
    /// True if the last drill failed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drill_failed: bool,
    /// The old data that a member is to remove now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub removal: Option<OldDataRemoval>,
}
