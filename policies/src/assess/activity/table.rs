//! Which activity may start beside which. No match here has a wildcard, so a new activity must answer for every other.

use super::Activity::{
    self, AdoptionUndo, Backup, Cancellation, Cleanup, CutOver, Decommission, Deletion, Demotion, Drill, Failover,
    Formation, HealingRestart, Import, Join, Maintenance, MajorUpgrade, OldDataRemoval, Pause, PilotUpdate, Promotion,
    RackRestart, Rebuild, RebuildAwaited, Recovery, Regroup, Repair, Replacement, ReplicationChange, Restart, Restore,
    RingChange, Rotation, ScaleIn, ScaleOut, Schedule, SideRestore, Snapshot, Spare, Standby, Switchover, Takeover,
    TlsChange, TopologyLock, UpgradePause, Verification,
};
use super::RestorePhase::{Approval, Awaited, Incomplete, Queued, Staging, Switching};
use super::wording::{Explanation, explain};

/// What becomes of a wanted activity while another runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// It may start, if its own preconditions hold.
    Beside,
    /// It starts by itself once the other has ended.
    Waits(Explanation),
    /// It does not start, and must be requested again.
    Refused(Explanation),
}

enum Cell {
    Beside,
    Waits,
    Refused,
}

/// Whether `wanted` may start while `running` runs.
pub fn admit(wanted: Activity, running: Activity) -> Admission {
    let cell = match wanted {
        Failover | Regroup | Rotation | Cancellation | Pause => Cell::Beside,
        // A cluster finds itself in these states without asking.
        RebuildAwaited | Restore(Awaited | Incomplete) => Cell::Beside,
        Formation | Recovery | UpgradePause | Spare | Snapshot | Restore(Approval) => unless_paused(running),
        Join | HealingRestart | TopologyLock | Maintenance | Cleanup => between_operations(running),
        Replacement => replacement(running),
        Decommission => decommission(running),
        RingChange => ring_change(running),
        ScaleOut => scale_out(running),
        ScaleIn => scale_in(running),
        Restart | MajorUpgrade | TlsChange => rollout(running),
        RackRestart => rack_restart(running),
        PilotUpdate => pilot_update(running),
        Switchover => switchover(running),
        Takeover => takeover(running),
        Repair => repair(running),
        ReplicationChange => replication_change(running),
        Rebuild => rebuild(running),
        OldDataRemoval => old_data_removal(running),
        Schedule => schedule(running),
        Backup => backup(running),
        Verification | Drill => backup_check(running),
        Deletion => deletion(running),
        Restore(Queued) => restore(running),
        SideRestore => side_restore(running),
        Restore(Staging) => restore_staging(running),
        Restore(Switching) => restore_switch(running),
        Standby | Demotion => fence(running),
        Promotion => promotion(running),
        Import => import(running),
        CutOver => cut_over(running),
        AdoptionUndo => adoption_undo(running),
    };
    match cell {
        Cell::Beside => Admission::Beside,
        Cell::Waits => Admission::Waits(explain(wanted, running)),
        Cell::Refused => Admission::Refused(explain(wanted, running).or_request_again()),
    }
}

fn unless_paused(running: Activity) -> Cell {
    match running {
        Pause => Cell::Waits,
        Formation | Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement
        | Recovery | TopologyLock | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover
        | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited | OldDataRemoval | Schedule
        | Backup | Snapshot | Verification | Deletion | Drill | Restore(_) | SideRestore | Standby | Demotion
        | Promotion | Import | CutOver | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut
        | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

fn between_operations(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Restore(_)
        | SideRestore | Standby | Demotion | Promotion | Import | CutOver | AdoptionUndo | Failover | Regroup
        | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

fn replacement(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Cleanup | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Restore(_)
        | SideRestore | Standby | Demotion | Promotion | Import | CutOver | AdoptionUndo | Failover | Regroup
        | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// It may move the primary, and a member must not hand over data that is stale or incomplete.
fn decommission(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Cleanup | Rebuild | RebuildAwaited
        | CutOver | ReplicationChange | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Repair | OldDataRemoval | Schedule | Backup
        | Snapshot | Verification | Deletion | Drill | Restore(_) | SideRestore | Standby | Demotion | Promotion
        | Import | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn => Cell::Beside,
    }
}

/// Snapshots and staged data are divided by the present token ranges.
fn ring_change(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Snapshot | Restore(Staging)
        | Restore(Approval) | Restore(Switching) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Verification | Deletion | Drill | Restore(Awaited) | Restore(Queued)
        | Restore(Incomplete) | SideRestore | Standby | Demotion | Promotion | Import | CutOver | AdoptionUndo
        | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// The load of a restore or an import says nothing about the clients. A backup may take hours, and no join disturbs it.
fn scale_out(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Restore(_) | SideRestore | Promotion
        | Import | CutOver | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Standby | Demotion
        | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => {
            Cell::Beside
        }
    }
}

/// It is never urgent, and could remove the member that runs a backup task.
fn scale_in(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Backup | Snapshot | Verification
        | Deletion | Drill | Restore(_) | SideRestore | Promotion | Import | CutOver | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Standby | Demotion | AdoptionUndo | Failover | Regroup | Rotation
        | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// A restart would make an offline copy start over while its source is fenced. An online import resumes.
fn rollout(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | CutOver | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Restore(_)
        | SideRestore | Standby | Demotion | Promotion | Import | AdoptionUndo | Failover | Regroup | Rotation
        | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// It counts on every replica outside the rack being complete.
fn rack_restart(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Spare | Takeover | Rebuild
        | RebuildAwaited | ReplicationChange | Snapshot | Restore(Switching) | Restore(Incomplete) | CutOver
        | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Cleanup | Repair | OldDataRemoval | Schedule | Backup
        | Verification | Deletion | Drill | Restore(Awaited) | Restore(Queued) | Restore(Staging)
        | Restore(Approval) | SideRestore | Standby | Demotion | Promotion | Import | AdoptionUndo | Failover
        | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn => Cell::Beside,
    }
}

/// The primary's pilot makes the calls of a cut-over.
fn pilot_update(running: Activity) -> Cell {
    match running {
        CutOver | Pause => Cell::Waits,
        Formation | Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement
        | Recovery | TopologyLock | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover
        | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited | OldDataRemoval | Schedule
        | Backup | Snapshot | Verification | Deletion | Drill | Restore(_) | SideRestore | Standby | Demotion
        | Promotion | Import | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn
        | ReplicationChange => Cell::Beside,
    }
}

/// It is refused, because a late one would surprise the clients.
fn switchover(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | CutOver | Pause => Cell::Refused,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Restore(_)
        | SideRestore | Standby | Demotion | Promotion | Import | AdoptionUndo | Failover | Regroup | Rotation
        | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// It would end a restore half done.
fn takeover(running: Activity) -> Cell {
    match running {
        Restore(Switching) | Pause => Cell::Waits,
        Formation | Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement
        | Recovery | TopologyLock | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover
        | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited | OldDataRemoval | Schedule
        | Backup | Snapshot | Verification | Deletion | Drill | Restore(Awaited) | Restore(Queued)
        | Restore(Staging) | Restore(Approval) | Restore(Incomplete) | SideRestore | Standby | Demotion | Promotion
        | Import | CutOver | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn
        | ReplicationChange => Cell::Beside,
    }
}

/// An approval may take days, which repairs cannot spare. A rebuild streams missing data far faster.
fn repair(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Cleanup | Rebuild | RebuildAwaited
        | Restore(Staging) | Restore(Switching) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Repair | OldDataRemoval | Schedule | Backup
        | Snapshot | Verification | Deletion | Drill | Restore(Awaited) | Restore(Queued) | Restore(Approval)
        | Restore(Incomplete) | SideRestore | Standby | Demotion | Promotion | Import | CutOver | AdoptionUndo
        | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// Its repair must be able to follow at once. Backups, drills and restores divide their work by the present replicas.
fn replication_change(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Cleanup | Repair | Rebuild
        | RebuildAwaited | Backup | Drill | Restore(_) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | ReplicationChange | OldDataRemoval | Schedule
        | Snapshot | Verification | Deletion | SideRestore | Standby | Demotion | Promotion | Import | CutOver
        | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn => Cell::Beside,
    }
}

/// A restore creates and drops tables. One that is still queued waits for the rebuild.
fn rebuild(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Cleanup | Restore(Staging)
        | Restore(Approval) | Restore(Switching) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Restore(Awaited)
        | Restore(Queued) | Restore(Incomplete) | SideRestore | Standby | Demotion | Promotion | Import | CutOver
        | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => {
            Cell::Beside
        }
    }
}

/// The old data may be needed until the live data is complete.
fn old_data_removal(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Rebuild | RebuildAwaited | Restore(_)
        | Promotion | ReplicationChange | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | OldDataRemoval | Schedule
        | Backup | Snapshot | Verification | Deletion | Drill | SideRestore | Standby | Demotion | Import | CutOver
        | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn => Cell::Beside,
    }
}

/// A backup of partial or outdated data would become `latest`, and retention would then delete the good ones.
fn schedule(running: Activity) -> Cell {
    match running {
        Rebuild | RebuildAwaited | Backup | Verification | Deletion | Drill | Restore(_) | Standby | Promotion
        | Pause => Cell::Waits,
        Formation | Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement
        | Recovery | TopologyLock | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover
        | Maintenance | Spare | Takeover | Cleanup | Repair | OldDataRemoval | Schedule | Snapshot | SideRestore
        | Demotion | Import | CutOver | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut
        | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

fn backup(running: Activity) -> Cell {
    match running {
        Restore(Awaited) | Restore(Incomplete) | Standby | Promotion => Cell::Refused,
        Formation | Join | Decommission | Restart | Replacement | Recovery | Rebuild | RebuildAwaited | Backup
        | Verification | Deletion | Drill | Restore(Queued) | Restore(Staging) | Restore(Approval)
        | Restore(Switching) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | OldDataRemoval | Schedule
        | Snapshot | SideRestore | Demotion | Import | CutOver | AdoptionUndo | Failover | Regroup | Rotation
        | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

fn backup_check(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Backup | Verification | Deletion
        | Drill | Restore(Queued) | Restore(Staging) | Restore(Approval) | Restore(Switching) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Snapshot | Restore(Awaited) | Restore(Incomplete) | SideRestore | Standby
        | Demotion | Promotion | Import | CutOver | AdoptionUndo | Failover | Regroup | Rotation | Cancellation
        | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// An unfinished restore may need the backup again.
fn deletion(running: Activity) -> Cell {
    match running {
        Restore(Awaited) | Restore(Incomplete) => Cell::Refused,
        Formation | Join | Decommission | Restart | Replacement | Recovery | Backup | Verification | Deletion
        | Drill | Restore(Queued) | Restore(Staging) | Restore(Approval) | Restore(Switching) | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Snapshot | SideRestore | Standby | Demotion | Promotion | Import | CutOver
        | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => {
            Cell::Beside
        }
    }
}

/// It would replace an import's copy, and leave the source with a fence or a log that nothing reads.
fn restore(running: Activity) -> Cell {
    match running {
        Standby | Demotion | Promotion | Import | CutOver => Cell::Refused,
        Backup | Verification | Deletion | Drill | Restore(Queued) | Restore(Staging) | Restore(Approval)
        | Restore(Switching) | Pause => Cell::Waits,
        Formation | Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement
        | Recovery | TopologyLock | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover
        | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited | OldDataRemoval | Schedule
        | Snapshot | Restore(Awaited) | Restore(Incomplete) | SideRestore | AdoptionUndo | Failover | Regroup
        | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// It replaces nothing, so an import may go on for days beside it.
fn side_restore(running: Activity) -> Cell {
    match running {
        Standby | Demotion | Promotion => Cell::Refused,
        Formation | Join | Decommission | Restart | Replacement | Recovery | Rebuild | RebuildAwaited | Backup
        | Verification | Deletion | Drill | Restore(Queued) | Restore(Staging) | Restore(Approval)
        | Restore(Switching) | CutOver | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | OldDataRemoval | Schedule
        | Snapshot | Restore(Awaited) | Restore(Incomplete) | SideRestore | Import | AdoptionUndo | Failover
        | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// Only an import that had begun before its claim was recorded can appear after the restore was queued.
fn restore_staging(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Rebuild | RebuildAwaited | Import
        | CutOver | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | OldDataRemoval | Schedule
        | Backup | Snapshot | Verification | Deletion | Drill | Restore(_) | SideRestore | Standby | Demotion
        | Promotion | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn
        | ReplicationChange => Cell::Beside,
    }
}

fn restore_switch(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Import | CutOver | Pause => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | Restore(_)
        | SideRestore | Standby | Demotion | Promotion | AdoptionUndo | Failover | Regroup | Rotation
        | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// A fenced server takes neither the writes of a restore nor those of an import.
fn fence(running: Activity) -> Cell {
    match running {
        Restore(Awaited) | Restore(Queued) | Restore(Staging) | Restore(Approval) | Restore(Switching) | Promotion
        | Import | CutOver => Cell::Refused,
        Formation | Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement
        | Recovery | TopologyLock | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover
        | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited | OldDataRemoval | Schedule
        | Backup | Snapshot | Verification | Deletion | Drill | Restore(Incomplete) | SideRestore | Standby
        | Demotion | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn
        | ReplicationChange | Pause => Cell::Beside,
    }
}

fn promotion(running: Activity) -> Cell {
    match running {
        Restore(Awaited) | Restore(Queued) | Restore(Staging) | Restore(Approval) | Restore(Switching) | Pause => {
            Cell::Refused
        }
        Formation | Join | Decommission | Restart | Replacement | Recovery | Backup | Verification | Deletion
        | Drill => Cell::Waits,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Snapshot | Restore(Incomplete) | SideRestore | Standby | Demotion | Promotion
        | Import | CutOver | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn
        | ReplicationChange => Cell::Beside,
    }
}

/// It needs a writable cluster whose data is there to stay.
fn import(running: Activity) -> Cell {
    match running {
        Formation | Recovery | Restore(_) | Standby | Demotion | Promotion | Pause => Cell::Waits,
        Join | Decommission | RingChange | Restart | HealingRestart | RackRestart | Replacement | TopologyLock
        | UpgradePause | MajorUpgrade | TlsChange | PilotUpdate | Switchover | Maintenance | Spare | Takeover
        | Cleanup | Repair | Rebuild | RebuildAwaited | OldDataRemoval | Schedule | Backup | Snapshot
        | Verification | Deletion | Drill | SideRestore | Import | CutOver | AdoptionUndo | Failover | Regroup
        | Rotation | Cancellation | ScaleOut | ScaleIn | ReplicationChange => Cell::Beside,
    }
}

/// It never waits, because it would then stop the source's writes long after the approval.
fn cut_over(running: Activity) -> Cell {
    match running {
        Formation | Decommission | Restart | Recovery | Switchover | Restore(_) | Standby | Demotion | Promotion
        | Pause => Cell::Refused,
        Join | RingChange | HealingRestart | RackRestart | Replacement | TopologyLock | UpgradePause | MajorUpgrade
        | TlsChange | PilotUpdate | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | SideRestore | Import
        | CutOver | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn
        | ReplicationChange => Cell::Beside,
    }
}

/// It deletes staged data and the fence, and leaves no pilot to clean up an import's source.
fn adoption_undo(running: Activity) -> Cell {
    match running {
        Formation | Join | Decommission | Restart | Replacement | Recovery | Restore(_) | Standby | Demotion
        | Promotion | Import | CutOver | ReplicationChange => Cell::Refused,
        RingChange | HealingRestart | RackRestart | TopologyLock | UpgradePause | MajorUpgrade | TlsChange
        | PilotUpdate | Switchover | Maintenance | Spare | Takeover | Cleanup | Repair | Rebuild | RebuildAwaited
        | OldDataRemoval | Schedule | Backup | Snapshot | Verification | Deletion | Drill | SideRestore
        | AdoptionUndo | Failover | Regroup | Rotation | Cancellation | ScaleOut | ScaleIn | Pause => Cell::Beside,
    }
}
