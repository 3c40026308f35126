//! Jobs: long maintenance work that changes neither membership nor availability, and so runs beside operations.
//!
//! The coordinator assigns a job to one member at a time. That member's driver splits it into [`Piece`]s, and its pilot persists
//! each finished piece, so a restart repeats at most one. Assignments and progress travel by gossip: a piece is safe to repeat,
//! and safe to run for a coordinator that has been replaced.

pub mod replication;

use crate::backup::defaults::BackupDefaults;
use crate::backup::protection::Protection;
use crate::backup::retention::Retention;
use crate::backup::{BackupReport, BackupsRecord};
use crate::coverage::LeftOut;
use crate::datacenter::LockRecord;
use crate::handled::Handled;
use crate::id::{DatabaseIdentity, OperationId, PilotName};
use crate::job::replication::ReplicationChange;
use crate::maintenance::{
    HandledRequest, MaintenanceFacts, MaintenanceSummary, RepairHistory, RunRecord, UpgradeRecord,
};
use crate::rebuild::{REBUILD, RebuildRecord};
use crate::record::entry::Preserved;
use crate::recovery::{Recovery, is_recovery};
use crate::removal::Removal;
use crate::restore::BackupDetails;
use crate::standby::Site;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The kinds of job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum JobKind {
    /// Removes the data of token ranges that a member no longer owns.
    Cleanup,
    /// Makes the surviving replicas of a lost member's token ranges consistent before it is replaced.
    Repair,
    /// Makes all replicas of every token range consistent, on a schedule or on request.
    FullRepair,
    /// Rewrites SSTables that have an older format.
    UpgradeSstables,
    /// Streams each member's data from another datacenter. The job's name must start with
    /// [`REBUILD_PREFIX`](crate::rebuild::REBUILD_PREFIX), and no pilot lists it as supported.
    #[serde(rename = "unknown", skip_deserializing)]
    #[schemars(skip_serializing)]
    Rebuild,
    /// A kind that a newer pilot reports and this one does not know.
    #[serde(other)]
    Unknown,
}

impl fmt::Display for JobKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cleanup => "cleanup",
            Self::Repair | Self::FullRepair => "repair",
            Self::UpgradeSstables => "SSTable upgrade",
            Self::Rebuild => REBUILD,
            Self::Unknown => "unknown job",
        })
    }
}

/// One member's share of a job, as its driver needs to know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// Names this run. Progress made under another name does not count.
    pub id: OperationId,
    /// What to do.
    pub kind: JobKind,
    /// For a repair: the members whose data is lost.
    pub lost: Vec<DatabaseIdentity>,
    /// For a full repair: what it covers and how it is divided.
    pub repair: RepairOptions,
}

/// The parameters of a full repair.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RepairOptions {
    /// The tables that it is limited to. Read it with [`covers`](crate::maintenance::covers).
    pub scope: Option<String>,
    /// How much data one piece should cover at most.
    pub segment_mebibytes: u32,
    /// A piece that takes longer is stopped and divided.
    pub segment_timeout: Duration,
}

/// The unit of work whose completion is persisted: a table, a token range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    /// Pieces run in the order of their keys. The same work must get the same key every time it is planned.
    pub key: String,
    /// What the piece covers, for status output and logs.
    pub description: String,
    /// What the driver needs to run it. Nothing else reads these.
    pub arguments: Vec<String>,
}

/// How far a member has come, as kept in its state file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    /// The job.
    pub job: OperationId,
    /// Its kind.
    pub kind: JobKind,
    /// A digest of the ring that the pieces were planned for. With another ring the work starts over.
    pub ring: String,
    /// The key of the last finished piece.
    pub last: Option<String>,
    /// Finished pieces.
    pub done: u32,
    /// All pieces.
    pub total: u32,
}

/// What a pilot gossips about jobs. Empty for pilots that predate jobs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct JobsReport {
    /// The kinds of job that this pilot runs on its database.
    pub supported: Vec<JobKind>,
    /// This member's share of the last job it was assigned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own: Option<JobStatus>,
    /// The unfinished job, if this pilot is the coordinator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coordinated: Option<JobAssignment>,
    /// Its part in backups, if it has a destination.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<Box<BackupReport>>,
    /// What maintenance depends on, once the database serves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub facts: Option<MaintenanceFacts>,
    /// The pause and the state of repairs, if this pilot is the coordinator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<MaintenanceSummary>,
}

impl JobsReport {
    /// Whether there is nothing to report.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether this pilot runs jobs of this kind.
    pub fn supports(&self, kind: JobKind) -> bool {
        self.supported.contains(&kind)
    }

    /// This member's progress in the given job.
    pub fn status_of(&self, job: &OperationId) -> Option<&JobStatus> {
        self.own.as_ref().filter(|status| status.job == *job)
    }
}

/// One member's progress in a job.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobStatus {
    /// The job's name.
    pub job: OperationId,
    /// Its kind.
    pub kind: JobKind,
    /// Whether the member is working on it.
    pub state: JobState,
    /// Finished pieces (tables or token ranges).
    pub pieces_done: u32,
    /// All pieces; 0 until they have been planned.
    pub pieces_total: u32,
    /// The current piece.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub piece: Option<String>,
    /// Failed attempts since the last finished piece.
    #[serde(default)]
    pub failures: u32,
    /// Why the last attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Whether a member is working on its share of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum JobState {
    /// A piece is running.
    Running,
    /// All pieces are finished.
    Done,
    /// No piece is running: the job is paused, or waits to retry.
    #[serde(other)]
    Waiting,
}

/// An unfinished job, as the coordinator reports it.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobAssignment {
    /// The job's name.
    pub job: OperationId,
    /// Its kind.
    pub kind: JobKind,
    /// The member that works on it now; absent while the job is paused.
    pub member: Option<PilotName>,
    /// Members that have finished their share.
    pub members_done: u32,
    /// Members that have a share.
    pub members_total: u32,
    /// What the job is doing or waiting for.
    pub step: String,
    /// The `keyspace` or `keyspace.table` that it is limited to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
}

/// The `jobs` field of the cluster record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobsRecord {
    /// Backups and restores, once a destination is configured.
    pub backups: Option<Box<BackupsRecord>>,
    /// The last cleanup that was started. Without one, no member counts as cleaned.
    pub cleanup: Option<CleanupRecord>,
    /// A cleanup that a user has cancelled. It runs only if a decommission or replacement needs it.
    pub cancelled_cleanup: Option<OperationId>,
    /// A cleanup that does not wait for a maintenance window.
    pub urgent_cleanup: Option<OperationId>,
    /// The last full repair that was started.
    pub repair: Option<RunRecord>,
    /// When tables were last repaired.
    pub repaired: RepairHistory,
    /// The last SSTable upgrade that was started.
    pub sstables: Option<RunRecord>,
    /// The last major upgrade.
    pub upgrade: Option<UpgradeRecord>,
    /// The last request for each job, by the annotation's name.
    pub requests: BTreeMap<String, HandledRequest>,
    /// All handled requests, by the annotation's name.
    pub handled: BTreeMap<String, Handled>,
    /// The running and the incomplete restores, and the backups' warnings.
    pub backup_details: BackupDetails,
    /// The backups' default schedules.
    pub backup_defaults: BackupDefaults,
    /// Which backups stay beyond `keep` and `keepFor`.
    pub retention: Retention,
    /// Automatic backups, drills and old data.
    pub protection: Protection,
    /// The cluster's role as a site. An unreadable one is fenced, and has the oldest serial, so that members keep their own copies.
    pub site: Site,
    /// Why the last request for the site was refused, or the last promotion has failed.
    pub site_setback: Option<String>,
    /// This datacenter's part in the topology lock.
    pub topology_lock: LockRecord,
    /// What scheduled repairs have left out.
    pub left_out: LeftOut,
    /// The state of rebuilds.
    pub rebuild: RebuildRecord,
    /// The repair after an interrupted operation.
    pub recovery: Recovery,
    /// The change of a replication factor that is under way.
    pub replication_change: Option<ReplicationChange>,
    /// The removal of this datacenter, if one is requested or has finished.
    pub removal: Option<Removal>,
    /// What only a newer pilot understands, kept across a rollback.
    pub preserved: Preserved,
}

impl JobsRecord {
    /// Whether no job was ever recorded.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The last run of a full repair or an SSTable upgrade.
    pub fn run(&self, kind: JobKind) -> Option<&RunRecord> {
        match kind {
            JobKind::FullRepair => self.repair.as_ref(),
            JobKind::UpgradeSstables => self.sstables.as_ref(),
            JobKind::Cleanup | JobKind::Repair | JobKind::Rebuild | JobKind::Unknown => None,
        }
    }

    /// Replaces that run. Other kinds of job have none.
    pub fn set_run(&mut self, kind: JobKind, run: RunRecord) {
        match kind {
            JobKind::FullRepair => self.repair = Some(run),
            JobKind::UpgradeSstables => self.sstables = Some(run),
            JobKind::Cleanup | JobKind::Repair | JobKind::Rebuild | JobKind::Unknown => {}
        }
    }

    /// Why the last repair was started, if an interrupted operation was the cause.
    pub fn repair_reason(&self) -> Option<String> {
        self.repair.as_ref().filter(|run| is_recovery(&run.job))?;
        self.recovery.started.clone()
    }

    /// Whether a user has cancelled the last cleanup.
    pub fn cleanup_is_cancelled(&self) -> bool {
        self.cleanup.as_ref().is_some_and(|cleanup| self.cancelled_cleanup.as_ref() == Some(&cleanup.job))
    }
}

/// A cleanup, running or finished.
///
/// It lists the ring it was started for instead of being reset by joins. A coordinator of an earlier release keeps this field
/// but does not update it, and its joins must invalidate the cleanup all the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanupRecord {
    /// The job's name.
    pub job: OperationId,
    /// Every member at the start, and whether it has finished.
    pub members: BTreeMap<DatabaseIdentity, bool>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn report_with_a_newer_kind_and_state_is_still_readable() {
        let own =
            json!({ "job": "9-backup", "kind": "backup", "state": "uploading", "piecesDone": 1, "piecesTotal": 2 });
        let report: JobsReport =
            serde_json::from_value(json!({ "supported": ["cleanup", "backup"], "own": own })).expect("readable");
        assert_eq!(report.supported, [JobKind::Cleanup, JobKind::Unknown]);
        assert_eq!(report.own.map(|own| (own.kind, own.state)), Some((JobKind::Unknown, JobState::Waiting)));
    }

    #[test]
    fn record_keeps_jobs_of_newer_pilots() {
        let written = json!({ "backup": { "last": "nightly" } });
        let record: JobsRecord = serde_json::from_value(written.clone()).expect("readable");
        assert!(!record.is_empty());
        assert_eq!(serde_json::to_value(record).expect("JSON"), written);
    }
}
