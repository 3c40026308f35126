//! The part of a step follows the task's name, as in `TASK/plan`. A step's result is a backup's summary whose name is
//! `NAME@CLUSTER-ID@END-OF-LOG`, with one further line for each note.

use super::{schema_of, split_off, stored_as};
use crate::backup::findings::Note;
use crate::backup::{Assignment, BackupTask, Failure, Step, StepId, StepResult, StepStatus, Summary};
use crate::id::{ClusterId, OperationId, PilotName};
use crate::restore::StepPart;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

type StoredStep = (OperationId, Step);

stored_as!(StepId, StoredStep);

fn word(part: &StepPart) -> &str {
    match part {
        StepPart::Plan => "plan",
        StepPart::Reconcile => "reconcile",
        StepPart::Seal => "seal",
        StepPart::Unstage => "unstage",
        StepPart::Recheck => "recheck",
        StepPart::Unknown(word) => word,
    }
}

fn read_part(text: &str) -> StepPart {
    let known = [StepPart::Plan, StepPart::Reconcile, StepPart::Seal, StepPart::Unstage, StepPart::Recheck];
    known.into_iter().find(|part| word(part) == text).unwrap_or_else(|| StepPart::Unknown(text.to_owned()))
}

/// The task's name with the part, as `/state` shows it.
impl fmt::Display for StepId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.part {
            Some(part) => write!(f, "{}/{}", self.task, word(part)),
            None => write!(f, "{}", self.task),
        }
    }
}

impl From<StepId> for StoredStep {
    fn from(id: StepId) -> Self {
        (OperationId::new(id.to_string()), id.step)
    }
}

impl From<StoredStep> for StepId {
    fn from((name, step): StoredStep) -> Self {
        let (task, part) = split_off(name.as_str(), '/');
        Self { task: OperationId::new(task), step, part: part.map(read_part) }
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct SentAssignment {
    id: OperationId,
    cluster: ClusterId,
    work: BackupTask,
    step: Step,
    started: u64,
    member: Option<PilotName>,
    members: usize,
    paused: bool,
}

stored_as!(Assignment, SentAssignment);

impl From<Assignment> for SentAssignment {
    fn from(plain: Assignment) -> Self {
        let (id, step) = plain.step_id().into();
        let Assignment { cluster, work, started, member, members, paused, .. } = plain;
        Self { id, cluster, work, step, started, member, members, paused }
    }
}

impl From<SentAssignment> for Assignment {
    fn from(SentAssignment { id, cluster, work, step, started, member, members, paused }: SentAssignment) -> Self {
        let StepId { task, step, part } = (id, step).into();
        Self { id: task, cluster, work, step, part, started, member, members, paused }
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SentStatus {
    task: OperationId,
    step: Step,
    done: Option<StepResult>,
    bytes_done: u64,
    bytes_total: u64,
    failures: u32,
    error: Option<Failure>,
}

stored_as!(StepStatus, SentStatus);

impl From<StepStatus> for SentStatus {
    fn from(plain: StepStatus) -> Self {
        let (task, step) = plain.step_id().into();
        let StepStatus { done, bytes_done, bytes_total, failures, error, .. } = plain;
        Self { task, step, done, bytes_done, bytes_total, failures, error }
    }
}

impl From<SentStatus> for StepStatus {
    fn from(SentStatus { task, step, done, bytes_done, bytes_total, failures, error }: SentStatus) -> Self {
        let StepId { task, step, part } = (task, step).into();
        Self { task, step, part, done, bytes_done, bytes_total, failures, error }
    }
}

schema_of!(StepResult, Summary);

// This never fails on a name: a driver may have found it in the destination, and the member's state file must still be written.
impl Serialize for StepResult {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut name = self.summary.name.clone();
        name.extend(self.cluster_id.iter().map(|id| format!("@{id}")));
        name.extend(self.end_of_log.iter().map(|time| format!("@{time}")));
        name.extend(self.notes.iter().map(|note| format!("\n{note}")));
        Summary { name, ..self.summary.clone() }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for StepResult {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = Summary::deserialize(deserializer)?;
        let mut lines = stored.name.split('\n');
        let (name, mut cluster_id) = split_off(lines.next().unwrap_or_default(), '@');
        let mut end_of_log = None;
        if let Some((id, time)) = cluster_id.and_then(|rest| rest.split_once('@'))
            && let Ok(time) = time.parse()
        {
            cluster_id = Some(id);
            end_of_log = Some(time);
        }
        Ok(Self {
            cluster_id: cluster_id.map(str::to_owned),
            end_of_log,
            notes: lines.map(Note::from).collect(),
            summary: Summary { name: name.to_owned(), ..stored },
        })
    }
}
