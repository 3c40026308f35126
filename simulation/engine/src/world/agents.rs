//! The processes of pilots: what reaches them, and what they want done.

use super::cluster::PROFILE;
use super::database::{Data, consensus, versions};
use super::fault::plan::Step;
use super::fault::planted;
use super::fault::planted::Planted;
use super::invariant::oracle::Rule;
use super::invariant::written;
use super::launchers::LISTENS_AT;
use super::pods::Pod;
use super::racks::{OnMachine, Sizes};
use super::{Happening, Request, World, gossip};
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState, Versions};
use protocol::id::{ClusterId, Generation, PilotId, PilotName, Uid};
use protocol::launcher::{Ask, DatabaseProgram, Program, StartPermission};
use protocol::message::Message;
use protocol::promise::Promise;
use protocol::time::Millis;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use steps::durable::Durable;
use steps::effect::{Effect, JoinCleanup, LocalAct, StartAs};
use steps::event::{CallId, Event};
use steps::kubernetes::call::{Answer, Call, Failure};
use steps::pilot::{Pilot, Setup};

/// One life of one agent's process, whatever its name.
pub(crate) type Life = u64;

/// Between two ticks, on the pilot's clock.
const TICK: u64 = 200;
/// Between two rounds of gossip.
pub(crate) const ROUND: u64 = 500;
/// Between two looks at the database.
const LOOK: u64 = 1000;
/// After a sleep, the view of before is held for so long.
const GOSSIP_WAKES: u64 = 1500;

/// One running process.
#[derive(Clone)]
pub(crate) struct Agent {
    pub(crate) life: Life,
    pub(crate) id: PilotId,
    /// Where it runs: in the pod of its name, or what is left of one.
    pub(super) place: PilotName,
    pub(crate) pod: Uid,
    pub(crate) claim: Uid,
    pub(crate) pilot: Pilot,
    pub(crate) paused: bool,
    /// What waits in its sockets while it is paused.
    inbox: VecDeque<Event>,
    /// Waits that ended while it was paused.
    late: Vec<CallId>,
    calls: BTreeSet<CallId>,
    pub(crate) wanted: BTreeSet<PilotName>,
    pub(crate) gossip: gossip::Gossip,
    disk_busy: u64,
    led: Option<u64>,
    /// What its watches have reported in this epoch.
    watched: Option<([Option<u64>; 2], bool)>,
    /// The Lease and the record have been read in this life.
    read: (bool, bool),
    /// What it was asked to promise last.
    pub(crate) asked: Option<Promise>,
    /// Which versions of objects it has been shown.
    pub(super) shown: written::Shown,
    /// The sizes that the sets had when it read them last; what it has never read excuses nothing.
    pub(super) declared: Sizes,
    /// What its driver has told of versions.
    pub(super) versions: Option<Versions>,
    /// The admin report of its driver's last probe.
    pub(super) admin: Option<AdminReport>,
    pub(super) probes: super::fault::volumes::Probes,
    /// When its vital signs are sampled next.
    pub(super) next_sample: u64,
    /// Only planted bugs keep anything here.
    pub(crate) kept: planted::Kept,
}

impl Agent {
    /// Whether this call has neither been answered nor timed out.
    pub(super) fn awaits(&self, call: CallId) -> bool {
        self.calls.contains(&call)
    }

    /// The pod that it runs in.
    pub(crate) fn place(&self) -> &PilotName {
        &self.place
    }
}

impl World {
    /// Starts an agent on a volume: a new life, written down before anything is said.
    pub(crate) fn start_agent(&mut self, name: &PilotName, pod: &Uid, claim: &Uid) -> Life {
        let life = self.fresh();
        let volume = self.volumes.entry(claim.clone()).or_default();
        let mut durable = volume.durable.clone().unwrap_or_default();
        let before = durable.generation.map_or(0, |g| g.0);
        let generation = Generation((before + 1).max(self.now + 1));
        durable.generation = Some(generation);
        volume.remember(durable.clone());
        let ordinal = name.machine().unwrap_or(0);
        let address = std::net::IpAddr::from([
            10,
            0,
            u8::try_from(life % 250).unwrap_or(0),
            u8::try_from(ordinal % 250).unwrap_or(0),
        ]);
        let id = PilotId { name: name.clone(), generation };
        let setup = Setup {
            id: id.clone(),
            pod: pod.clone(),
            stream: (address, 7301).into(),
            http: (address, 7300).into(),
            database: address,
            client_port: 9042,
            version: "model".to_owned(),
            rules: self.options.rules.clone(),
            durable,
            mint: ClusterId::new(format!("cluster-{life}")),
            nonce: life << 32,
            adopts: self.options.adopts,
            document: self.options.document,
            versions: self.options.versions.then_some(versions::RULES),
            traits: self.model.traits(),
            profile: PROFILE,
            jobs: self.job_kinds(),
            seeds: Vec::new(),
            rack: None,
            has_backups: self.backups.enabled,
            restore_from: self.backups.restore_from.clone().filter(|_| self.backups.enabled),
        };
        self.tell(format!("{id} starts"));
        self.oracle.lives.insert(life, id.clone());
        let agent = Agent {
            life,
            gossip: gossip::Gossip::of(id.generation),
            id,
            place: name.clone(),
            pod: pod.clone(),
            claim: claim.clone(),
            pilot: Pilot::new(setup),
            paused: false,
            inbox: VecDeque::new(),
            late: Vec::new(),
            calls: BTreeSet::new(),
            wanted: BTreeSet::new(),
            disk_busy: 0,
            led: None,
            watched: None,
            read: (false, false),
            asked: None,
            shown: written::Shown::default(),
            declared: Sizes([u32::MAX; 4]),
            versions: None,
            admin: None,
            probes: Default::default(),
            next_sample: 0,
            kept: planted::Kept::default(),
        };
        self.agents.insert(life, agent);
        // Each life is newer than all before it.
        self.lives.push(life);
        self.after(1, Happening::Tick(life));
        let first = self.chances.gossip.between(10, ROUND);
        self.after(first, Happening::Gossip(life));
        self.after(300, Happening::Look(life));
        self.after(100, Happening::Ask(life, None, Box::new(Ask::Watch)));
        life
    }

    pub(crate) fn tick(&mut self, life: Life) {
        let Some(agent) = self.agents.get(&life).filter(|a| !a.paused) else { return };
        if let Some(call) = planted::again(self.options.planted, &agent.kept, self.now) {
            let (from, id) = (agent.id.clone(), CallId(u64::MAX - self.now));
            let sent = self.sent(&call, agent.declared);
            let call = Box::new(call);
            self.dispatch(Request { life, from, id, call, answer_after: None, held: false, sent });
        }
        let Some(agent) = self.agents.get(&life) else { return };
        let wait = self.clock(agent.place()).wait(TICK) + planted::happens_to_be(self.options.planted);
        self.watch(life);
        self.run_health_probes(life);
        self.measure_placement(life);
        self.sample_load(life);
        self.hear(life, Event::Tick);
        self.after(wait, Happening::Tick(life));
    }

    /// Every other process may watch; the rest poll, as with an older Role. During an outage a watch stalls without an error.
    fn watch(&mut self, life: Life) {
        let Some(agent) = self.agents.get_mut(&life).filter(|_| life % 2 == 1) else { return };
        let watched = agent.led.map(|_| self.cluster.watched());
        if self.now >= self.broken.outage_until && std::mem::replace(&mut agent.watched, watched) != watched {
            agent.pilot.notice_change(true);
        }
    }

    /// Something reaches a pilot, or its sockets.
    pub(crate) fn hear(&mut self, life: Life, event: Event) {
        let Some(agent) = self.agents.get_mut(&life) else { return };
        if agent.paused {
            agent.inbox.push_back(event);
            return;
        }
        if let Event::Api { id, .. } = &event
            && !agent.calls.remove(id)
        {
            return;
        }
        let now = self.now;
        if let Event::Api { result: Ok(answer), .. } = &event {
            agent.shown.take(now, answer);
        }
        agent.read.0 |= matches!(&event, Event::Api { result: Ok(Answer::Lease(_)), .. });
        agent.read.1 |= matches!(&event, Event::Api { result: Ok(Answer::Record(_)), .. });
        if let Event::Message(_, Message::Ask { promise, .. }) = &event {
            agent.asked = Some(promise.clone());
        }
        let place = agent.place.clone();
        let local = self.reads(&place);
        let wall = self.clock(&place).wall(now);
        let Some(agent) = self.agents.get_mut(&life) else { return };
        agent.pilot.set_clock(wall / 1_000);
        let effects = agent.pilot.handle(local, event);
        let leads = agent.pilot.believes_it_coordinates(local).map(|e| e.0);
        if agent.led != leads {
            let id = agent.id.clone();
            let before = std::mem::replace(&mut agent.led, leads);
            match (before, leads) {
                (_, Some(epoch)) => self.tell(format!("{id} leads at epoch {epoch}")),
                (Some(epoch), None) => self.tell(format!("{id} leads no more at epoch {epoch}")),
                (None, None) => {}
            }
            match leads {
                Some(_) => self.leading.insert(life),
                None => self.leading.remove(&life),
            };
        }
        for effect in effects {
            self.carry_out(life, effect);
        }
        self.judge_leaders();
    }

    fn call_api(&mut self, life: Life, id: CallId, call: Box<Call>, within: Millis) {
        let Some(agent) = self.agents.get_mut(&life) else { return };
        agent.calls.insert(id);
        if self.options.planted.is_some()
            && let Call::PostEvent(event) = &*call
        {
            agent.kept.event = Some(event.clone());
        }
        if let Call::GetOutside(question) = &*call {
            let result = self.outside(question);
            self.after(5, Happening::Hear(life, Box::new(Event::Api { id, result })));
            return;
        }
        let (from, place, declared) = (agent.id.clone(), agent.place.clone(), agent.declared);
        let wait = self.clock(&place).wait(within.0);
        self.after(wait, Happening::Timeout(life, id));
        let sent = self.sent(&call, declared);
        self.dispatch(Request { life, from, id, call, answer_after: None, held: false, sent });
    }

    fn carry_out(&mut self, life: Life, effect: Effect) {
        let Some(agent) = self.agents.get_mut(&life) else { return };
        match effect {
            Effect::Keep(number, durable) => {
                let mut wait = if self.chances.disk.happens(10) { 400 } else { self.chances.disk.between(1, 12) };
                if self.options.planted == Some(Planted::PromiseBeforeDisk) {
                    wait += 5_000;
                    self.after(0, Happening::Hear(life, Box::new(Event::Kept(number))));
                }
                let Some(agent) = self.agents.get_mut(&life) else { return };
                let Some(start) = self.sick_volumes.write_starts(&agent.place, self.now) else {
                    let failed = Event::NotKept(number, "input/output error".to_owned());
                    let at = agent.disk_busy.max(self.now) + 1;
                    return self.at(at, Happening::Hear(life, Box::new(failed)));
                };
                agent.disk_busy = agent.disk_busy.max(start) + wait;
                let at = agent.disk_busy;
                self.at(at, Happening::Disk(life, number, durable));
            }
            Effect::Publish { report, admin } => {
                let health = agent.pilot.published_health().cloned();
                agent.gossip.publish(*report, admin.map(|admin| *admin), health);
            }
            Effect::Streams(wanted) => {
                agent.wanted = wanted;
                self.close_unwanted(life);
            }
            Effect::Send(to, message) => {
                let message = planted::no_floor(self.options.planted, agent, message);
                if let Message::Promised { epoch, claim, .. } = &message {
                    self.oracle.speaks_for(claim.as_ref(), *epoch);
                    let (id, claim, read) = (agent.id.clone(), agent.claim.clone(), agent.read);
                    self.oracle.judge_promise(&id, &claim, *epoch, &to);
                    self.oracle.judge_floor(&id, *epoch, read == (true, true));
                }
                if agent.kept.has_given(self.options.planted, &to, &message) {
                    return;
                }
                let orders = matches!(message, Message::Deliver { .. });
                self.send(life, &to, message);
                if orders {
                    self.step(life, Step::OrderGiven);
                }
            }
            Effect::Api { id, call, within } => self.call_api(life, id, call, within),
            Effect::Local(number, act) => {
                self.local_act(life, number, act);
                self.step(life, Step::MemberAsked);
            }
            Effect::KillDatabase { .. } => self.kill_on_sick_volume(life),
            Effect::Backup(call) => self.call_backup(life, call),
            Effect::Job(call) => self.call_job(life, call),
            Effect::Decided(entry) => {
                let id = agent.id.clone();
                for reason in &entry.reasons {
                    self.marks.mark(format!("rule {}", reason.rule.word()));
                    let (verdict, rule, epoch) = (reason.verdict.word(), reason.rule.word(), entry.epoch);
                    self.tell(format!("{id} [{epoch}] {} {verdict} ({rule}): {}", reason.subject, reason.fact));
                }
            }
            Effect::Exit => self.end_agent(life, true),
        }
    }

    /// Where the databases are that a pilot has heard of, as it was told: all, or those that serve.
    pub(crate) fn addresses(&self, heard: &gossip::Gossip, serving: bool) -> Vec<String> {
        let present = |name: &PilotName, generation: Generation| {
            let pod = self.pods.get(name)?;
            let agent = self.agents.get(&pod.agent?)?;
            (agent.id.generation == generation).then_some(&pod.address)
        };
        let told = heard.databases(serving).into_iter();
        told.map(|(name, life, pod)| format!("{name}@{}", present(name, life).unwrap_or(pod))).collect()
    }

    fn local_act(&mut self, life: Life, number: u64, act: LocalAct) {
        let Some(agent) = self.agents.get(&life) else { return };
        let (id, place, pod) = (agent.id.clone(), agent.place.clone(), agent.pod.clone());
        let claim = agent.claim.clone();
        let is_gated = agent.pilot.wants_start_gate();
        let may_start = agent.pilot.may_send_start(self.reads(&place));
        let gossip = &agent.gossip;
        let (all, serving) = (self.addresses(gossip, false), self.addresses(gossip, true));
        let address = self.pods.get(&place).map_or_else(|| pod.clone(), |own| own.address.clone());
        if let LocalAct::Switchover(successor) = &act {
            self.tell(format!("{place} hands the primary role to {}", successor.name));
        } else if let LocalAct::Call(call) = &act {
            self.tell(format!("{place} makes the call {call}"));
        } else {
            self.tell(format!("{id} acts on its member: {act:?}"));
        }
        let ask = match act {
            LocalAct::Start { role, identity, begun_under, cluster, replaces, storage_mode } => {
                // A database is named after its cluster, unless it has its name from before.
                if cluster.is_none() && role != StartAs::Adoptee {
                    let result = Err("to which cluster this member belongs is not known yet".to_owned());
                    return self.after(5, Happening::Hear(life, Box::new(Event::Local { id: number, result })));
                }
                if identity.is_some() && !may_start {
                    let result = Err("a spare may replace this member".to_owned());
                    return self.after(5, Happening::Hear(life, Box::new(Event::Local { id: number, result })));
                }
                self.permitted.insert(pod.clone());
                let mut role = planted::role(self.options.planted, role);
                if begun_under.as_ref().is_some_and(|operation| operation.purpose().is_reseed()) {
                    let result = self.model.install_staged(self, &place, &claim);
                    if result.is_err() {
                        return self.after(5, Happening::Hear(life, Box::new(Event::Local { id: number, result })));
                    }
                    role = StartAs::Returner;
                }
                if role == StartAs::Joiner && self.model.features().added_before_start {
                    return self.begin_errand(consensus::Errand::Join { life, local: number });
                }
                let mut argv = match (role, replaces) {
                    (StartAs::Joiner, Some(lost)) => vec!["replacer".to_owned(), lost.to_string()],
                    (StartAs::Joiner, None) => vec!["joiner".to_owned()],
                    (StartAs::Founder, _) => vec!["founder".to_owned()],
                    (StartAs::Returner | StartAs::Adoptee, _) => vec!["returner".to_owned()],
                };
                match role {
                    StartAs::Founder => {}
                    StartAs::Joiner if serving.is_empty() => {
                        let result = Err("there is nobody to join through".to_owned());
                        self.after(5, Happening::Hear(life, Box::new(Event::Local { id: number, result })));
                        return;
                    }
                    StartAs::Joiner => argv.extend(serving),
                    StartAs::Returner => {
                        argv.extend(all);
                        // Where all others are down it has to come up alone.
                        if self.options.planted != Some(Planted::SeedsOthersOnly) {
                            argv.push(format!("{place}@{address}"));
                        }
                    }
                    StartAs::Adoptee => argv.extend(self.seeds_of_the_user()),
                }
                let mut program = database_program(argv);
                self.pin_storage_mode(&place, storage_mode, &mut program.run);
                program.run.env.insert(LISTENS_AT.to_owned(), address.to_string());
                if is_gated && identity.is_some() {
                    protocol::launcher::start_gate::add(&mut program);
                }
                Ask::Start { program, permission: StartPermission { pod, identity, begun_under } }
            }
            LocalAct::Leave { operation } => Ask::Leave { operation },
            LocalAct::EndAfterLeave { operation } => {
                self.judge_end_after_leave(&place);
                Ask::EndAfterLeave { operation }
            }
            LocalAct::DrainAndStop => {
                self.judge_stop(&place);
                Ask::DrainAndStop
            }
            LocalAct::Stop => {
                self.judge_stop(&place);
                Ask::Stop
            }
            LocalAct::CleanUpJoin(JoinCleanup::Stop) => Ask::Stop,
            LocalAct::CleanUpJoin(step @ (JoinCleanup::Check | JoinCleanup::Discard)) => {
                let result = self.clean_up_join(life, step);
                return self.after(5, Happening::Hear(life, Box::new(Event::Local { id: number, result })));
            }
            LocalAct::Restart => Ask::Restart,
            LocalAct::Administer(goal) => {
                return self.begin_errand(consensus::Errand::Administer { life, local: number, goal });
            }
            LocalAct::Call(call) => return self.model.call_named(self, &place, life, number, &call),
            LocalAct::Switchover(successor) => {
                self.judge_disruption("a hand-over");
                return self.model.hand_over(self, &place, life, number, &successor);
            }
            LocalAct::TellSeeds { .. } => {
                // The model's databases find each other wherever they are.
                self.after(1_000, Happening::Hear(life, Box::new(Event::Local { id: number, result: Ok(()) })));
                return;
            }
            LocalAct::Deadline(left) => {
                // To be told that is to be told to end.
                self.judge_stop(&place);
                Ask::Deadline { left }
            }
            LocalAct::MoveAside { .. } => {
                let wait = self.chances.disk.between(20, 500);
                self.after(wait, Happening::MoveAside(life, number));
                return;
            }
        };
        let wait = self.chances.disk.between(1, 5);
        self.after(wait, Happening::Ask(life, Some(number), Box::new(ask)));
    }

    /// A pilot that stops its database because nobody answers it: only a planted bug does.
    pub(crate) fn stops_its_database(&mut self, life: Life) {
        let Some(name) = self.agents.get(&life).map(|a| a.place().clone()) else { return };
        self.judge_stop(&name);
        self.after(1, Happening::Ask(life, None, Box::new(Ask::DrainAndStop)));
    }

    /// S-LOCAL: a database is stopped only with its pod.
    fn judge_stop(&mut self, name: &PilotName) {
        // Its pilot may have read it before the kubelet has.
        let stays = |pod: &Pod| pod.dies.is_none() && self.cluster.wants_pod(name, &pod.uid);
        let data = self.pods.get(name).and_then(|pod| self.volumes.get(&pod.claim)?.data.as_ref());
        let outlived = data.is_some_and(|data| self.has_missed_too_much(&data.identity));
        let replaced = data.is_some_and(|data| self.oracle.retired.contains(&data.identity));
        // Such a database serves nothing, and could only crash again.
        let wiped = data.is_none() && !self.database_runs(name.as_str());
        // Its pilot has killed it for its slow volume, and keeps it from restarting.
        let slow = self.sick_volumes.was_slow(name);
        if self.pods.get(name).is_some_and(stays) && !outlived && !replaced && !wiped && !slow {
            self.oracle.broken(Rule::Local, format!("{name} stops its database although its pod is not told to end"));
        }
    }

    /// C-DRAIN: a leave is over when others hold all that the leaver held, and not before.
    fn judge_end_after_leave(&mut self, name: &PilotName) {
        let Some(pod) = self.pods.get(name) else { return };
        let owns = |data: &&Data| self.model.owns_data(self, data);
        if let Some(data) = self.volumes.get(&pod.claim).and_then(|v| v.data.as_ref()).filter(owns) {
            let why = format!("{name} ends as one that has left, and {} still owns its part", data.identity);
            self.oracle.broken(Rule::Left, why);
        }
    }

    /// Gives every pilot this policy, also those that start later.
    pub fn set_policy(&mut self, policy: policies::policy::Policy) {
        self.options.rules.policy = policy.into();
        let lives: Vec<Life> = self.agents.keys().copied().collect();
        for life in lives {
            self.hear(life, Event::Policy(Box::new(self.options.rules.clone())));
        }
    }

    pub(crate) fn timeout(&mut self, life: Life, id: CallId) {
        let Some(agent) = self.agents.get_mut(&life) else { return };
        if agent.paused {
            agent.late.push(id);
        } else if agent.calls.contains(&id) {
            let result = Err(Failure::Ambiguous("no answer in time".to_owned()));
            self.hear(life, Event::Api { id, result });
        }
    }

    pub(crate) fn on_disk(&mut self, life: Life, number: u64, durable: Durable) {
        let Some(agent) = self.agents.get(&life) else { return };
        let (id, claim) = (agent.id.clone(), agent.claim.clone());
        if let Some(volume) = self.volumes.get_mut(&claim) {
            let before = volume.durable.as_ref().and_then(|d| d.promise.clone());
            if let (Some(before), after) = (&before, durable.promise.as_ref())
                && after
                    .is_none_or(|a| a.epoch < before.epoch || (a.epoch == before.epoch && a.holder != before.holder))
            {
                let why = format!("{id} promised {before:?} and now remembers {after:?}");
                self.oracle.broken(Rule::Epoch, why);
            }
            let given = durable.promise.clone().filter(|p| before.as_ref() != Some(p));
            if let Some(given) = &given {
                self.oracle.speaks_for(durable.claim.as_ref(), given.epoch);
            }
            volume.remember(durable);
            // Its own promise goes over no wire.
            if let Some(given) = given {
                self.oracle.judge_promise(&id, &claim, given.epoch, &given.holder.name);
            }
        }
        self.step(life, Step::MemoryKept);
        self.hear(life, Event::Kept(number));
    }

    /// The driver looks at the database, or at the volume where it does not run.
    pub(crate) fn look(&mut self, life: Life) {
        if !self.agents.contains_key(&life) {
            return;
        }
        self.after(LOOK, Happening::Look(life));
        let Some(agent) = self.agents.get(&life).filter(|a| !a.paused) else { return };
        let name = agent.place().clone();
        let known = agent.pilot.durable().identity.clone();
        let claim = agent.claim.clone();
        if self.pods.get(&name).is_none_or(|p| p.launcher.is_none()) {
            return;
        }
        if self.databases.processes.get(&name).is_some_and(|p| p.claim == claim) {
            let seen = self.model.probe(self, &name);
            let planted = self.options.planted;
            let mut state = planted::misread_database(planted, seen);
            if planted == Some(Planted::LeftToldOnce)
                && state.phase == DatabasePhase::Left
                && let Some(agent) = self.agents.get_mut(&life)
                && std::mem::replace(&mut agent.kept.left, true)
            {
                state = DatabaseState::bare(DatabasePhase::Stopped);
            }
            state.version = state.version.map(|version| self.running_version(&name).unwrap_or(version));
            state.maintenance = self.maintenance_facts(&name).filter(|_| state.phase == DatabasePhase::Serving);
            state.disk = self.disk_of(&name).or(state.disk);
            state.tombstones_kept = self.options.tombstones.filter(|_| planted != Some(Planted::TombstonesUntold));
            self.look_at_versions(life, &name, &claim);
            let admin = self.damage_report(&claim).or_else(|| self.model.admin_report(self, &name));
            self.report_probe(life, state, admin);
            self.model.after_probe(self, life);
        } else {
            let bare = self.model.probe_stopped(self, &name);
            self.report_probe(life, bare, self.damage_report(&claim));
            self.look_at_versions(life, &name, &claim);
            let volume = self.volume_state(&claim, known);
            self.hear(life, Event::Volume(volume));
        }
    }

    fn report_probe(&mut self, life: Life, state: DatabaseState, mut admin: Option<AdminReport>) {
        if let Some(standby) = self.standby_report(life) {
            admin.get_or_insert_default().standby = Some(standby);
        }
        if let Some(agent) = self.agents.get_mut(&life) {
            agent.admin.clone_from(&admin);
        }
        self.run_import(life);
        self.hear(life, Event::Database { state: Box::new(state), admin: admin.map(Box::new) });
    }

    /// SIGSTOP, and SIGCONT later.
    pub(crate) fn pause(&mut self, life: Life, length: u64) {
        if let Some(agent) = self.agents.get_mut(&life).filter(|a| !a.paused) {
            agent.paused = true;
            let id = agent.id.clone();
            self.tell(format!("{id} is stopped for {length} ms"));
            self.after(length, Happening::Resume(life));
        }
    }

    pub(crate) fn resume(&mut self, life: Life) {
        let now = self.now;
        let Some(agent) = self.agents.get_mut(&life).filter(|a| a.paused) else { return };
        agent.paused = false;
        agent.gossip.woke(now + GOSSIP_WAKES);
        let id = agent.id.clone();
        let waiting: Vec<Event> = agent.inbox.drain(..).collect();
        let late: Vec<CallId> = agent.late.drain(..).collect();
        self.tell(format!("{id} goes on"));
        for event in waiting {
            self.hear(life, event);
        }
        for call in late {
            self.timeout(life, call);
        }
        self.after(0, Happening::Tick(life));
        self.after(ROUND, Happening::Gossip(life));
    }

    /// The process ends: killed, or by its own will.
    pub(crate) fn end_agent(&mut self, life: Life, orderly: bool) {
        let Some(agent) = self.agents.remove(&life) else { return };
        self.lives.retain(|other| *other != life);
        let how = if orderly { "ends" } else { "is killed" };
        self.tell(format!("{} {how}", agent.id));
        self.oracle.bounds.ended(life);
        // What it promised itself went over no wire, and a write of its own may still be under way. (Seed 891 with two hours of faults)
        let durable = agent.pilot.durable();
        if let Some(own) = durable.promise.as_ref().filter(|promise| promise.holder == agent.id) {
            self.oracle.speaks_for(durable.claim.as_ref(), own.epoch);
        }
        if orderly {
            self.depart(&agent);
        }
        self.agent_ended(agent.place(), life);
        let peers: Vec<(Life, Life)> = self.links.keys().filter(|(a, b)| *a == life || *b == life).copied().collect();
        for (a, b) in peers {
            let wait = self.chances.network.between(2, 80);
            let peer = if a == life { b } else { a };
            self.after(wait, Happening::Hangup(life, peer));
        }
    }
}

/// What the launcher is told to run.
pub(crate) fn database_program(argv: Vec<String>) -> DatabaseProgram {
    let program = |argv: Vec<String>| Program { argv, env: BTreeMap::new() };
    DatabaseProgram {
        files: BTreeMap::new(),
        run: program(argv),
        drain: program(vec!["drain".to_owned()]),
        leave: program(vec!["leave".to_owned()]),
    }
}
