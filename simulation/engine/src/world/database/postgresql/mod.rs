//! A model of PostgreSQL with quorum commit. Each pilot runs the real `Voter`, and each supervisor the real `Gate`.
//!
//! The servers only do what the gate's actions promise. The voter list and each volume's position are mirrored into
//! [`consensus`](super::consensus), for its recovery and its invariants.

mod actions;
mod calls;
mod hazards;
mod judge;
mod model;
mod pilot;
mod process;
mod server;
mod supervisor;
mod wal;

pub(super) use model::MODEL;

use crate::world::World;
use crate::world::chance::Chance;
use election::{VoterId, gate};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::collections::BTreeMap;
use steps::database::postgresql::Lineage;
use wal::Wal;

/// The volumes, the processes on them, and what was acknowledged.
#[derive(Debug, Clone, Default)]
pub(crate) struct State {
    /// Also those that are lost or were moved aside, because a voter list may still name them.
    disks: BTreeMap<VoterId, Disk>,
    supervisors: BTreeMap<PilotName, supervisor::Supervisor>,
    pilots: BTreeMap<PilotName, pilot::Pilot>,
    calls: Vec<calls::Call>,
    /// The data that is staged for a recovery, by volume.
    copies: BTreeMap<Uid, Wal>,
    ledger: judge::Ledger,
    hazards: hazards::Hazards,
}

/// A data directory, and the state files beside it.
#[derive(Debug, Clone)]
struct Disk {
    /// The simulator's name for this voter.
    identity: DatabaseIdentity,
    pod: PilotName,
    lineage: Option<Lineage>,
    pilot: election::pilot::Memory,
    gate: gate::Memory,
    /// `None` while the directory is empty or partly rewound.
    wal: Option<Wal>,
    /// Whether it was rewound, and has not streamed since.
    is_rewound: bool,
    has_left: bool,
}

impl Disk {
    fn joiner(id: VoterId, identity: DatabaseIdentity, pod: PilotName) -> Self {
        Self {
            identity,
            pod,
            lineage: None,
            pilot: election::pilot::Memory::joiner(id),
            gate: gate::Memory::joiner(),
            wal: None,
            is_rewound: false,
            has_left: false,
        }
    }

    /// Its WAL, if a server could be sealed on it.
    fn consistent_wal(&self) -> Option<&Wal> {
        if self.gate.intact && !self.is_rewound { self.wal.as_ref() } else { None }
    }
}

impl State {
    /// Advances every supervisor, and then every pilot.
    fn step(&mut self, world: &mut World) {
        self.forget_ended(world);
        let pods: Vec<PilotName> = world.pods.keys().cloned().collect();
        for pod in &pods {
            self.with_supervisor(world, pod, Self::supervise);
        }
        for pod in &pods {
            self.step_pilot(world, pod);
        }
        self.end_calls(world);
    }

    fn forget_ended(&mut self, world: &World) {
        self.supervisors.retain(|pod, _| world.databases.processes.contains_key(pod));
        self.pilots.retain(|_, pilot| world.agents.contains_key(&pilot.life));
        for supervisor in self.supervisors.values_mut() {
            supervisor.client.take_if(|life| !world.agents.contains_key(life));
        }
    }

    fn wal(&self, id: VoterId) -> Option<&Wal> {
        self.disks.get(&id)?.wal.as_ref()
    }

    /// The data directory on this volume.
    fn disk_on(&self, world: &World, claim: &Uid) -> Option<&Disk> {
        let data = world.volumes.get(claim)?.data.as_ref()?;
        self.disks.get(&voter_id(world, &data.identity))
    }
}

/// The voter that stands for an identity of the simulator. The order of IDs decides ties, so it varies with the seed.
fn voter_id(world: &World, identity: &DatabaseIdentity) -> VoterId {
    VoterId(Chance::of(world.options.seed, identity.as_str()).number())
}

/// Lends the model's state beside the rest of the world. `work` must not call the model through the world.
fn with_state<T>(world: &mut World, work: impl FnOnce(&mut State, &mut World) -> T) -> T {
    let mut state = std::mem::take(&mut world.states.postgresql);
    let result = work(&mut state, world);
    world.states.postgresql = state;
    result
}
