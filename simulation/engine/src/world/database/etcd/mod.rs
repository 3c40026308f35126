//! A model of etcd: members that agree on one log ([`consensus`](super::consensus)), of which at most one is a learner, and
//! directories that carry a member's id. Its driver runs the procedures of `steps::database::etcd`, as the real one does.

mod calls;
mod errands;
mod judge;
mod leader;
mod maintenance;
mod model;
mod probe;
mod process;
mod runs;

use calls::Call;
pub(super) use model::MODEL;
pub use runs::OF_ETCD;

use super::consensus::{Configuration, Directory};
use crate::world::World;
use protocol::id::{DatabaseIdentity, PilotName};
use std::collections::{BTreeMap, BTreeSet};

/// The truth of it that no log tells, whoever knows it.
#[derive(Debug, Clone, Default)]
pub(crate) struct State {
    /// Members that have been started: they have published their name.
    started: BTreeSet<DatabaseIdentity>,
    /// Who was removed, and when.
    removed: BTreeMap<DatabaseIdentity, u64>,
    files: maintenance::Files,
}

impl World {
    /// These have been its members.
    pub(crate) fn etcd_of_long_ago(
        &mut self,
        members: impl Iterator<Item = (PilotName, DatabaseIdentity)>,
    ) -> Directory {
        let configuration =
            members.fold(Configuration::default(), |all, (pod, identity)| all.with(&identity, &pod, true));
        self.states.etcd.started = configuration.voters().cloned().collect();
        self.consensus.begin(configuration)
    }
}
