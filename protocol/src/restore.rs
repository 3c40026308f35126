//! The steps of a restore, and what the cluster state remembers about restores.
//!
//! A restore *stages* a backup beside the live data, *switches* to it from local data alone, and *checks* the result.

pub mod log_target;
pub mod old_data;

use crate::archive::GapBackup;
use crate::backup::findings::{Finding, Note};
use crate::backup::{BackupTask, Step, Summary};
use crate::id::OperationId;
use crate::restore::log_target::LogTarget;
use derive_more::Display;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::VariantArray;

/// A step of a restore, in order. Each is safe to interrupt and to repeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display, VariantArray)]
#[serde(rename_all = "kebab-case")]
pub enum RestoreStep {
    /// One member finds the backup, and returns it with [`StepResult::pinned`](crate::backup::StepResult::pinned).
    #[display("finding the backup")]
    Pin,
    /// All members check that the restore can succeed, and change nothing. A dry run ends here.
    #[display("checking the backup")]
    Plan,
    /// All members download the data, and let the server load it beside the live data.
    #[display("downloading and staging")]
    Fetch,
    /// One member after another makes the staged replicas consistent. Skipped if there is only one.
    #[display("repairing the staged data")]
    Reconcile,
    /// All members keep their staged data in the form that [`Self::Load`] needs.
    #[display("keeping the staged data")]
    Seal,
    /// All members remove what only staging needed.
    #[display("finishing the staging")]
    Unstage,
    /// A restore that replaces data waits for approval.
    #[display("waiting for approval")]
    Approval,
    /// All members check the plan against the cluster as it is now. This is the last chance for a harmless refusal.
    #[display("checking the cluster again")]
    Recheck,
    /// One member drops what is replaced, and creates what is missing.
    #[display("preparing the database")]
    Prepare,
    /// All members load their staged data, without using the destination.
    #[display("loading the data")]
    Load,
    /// One member creates what depends on the data, such as views.
    #[display("finishing the switch")]
    Finish,
    /// All members compare the result with the backup.
    #[display("checking the result")]
    Confirm,
}

impl RestoreStep {
    /// All steps, in order.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().expect("the same length");

    /// The task's step that this belongs to.
    pub fn step(self) -> Step {
        match self {
            Self::Pin | Self::Plan => Step::Check,
            Self::Fetch | Self::Reconcile | Self::Seal | Self::Unstage => Step::Download,
            Self::Approval => Step::Approval,
            Self::Recheck | Self::Prepare => Step::Prepare,
            Self::Load => Step::Load,
            Self::Finish => Step::Repair,
            Self::Confirm => Step::Confirm,
        }
    }

    /// What tells it from the main part of that step.
    pub fn part(self) -> Option<StepPart> {
        match self {
            Self::Plan => Some(StepPart::Plan),
            Self::Reconcile => Some(StepPart::Reconcile),
            Self::Seal => Some(StepPart::Seal),
            Self::Unstage => Some(StepPart::Unstage),
            Self::Recheck => Some(StepPart::Recheck),
            Self::Pin | Self::Fetch | Self::Approval | Self::Prepare | Self::Load | Self::Finish | Self::Confirm => {
                None
            }
        }
    }

    /// Whether live data may have changed once this step has been assigned.
    pub fn changes_data(self) -> bool {
        self >= Self::Prepare
    }
}

/// A further part of a [`Step`]. Each stands for the [`RestoreStep`] of the same name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepPart {
    /// Of [`Step::Check`].
    Plan,
    /// Of [`Step::Download`].
    Reconcile,
    /// Of [`Step::Download`].
    Seal,
    /// Of [`Step::Download`].
    Unstage,
    /// Of [`Step::Prepare`].
    Recheck,
    /// A part of a newer pilot.
    Unknown(String),
}

/// What a restore covers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// The keyspaces, tables or indices. Empty means all. A name may end with `*`.
    pub only: Vec<String>,
    /// The name under which the single entry of `only` is restored.
    pub rename: Option<String>,
}

/// Whose backup is restored, and how much of its log. The default is this cluster's backup, as it was taken.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Source {
    /// The name of the cluster that took it, if the user gave one.
    pub cluster: Option<String>,
    /// That cluster's ID, if the user gave one or the backup is pinned.
    pub id: Option<String>,
    /// Where the replay of the log stops.
    pub target: Option<RestoreTarget>,
}

/// Where a restore stops in the log archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreTarget {
    /// At a time, or before an entry.
    Log(LogTarget),
    /// At its end. Pinning the backup replaces this with a time, or with no target.
    Latest,
    /// A target of a newer pilot.
    Unknown(String),
}

impl RestoreTarget {
    /// The last commit at or before this time, in Unix milliseconds.
    pub fn time(millis: u64) -> Self {
        Self::Log(LogTarget::Time(millis))
    }
}

/// The backup that a new cluster is to be restored from.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct RestoreFrom {
    /// Whose it is.
    pub source: Source,
    /// Its name, or `latest`.
    pub backup: String,
}

/// The running restore, or else the last one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    /// The task's name.
    pub task: OperationId,
    /// The ID of its request.
    pub request: Option<String>,
    /// Whether it ends after [`RestoreStep::Plan`].
    pub dry_run: bool,
    /// The current or last step. Absent while the task is queued.
    pub step: Option<RestoreStep>,
    /// The backup, once it is pinned.
    pub backup: Option<Summary>,
    /// The ID of the cluster that took it, if the backup records one.
    pub cluster_id: Option<String>,
    /// The backup's contents, and what the user should know about the result.
    pub notes: Vec<Note>,
}

impl Restore {
    /// A restore that is queued.
    pub fn new(task: OperationId, request: Option<String>, dry_run: bool) -> Self {
        Self { task, request, dry_run, step: None, backup: None, cluster_id: None, notes: Vec::new() }
    }

    /// The note about archived commits that it does not replay.
    pub fn left_out_note(&self) -> Option<&Note> {
        self.notes.iter().find(|note| note.finding == Finding::LeftOut)
    }
}

/// The restores that ended after they had begun to change data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incomplete {
    /// The name of the last such task, which is what a release names.
    pub task: OperationId,
    /// What each was to restore.
    pub works: Vec<BackupTask>,
}

impl Incomplete {
    /// These restores, of which this task was the last.
    pub fn new(task: OperationId, works: Vec<BackupTask>) -> Self {
        Self { task, works }
    }
}

/// The field `jobs.backupDetails` of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupDetails {
    /// The running or last restore.
    pub restore: Option<Restore>,
    /// While this is present, no backup is taken or deleted.
    pub incomplete: Option<Incomplete>,
    /// What backups lack, by their names.
    pub warnings: BTreeMap<String, Vec<Note>>,
    /// Digests of the restore requests that were taken up, the last seen last.
    pub restore_requests: Vec<String>,
    /// The same for other requests, which therefore never displace a restore.
    pub other_requests: Vec<String>,
    /// True once a pilot has reported on a log archive.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub archives_log: bool,
    /// The backup that was started for a gap in the log archive, until that gap is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_backup: Option<GapBackup>,
}

impl BackupDetails {
    /// The restore, if it is this task.
    pub fn restore_of(&self, task: &OperationId) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.task == *task)
    }
}
