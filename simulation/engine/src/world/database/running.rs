//! The databases' processes: how each starts, goes on, leaves and ends.

use super::consensus::Errand;
use super::{BrokenOff, Process, Stage, Start, seed};
use crate::world::cluster::{CRASHES, HANGS};
use crate::world::{Happening, World, marks};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::launcher::Program;
use protocol::record::spares::vacancies;
use protocol::time::Millis;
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
        if self.sick_volumes.stops_commits(name, self.now) {
            return self.refuse_start(name, "its volume takes no writes");
        }
        if self.damage_report(&claim).is_some() {
            return self.refuse_start(name, "its data is damaged");
        }
        if let Some(why) = self.model.refuses_start(self, name, &claim, &start) {
            return self.refuse_start(name, &why);
        }
        self.judge_alone(name, &claim);
        let founds = program.argv.first().is_some_and(|word| word == "founder");
        let record = self.cluster.record();
        let Some(volume) = self.volumes.get(&claim) else { return };
        let identity = volume.data.as_ref().map(|d| d.identity.clone());
        let new = identity.is_none();
        self.model.judge_start(self, name, &claim, &start);
        let harmless = identity.as_ref().is_some_and(|identity| self.model.starts_as_outsider(self, identity));
        // Its launcher starts it when the node is back. The database's own membership keeps it out.
        let vacancy = record.as_deref().and_then(|record| Some(vacancies(record).get(name)?.0.clone()));
        let is_kept_out = self.model.traits().replacement == policies::database::Replacement::RemoveThenAdd;
        let was_retired_while_down = is_kept_out && vacancy.is_some() && vacancy == identity;
        if !harmless && !was_retired_while_down {
            let named = self.strays.named(name).as_str();
            self.oracle.judge_start(named, identity.as_ref().map(DatabaseIdentity::as_str), founds, record.as_deref());
        }
        self.model.start(self, name, &claim, start);
        self.judge_version(name, &claim, new);
        self.start_in_storage_mode(name, program);
        let identity = self.databases.processes.get(name).map(|p| p.identity.to_string()).unwrap_or_default();
        self.tell(format!("database {name} starts as {identity}"));
    }

    /// The start command exits with an error, and no database runs.
    fn refuse_start(&mut self, name: &PilotName, why: &str) {
        self.tell(format!("database {name} is not started: {why}"));
        self.marks.mark("the start command refuses");
        let Some(launcher) = self.pods.get(name).and_then(|pod| pod.launcher.as_ref()) else { return };
        if let Some(job) = launcher.database {
            let life = launcher.life;
            self.after(500, Happening::Launcher(name.clone(), life, Box::new(ended(job, 1))));
        }
    }

    pub(crate) fn begin_leave(&mut self, name: &PilotName, life: u64, job: Job) {
        let record = self.cluster.record();
        let identity = self.databases.processes.get(name).map(|p| p.identity.to_string()).unwrap_or_default();
        if let Some(launcher) = self.launcher(name, life) {
            launcher.leave = Some(job);
        }
        let stage = self.databases.processes.get(name).map(|p| p.stage);
        match stage {
            // The leave began under an earlier program. This one takes it up.
            Some(Stage::Leaving(_) | Stage::Announcing(_)) => self.run_leave_program(name, life, job),
            Some(Stage::Serving) => {
                self.oracle.judge_leave(self.strays.named(name).as_str(), &identity, record.as_deref());
                self.databases.leave(self.now, name);
                self.run_leave_program(name, life, job);
                self.tell(format!("database {name} begins to leave as {identity}"));
                self.judge_moving();
            }
            Some(Stage::Starting(_) | Stage::Joining(_) | Stage::JoinFailed | Stage::Left | Stage::Draining) | None => {
                let code = i32::from(stage != Some(Stage::Left));
                self.after(300, Happening::Launcher(name.clone(), life, Box::new(ended(job, code))));
            }
        }
    }

    fn run_leave_program(&mut self, pod: &PilotName, launcher: u64, job: Job) {
        if !self.model.features().leaves_in_server {
            self.begin_errand(Errand::Leave { pod: pod.clone(), launcher, job });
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
        self.end_killed_servers();
        self.model.turn(self);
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

    /// What the database of this pod streams breaks off.
    pub(crate) fn break_off(&mut self, name: &PilotName) {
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
            self.model.killed(self, name);
        }
        if self.databases.processes.remove(name).is_none() {
            return;
        }
        let Some(launcher) = self.pods.get_mut(name).and_then(|p| p.launcher.as_mut()) else { return };
        let life = launcher.life;
        // A leave program that makes the calls itself talks to the other members, and outlives this process.
        let leave = if self.model.features().leaves_in_server { launcher.leave.take() } else { None };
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
