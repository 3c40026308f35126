//! The model database's full repairs and storage modes, and the user who requests and approves them.

use super::jobs::PIECES;
use super::versions::holding;
use crate::world::World;
use crate::world::invariant::oracle::Rule;
use policies::assess::approval::APPROVE;
use policies::plan::condition::UPGRADE_UNFINISHED;
use protocol::id::{OperationId, PilotName, Uid};
use protocol::launcher::Program;
use protocol::maintenance::{MaintenanceFacts, StorageMode, Tables};
use std::collections::{BTreeMap, BTreeSet};

const MODE_VARIABLE: &str = "STORAGE_MODE";

#[derive(Debug, Clone, Default)]
pub(crate) struct Maintenance {
    approved: bool,
    /// The modes on each PVC: the one that its database last started in, and the pinned one.
    volumes: BTreeMap<Uid, MaintenanceFacts>,
    pub(super) finished: BTreeSet<(OperationId, PilotName, u32)>,
}

impl World {
    /// A user sets or removes a request annotation.
    pub fn request(&mut self, name: &str, value: Option<&str>) {
        self.tell(format!("a user requests {name}: {value:?}"));
        self.cluster.annotate_request(self.now, name, value);
    }

    /// A user scales the first StatefulSet, whether or not there is a cluster resource.
    pub fn scale_first_set(&mut self, replicas: u32) {
        self.cluster.scale(self.now, replicas);
    }

    /// A user approves the end of an upgrade. Returns whether one was waiting for that.
    pub fn approve_upgrade(&mut self) -> bool {
        let approval =
            self.cluster.record().and_then(|record| record.condition(UPGRADE_UNFINISHED.name)?.approval.clone());
        let Some(approval) = approval else { return false };
        self.cluster.annotate_claim(self.now, &approval.claim, APPROVE, approval.operation.as_str());
        self.maintenance.approved = true;
        true
    }

    /// Whether this pod's database has really run every piece of a job.
    pub fn has_run_all_pieces(&self, job: &OperationId, pod: &PilotName) -> bool {
        (0..PIECES).all(|piece| self.maintenance.finished.contains(&(job.clone(), pod.clone(), piece)))
    }

    /// The mode that this pod's database last started in.
    pub fn storage_mode(&self, pod: &PilotName) -> Option<StorageMode> {
        self.maintenance.volumes.get(&self.pods.get(pod)?.claim)?.storage_mode
    }

    pub(crate) fn maintenance_facts(&self, pod: &PilotName) -> Option<(MaintenanceFacts, Tables)> {
        let claim = &self.pods.get(pod).filter(|_| self.options.maintained)?.claim;
        let tables = BTreeMap::from([("shop.rows".to_owned(), 864_000)]);
        Some((self.maintenance.volumes.get(claim).copied().unwrap_or_default(), tables.into()))
    }

    fn modes_of(&mut self, pod: &PilotName) -> Option<&mut MaintenanceFacts> {
        let pod = self
            .pods
            .get(pod)
            .filter(|pod| self.options.maintained && self.options.versions && pod.template >= holding(1))?;
        Some(self.maintenance.volumes.entry(pod.claim.clone()).or_default())
    }

    /// The driver's part of a start.
    pub(crate) fn pin_storage_mode(&mut self, pod: &PilotName, mode: Option<StorageMode>, program: &mut Program) {
        let Some(modes) = self.modes_of(pod) else { return };
        modes.pinned_mode = modes.pinned_mode.max(mode);
        program.env.extend(modes.pinned_mode.map(|mode| (MODE_VARIABLE.to_owned(), mode.to_string())));
    }

    /// Checks that a mode needs the approval, never goes back, and is at most one step from that of any running member.
    pub(crate) fn start_in_storage_mode(&mut self, pod: &PilotName, program: &Program) {
        let mode =
            program.env.get(MODE_VARIABLE).and_then(|mode| StorageMode::parse(mode)).unwrap_or(StorageMode::Compatible);
        let Some(before) = self.modes_of(pod).map(|modes| modes.storage_mode.replace(mode)) else { return };
        let runs = |mode| self.databases.processes.keys().any(|other| self.storage_mode(other) == Some(mode));
        let problem = if mode > StorageMode::Compatible && !self.maintenance.approved {
            "without approval"
        } else if Some(mode) < before {
            "on data of a later mode"
        } else if runs(StorageMode::Compatible) && runs(StorageMode::Current) {
            "two steps from another member"
        } else {
            return;
        };
        self.oracle.broken(Rule::Version, format!("{pod} starts in storage mode {mode} {problem}"));
    }
}
