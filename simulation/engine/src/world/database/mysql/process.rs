//! How a server starts, and how a new member gets its data.
//!
//! A running clone is [`Stage::Joining`]. A server that does not serve for any other reason is [`Stage::Starting`].

use super::{Disk, Driver, Server, server_uuid};
use crate::world::World;
use crate::world::database::{Data, Process, Stage, Start, Turn};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use steps::database::mysql::join;
use steps::database::mysql::view::{State, View};

/// The version of every server in a run without upgrades.
const VERSION: &str = "8.4.2";

impl World {
    /// Puts the data of these members on their volumes. Before an adoption, they are single servers.
    pub(super) fn prepare_mysql_disks(&mut self, members: Vec<(PilotName, DatabaseIdentity)>) {
        for (_, identity) in members {
            let id = server_uuid(&identity);
            let disk = Disk { is_standalone: self.options.adopts, ..Disk::new(identity, true) };
            self.states.mysql.disks.insert(id, disk);
        }
    }

    /// Starts a process on a volume. It is closed to clients, and in no group.
    pub(super) fn start_mysqld(&mut self, pod: &PilotName, claim: &Uid, start: Start) {
        let ready = self.now + self.consensus.chance.between(1_000, 5_000);
        let Some(volume) = self.volumes.get_mut(claim) else { return };
        let data = volume.data.get_or_insert_with(|| Data::new(self.consensus.mint(pod), None));
        let identity = data.identity.clone();
        let bootstrapped = data.bootstrapped;
        let id = server_uuid(&identity);
        let is_first = start == Start::Founder;
        let disk = self.states.mysql.disks.entry(id).or_insert_with(|| Disk::new(identity.clone(), is_first));
        let is_open = disk.is_standalone;
        let server = Server {
            id,
            began: self.now,
            ready,
            version: self.running_version(pod).unwrap_or_else(|| VERSION.to_owned()),
            view: View::default(),
            is_open,
            isolated_for: 0,
            donor: None,
            failed_clones: 0,
            driver: Driver::default(),
        };
        self.states.mysql.servers.insert(pod.clone(), server);
        let process = Process::starting(self.now, ready, claim, identity, bootstrapped, start);
        self.databases.processes.insert(pod.clone(), process);
    }

    /// Advances the groups and the processes.
    pub(super) fn turn_mysql(&mut self) {
        self.turn_mysql_groups();
        self.let_processes_go_on(Self::turn_mysqld);
        self.judge_mysql_primary();
    }

    fn turn_mysqld(&mut self, pod: &PilotName) -> Option<Turn> {
        let process = self.databases.processes.get(pod)?;
        let stage = process.stage;
        let claim = process.claim.clone();
        if self.now < self.mysqld(pod)?.ready || matches!(stage, Stage::Draining | Stage::Leaving(_) | Stage::Left) {
            return None;
        }
        let Some((server, disk)) = self.answering_mysqld(pod) else { return self.turn_clone(pod, stage) };
        if disk.has_left {
            self.enters(pod, Stage::Left);
            return Some(Turn::Left);
        }
        let is_online = server.view.state_of(server.id) == State::Online && server.view.has_majority();
        let serves = server.is_open && (is_online || disk.is_standalone);
        if serves == (stage == Stage::Serving) {
            return None;
        }
        if !serves {
            self.enters(pod, Stage::Starting(self.now));
            return None;
        }
        self.enters(pod, Stage::Serving);
        self.with_data(&claim, |data| data.bootstrapped = true);
        Some(Turn::Serving)
    }

    /// A clone is staged, so an interrupted one leaves nothing behind.
    fn turn_clone(&mut self, pod: &PilotName, stage: Stage) -> Option<Turn> {
        let (Stage::Joining(until), Some(donor)) = (stage, self.mysqld(pod)?.donor.clone()) else {
            return self.begin_clone(pod);
        };
        let copy = self.answering_mysqld(&donor).map(|(_, disk)| disk.executed.clone());
        if copy.is_none() || !self.reaches(pod, &donor) {
            self.fail_clone(pod);
        } else if let Some(executed) = copy
            && self.now >= until
        {
            let (server, disk) = self.mysqld_mut(pod)?;
            server.donor = None;
            disk.purged = executed.clone();
            disk.executed = executed;
            disk.is_complete = true;
            self.enters(pod, Stage::Starting(self.now));
        }
        None
    }

    fn begin_clone(&mut self, pod: &PilotName) -> Option<Turn> {
        let peers = self.mysql_peers(pod);
        let server = self.mysqld(pod)?;
        let donor = join::donor(&server.version, &peers, server.failed_clones).ok()?;
        let donor = PilotName::parse(&donor.host).ok()?;
        self.marks.mark("a clone begins");
        self.marks.mark(format!("a clone begins from {donor}"));
        self.mysqld_mut(pod)?.0.donor = Some(donor);
        let drawn = self.consensus.chance.between(5_000, 30_000);
        self.enters(pod, Stage::Joining(self.now + self.states.mysql.hazards.clone_takes.unwrap_or(drawn)));
        Some(Turn::Joining)
    }

    /// Ends this pod's clone, if one is running. The next attempt may take another donor.
    pub(super) fn fail_clone(&mut self, pod: &PilotName) {
        let Some((server, _)) = self.mysqld_mut(pod) else { return };
        if server.donor.take().is_some() {
            server.failed_clones += 1;
            self.enters(pod, Stage::Starting(self.now));
        }
    }
}
