//! Backup, verification and restore jobs, as they are requested, recorded and gossiped.
//!
//! A [`Task`] is a fixed list of [`Step`]s. The coordinator records each step before it gossips it as an [`Assignment`], and
//! goes on when the members report it done. A member persists its [`Checkpoint`] before it starts or reports a step.

pub mod defaults;
pub mod drill;
pub mod findings;
pub mod holdings;
pub mod protection;
pub mod retention;
pub mod scope;
pub(crate) mod task;

pub use task::{BackupTask, UnknownTask};

use crate::backup::findings::{Finding, Note};
use crate::cause::{Cause, Damage, Ending};
use crate::epoch::Epoch;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, PilotName};
use crate::restore::{RestoreFrom, RestoreStep, StepPart};
use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The name that stands for the newest complete backup.
pub const LATEST: &str = "latest";

/// The word for a [`BackupTask`] in a request and in JSON output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "BackupAction", description = "What a backup task does.")]
#[display("{}", self.noun())]
pub enum Action {
    /// Takes a backup.
    #[default]
    Create,
    /// Reads a backup back and checks it.
    Verify,
    /// Deletes a backup.
    Delete,
    /// Adds a backup's data to the cluster.
    Restore,
    /// Replaces the cluster's data with a backup's, after an approval.
    Replace,
    /// An action of a newer pilot.
    #[serde(other)]
    Unknown,
}

impl Action {
    /// Whether it loads data into the cluster.
    pub fn restores(self) -> bool {
        matches!(self, Self::Restore | Self::Replace)
    }

    fn noun(self) -> &'static str {
        match self {
            Self::Create => "backup",
            Self::Verify => "verification",
            Self::Delete => "deletion",
            Self::Restore | Self::Replace => "restore",
            Self::Unknown => "task",
        }
    }
}

/// A step of a backup task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "BackupStep")]
pub enum Step {
    /// Waiting for the members to be ready.
    #[display("queued")]
    Queued,
    /// Taking snapshots.
    #[display("taking snapshots")]
    Snapshot,
    /// Uploading them.
    #[display("uploading")]
    Upload,
    /// Marking the backup as complete.
    #[display("marking the backup complete")]
    Commit,
    /// Finding the backup, and checking that it is complete and usable.
    #[display("checking the backup")]
    Check,
    /// Reading the backup back.
    #[display("reading the backup back")]
    Verify,
    /// Deleting the backup, and the data that only it needs.
    #[display("deleting")]
    Delete,
    /// Checking disk space, and downloading the data.
    #[display("downloading")]
    Download,
    /// Waiting for approval. No data has changed yet.
    #[display("waiting for approval")]
    Approval,
    /// Creating the schema, or closing the indices to replace.
    #[display("preparing the database")]
    Prepare,
    /// Loading the data.
    #[display("loading the data")]
    Load,
    /// Making the restored replicas consistent.
    #[display("repairing")]
    Repair,
    /// Checking the result against the backup.
    #[display("checking the result")]
    Confirm,
    /// A step of a newer pilot.
    #[serde(other)]
    #[display("in a step that this pilot does not know")]
    Unknown,
}

/// The unfinished task, as recorded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Task {
    /// Its name, which is also what a restore is approved by.
    pub id: OperationId,
    /// The ID of the request, unless the pilots started it themselves.
    pub request: Option<String>,
    /// What it does.
    pub work: BackupTask,
    /// The current step.
    pub step: Step,
    /// The members that take part. The first runs the steps that only one member runs.
    pub members: BTreeMap<PilotName, DatabaseIdentity>,
    /// When the step started, in Unix seconds.
    pub step_started: u64,
    /// When the task left the queue.
    pub started: u64,
    /// The progress of the step, or what it waits for.
    pub progress: String,
    /// When `progress` was written.
    pub progress_at: u64,
}

impl Task {
    /// Whether the step depends on which member owns which data, so that none may join or leave.
    pub fn holds_membership(&self) -> bool {
        self.step == Step::Snapshot || self.work.restores() && self.step > Step::Queued
    }
}

/// A complete backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(rename = "BackupSummary")]
pub struct Summary {
    /// Its name.
    pub name: String,
    /// When it was started, in Unix seconds. It holds every write that was acknowledged before.
    pub created: u64,
    /// The size of its data on all members, in bytes.
    pub bytes: u64,
    /// The part of `bytes` that the previous backup did not have.
    pub added_bytes: u64,
    /// When it last passed a verification, in Unix seconds.
    pub verified: Option<u64>,
    /// True if it is damaged or partial, and so does not count as protection.
    pub damaged: bool,
}

/// A finished task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The ID of its request.
    pub request: Option<String>,
    /// What it was to do.
    pub work: BackupTask,
    /// When it ended, in Unix seconds.
    pub ended: u64,
    /// Why it failed, if it did.
    pub error: Option<Note>,
    /// The kind of that error. Releases up to 0.4.0 leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
}

impl Outcome {
    /// The damage that the task has failed on.
    pub fn damage(&self) -> Option<Damage> {
        let error = self.error.as_ref()?;
        self.cause.unwrap_or(error.worded_cause).damage()
    }

    /// How the task has ended.
    pub fn ending(&self) -> Ending {
        match &self.error {
            None => Ending::Succeeded,
            Some(error) if error.finding == Finding::Cancelled => Ending::Cancelled,
            Some(_) if self.damage() == Some(Damage::Object) => Ending::BadObject,
            Some(_) => Ending::Failed,
        }
    }
}

/// The `jobs.backups` field of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupsRecord {
    /// Rises with every step, so that members can tell a stale assignment.
    pub sequence: u64,
    /// The unfinished task.
    pub task: Option<Task>,
    /// The complete backups, held or not, in the order in which they were taken.
    pub complete: Vec<Summary>,
    /// The last finished tasks, oldest first.
    pub outcomes: Vec<Outcome>,
    /// A digest of the last request that was taken up.
    pub request: Option<String>,
    /// The cluster was created with `restoreFrom`, and that restore has not succeeded yet.
    pub awaits_restore: bool,
    /// When backups were first configured, in Unix seconds.
    pub since: u64,
    /// When the schedule last started a backup.
    pub last_scheduled: u64,
    /// When the schedule last started a verification.
    pub last_verify_scheduled: u64,
    /// When a verification last succeeded.
    pub last_verified: Option<u64>,
}

/// What a pilot with a backup destination gossips.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupReport {
    /// The `CLUSTER/BACKUP` that a new cluster is to be restored from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<RestoreFrom>,
    /// True while the pod is kept unready, because a restore has yet to load the data.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restoring: bool,
    /// This member's part in the current task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own: Option<StepStatus>,
    /// The cluster's backups, if this pilot is the coordinator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coordinated: Option<Overview>,
}

/// The state of a cluster's backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "BackupOverview")]
pub struct Overview {
    /// The coordinator's epoch and the number of steps so far. Members ignore an overview that is older than one they have seen.
    pub revision: (Epoch, u64),
    /// When the newest complete backup was started, in Unix seconds.
    pub newest: Option<u64>,
    /// When the newest verified backup was started, in Unix seconds.
    pub newest_verified: Option<u64>,
    /// True while a restore of the whole cluster has yet to load the data.
    pub restoring: bool,
    /// The unfinished task.
    pub task: Option<Assignment>,
}

/// The current step of a backup task.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
#[schemars(rename = "BackupAssignment")]
pub struct Assignment {
    /// The task's name.
    pub id: OperationId,
    /// The cluster ID.
    pub cluster: ClusterId,
    /// What the task does.
    pub work: BackupTask,
    /// The step.
    pub step: Step,
    /// The part of that step, in a restore.
    #[schemars(skip)]
    pub part: Option<StepPart>,
    /// When the task left the queue, in Unix seconds.
    pub started: u64,
    /// The member that runs the step. Null if all do.
    pub member: Option<PilotName>,
    /// The number of members that take part in the task.
    pub members: usize,
    /// True while the cluster is paused.
    pub paused: bool,
}

impl Assignment {
    /// The assigned step.
    pub fn step_id(&self) -> StepId {
        StepId { task: self.id.clone(), step: self.step, part: self.part.clone() }
    }

    /// The assigned step, if the task is a restore.
    pub fn restore_step(&self) -> Option<RestoreStep> {
        if !self.work.restores() {
            return None;
        }
        RestoreStep::ALL.into_iter().find(|step| step.step() == self.step && step.part() == self.part)
    }

    /// What the members are doing.
    pub fn describe_step(&self) -> String {
        match self.restore_step() {
            Some(step) => step.to_string(),
            None => self.work.describe_step(self.step),
        }
    }

    /// Whether a restore's pinned backup was taken by a cluster with another ID.
    pub fn is_of_another_cluster(&self) -> bool {
        self.work.source().id.as_ref().is_some_and(|id| id != self.cluster.as_str())
    }
}

/// One step of one task.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StepId {
    /// The task's name.
    pub task: OperationId,
    /// The step.
    pub step: Step,
    /// The part of that step, in a restore.
    pub part: Option<StepPart>,
}

/// A member's progress in a step of a backup task.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "BackupStepStatus")]
pub struct StepStatus {
    /// The task's name.
    pub task: OperationId,
    /// The step.
    pub step: Step,
    /// The part of that step, in a restore.
    #[schemars(skip)]
    pub part: Option<StepPart>,
    /// Present once the step is done. `check` and `commit` describe the backup in it.
    pub done: Option<StepResult>,
    /// The bytes processed so far.
    pub bytes_done: u64,
    /// The bytes to process.
    pub bytes_total: u64,
    /// Failed attempts since the step last made progress.
    pub failures: u32,
    /// Why the last attempt failed.
    pub error: Option<Failure>,
}

impl StepStatus {
    /// The step that it reports on.
    pub fn step_id(&self) -> StepId {
        StepId { task: self.task.clone(), step: self.step, part: self.part.clone() }
    }
}

/// What a member has found in a step.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StepResult {
    /// The backup, in the steps that find or complete one.
    pub summary: Summary,
    /// After [`RestoreStep::Pin`], the ID of the cluster that took it.
    pub cluster_id: Option<String>,
    /// With `cluster_id`, the time that a target of `latest` stands for, in Unix milliseconds.
    pub end_of_log: Option<u64>,
    /// None has a line break.
    pub(crate) notes: Vec<Note>,
}

impl From<Summary> for StepResult {
    fn from(summary: Summary) -> Self {
        Self { summary, ..Self::default() }
    }
}

impl StepResult {
    /// The most bytes of notes that one call adds. A result must fit a gossip value.
    const LONGEST_NOTES: usize = 560;

    /// The result of [`RestoreStep::Pin`].
    pub fn pinned(summary: Summary, cluster_id: &str) -> Self {
        Self { summary, cluster_id: Some(cluster_id.to_owned()), ..Self::default() }
    }

    /// The same for a restore to the end of the log archive, which is at this time.
    pub fn pinned_until(summary: Summary, cluster_id: &str, time: u64) -> Self {
        Self { end_of_log: Some(time), ..Self::pinned(summary, cluster_id) }
    }

    /// A result that has only these notes.
    pub fn of_notes(notes: impl IntoIterator<Item = impl fmt::Display>) -> Self {
        Self::default().with_notes(notes)
    }

    /// Adds lines for the user. Lines that do not fit are cut.
    #[must_use]
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = impl fmt::Display>) -> Self {
        let mut lines = String::new();
        for note in notes {
            lines.push('\n');
            lines.push_str(&note.to_string().replace('\n', " "));
        }
        if lines.len() > Self::LONGEST_NOTES {
            lines.truncate(lines.floor_char_boundary(Self::LONGEST_NOTES));
            lines.push_str("...");
        }
        self.notes.extend(lines.lines().skip(1).map(Note::from));
        self
    }

    /// The lines for the user.
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Removes and returns them.
    pub fn take_notes(&mut self) -> Vec<Note> {
        std::mem::take(&mut self.notes)
    }
}

/// Why a step of a backup task failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[schemars(rename = "BackupFailure")]
#[error("{message}")]
pub struct Failure {
    /// The problem and its remedy.
    pub message: String,
    /// True if another attempt cannot succeed until you change something.
    pub permanent: bool,
    /// Its kind. Older pilots leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    /// The server's own words, for the driver to tell its errors apart. They never leave the member.
    #[serde(skip)]
    pub server_text: String,
    /// The position in the log after which the server has refused an archived entry. The member records it in the archive.
    #[serde(skip)]
    pub refused_after: Option<u64>,
}

impl Failure {
    /// A failure that another attempt may not have.
    pub fn transient(message: impl fmt::Display) -> Self {
        Self { permanent: false, ..Self::permanent(message) }
    }

    /// A failure that needs the user.
    pub fn permanent(message: impl fmt::Display) -> Self {
        Self {
            message: message.to_string(),
            permanent: true,
            cause: Some(Cause::Other),
            server_text: String::new(),
            refused_after: None,
        }
    }

    /// The same failure, with its subject before the message.
    #[must_use]
    pub fn about(self, subject: impl fmt::Display) -> Self {
        Self { message: format!("{subject}: {self}"), ..self }
    }

    /// Its kind.
    pub fn cause(&self) -> Cause {
        self.cause.unwrap_or_else(|| Cause::of_older_release(&self.message))
    }

    /// What it says about the backup.
    pub fn damage(&self) -> Option<Damage> {
        self.cause().damage()
    }
}

/// How far a member has come, as kept in its state file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Checkpoint {
    /// The newest [`Overview::revision`] that it has seen.
    pub revision: (Epoch, u64),
    /// That overview's `restoring`.
    pub restoring: bool,
    /// The step that it started last, until it has cleaned up after the task.
    pub step: Option<StepId>,
    /// The result of that step.
    pub done: Option<StepResult>,
}
