//! The steps of a restore, and what the cluster state remembers about restores.
//!
//! A restore *stages* a backup beside the live data, *switches* to it from local data alone, and *checks* the result.
//!
//! The types of [`crate::backup`] are released and cannot grow, so this module encodes what is new in their text fields. An
//! older pilot finds no such backup or table, and fails instead of restoring something else.

pub mod log_target;
pub mod old_data;
pub mod target;

use crate::archive::{AT, GapBackup};
use crate::backup::drill;
use crate::backup::{Assignment, Step, Summary, Work};
use crate::id::OperationId;
use crate::job::JobsRecord;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A step of a restore, in order. Each is safe to interrupt and to repeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestoreStep {
    /// One member finds the backup, and returns it with [`pinned`].
    Pin,
    /// All members check that the restore can succeed, and change nothing. A dry run ends here.
    Plan,
    /// All members download the data, and let the server load it beside the live data.
    Fetch,
    /// One member after another makes the staged replicas consistent. Skipped if there is only one.
    Reconcile,
    /// All members keep their staged data in the form that [`Self::Load`] needs.
    Seal,
    /// All members remove what only staging needed.
    Unstage,
    /// A restore that replaces data waits for approval.
    Approval,
    /// All members check the plan against the cluster as it is now. This is the last chance for a harmless refusal.
    Recheck,
    /// One member drops what is replaced, and creates what is missing.
    Prepare,
    /// All members load their staged data, without using the destination.
    Load,
    /// One member creates what depends on the data, such as views.
    Finish,
    /// All members compare the result with the backup.
    Confirm,
}

impl RestoreStep {
    /// All steps, in order.
    pub const ALL: [Self; 12] = [
        Self::Pin,
        Self::Plan,
        Self::Fetch,
        Self::Reconcile,
        Self::Seal,
        Self::Unstage,
        Self::Approval,
        Self::Recheck,
        Self::Prepare,
        Self::Load,
        Self::Finish,
        Self::Confirm,
    ];

    /// The task's step that this belongs to, and what tells it from that step's other parts.
    fn encoding(self) -> (Step, Option<&'static str>) {
        match self {
            Self::Pin => (Step::Check, None),
            Self::Plan => (Step::Check, Some("plan")),
            Self::Fetch => (Step::Download, None),
            Self::Reconcile => (Step::Download, Some("reconcile")),
            Self::Seal => (Step::Download, Some("seal")),
            Self::Unstage => (Step::Download, Some("unstage")),
            Self::Approval => (Step::Approval, None),
            Self::Recheck => (Step::Prepare, Some("recheck")),
            Self::Prepare => (Step::Prepare, None),
            Self::Load => (Step::Load, None),
            Self::Finish => (Step::Repair, None),
            Self::Confirm => (Step::Confirm, None),
        }
    }

    /// The task's step that this belongs to.
    pub fn step(self) -> Step {
        self.encoding().0
    }

    /// The ID under which this step of a task is assigned and reported.
    pub fn assignment_id(self, task: &OperationId) -> OperationId {
        match self.encoding() {
            (_, Some(part)) => OperationId::new(format!("{task}/{part}")),
            (_, None) => task.clone(),
        }
    }

    /// The assigned step, if the task is a restore.
    pub fn of(assignment: &Assignment) -> Option<Self> {
        if !assignment.work.action.restores() {
            return None;
        }
        let part = assignment.id.as_str().split_once('/').map(|(_, part)| part);
        Self::ALL.into_iter().find(|step| step.encoding() == (assignment.step, part))
    }

    /// Whether live data may have changed once this step has been assigned.
    pub fn changes_data(self) -> bool {
        self >= Self::Prepare
    }
}

impl fmt::Display for RestoreStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Pin => "finding the backup",
            Self::Plan => "checking the backup",
            Self::Fetch => "downloading and staging",
            Self::Reconcile => "repairing the staged data",
            Self::Seal => "keeping the staged data",
            Self::Unstage => "finishing the staging",
            Self::Approval => "waiting for approval",
            Self::Recheck => "checking the cluster again",
            Self::Prepare => "preparing the database",
            Self::Load => "loading the data",
            Self::Finish => "finishing the switch",
            Self::Confirm => "checking the result",
        })
    }
}

/// The name of the task that an assignment's ID belongs to.
pub fn task_name(assignment: &OperationId) -> &str {
    assignment.as_str().split_once('/').map_or(assignment.as_str(), |(task, _)| task)
}

/// What the members of an assignment are doing.
pub fn describe_step(assignment: &Assignment) -> String {
    RestoreStep::of(assignment)
        .map_or_else(|| drill::describe_step(&assignment.work, assignment.step), |step| step.to_string())
}

/// Separates the two names of a renaming restore. Neither can hold a space.
const AS: &str = " as ";

/// What a restore covers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// The keyspaces, tables or indices. Empty means all. A name may end with `*`.
    pub only: Vec<String>,
    /// The name under which the single entry of `only` is restored.
    pub rename: Option<String>,
}

impl Selection {
    /// The selection of a task.
    pub fn of(work: &Work) -> Self {
        if let [entry] = work.only.as_slice()
            && let Some((name, rename)) = entry.split_once(AS)
        {
            return Self { only: vec![name.to_owned()], rename: Some(rename.to_owned()) };
        }
        Self { only: work.only.clone(), rename: None }
    }

    /// The entry of [`Work::only`] that restores `name` under another name.
    pub fn renaming(name: &str, rename: &str) -> String {
        format!("{name}{AS}{rename}")
    }
}

/// The cluster that took a backup: [`Work::from`], which is `NAME`, `NAME/ID` or, for this cluster's name, `/ID`.
///
/// A restore to a point in time has `@TARGET` after the name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Source<'a> {
    /// Its name, if the user gave one.
    pub cluster: Option<&'a str>,
    /// Its cluster ID, if the user gave one or the backup is pinned.
    pub id: Option<&'a str>,
    /// The target of the restore. [`crate::archive::target_time`] reads it.
    pub target: Option<&'a str>,
}

impl<'a> Source<'a> {
    /// The source of a task.
    pub fn of(work: &'a Work) -> Self {
        let from = work.from.as_deref().unwrap_or_default();
        let (cluster, id) = from.split_once('/').unwrap_or((from, ""));
        let (cluster, target) = cluster.split_once(AT).map_or((cluster, None), |(name, target)| (name, Some(target)));
        let present = |text: &'a str| (!text.is_empty()).then_some(text);
        Self { cluster: present(cluster), id: present(id), target }
    }

    /// The [`Work::from`] for this cluster name and target, and that ID.
    pub fn pinned_to(self, id: &str) -> String {
        let target = self.target.map(|target| format!("{AT}{target}")).unwrap_or_default();
        format!("{}{target}/{id}", self.cluster.unwrap_or_default())
    }
}

/// The most bytes of notes in one result, which must fit a gossip value.
const LONGEST_NOTES: usize = 560;

/// The result of [`RestoreStep::Pin`]: a backup and the ID of the cluster that took it. Later steps find that in [`Source`].
pub fn pinned(backup: Summary, cluster_id: &str) -> Summary {
    Summary { name: format!("{}@{cluster_id}", backup.name), ..backup }
}

/// The backup's name and the cluster ID in the result of [`RestoreStep::Pin`].
pub fn pin(result: &Summary) -> (&str, Option<&str>) {
    let first = result.name.lines().next().unwrap_or_default();
    first.split_once('@').map_or((first, None), |(name, id)| (name, Some(id)))
}

/// Adds lines for the user to the result of a restore's step, or of [`Step::Snapshot`]. Lines that do not fit are cut.
pub fn with_notes(mut result: Summary, notes: impl IntoIterator<Item = String>) -> Summary {
    let mut text: String = notes.into_iter().map(|note| format!("\n{}", note.replace('\n', " "))).collect();
    if text.len() > LONGEST_NOTES {
        text.truncate(text.floor_char_boundary(LONGEST_NOTES));
        text.push_str("...");
    }
    result.name.push_str(&text);
    result
}

/// The lines that [`with_notes`] has added.
pub fn notes(result: &Summary) -> impl Iterator<Item = &str> {
    result.name.lines().skip(1)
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
    pub notes: Vec<String>,
}

impl Restore {
    /// A restore that is queued.
    pub fn new(task: OperationId, request: Option<String>, dry_run: bool) -> Self {
        Self { task, request, dry_run, step: None, backup: None, cluster_id: None, notes: Vec::new() }
    }
}

/// The restores that ended after they had begun to change data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incomplete {
    /// The name of the last such task, which is what a release names.
    pub task: OperationId,
    /// What each was to restore.
    pub works: Vec<Work>,
}

impl Incomplete {
    /// These restores, of which this task was the last.
    pub fn new(task: OperationId, works: Vec<Work>) -> Self {
        Self { task, works }
    }
}

/// The field `jobs.backupDetails` of the cluster state, which older coordinators preserve.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupDetails {
    /// The running or last restore.
    pub restore: Option<Restore>,
    /// While this is present, no backup is taken or deleted.
    pub incomplete: Option<Incomplete>,
    /// What backups lack, by their names.
    pub warnings: BTreeMap<String, Vec<String>>,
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
    pub(crate) const KEY: &str = "backupDetails";

    /// The recorded details. A part that a newer pilot wrote and this one cannot read is left out.
    pub fn of(jobs: &JobsRecord) -> Self {
        fn part<T: serde::de::DeserializeOwned + Default>(details: &serde_json::Value, name: &str) -> T {
            T::deserialize(&details[name]).unwrap_or_default()
        }
        let Some(details) = jobs.later.get(Self::KEY) else { return Self::default() };
        Self {
            restore: part(details, "restore"),
            incomplete: part(details, "incomplete"),
            warnings: part(details, "warnings"),
            restore_requests: part(details, "restoreRequests"),
            other_requests: part(details, "otherRequests"),
            archives_log: part(details, "archivesLog"),
            gap_backup: part(details, "gapBackup"),
        }
    }

    /// Records these details.
    pub fn store(&self, jobs: &mut JobsRecord) {
        if *self == Self::default() {
            jobs.later.remove(Self::KEY);
        } else {
            jobs.later.insert(Self::KEY.to_owned(), serde_json::json!(self));
        }
    }

    /// The restore, if it is this task.
    pub fn restore_of(&self, task: &OperationId) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.task == *task)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::Action;
    use crate::id::ClusterId;

    #[test]
    fn every_step_is_read_back_from_its_assignment() {
        let task = OperationId::new("restore-1");
        for step in RestoreStep::ALL {
            let assignment = Assignment {
                id: step.assignment_id(&task),
                cluster: ClusterId::new("c"),
                work: Work { action: Action::Replace, ..Work::default() },
                step: step.step(),
                started: 0,
                member: None,
                members: 1,
                paused: false,
            };
            assert_eq!(RestoreStep::of(&assignment), Some(step));
            assert_eq!(task_name(&assignment.id), "restore-1");
        }
        assert!(RestoreStep::ALL.is_sorted_by_key(|step| step.step()));
    }

    #[test]
    fn result_keeps_its_pin_beside_long_notes() {
        let backup = Summary { name: "b".into(), ..Summary::default() };
        let result = with_notes(pinned(backup, "id"), ["one\nline".to_owned(), "é".repeat(900)]);
        assert_eq!(pin(&result), ("b", Some("id")));
        assert_eq!(notes(&result).next(), Some("one line"));
        assert!(result.name.len() < 600);
    }

    #[test]
    fn incomplete_restore_survives_a_step_of_a_newer_pilot() {
        let mut jobs = JobsRecord::default();
        let task = OperationId::new("restore-1");
        let incomplete = Some(Incomplete::new(task.clone(), vec![Work::default()]));
        let details =
            BackupDetails { restore: Some(Restore::new(task, None, false)), incomplete, ..Default::default() };
        details.store(&mut jobs);
        assert_eq!(BackupDetails::of(&jobs), details);
        jobs.later.get_mut("backupDetails").expect("stored")["restore"]["step"] = "replay".into();
        assert_eq!(BackupDetails::of(&jobs), BackupDetails { restore: None, ..details });
    }
}
