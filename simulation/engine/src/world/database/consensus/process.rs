//! The changes that a member's process makes to itself and to its volume.

use super::Configuration;
use crate::world::World;
use crate::world::database::{Data, Stage};
use protocol::id::{DatabaseIdentity, PilotName, Uid};

impl World {
    /// Changes the data on this volume, if it has any.
    pub(crate) fn with_data(&mut self, claim: &Uid, change: impl FnOnce(&mut Data)) {
        if let Some(data) = self.volumes.get_mut(claim).and_then(|v| v.data.as_mut()) {
            change(data);
        }
    }

    /// Moves the process in this pod to another stage.
    pub(crate) fn enters(&mut self, pod: &PilotName, stage: Stage) {
        if let Some(process) = self.databases.processes.get_mut(pod) {
            process.stage = stage;
            process.bootstrapped |= stage == Stage::Serving;
        }
    }

    /// Founds a cluster whose only member has its data on this volume.
    pub(crate) fn begin_cluster(&mut self, pod: &PilotName, claim: &Uid) -> DatabaseIdentity {
        self.judge_new_cluster(pod);
        let identity = self.consensus.mint(pod);
        let directory = self.consensus.begin(Configuration::default().with(&identity, pod, true));
        let data = Data::new(identity.clone(), Some(directory));
        if let Some(volume) = self.volumes.get_mut(claim) {
            volume.data = Some(data);
        }
        identity
    }
}
