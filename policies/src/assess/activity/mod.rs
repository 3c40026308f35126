//! The procedures that take several steps, and which of them may run at the same time.
//!
//! The coordinator, the primary's pilot and the CLI ask [`Running`] before they start one. It derives the running activities
//! from the cluster state, and looks each up with [`admit`].

mod running;
mod table;
mod wording;

pub use running::{Conflict, Running};
pub use table::{Admission, admit};
pub use wording::Explanation;

use protocol::backup::{BackupTask, Step};
use protocol::record::import_claim::ImportStage;

/// A procedure, or a part of one that has rules of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    /// The start of the first member, also from the data of a restore.
    Formation,
    /// A member's join.
    Join,
    /// A member's decommission.
    Decommission,
    /// A join or decommission in a database whose members each back up their own share. It asks as both.
    RingChange,
    /// A rule's request for more members. The joins follow.
    ScaleOut,
    /// A rule's request for fewer members. The decommissions follow.
    ScaleIn,
    /// A rollout's restart of a member that may be serving.
    Restart,
    /// A rollout's restart of a member that is down. Once it is open, it is a [`Self::Restart`].
    HealingRestart,
    /// A rollout's restart of a whole rack. Where it would wait, one member restarts instead. Once it is open, it is a [`Self::Restart`].
    RackRestart,
    /// The replacement of a member whose data is lost.
    Replacement,
    /// The recovery of a lost majority. It takes the place of the open operation.
    Recovery,
    /// This datacenter's claim on the ring. It is the first step of a change of members.
    TopologyLock,
    /// The wait for an approval before an upgrade's last step.
    UpgradePause,
    /// PostgreSQL's `pg_upgrade`. The cluster state shows the restart that it follows.
    MajorUpgrade,
    /// A step towards TLS. The cluster state shows its restarts.
    TlsChange,
    /// A new image for a pilot that runs.
    PilotUpdate,
    /// A requested change of the primary.
    Switchover,
    /// A call that members report as due, such as a defragmentation. It is not recorded.
    Maintenance,
    /// A spare for a member that stays down.
    Spare,
    /// A spare that takes over a member's tokens.
    Takeover,
    /// The cleanup after a join.
    Cleanup,
    /// A full repair or an SSTable upgrade.
    Repair,
    /// A step towards a declared replication factor, until its repair has finished.
    ReplicationChange,
    /// A datacenter's rebuild.
    Rebuild,
    /// The time before a new datacenter's first rebuild.
    RebuildAwaited,
    /// The removal of data that was moved aside.
    OldDataRemoval,
    /// The queueing of the backup tasks that no user has requested.
    Schedule,
    /// A backup.
    Backup,
    /// The step of a backup in which the members take their snapshots.
    Snapshot,
    /// A backup's verification.
    Verification,
    /// A backup's deletion.
    Deletion,
    /// A restore drill.
    Drill,
    /// A restore in this phase.
    Restore(RestorePhase),
    /// A dry run, or a restore that only adds a part. Once it is queued, it is a [`Self::Restore`].
    SideRestore,
    /// Following another site.
    Standby,
    /// The fence of a site that keeps its data.
    Demotion,
    /// A standby's promotion.
    Promotion,
    /// An import that has a copy, while its source serves.
    Import,
    /// The end of an import, while its source is fenced. It includes an offline copy.
    CutOver,
    /// `pilot adopt --undo`. The adoption itself precedes the pilots, so nothing can run beside it.
    AdoptionUndo,
    /// The database's election, or that of PostgreSQL's pilots. It is not recorded.
    Failover,
    /// The start of a replication group after an outage.
    Regroup,
    /// A new CA, certificate or password. It is not recorded.
    Rotation,
    /// Cancelling an import, a promotion or following, and lifting a fence of ours.
    Cancellation,
    /// `pilot pause`.
    Pause,
}

/// How far a restore is. As a wanted activity, it is the phase that the restore is about to enter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RestorePhase {
    /// A new cluster has `restoreFrom`, which has not succeeded yet.
    Awaited,
    /// It has been accepted.
    Queued,
    /// It checks and downloads the backup.
    Staging,
    /// It waits for an approval.
    Approval,
    /// It changes the live data.
    Switching,
    /// It has failed after it changed data.
    Incomplete,
}

impl Activity {
    /// Every activity, in the order of the manual.
    pub const ALL: &[Self] = &[
        Self::Formation,
        Self::Join,
        Self::Decommission,
        Self::RingChange,
        Self::ScaleOut,
        Self::ScaleIn,
        Self::Restart,
        Self::HealingRestart,
        Self::RackRestart,
        Self::Replacement,
        Self::Recovery,
        Self::TopologyLock,
        Self::UpgradePause,
        Self::MajorUpgrade,
        Self::TlsChange,
        Self::PilotUpdate,
        Self::Switchover,
        Self::Maintenance,
        Self::Spare,
        Self::Takeover,
        Self::Cleanup,
        Self::Repair,
        Self::ReplicationChange,
        Self::Rebuild,
        Self::RebuildAwaited,
        Self::OldDataRemoval,
        Self::Schedule,
        Self::Backup,
        Self::Snapshot,
        Self::Verification,
        Self::Deletion,
        Self::Drill,
        Self::Restore(RestorePhase::Awaited),
        Self::Restore(RestorePhase::Queued),
        Self::Restore(RestorePhase::Staging),
        Self::Restore(RestorePhase::Approval),
        Self::Restore(RestorePhase::Switching),
        Self::Restore(RestorePhase::Incomplete),
        Self::SideRestore,
        Self::Standby,
        Self::Demotion,
        Self::Promotion,
        Self::Import,
        Self::CutOver,
        Self::AdoptionUndo,
        Self::Failover,
        Self::Regroup,
        Self::Rotation,
        Self::Cancellation,
        Self::Pause,
    ];

    /// What the open operation can be.
    pub const OPERATIONS: &[Self] =
        &[Self::Formation, Self::Join, Self::Decommission, Self::Restart, Self::Replacement, Self::Recovery];

    /// The states of a datacenter that lacks data.
    pub(crate) const REBUILDS: &[Self] = &[Self::Rebuild, Self::RebuildAwaited];

    /// What a backup task asks as. `phase` is the one that it would enter if it is a restore.
    pub fn wanted_by(work: &BackupTask, is_dry_run: bool, phase: RestorePhase) -> Self {
        let adds_a_part = matches!(work, BackupTask::Restore { replaces: false, .. }) && !work.is_whole();
        if is_dry_run || adds_a_part { Self::SideRestore } else { Self::of_task(work, phase) }
    }

    fn of_task(work: &BackupTask, phase: RestorePhase) -> Self {
        match work {
            BackupTask::Create { .. } => Self::Backup,
            BackupTask::Verify { .. } => Self::Verification,
            BackupTask::Delete { .. } | BackupTask::Thin { .. } => Self::Deletion,
            BackupTask::Drill { .. } => Self::Drill,
            BackupTask::Promote { .. } => Self::Promotion,
            // A newer pilot's task may change data, so it counts as the kind that excludes the most.
            BackupTask::Restore { .. } | BackupTask::Keep { .. } | BackupTask::Unknown(_) => Self::Restore(phase),
        }
    }

    /// Whether this may start beside `running`, for a caller that has found that activity itself.
    pub(crate) fn runs_beside(self, running: Self) -> bool {
        admit(self, running) == Admission::Beside
    }
}

impl From<ImportStage> for Activity {
    fn from(stage: ImportStage) -> Self {
        match stage {
            ImportStage::Import => Self::Import,
            ImportStage::CutOver => Self::CutOver,
        }
    }
}

impl RestorePhase {
    fn of(step: Step) -> Self {
        match step {
            Step::Queued => Self::Queued,
            Step::Snapshot
            | Step::Upload
            | Step::Commit
            | Step::Check
            | Step::Verify
            | Step::Delete
            | Step::Download => Self::Staging,
            Step::Approval => Self::Approval,
            Step::Prepare | Step::Load | Step::Repair | Step::Confirm | Step::Unknown => Self::Switching,
        }
    }
}
