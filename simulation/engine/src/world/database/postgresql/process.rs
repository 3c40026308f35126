//! How a volume comes to be a voter's, and the stage in which the rest of the simulator sees its process.
//!
//! A new member is [`Stage::Joining`] until it first serves with a vote. Any other that admits no clients is [`Stage::Starting`].

use super::supervisor::Supervisor;
use super::wal::Wal;
use super::{Disk, State, voter_id};
use crate::world::World;
use crate::world::database::consensus::{Configuration, Directory};
use crate::world::database::{Data, Process, Stage, Start, Turn};
use election::{Term, VoterId, gate, pilot};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::collections::BTreeSet;
use steps::database::postgresql::Lineage;

/// The first member of the cluster that has just begun.
fn founder(world: &World, pod: &PilotName, identity: &DatabaseIdentity, wal: Wal) -> Disk {
    let id = voter_id(world, identity);
    let timeline = wal.end().timeline;
    Disk {
        lineage: world.consensus.cluster.map(Lineage),
        pilot: pilot::Memory::founder(id, timeline),
        gate: gate::Memory::founder(timeline),
        wal: Some(wal),
        ..Disk::joiner(id, identity.clone(), pod.clone())
    }
}

impl State {
    /// Puts the data of these voters on their volumes. None of them is the primary.
    pub(super) fn prepare(&mut self, world: &mut World, members: &[(PilotName, DatabaseIdentity)]) -> Directory {
        let mut configuration = Configuration::default();
        for (pod, identity) in members {
            configuration = configuration.with(identity, pod, true);
        }
        let directory = world.consensus.begin(configuration);
        let ids: BTreeSet<VoterId> = members.iter().map(|(_, identity)| voter_id(world, identity)).collect();
        for (pod, identity) in members {
            let mut disk = founder(world, pod, identity, Wal::new(VoterId(0)));
            disk.pilot.voters.members.clone_from(&ids);
            disk.gate.promoted = Term(0);
            self.begin_lineage(world, disk);
        }
        directory
    }

    /// Why the supervisor would exit at once.
    pub(super) fn refusal(&self, world: &World, claim: &Uid, start: &Start) -> Option<String> {
        let has_data = world.volumes.get(claim).is_some_and(|volume| volume.data.is_some());
        let needs_identity = has_data || matches!(start, Start::Returner(_));
        if needs_identity && self.disk_on(world, claim).is_none() {
            return Some("the volume has lost its data or its identity".to_owned());
        }
        None
    }

    pub(super) fn start(&mut self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        if self.disk_on(world, claim).is_none() {
            if start == Start::Founder {
                let identity = world.begin_cluster(pod, claim);
                let disk = founder(world, pod, &identity, Wal::new(voter_id(world, &identity)));
                self.begin_lineage(world, disk);
            } else {
                self.begin_joiner(world, pod, claim);
            }
        }
        let Some(disk) = self.disk_on(world, claim) else { return };
        let ready = world.now + world.consensus.chance.between(600, 2_000);
        let data = world.volumes.get(claim).and_then(|volume| volume.data.as_ref());
        let bootstrapped = data.is_some_and(|data| data.bootstrapped);
        let process = Process::starting(world.now, ready, claim, disk.identity.clone(), bootstrapped, start);
        let supervisor = Supervisor::new(disk.pilot.id, pod.clone(), ready, disk.gate.clone());
        world.databases.processes.insert(pod.clone(), process);
        self.supervisors.insert(pod.clone(), supervisor);
    }

    fn begin_joiner(&mut self, world: &mut World, pod: &PilotName, claim: &Uid) {
        let identity = world.consensus.mint(pod);
        let id = voter_id(world, &identity);
        let directory = Directory { cluster: world.consensus.cluster.unwrap_or(0), entries: 0 };
        if let Some(volume) = world.volumes.get_mut(claim) {
            volume.data = Some(Data::new(identity.clone(), Some(directory)));
            self.disks.insert(id, Disk::joiner(id, identity, pod.clone()));
        }
    }

    /// Makes the staged copy the data of a new lineage's first member. It is safe to repeat.
    pub(super) fn install(&mut self, world: &mut World, pod: &PilotName, claim: &Uid) -> Result<(), String> {
        world.install_recovery(pod, claim)?;
        if self.disk_on(world, claim).is_some() {
            return Ok(());
        }
        let wal = self.copies.remove(claim).ok_or("nothing is staged")?;
        let data = world.volumes.get(claim).and_then(|volume| volume.data.as_ref()).ok_or("nothing is installed")?;
        let disk = founder(world, pod, &data.identity, wal);
        self.begin_lineage(world, disk);
        Ok(())
    }
}

/// Moves the process in this pod to the stage that its server is in.
pub(super) fn follow_server(world: &mut World, pod: &PilotName) -> Option<Turn> {
    let state = &world.states.postgresql;
    let process = world.databases.processes.get(pod)?;
    let supervisor = state.supervisors.get(pod)?;
    let disk = state.disks.get(&supervisor.id)?;
    let stage = process.stage;
    if !supervisor.is_awake(world) || matches!(stage, Stage::Draining | Stage::Leaving(_) | Stage::Left) {
        return None;
    }
    let claim = process.claim.clone();
    let has_joined = process.bootstrapped || disk.pilot.voters.members.contains(&supervisor.id);
    let serves = has_joined && supervisor.admits_clients(world.now);
    let now = world.now;
    if disk.has_left {
        world.enters(pod, Stage::Left);
        Some(Turn::Left)
    } else if serves && stage != Stage::Serving {
        world.enters(pod, Stage::Serving);
        world.with_data(&claim, |data| data.bootstrapped = true);
        Some(Turn::Serving)
    } else if !serves && stage == Stage::Serving {
        world.enters(pod, Stage::Starting(now));
        None
    } else if !has_joined && matches!(stage, Stage::Starting(_)) {
        world.enters(pod, Stage::Joining(now));
        Some(Turn::Joining)
    } else {
        None
    }
}
