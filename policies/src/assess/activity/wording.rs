//! What users read about an activity that holds up another.

use super::Activity;
use super::RestorePhase::{Approval, Awaited, Incomplete, Queued, Staging, Switching};

/// Why an activity does not start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Explanation {
    /// What is in the way, as a clause.
    pub reason: &'static str,
    /// What the user can do. A refusal always has one, and a wait has none if it ends by itself.
    pub remedy: Option<&'static str>,
}

impl Explanation {
    pub(super) fn or_request_again(self) -> Self {
        Self { remedy: self.remedy.or(Some("request it again when that has finished")), ..self }
    }
}

fn passing(reason: &'static str) -> Explanation {
    Explanation { reason, remedy: None }
}

fn lasting(reason: &'static str, remedy: &'static str) -> Explanation {
    Explanation { reason, remedy: Some(remedy) }
}

pub(super) fn explain(wanted: Activity, running: Activity) -> Explanation {
    let restores = matches!(wanted, Activity::Restore(_) | Activity::SideRestore);
    match running {
        Activity::Standby | Activity::Promotion if wanted == Activity::Backup => {
            lasting("a standby takes no backups, because its copy is not its live data", "back up its source")
        }
        Activity::Standby | Activity::Demotion | Activity::Promotion if restores => {
            lasting("the cluster is a standby or demoted", "restore into another cluster")
        }
        Activity::Standby => lasting("the cluster is a standby", "promote it, or run `pilot follow cancel` first"),
        Activity::Demotion => {
            lasting("the cluster is demoted", "if no other site takes its writes, run `pilot demote --undo` first")
        }
        Activity::Promotion => lasting("a promotion is under way", "wait for it, or run `pilot promote --abort`"),
        Activity::Import => {
            lasting("an import is under way", "finish it with `pilot promote`, or run `pilot follow cancel`")
        }
        Activity::CutOver => lasting("an import is cutting over", "wait for it, or run `pilot promote --abort`"),
        Activity::Restore(Awaited) => lasting("a restore is unfinished", "see `pilot backup wait`"),
        Activity::Restore(Incomplete) => {
            lasting("a restore is unfinished", "run the restore again, or accept the data with `pilot backup release`")
        }
        Activity::Restore(Queued | Staging | Approval) | Activity::SideRestore => {
            lasting("a restore is running", "wait for it, or run `pilot backup cancel`")
        }
        // A cancellation would leave the data half restored.
        Activity::Restore(Switching) => passing("a restore is running"),
        Activity::Pause if wanted == Activity::Switchover => {
            lasting("the cluster is paused", "run `pilot resume`, then request it again")
        }
        Activity::Pause => lasting("the cluster is paused", "run `pilot resume`"),
        Activity::RebuildAwaited => {
            lasting("this datacenter has no data yet", "run `pilot job start rebuild --from DATACENTER`")
        }
        Activity::UpgradePause => lasting("an upgrade waits for an approval", "run `pilot approve`"),
        Activity::Rebuild => passing("a rebuild is unfinished"),
        Activity::ReplicationChange => passing("a replication factor is changing"),
        Activity::Cleanup => passing("cleanup runs first"),
        Activity::Repair | Activity::Maintenance | Activity::OldDataRemoval => passing("maintenance is running"),
        Activity::Snapshot => passing("a backup is taking snapshots"),
        Activity::Schedule | Activity::Backup | Activity::Verification | Activity::Deletion | Activity::Drill => {
            passing("a backup task is running")
        }
        Activity::Formation
        | Activity::Join
        | Activity::Decommission
        | Activity::RingChange
        | Activity::ScaleOut
        | Activity::ScaleIn
        | Activity::Restart
        | Activity::HealingRestart
        | Activity::RackRestart
        | Activity::Replacement
        | Activity::Recovery
        | Activity::TopologyLock
        | Activity::MajorUpgrade
        | Activity::TlsChange => passing("an operation is running"),
        Activity::Switchover | Activity::Failover | Activity::Regroup => passing("the primary is changing"),
        Activity::Spare | Activity::Takeover => passing("a member has a spare"),
        Activity::PilotUpdate => passing("the pilots are being upgraded"),
        Activity::AdoptionUndo => passing("the adoption is being undone"),
        Activity::Rotation => passing("a certificate or password is being changed"),
        Activity::Cancellation => passing("a cancellation is running"),
    }
}
