//! The databases' processes: how each starts, goes on, leaves and ends.

use super::consensus::Errand;
use super::{BrokenOff, Databases, Kind, Process, Seed, Stage, Start, Turn, seed};
use crate::world::cluster::{CRASHES, HANGS};
use crate::world::volumes::Volume;
use crate::world::{Happening, World, marks};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::launcher::Program;
use protocol::time::Millis;
use std::collections::BTreeMap;
use steps::launch::machine::{self, End, Job};
use steps::pilot::mute::STARTS_FOR_AT_MOST;

/// A database that hangs in such a pod does so at least until it is looked at again, in milliseconds.
const A_WHILE: u64 = 5_000;

impl World {
    pub(crate) fn start_database(&mut self, name: &PilotName, program: &Program) {
        let Some(claim) = self.pods.get(name).map(|p| p.claim.clone()) else { return };
        let mut words = program.argv.iter();
        let start = match words.next().map(String::as_str) {
            Some("founder" | "new") => Start::Founder,
            Some("added") => {
                let identity = DatabaseIdentity::new(words.next().cloned().unwrap_or_default());
                Start::Added(identity, words.filter_map(|w| seed(w)).collect())
            }
            Some("replacer") => {
                let lost = DatabaseIdentity::new(words.next().cloned().unwrap_or_default());
                Start::Replacer(lost, words.filter_map(|w| seed(w)).collect())
            }
            Some("joiner") => Start::Joiner(words.filter_map(|w| seed(w)).collect()),
            Some(_) | None => Start::Returner(words.filter_map(|w| seed(w)).collect()),
        };
        if self.pods.get(name).is_some_and(|pod| !self.permitted.contains(&pod.uid)) {
            let why = format!("a database starts in the pod {name}, whose pilot has not said that it may");
            self.oracle.broken(crate::world::invariant::oracle::Rule::Local, why);
        }
        self.judge_alone(name, &claim);
        let founds = program.argv.first().is_some_and(|word| word == "founder");
        let record = self.cluster.record();
        let Some(volume) = self.volumes.get_mut(&claim) else { return };
        if self.options.database == Kind::Ring
            && matches!(start, Start::Returner(_))
            && !volume.data.as_ref().is_some_and(|d| d.bootstrapped)
        {
            let why = format!("{name} names itself as a seed and has never been a full member");
            self.oracle.broken(crate::world::invariant::oracle::Rule::Seed, why);
        }
        let knows_itself = |(_, pod): &Seed| self.pods.get(name).is_some_and(|own| own.is_at(pod));
        if self.options.database == Kind::Ring
            && let Start::Returner(seeds) = &start
            && !seeds.iter().any(knows_itself)
        {
            let why =
                format!("{name} was a full member and does not name itself as a seed: it could not come up alone");
            self.oracle.broken(crate::world::invariant::oracle::Rule::Seed, why);
        }
        let identity = volume.data.as_ref().map(|d| d.identity.to_string());
        // A node that was struck off is given no shard when it comes up again, and its driver takes its vote away.
        let configuration = self.consensus.committed_configuration();
        let struck_off = self.options.database == Kind::Elasticsearch
            && volume.data.as_ref().is_some_and(|data| configuration.is_some_and(|c| !c.is_full(&data.identity)));
        if !struck_off {
            let named = self.strays.named(name).as_str();
            self.oracle.judge_start(named, identity.as_deref(), founds, record.as_deref());
        }
        let new = volume.data.is_none();
        match self.options.database {
            Kind::Ring => self.databases.start(self.now, name, &claim, &mut volume.data, start),
            Kind::Etcd => self.start_etcd(name, &claim, start),
            Kind::Elasticsearch => self.start_elasticsearch(name, &claim, start),
        }
        self.judge_version(name, &claim, new);
        self.start_in_storage_mode(name, program);
        let identity = self.databases.processes.get(name).map(|p| p.identity.to_string()).unwrap_or_default();
        self.tell(format!("database {name} starts as {identity}"));
    }

    pub(crate) fn begin_leave(&mut self, name: &PilotName, life: u64, job: Job) {
        let record = self.cluster.record();
        let identity = self.databases.processes.get(name).map(|p| p.identity.to_string()).unwrap_or_default();
        if let Some(launcher) = self.launcher(name, life) {
            launcher.leave = Some(job);
        }
        let stage = self.databases.processes.get(name).map(|p| p.stage);
        match stage {
            // The database goes on by itself; the program waits for it.
            Some(Stage::Leaving(_) | Stage::Announcing(_)) => match self.options.database {
                Kind::Ring => {}
                // Nothing goes on without its program: this one takes up where the one before was ended.
                Kind::Etcd | Kind::Elasticsearch => {
                    self.begin_errand(Errand::Leave { pod: name.clone(), launcher: life, job });
                }
            },
            Some(Stage::Serving) => {
                self.oracle.judge_leave(self.strays.named(name).as_str(), &identity, record.as_deref());
                self.databases.leave(self.now, name);
                match self.options.database {
                    Kind::Ring => {}
                    Kind::Etcd | Kind::Elasticsearch => {
                        self.begin_errand(Errand::Leave { pod: name.clone(), launcher: life, job });
                    }
                }
                self.tell(format!("database {name} begins to leave as {identity}"));
                self.judge_moving();
            }
            Some(Stage::Starting(_) | Stage::Joining(_) | Stage::JoinFailed | Stage::Left | Stage::Draining) | None => {
                let code = i32::from(stage != Some(Stage::Left));
                self.after(300, Happening::Launcher(name.clone(), life, Box::new(ended(job, code))));
            }
        }
    }

    /// The bug of a hook that decommissions whatever ends beyond the size.
    pub(crate) fn leave_unasked(&mut self, name: &PilotName) {
        let beyond = name.ordinal().zip(self.cluster.replicas()).is_some_and(|(ordinal, size)| ordinal >= size);
        let identity = self.databases.processes.get(name).map(|p| p.identity.to_string()).unwrap_or_default();
        if beyond && self.databases.leave(self.now, name) {
            let record = self.cluster.record();
            self.oracle.judge_leave(self.strays.named(name).as_str(), &identity, record.as_deref());
        }
    }

    pub(crate) fn judge_moving(&mut self) {
        // Whoever deletes a pod by force says that nothing runs there any more: a join that was under way in it is given up.
        let given_up = |name: &PilotName| self.pods.get(name).is_some_and(|pod| pod.stray.is_some());
        let moving = |(name, process): &(&PilotName, &Process)| match process.stage {
            Stage::Joining(_) => !given_up(name),
            Stage::Leaving(_) => true,
            Stage::Starting(_)
            | Stage::JoinFailed
            | Stage::Serving
            | Stage::Announcing(_)
            | Stage::Left
            | Stage::Draining => false,
        };
        let moving: Vec<String> =
            self.databases.processes.iter().filter(moving).map(|(name, _)| name.to_string()).collect();
        self.oracle.judge_moving(&moving);
    }

    /// The databases gossip and go on.
    pub(crate) fn turn_databases(&mut self) {
        self.watch_absences();
        self.watch_members();
        self.judge_strays();
        self.follow_templates();
        match self.options.database {
            Kind::Ring => self.turn_ring(),
            Kind::Etcd => self.turn_etcd(),
            Kind::Elasticsearch => self.turn_elasticsearch(),
        }
    }

    /// How much longer the way to rest is where a database does not come up with what its template says: for so long it may be that it
    /// only takes long.
    pub(crate) fn unnoticed(&self) -> u64 {
        let made = self.pods.values().map(|pod| pod.template);
        let hangs =
            made.chain(self.cluster.pods().into_iter().map(|pod| pod.template)).any(|template| template == HANGS);
        if hangs { Millis::from(STARTS_FOR_AT_MOST).0 } else { 0 }
    }

    /// What a pod's template makes of its database, whichever that is.
    fn follow_templates(&mut self) {
        let mut ends = Vec::new();
        for (name, pod) in &self.pods {
            let started = |process: &Process| !matches!(process.stage, Stage::Starting(until) if self.now < until);
            match pod.template {
                HANGS => self.databases.hang(self.now, name, A_WHILE),
                CRASHES if self.databases.processes.get(name).is_some_and(started) => ends.push(name.clone()),
                _ => {}
            }
        }
        for name in ends {
            self.kill_database(&name, Some(1));
        }
    }

    fn turn_ring(&mut self) {
        let mut databases = std::mem::replace(&mut self.databases, Databases::new(0));
        databases.gossip(self.now, |a, b| self.reaches(a, b));
        let names: Vec<PilotName> = databases.processes.keys().cloned().collect();
        let mut turns = Vec::new();
        for name in names {
            let claim = databases.processes.get(&name).map(|p| p.claim.clone());
            let Some(mut data) = claim.as_ref().and_then(|c| self.volumes.get_mut(c)).map(|v| v.data.take()) else {
                continue;
            };
            let reaches = |(peer, address): &Seed| {
                self.reaches(&name, peer) && self.pods.get(peer).is_some_and(|p| p.is_at(address))
            };
            let together = databases.processes.get(&name).is_some_and(|own| match own.stage {
                Stage::Joining(_) => self.all_sources_serve(&databases, &name, own),
                Stage::Leaving(_) => databases
                    .processes
                    .iter()
                    .filter(|(_, p)| p.stage == Stage::Serving)
                    .all(|(peer, _)| self.reaches(&name, peer)),
                Stage::Starting(_)
                | Stage::JoinFailed
                | Stage::Serving
                | Stage::Announcing(_)
                | Stage::Left
                | Stage::Draining => true,
            });
            let turn = databases.turn(self.now, &name, &mut data, reaches, together);
            if let Some(volume) = claim.and_then(|c| self.volumes.get_mut(&c)) {
                volume.data = data;
            }
            turns.extend(turn.map(|t| (name, t)));
        }
        self.databases = databases;
        for (name, turn) in turns {
            self.tell(format!("database {name}: {turn:?}"));
            match turn {
                Turn::Exit(code) => self.kill_database(&name, Some(code)),
                Turn::Joining => {
                    if let Some(volume) = self.pods.get(&name).and_then(|pod| self.volumes.get_mut(&pod.claim)) {
                        volume.join_attempts += 1;
                    }
                    self.oracle.changes += 1;
                    self.judge_moving();
                }
                Turn::Serving => {
                    self.judge_return(&name);
                    self.writes_anew(&name);
                    self.owns_its_part(&name);
                }
                Turn::Joined => {
                    self.writes_anew(&name);
                    if let Some(identity) = self.databases.processes.get(&name).map(|p| p.identity.clone()) {
                        let process = self.databases.processes.get(&name);
                        let record = self.cluster.record();
                        // The lost one may have had another claim.
                        let replaces = process.and_then(|p| Some((p, p.replaces()?))).map(|(p, lost)| {
                            let old = record.as_ref().and_then(|r| r.retired.get(lost));
                            old.map_or_else(|| p.claim.clone(), |retirement| retirement.claim.clone())
                        });
                        self.rows_arrive(&identity, replaces.is_some());
                        if let Some(claim) = replaces {
                            self.rows_are_safe_again(&claim);
                            self.marks.mark(marks::REPLACED);
                        }
                        if self.broken_joins.remove(&identity) {
                            self.marks.mark(marks::JOINS_ANEW);
                        }
                    }
                }
                Turn::HandsOver if self.hand_rows_over(&name) => self.databases.announce(self.now, &name),
                Turn::HandsOver => self.break_off(&name),
                Turn::Left => {
                    // Who has lost its disk since was a member when the leave was granted.
                    let stays = |volume: &&Volume| match &volume.data {
                        Some(data) => data.is_full_member(),
                        None => volume.lost,
                    };
                    let stay = self.volumes.values().filter(stays).count();
                    if stay < super::REPLICATION as usize {
                        self.oracle.broken(
                            crate::world::invariant::oracle::Rule::Copies,
                            format!("{name} left and {stay} members stay"),
                        );
                    }
                    self.end_leave(&name, 0);
                }
            }
        }
    }

    /// Whether all whom a joiner knows as full members serve where it reaches them: it takes over from all of them.
    fn all_sources_serve(&self, databases: &Databases, name: &PilotName, joiner: &Process) -> bool {
        let serving: BTreeMap<&DatabaseIdentity, &PilotName> = databases
            .processes
            .iter()
            .filter(|(_, p)| p.stage == Stage::Serving)
            .map(|(pod, p)| (&p.identity, pod))
            .collect();
        joiner.sources().all(|source| serving.get(source).is_some_and(|peer| self.reaches(name, peer)))
    }

    /// What the database of this pod streams breaks off.
    pub(crate) fn break_off(&mut self, name: &PilotName) {
        if self.options.database == Kind::Elasticsearch {
            self.shards_break_off(name);
            return;
        }
        let Some(broken) = self.databases.break_off(self.now, name) else { return };
        self.tell(format!("database {name}: its streams break off ({broken:?})"));
        match broken {
            BrokenOff::Join => {
                self.broken_joins.extend(self.databases.processes.get(name).map(|p| p.identity.clone()));
            }
            BrokenOff::Leave => {
                self.marks.mark(marks::LEAVE_FAILS);
                self.end_leave(name, 2);
            }
        }
    }

    /// The leave program of this pod ends, where one runs.
    pub(crate) fn end_leave(&mut self, name: &PilotName, code: i32) {
        if let Some(launcher) = self.pods.get_mut(name).and_then(|p| p.launcher.as_mut())
            && let Some(job) = launcher.leave.take()
        {
            let life = launcher.life;
            self.launcher_event(name, life, ended(job, code));
        }
    }

    /// The database's process ends by itself, or is killed.
    pub(crate) fn kill_database(&mut self, name: &PilotName, code: Option<i32>) {
        if code.is_none() {
            self.etcd_is_killed(name);
        }
        if self.databases.processes.remove(name).is_none() {
            return;
        }
        let Some(launcher) = self.pods.get_mut(name).and_then(|p| p.launcher.as_mut()) else { return };
        let life = launcher.life;
        let leave = match self.options.database {
            Kind::Ring => launcher.leave.take(),
            // It speaks with the others, not with the process that has ended.
            Kind::Etcd | Kind::Elasticsearch => None,
        };
        if let Some(job) = launcher.database {
            let end = End { code, signal: code.is_none().then_some(9), ..End::default() };
            self.launcher_event(name, life, machine::Event::Ended { job, end });
        }
        if let Some(job) = leave {
            self.after(100, Happening::Launcher(name.clone(), life, Box::new(ended(job, 1))));
        }
    }
}

/// The end of a job that was not killed.
pub(crate) fn ended(job: Job, code: i32) -> machine::Event {
    machine::Event::Ended { job, end: End { code: Some(code), ..End::default() } }
}
