//! A model of a MongoDB replica set. Its driver runs the procedures of `steps::database::mongodb`, as the real one does.
//!
//! The oplog is the log of [`consensus`](super::consensus), and one entry counts as one second. As in MongoDB, a process finds its
//! member by the host alone. An empty one therefore takes that member's vote, and gives it to any candidate.

mod calls;
mod elections;
mod errands;
mod judge;
mod maintenance;
mod model;
mod oplog;
mod probe;
mod process;

pub(super) use model::MODEL;

use super::consensus::{Configuration, Directory};
use crate::world::World;
use policies::database::mongodb::MOST_VOTERS;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::collections::BTreeMap;

/// What the replica set and its drivers remember besides the oplog.
#[derive(Debug, Clone, Default)]
pub(crate) struct State {
    /// The `_id` that a driver has chosen for a volume that has no data yet.
    notes: BTreeMap<Uid, DatabaseIdentity>,
    /// When the driver in each pod last saw a primary with a majority.
    saw_quorum: BTreeMap<PilotName, u64>,
    /// Since when the set has had no primary.
    leaderless_since: Option<u64>,
    /// The release that is the feature compatibility version.
    compatibility: u32,
    oplog: oplog::Oplog,
}

impl World {
    /// Sets up a replica set with these members. The last seven vote, so that a scale-in frees a vote.
    fn prepare_replica_set(&mut self, members: &[(PilotName, DatabaseIdentity)]) -> Directory {
        let spares = members.len().saturating_sub(MOST_VOTERS);
        let mut configuration = Configuration::default();
        for (index, (pod, identity)) in members.iter().enumerate() {
            configuration = configuration.with(identity, pod, index >= spares);
        }
        self.consensus.begin(configuration.map(|_, member| member.full = true))
    }
}
