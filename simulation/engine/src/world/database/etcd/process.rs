//! Processes: how they come up, and what they hear.

use crate::world::World;
use crate::world::database::consensus::{Configuration, Directory, Peer};
use crate::world::database::{Data, Process, SEEDS_WITHIN, STREAMS_AGAIN, Stage, Start, Turn};
use crate::world::fault::planted::Planted;
use crate::world::invariant::oracle::Rule;
use protocol::id::{DatabaseIdentity, PilotName, Uid};

/// Entries that a process loses which does not wait for its disk.
const UNSYNCED: u64 = 30;
/// A member that hears no leader for so long is started anew by the planted bug that forces a new cluster.
const FORCED_AFTER: u64 = 30_000;
/// Its directory is of a member that was removed.
const REMOVED: i32 = 1;
/// It found nobody who has heard of it.
const NEVER_ADDED: i32 = 5;
/// It found nobody.
const NOBODY: i32 = 3;

impl World {
    /// Starts a process on a volume.
    pub(crate) fn start_etcd(&mut self, pod: &PilotName, claim: &Uid, start: Start) {
        let ready = self.now + self.consensus.chance.between(1_000, 5_000);
        let lies_there = self.volumes.get(claim).and_then(|v| v.data.as_ref());
        let bootstrapped = lies_there.is_some_and(|d| d.bootstrapped);
        let identity = match (lies_there.map(|d| d.identity.clone()), &start) {
            (Some(identity), _) => identity,
            (None, Start::Added(identity, _)) => identity.clone(),
            (None, Start::Founder) => {
                let identity = self.begin_cluster(pod, claim);
                self.states.etcd.started.insert(identity.clone());
                identity
            }
            // It has no directory and nobody has added it: it will find that out.
            (None, Start::Joiner(_) | Start::Returner(_) | Start::Replacer(..)) => {
                DatabaseIdentity::new(format!("nobody-{pod}"))
            }
        };
        self.judge_directory(pod, claim);
        let process = Process::starting(self.now, ready, claim, identity, bootstrapped, start);
        self.databases.processes.insert(pod.clone(), process);
    }

    /// Installs the copy of a recovery. Its member has run in a private server, so it counts as started.
    pub(super) fn install_etcd(&mut self, pod: &PilotName, claim: &Uid) -> Result<(), String> {
        self.install_recovery(pod, claim)?;
        let data = self.volumes.get(claim).and_then(|volume| volume.data.as_ref());
        self.states.etcd.started.extend(data.map(|data| data.identity.clone()));
        Ok(())
    }

    /// A process is killed with everything that it had not written to its disk.
    pub(crate) fn etcd_is_killed(&mut self, pod: &PilotName) {
        if self.options.planted != Some(Planted::NoSync) {
            return;
        }
        let Some(claim) = self.databases.processes.get(pod).map(|p| p.claim.clone()) else { return };
        if let Some(directory) = self.directory_mut(&claim) {
            directory.entries = directory.entries.saturating_sub(UNSYNCED).max(1);
        }
    }

    /// The members agree, and their processes go on.
    pub(crate) fn turn_etcd(&mut self) {
        self.replicate();
        self.follow_election();
        self.let_processes_go_on(Self::turn_of);
        self.look_around();
        self.drop_interrupted_copies();
        self.judge_served_writes();
        self.judge_retired_members_are_stopped();
    }

    fn turn_of(&mut self, pod: &PilotName) -> Option<Turn> {
        let now = self.now;
        let process = self.databases.processes.get(pod)?;
        let (stage, claim, identity) = (process.stage, process.claim.clone(), process.identity.clone());
        if matches!(stage, Stage::Starting(until) if now < until) {
            return None;
        }
        let Some(data) = self.volumes.get(&claim)?.data.as_ref() else { return self.begin_directory(pod) };
        if data.decommissioned {
            self.marks.mark("a removed member is started again");
            return Some(Turn::Exit(REMOVED));
        }
        if self.hears_of_its_removal(pod) {
            self.with_data(&claim, |data| data.decommissioned = true);
            self.marks.mark("a removed member exits");
            self.tell(format!("database {pod} hears that {identity} was removed"));
            return Some(Turn::Exit(if matches!(stage, Stage::Starting(_)) { REMOVED } else { 0 }));
        }
        let peer = self.peers().into_iter().find(|p| p.pod == *pod)?;
        let led = self.consensus.led.contains(pod);
        let votes = self.configuration_of(&peer).is_some_and(|c| c.is_voter(&identity));
        match stage {
            // It answers by what it has, as a health check that asks nobody else sees it.
            Stage::Starting(_) if votes => {
                self.with_data(&claim, |data| data.bootstrapped = true);
                self.enters(pod, Stage::Serving);
                Some(Turn::Serving)
            }
            Stage::Starting(_) => {
                let length = self.consensus.chance.between(1_000, 8_000);
                self.enters(pod, Stage::Joining(now + length));
                Some(Turn::Joining)
            }
            Stage::Serving if !led => {
                self.force_new_cluster(pod, &peer);
                None
            }
            Stage::Joining(_) | Stage::JoinFailed if votes => {
                self.with_data(&claim, |data| data.bootstrapped = true);
                self.enters(pod, Stage::Serving);
                Some(Turn::Joined)
            }
            Stage::Joining(until) if !led => {
                self.enters(pod, Stage::Joining(until.max(now + STREAMS_AGAIN)));
                None
            }
            // The leader sends the snapshot again.
            Stage::JoinFailed => {
                self.enters(pod, Stage::Joining(now + STREAMS_AGAIN));
                None
            }
            Stage::Joining(_)
            | Stage::Serving
            | Stage::Leaving(_)
            | Stage::Announcing(_)
            | Stage::Left
            | Stage::Draining => None,
        }
    }

    /// A process that has no directory begins one: as the first member, or as the one that was added for it.
    fn begin_directory(&mut self, pod: &PilotName) -> Option<Turn> {
        let process = self.databases.processes.get(pod)?;
        let (start, began) = (process.start.clone(), process.began);
        let (claim, identity) = (process.claim.clone(), process.identity.clone());
        let length = self.consensus.chance.between(5_000, 40_000);
        let (stage, turn) = match start {
            Start::Added(_, seeds) => {
                let Some(leader) = seeds.iter().find_map(|seed| self.leader_through(pod, seed)) else {
                    return (self.now > began + SEEDS_WITHIN).then_some(Turn::Exit(NOBODY));
                };
                if !self.configuration_of(&leader).is_some_and(|c| c.has(&identity)) {
                    return Some(Turn::Exit(NEVER_ADDED));
                }
                self.judge_adoption(pod, &identity);
                self.states.etcd.started.insert(identity.clone());
                (Stage::Joining(self.now + length), Turn::Joining)
            }
            // Who founds has its directory from the first moment on.
            Start::Founder | Start::Joiner(_) | Start::Returner(_) | Start::Replacer(..) => {
                return Some(Turn::Exit(NEVER_ADDED));
            }
        };
        let data = Data::new(identity, Some(Directory { cluster: self.consensus.cluster?, entries: 0 }));
        self.volumes.get_mut(&claim)?.data = Some(data);
        self.enters(pod, stage);
        Some(turn)
    }

    /// The bug of who takes a lost quorum for a reason to go on alone.
    fn force_new_cluster(&mut self, pod: &PilotName, own: &Peer) {
        let began = self.databases.processes.get(pod).map_or(self.now, |p| p.began);
        if self.options.planted != Some(Planted::ForcesNew) || self.now < began + FORCED_AFTER {
            return;
        }
        let alone = Configuration::default().with(&own.identity, pod, true);
        let others = self.configuration_of(own).map_or(0, |c| c.members().count().saturating_sub(1));
        if others > 0 {
            let why = format!("{pod} makes itself the only member where no quorum was heard: {others} are thrown out");
            self.oracle.broken(Rule::DataStays, why);
        }
        self.consensus.force(own.entries, alone);
    }

    /// Whether somebody it reaches, whose log is longer, has it no more among the members: then its messages are answered
    /// with that. What the log itself says of it counts as well.
    fn hears_of_its_removal(&self, pod: &PilotName) -> bool {
        let peers = self.peers();
        let Some(own) = peers.iter().find(|p| p.pod == *pod) else { return false };
        peers.iter().any(|other| {
            let is_told = other.pod == own.pod || (other.entries > own.entries && self.reaches(&own.pod, &other.pod));
            is_told
                && self.states.etcd.removed.contains_key(&own.identity)
                && self.configuration_of(other).is_some_and(|c| !c.has(&own.identity))
        })
    }
}
