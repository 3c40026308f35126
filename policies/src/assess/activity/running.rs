//! Derives the running activities from the cluster state.

use super::{Activity, Admission, Explanation, RestorePhase, admit};
use crate::assess::rebuild;
use crate::plan::Rule;
use crate::plan::condition::PAUSED;
use crate::world::ObservedState;
use protocol::backup::Step;
use protocol::id::OperationId;
use protocol::id::OperationPurpose;
use protocol::maintenance::RunState;
use protocol::rebuild::RebuildStage;
use protocol::record::{ClusterState, Operation, OperationKind};
use protocol::request::JOBS;
use protocol::standby::SiteRole;

/// The activities that run in a cluster. The first that is in the way is the one that users see.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use]
pub struct Running {
    activities: Vec<Activity>,
    operation: Option<OperationId>,
}

/// Why an activity does not start now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Conflict {
    /// What is in the way.
    pub running: Activity,
    /// False if the wanted activity only waits.
    pub is_refusal: bool,
    pub(crate) explanation: Explanation,
    message: String,
}

impl Running {
    /// All that the cluster state shows. Whether a cleanup or a switchover runs depends on more, so callers add those.
    pub fn of(record: &ClusterState) -> Self {
        let mut running = Self::beside_task(record);
        running.activities.extend(of_task(record));
        running
    }

    /// The activities themselves.
    pub fn activities(&self) -> &[Activity] {
        &self.activities
    }

    /// Whether a restore is awaited, under way or incomplete.
    pub(crate) fn has_restore(&self) -> bool {
        self.activities.iter().any(|activity| matches!(activity, Activity::Restore(_)))
    }

    /// As [`Self::of`], without the open backup task.
    fn beside_task(record: &ClusterState) -> Self {
        let jobs = &record.jobs;
        let mut activities = Vec::new();
        activities.extend(record.condition(PAUSED.name).map(|_| Activity::Pause));
        activities.extend(record.intent.as_ref().map(of_operation));
        activities.extend(record.import_claim.as_ref().and_then(|claim| claim.held).map(Activity::from));
        let awaits_restore = jobs.backups.as_ref().is_some_and(|backups| backups.awaits_restore);
        let mut runs = JOBS.iter().filter_map(|(_, kind)| jobs.run(*kind));
        let repairs = runs.any(|run| run.state == RunState::Active);
        let recorded = [
            (Activity::Restore(RestorePhase::Incomplete), jobs.backup_details.incomplete.is_some()),
            (Activity::Restore(RestorePhase::Awaited), awaits_restore),
            (Activity::Rebuild, rebuild::active(record).is_some()),
            (Activity::RebuildAwaited, jobs.rebuild.stage == Some(RebuildStage::Awaited)),
            (Activity::Repair, repairs),
            (Activity::ReplicationChange, jobs.replication_change.is_some()),
            (Activity::OldDataRemoval, jobs.protection.removal.is_some()),
            (Activity::Spare, !record.spares.0.is_empty()),
            (Activity::Regroup, record.regroup.open.is_some()),
            (Activity::UpgradePause, record.upgrade_pause.is_some()),
            (Activity::TopologyLock, jobs.topology_lock.claim.is_some()),
        ];
        activities.extend(recorded.into_iter().filter(|(_, runs)| *runs).map(|(activity, _)| activity));
        activities.extend(match jobs.site.role {
            SiteRole::Primary => None,
            SiteRole::Demoted => Some(Activity::Demotion),
            SiteRole::Standby => Some(Activity::Standby),
            SiteRole::Promoting => Some(Activity::Promotion),
        });
        Self { activities, operation: record.intent.as_ref().map(|intent| intent.operation.clone()) }
    }

    /// As [`Self::of`], with what the coordinator sees before it is recorded.
    pub(crate) fn observed(world: &ObservedState, record: &ClusterState) -> Self {
        Self::of(record).updated(world, record)
    }

    /// What the open backup task has to share the cluster with.
    pub(crate) fn observed_by_task(world: &ObservedState, record: &ClusterState) -> Self {
        Self::beside_task(record).updated(world, record)
    }

    fn updated(self, world: &ObservedState, record: &ClusterState) -> Self {
        let awaited = rebuild::is_awaited(world, record).then_some(Activity::RebuildAwaited);
        self.paused(world.is_paused()).without(&[Activity::RebuildAwaited]).with(awaited)
    }

    /// Takes the pause from the StatefulSet's annotation, which is ahead of the cluster state.
    pub fn paused(self, is_paused: bool) -> Self {
        let mut running = self.without(&[Activity::Pause]);
        if is_paused {
            running.activities.insert(0, Activity::Pause);
        }
        running
    }

    /// Adds an activity that the caller knows from elsewhere.
    pub fn with(mut self, activity: impl Into<Option<Activity>>) -> Self {
        self.activities.extend(activity.into());
        self
    }

    pub(crate) fn without(mut self, left_out: &[Activity]) -> Self {
        self.activities.retain(|activity| !left_out.contains(activity));
        self
    }

    pub(crate) fn only(mut self, kept: &[Activity]) -> Self {
        self.activities.retain(|activity| kept.contains(activity));
        self
    }

    /// Checks that `wanted` may start now.
    ///
    /// # Errors
    /// With what refuses it, or else with what it waits for.
    pub fn admit(&self, wanted: Activity) -> Result<(), Conflict> {
        self.refusal(wanted).or_else(|| self.delay(wanted)).map_or(Ok(()), Err)
    }

    /// Why a request for `wanted` is not accepted. One that is accepted may still have to wait.
    pub fn refusal(&self, wanted: Activity) -> Option<Conflict> {
        self.conflicts(wanted).find(|conflict| conflict.is_refusal)
    }

    /// What `wanted` waits for, once it has been accepted.
    pub(crate) fn wait_reason(&self, wanted: Activity) -> Option<String> {
        self.delay(wanted).map(|conflict| conflict.message)
    }

    /// The conflict behind [`Self::wait_reason`].
    pub(crate) fn delay(&self, wanted: Activity) -> Option<Conflict> {
        self.conflicts(wanted).find(|conflict| !conflict.is_refusal)
    }

    fn conflicts(&self, wanted: Activity) -> impl Iterator<Item = Conflict> {
        self.activities.iter().filter_map(move |&running| {
            let (explanation, is_refusal) = match admit(wanted, running) {
                Admission::Beside => return None,
                Admission::Waits(explanation) => (explanation, false),
                Admission::Refused(explanation) => (explanation, true),
            };
            Some(Conflict { running, is_refusal, explanation, message: self.message(running, explanation) })
        })
    }

    fn message(&self, running: Activity, explanation: Explanation) -> String {
        let reason = match &self.operation {
            Some(operation) if Activity::OPERATIONS.contains(&running) => format!("operation {operation} is running"),
            Some(_) | None => explanation.reason.to_owned(),
        };
        match explanation.remedy {
            Some(remedy) => format!("{reason}: {remedy}"),
            None => reason,
        }
    }
}

impl Conflict {
    /// The rule that a decision cites for it.
    pub(crate) fn rule(&self) -> Rule {
        if matches!(self.running, Activity::Restore(_)) {
            Rule::Restore
        } else if self.running == Activity::Snapshot {
            Rule::Backup
        } else {
            Rule::OneAtATime
        }
    }
}

fn of_operation(intent: &Operation) -> Activity {
    let recovers = intent.operation.purpose() == OperationPurpose::Recover;
    match intent.kind {
        OperationKind::Initialize { .. } if recovers => Activity::Recovery,
        OperationKind::Initialize { .. } => Activity::Formation,
        OperationKind::Join { .. } => Activity::Join,
        OperationKind::Decommission { .. } => Activity::Decommission,
        OperationKind::Restart { .. } => Activity::Restart,
        OperationKind::Replace { .. } => Activity::Replacement,
    }
}

fn of_task(record: &ClusterState) -> Vec<Activity> {
    let Some(task) = record.jobs.backups.as_ref().and_then(|backups| backups.task.as_ref()) else { return Vec::new() };
    let phase = RestorePhase::of(task.step);
    let activity = Activity::of_task(&task.work, phase);
    if activity == Activity::Promotion && record.jobs.site.role != SiteRole::Promoting {
        // The site is open before the task's last step, and what remains is the end of a restore.
        vec![Activity::Restore(phase)]
    } else if task.step == Step::Snapshot {
        vec![activity, Activity::Snapshot]
    } else {
        vec![activity]
    }
}
