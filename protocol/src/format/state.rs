//! The cluster state in its ConfigMap. A new field becomes an [entry](super::entries), which a rollback preserves.

use super::entries::{self, Reader, Transfer, Writer};
use super::held_backups::StoredRetention;
use crate::backup::BackupsRecord;
use crate::epoch::Epoch;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use crate::job::{CleanupRecord, JobsRecord};
use crate::load_history::LoadHistory;
use crate::maintenance::{HandledRequest, RepairHistory, RunRecord, UpgradeRecord};
use crate::record::entry::{Entry, Preserved};
use crate::record::import_claim::{ImportClaim, ImportStage};
use crate::record::{ClusterState, Condition, ExpansionTimer, MemberRecord, Missed, Operation, Retirement};
use crate::restore::BackupDetails;
use crate::standby::{Site, SiteRole};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

impl ClusterState {
    /// Its key in the ConfigMap's `data`.
    pub const KEY: &str = "record";

    /// Reads the value of that key. [`check`](crate::record::entry::check) tells whether all entries were readable.
    ///
    /// # Errors
    /// If the text is no cluster state.
    pub fn decode(text: &str) -> serde_json::Result<Self> {
        serde_json::from_str(text)
    }

    /// The value of that key.
    ///
    /// # Errors
    /// If an operation or a backup task would be read back as another one.
    pub fn encode(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self)
    }
}

fn transfer_state(state: &mut ClusterState, entries: &mut impl Transfer) {
    entries.entry(Entry::SPARES, &mut state.spares);
    entries.entry(Entry::REGROUP, &mut state.regroup);
    entries.entry(Entry::STALE, &mut state.stale);
    entries.entry(Entry::UPGRADE_PAUSE, &mut state.upgrade_pause);
    entries.entry(Entry("gatedMembers"), &mut state.gated_members);
    entries.entry(Entry("acceptedCopies"), &mut state.accepted_copies);
    entries.entry(Entry("replicationFactors"), &mut state.replication_factors);
    entries.entry(Entry("rackRestart"), &mut state.rack_restart);
    let holds_everything = ImportClaim::holding(u64::MAX, Some(ImportStage::CutOver));
    entries.lenient_entry(Entry("importClaim"), &mut state.import_claim, Some(holds_everything));
    entries.lenient_entry(Entry("scaleOutPostponed"), &mut state.scale_out_postponed, true);
    entries.lenient_entry(Entry("loadHistory"), &mut state.load_history, LoadHistory::default());
}

fn transfer_jobs(jobs: &mut JobsRecord, retention: &mut StoredRetention, entries: &mut impl Transfer) {
    entries.entry_or(Entry::BACKUP_DETAILS, &mut jobs.backup_details, readable_details);
    entries.entry_or(Entry::SITE, &mut jobs.site, |_| Site { role: SiteRole::Demoted, ..Site::default() });
    entries.entry(Entry::TOPOLOGY_LOCK, &mut jobs.topology_lock);
    entries.entry(Entry("jobs.backupDefaults"), &mut jobs.backup_defaults);
    entries.entry(Entry("jobs.protection"), &mut jobs.protection);
    entries.entry(Entry("jobs.retention"), retention);
    entries.entry(Entry("jobs.siteSetback"), &mut jobs.site_setback);
    entries.entry(Entry("jobs.handledRequests"), &mut jobs.handled);
    entries.entry(Entry("jobs.repairLeftOut"), &mut jobs.left_out);
    entries.entry(Entry("jobs.rebuild"), &mut jobs.rebuild);
    entries.entry(Entry("jobs.recoveryRepair"), &mut jobs.recovery);
    entries.entry(Entry("jobs.replicationChange"), &mut jobs.replication_change);
    entries.entry(Entry("jobs.datacenterRemoval"), &mut jobs.removal);
}

/// The parts that this pilot can read. The mark of an incomplete restore must survive a step of a newer pilot.
fn readable_details(stored: &Value) -> BackupDetails {
    fn part<T: DeserializeOwned + Default>(stored: &Value) -> T {
        T::deserialize(stored).unwrap_or_default()
    }
    BackupDetails {
        restore: part(&stored["restore"]),
        incomplete: part(&stored["incomplete"]),
        warnings: part(&stored["warnings"]),
        restore_requests: part(&stored["restoreRequests"]),
        other_requests: part(&stored["otherRequests"]),
        archives_log: part(&stored["archivesLog"]),
        gap_backup: part(&stored["gapBackup"]),
    }
}

#[derive(Serialize, Deserialize)]
struct StoredState {
    cluster: ClusterId,
    epoch: Epoch,
    roster: Vec<Voter>,
    roster_revision: u64,
    members: BTreeMap<PilotName, MemberRecord>,
    #[serde(default)]
    retired: BTreeMap<DatabaseIdentity, Retirement>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    given_up: BTreeMap<PilotName, DatabaseIdentity>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    missed: BTreeMap<DatabaseIdentity, Missed>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    only_on: BTreeMap<Uid, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    abandoned: BTreeMap<PilotName, Uid>,
    intent: Option<Operation>,
    next_operation: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    behind: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    defaults: BTreeSet<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    size_declared_on: Option<Uid>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    expansions: BTreeMap<PilotName, ExpansionTimer>,
    #[serde(default)]
    conditions: Vec<Condition>,
    #[serde(default, skip_serializing_if = "JobsRecord::is_empty")]
    jobs: JobsRecord,
    #[serde(flatten, with = "entries")]
    entries: Preserved,
}

impl Serialize for ClusterState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut state = self.clone();
        let mut entries = take(&mut state.preserved);
        let mut writer = Writer { entries: &mut entries, result: Ok(()) };
        transfer_state(&mut state, &mut writer);
        writer.result.map_err(ser::Error::custom)?;
        let stored = StoredState {
            cluster: state.cluster,
            epoch: state.epoch,
            roster: state.roster,
            roster_revision: state.roster_revision,
            members: state.members,
            retired: state.retired,
            given_up: state.given_up,
            missed: state.missed,
            only_on: state.only_on,
            abandoned: state.abandoned,
            intent: state.intent,
            next_operation: state.next_operation,
            behind: state.behind,
            defaults: state.defaults,
            size_declared_on: state.size_declared_on,
            expansions: state.expansions,
            conditions: state.conditions,
            jobs: state.jobs,
            entries,
        };
        stored.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ClusterState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut stored = StoredState::deserialize(deserializer)?;
        let mut state = Self {
            roster: stored.roster,
            roster_revision: stored.roster_revision,
            retired: stored.retired,
            given_up: stored.given_up,
            missed: stored.missed,
            only_on: stored.only_on,
            abandoned: stored.abandoned,
            intent: stored.intent,
            next_operation: stored.next_operation,
            behind: stored.behind,
            defaults: stored.defaults,
            size_declared_on: stored.size_declared_on,
            expansions: stored.expansions,
            conditions: stored.conditions,
            jobs: stored.jobs,
            ..Self::of_members(stored.cluster, stored.epoch, stored.members)
        };
        transfer_state(&mut state, &mut Reader(&mut stored.entries));
        Ok(Self { preserved: stored.entries, ..state })
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredJobs {
    #[serde(skip_serializing_if = "Option::is_none")]
    backups: Option<Box<BackupsRecord>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cleanup: Option<CleanupRecord>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cancelled_cleanup: Option<OperationId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    urgent_cleanup: Option<OperationId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    repair: Option<RunRecord>,
    #[serde(skip_serializing_if = "RepairHistory::is_empty")]
    repaired: RepairHistory,
    #[serde(skip_serializing_if = "Option::is_none")]
    sstables: Option<RunRecord>,
    #[serde(skip_serializing_if = "Option::is_none")]
    upgrade: Option<UpgradeRecord>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    requests: BTreeMap<String, HandledRequest>,
    #[serde(flatten, with = "entries")]
    entries: Preserved,
}

impl Serialize for JobsRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut jobs = self.clone();
        let mut retention = StoredRetention::split_from(&mut jobs);
        let mut entries = take(&mut jobs.preserved);
        let mut writer = Writer { entries: &mut entries, result: Ok(()) };
        transfer_jobs(&mut jobs, &mut retention, &mut writer);
        writer.result.map_err(ser::Error::custom)?;
        let stored = StoredJobs {
            backups: jobs.backups,
            cleanup: jobs.cleanup,
            cancelled_cleanup: jobs.cancelled_cleanup,
            urgent_cleanup: jobs.urgent_cleanup,
            repair: jobs.repair,
            repaired: jobs.repaired,
            sstables: jobs.sstables,
            upgrade: jobs.upgrade,
            requests: jobs.requests,
            entries,
        };
        stored.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for JobsRecord {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut stored = StoredJobs::deserialize(deserializer)?;
        let mut jobs = Self {
            backups: stored.backups,
            cleanup: stored.cleanup,
            cancelled_cleanup: stored.cancelled_cleanup,
            urgent_cleanup: stored.urgent_cleanup,
            repair: stored.repair,
            repaired: stored.repaired,
            sstables: stored.sstables,
            upgrade: stored.upgrade,
            requests: stored.requests,
            ..Self::default()
        };
        let mut retention = StoredRetention::default();
        transfer_jobs(&mut jobs, &mut retention, &mut Reader(&mut stored.entries));
        retention.join_into(&mut jobs);
        Ok(Self { preserved: stored.entries, ..jobs })
    }
}
