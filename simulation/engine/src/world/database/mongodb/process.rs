//! How `mongod` starts, and the states that it goes through.
//!
//! `STARTUP2` is [`Stage::Joining`], `RECOVERING` is a [`Stage::Starting`] that is over, and `REMOVED` is [`Stage::Left`].

use crate::world::World;
use crate::world::cluster::pod_name;
use crate::world::database::consensus::{Directory, Peer};
use crate::world::database::{Data, Process, STREAMS_AGAIN, Stage, Start, Turn};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use steps::database::mongodb::membership;

impl World {
    /// Why `pilot mongodb start` exits: without complete data, the primary must list this volume's `_id` as joining.
    pub(super) fn why_mongod_must_not_start(&self, pod: &PilotName, claim: &Uid, start: &Start) -> Option<String> {
        if *start == Start::Founder || self.has_complete_data(claim) {
            return None;
        }
        let Some(identity) = self.id_on_volume(claim) else {
            return Some("the volume is empty, and no join has begun on it".to_owned());
        };
        let view = self.ask_primary(pod);
        if view.is_some_and(|view| membership::may_start_empty(&view.set, identity, pod.as_str())) {
            return None;
        }
        Some(format!("no primary lists {identity} as a joining member"))
    }

    /// Starts a process on a volume.
    pub(super) fn start_mongod(&mut self, pod: &PilotName, claim: &Uid, start: Start) {
        self.follow_dead_primary();
        let ready = self.now + self.consensus.chance.between(1_000, 5_000);
        let known = self.id_on_volume(claim).cloned();
        let founds = known.is_none() && start == Start::Founder;
        let identity = match known {
            Some(identity) => identity,
            None if founds => self.begin_cluster(pod, claim),
            None => DatabaseIdentity::new(format!("nobody-{pod}")),
        };
        let data = self.volumes.get(claim).and_then(|volume| volume.data.as_ref());
        let bootstrapped = data.is_some_and(|data| data.bootstrapped);
        let process = Process::starting(self.now, ready, claim, identity, bootstrapped, start);
        self.databases.processes.insert(pod.clone(), process);
        if founds {
            self.states.mongodb.compatibility = self.releases().get(pod.as_str()).copied().unwrap_or_default();
        }
    }

    /// MongoDB's files vanish from this pod's volume, and its process dies. The launcher, or without pilots the kubelet, starts the
    /// same command again.
    pub fn wipe_mongodb(&mut self, ordinal: u32) {
        let Some(name) = pod_name(ordinal) else { return };
        let Some(pod) = self.pods.get(&name) else { return };
        let claim = pod.claim.clone();
        let has_launcher = !pod.plain;
        self.tell(format!("the files of the database in {name} vanish"));
        if let Some(volume) = self.volumes.get_mut(&claim) {
            volume.data = None;
            volume.lost = true;
        }
        self.kill_database(&name, None);
        if !has_launcher {
            self.start_mongod(&name, &claim, Start::Returner(Vec::new()));
        }
    }

    /// The members elect, replicate and go on.
    pub(super) fn turn_replica_set(&mut self) {
        self.elect_primary();
        self.replicate();
        self.let_processes_go_on(Self::turn_mongod);
        self.follow_compatibility();
        self.look_around();
        self.drop_interrupted_copies();
        self.judge_served_writes();
        self.judge_retired_members_are_stopped();
    }

    /// Whether the committed configuration lists this member as one whose join is over.
    pub(super) fn has_joined_replica_set(&self, identity: &DatabaseIdentity) -> bool {
        self.consensus.committed_configuration().is_some_and(|configuration| configuration.is_full(identity))
    }

    fn turn_mongod(&mut self, pod: &PilotName) -> Option<Turn> {
        let process = self.databases.processes.get(pod)?;
        let stage = process.stage;
        if stage == Stage::Draining || matches!(stage, Stage::Starting(until) if self.now < until) {
            return None;
        }
        if self.directory_of(&process.claim).is_none() {
            return self.take_listed_member(pod);
        }
        let peers = self.peers();
        let own = peers.iter().find(|peer| peer.pod == *pod)?;
        self.hear_heartbeats(own, &peers);
        let next = self.next_stage_of_mongod(own, stage)?;
        self.enters(pod, next);
        if next == Stage::Serving {
            self.with_data(&own.claim, |data| data.bootstrapped = true);
        }
        match (stage, next) {
            (Stage::Joining(_), Stage::Serving) => Some(Turn::Joined),
            (_, Stage::Serving) => Some(Turn::Serving),
            (Stage::Starting(_) | Stage::Left, Stage::Joining(_)) => Some(Turn::Joining),
            (_, Stage::Left) => Some(Turn::Left),
            (_, _) => None,
        }
    }

    /// The stage that this process enters now, if it changes.
    fn next_stage_of_mongod(&mut self, own: &Peer, stage: Stage) -> Option<Stage> {
        let data = self.volumes.get(&own.claim)?.data.as_ref()?;
        if data.decommissioned {
            return (stage != Stage::Left).then_some(Stage::Left);
        }
        if data.handed_over {
            return (!matches!(stage, Stage::Starting(_))).then_some(Stage::Starting(self.now));
        }
        if own.entries == 0 {
            let Stage::Joining(until) = stage else { return Some(self.begin_initial_sync()) };
            let has_source = self.consensus.led.contains(&own.pod);
            return (!has_source).then_some(Stage::Joining(until.max(self.now + STREAMS_AGAIN)));
        }
        if data.bootstrapped || self.has_joined_replica_set(&own.identity) {
            return (!matches!(stage, Stage::Serving | Stage::Leaving(_))).then_some(Stage::Serving);
        }
        (!matches!(stage, Stage::Joining(_))).then_some(Stage::Joining(self.now))
    }

    /// The member learns whether it was removed, and whether it has fallen out of the primary's oplog.
    fn hear_heartbeats(&mut self, own: &Peer, peers: &[Peer]) {
        let is_listed = self.consensus.committed_configuration().is_some_and(|listed| listed.has(&own.identity));
        let tells_of_removal = |peer: &Peer| {
            peer.entries > own.entries
                && self.reaches(&own.pod, &peer.pod)
                && self.configuration_of(peer).is_some_and(|listed| !listed.has(&own.identity))
        };
        let is_told = peers.iter().any(tells_of_removal);
        let primary = self.leader(peers).filter(|primary| self.is_led(own, primary));
        let is_stale = primary.map(|primary| self.is_outside_window(own, &primary));
        self.with_data(&own.claim, |data| {
            data.decommissioned = !is_listed && (data.decommissioned || is_told);
            data.handed_over = is_stale.unwrap_or(data.handed_over);
        });
    }

    /// An empty process gets the configuration with a heartbeat, and becomes whichever member is listed at its host.
    fn take_listed_member(&mut self, pod: &PilotName) -> Option<Turn> {
        let identity = self.consensus.committed_configuration()?.at(pod)?.0.clone();
        let sends_heartbeat = |peer: &Peer| {
            self.reaches(&peer.pod, pod) && self.configuration_of(peer).is_some_and(|listed| listed.has(&identity))
        };
        if !self.peers().iter().any(sends_heartbeat) {
            return None;
        }
        self.judge_empty_member(pod, &identity);
        let directory = Directory { cluster: self.consensus.cluster?, entries: 0 };
        let stage = self.begin_initial_sync();
        let process = self.databases.processes.get_mut(pod)?;
        process.identity = identity.clone();
        process.stage = stage;
        self.states.mongodb.notes.remove(&process.claim);
        self.volumes.get_mut(&process.claim)?.data = Some(Data::new(identity, Some(directory)));
        Some(Turn::Joining)
    }
}
