//! The process that the launcher starts: it runs the gate, and reports to the pilot.

use super::State;
use super::actions::Running;
use super::server::Postmaster;
use super::wal::Wal;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::Stage;
use election::command::Command;
use election::gate::{Effect, Event, Gate, Memory};
use election::{Stamp, VoterId};
use protocol::id::PilotName;
use steps::database::postgresql::observation::{Observation, Receiver, Sender};
use steps::database::postgresql::voter::Input;

/// The version of every server in a run without upgrades.
const VERSION: &str = "18.6";
const RETRY_EVERY: u64 = 1_000;
/// The longest time between two observations.
const OBSERVE_EVERY: u64 = 1_000;

/// What a pilot sends over the link.
#[derive(Debug, Clone)]
pub(super) enum Message {
    Command(Command),
    Probe(Stamp),
}

#[derive(Debug, Clone)]
pub(super) struct Supervisor {
    pub(super) id: VoterId,
    pub(super) pod: PilotName,
    /// When it has started up.
    ready: u64,
    gate: Gate,
    next_retry: u64,
    pub(super) running: Option<Running>,
    /// A base backup that is not installed yet.
    pub(super) base_backup: Option<Wal>,
    pub(super) has_failed: bool,

    pub(super) postmaster: Postmaster,
    /// Whether the gate has admitted clients.
    pub(super) is_admitted: bool,
    pub(super) receiver: Receiver,
    /// When the WAL receiver last received a message from its primary.
    pub(super) heard: u64,
    /// Whether the primary has removed the WAL that this standby needs.
    pub(super) lacks_wal: bool,

    /// The pilot on the link, and what waits there in each direction.
    pub(super) client: Option<Life>,
    pub(super) messages: Vec<Message>,
    pub(super) reports: Vec<Input>,
    seen: Observation,
    next_observation: u64,
}

impl Supervisor {
    pub(super) fn new(id: VoterId, pod: PilotName, ready: u64, memory: Memory) -> Self {
        Self {
            id,
            pod,
            ready,
            gate: Gate::new(memory),
            next_retry: ready,
            running: None,
            base_backup: None,
            has_failed: false,
            postmaster: Postmaster::Down,
            is_admitted: false,
            receiver: Receiver::Idle,
            heard: 0,
            lacks_wal: false,
            client: None,
            messages: Vec::new(),
            reports: Vec::new(),
            seen: Observation::default(),
            next_observation: ready,
        }
    }

    /// Whether it has started up, and is not frozen. Its server freezes with it.
    pub(super) fn is_awake(&self, world: &World) -> bool {
        let process = world.databases.processes.get(&self.pod);
        world.now >= self.ready && process.is_some_and(|process| !process.hangs(world.now))
    }

    pub(super) fn admits_clients(&self, now: u64) -> bool {
        self.is_admitted && !matches!(&self.postmaster, Postmaster::Primary(primary) if primary.is_stalled(now))
    }

    /// Ends the server at once.
    pub(super) fn fence(&mut self) {
        self.postmaster = Postmaster::Down;
        self.is_admitted = false;
    }

    /// Opens the link to this pilot.
    pub(super) fn accept(&mut self, life: Life) {
        self.client = Some(life);
        self.reports = vec![Input::Observation(Box::new(self.seen.clone())), Input::Status(self.gate.status())];
    }

    pub(super) fn report(&mut self, input: Input) {
        if self.client.is_some() {
            self.reports.push(input);
        }
    }
}

impl State {
    /// Lends this pod's supervisor beside the others, if it is awake.
    pub(super) fn with_supervisor(
        &mut self,
        world: &mut World,
        pod: &PilotName,
        work: impl FnOnce(&mut Self, &mut World, &mut Supervisor),
    ) {
        let Some((pod, mut own)) = self.supervisors.remove_entry(pod) else { return };
        if own.is_awake(world) {
            work(self, world, &mut own);
        }
        self.supervisors.insert(pod, own);
    }

    /// One step of a supervisor and its server.
    pub(super) fn supervise(&mut self, world: &mut World, own: &mut Supervisor) {
        let process = world.databases.processes.get(&own.pod);
        let is_stopping = own.seen.stopping || process.is_some_and(|process| process.stage == Stage::Draining);
        if is_stopping {
            own.running = None;
            self.shut_down(world, own);
        } else {
            self.run_gate(world, own);
        }
        self.receive(world, own);
        self.commit_own_writes(world, own);

        let mut seen = self.observe(world.now, own);
        seen.stopping = is_stopping;
        if matches!(own.postmaster, Postmaster::Primary(_)) {
            seen.senders = self.standbys(world, own.id).into_iter().map(|(standby, _)| Sender::new(standby)).collect();
        }
        if seen != own.seen || world.now >= own.next_observation {
            own.next_observation = world.now + OBSERVE_EVERY;
            own.report(Input::Observation(Box::new(seen.clone())));
            own.seen = seen;
        }
    }

    fn run_gate(&mut self, world: &mut World, own: &mut Supervisor) {
        if world.now >= own.next_retry {
            own.next_retry = world.now + RETRY_EVERY;
            self.feed_gate(world, own, Event::Retry);
            if own.lacks_wal {
                self.feed_gate(world, own, Event::WalMissing);
            }
        }
        if let Some(outcome) = self.advance_action(world, own) {
            self.feed_gate(world, own, Event::Finished(outcome));
        }
        for message in std::mem::take(&mut own.messages) {
            match message {
                Message::Command(command) => self.feed_gate(world, own, Event::Command(command)),
                Message::Probe(stamp) => self.begin_probe(own, stamp),
            }
        }
    }

    pub(super) fn feed_gate(&mut self, world: &mut World, own: &mut Supervisor, event: Event) {
        for effect in own.gate.handle(event) {
            match effect {
                Effect::Persist(memory) => {
                    if let Some(disk) = self.disks.get_mut(&own.id) {
                        disk.gate = memory;
                    }
                }
                Effect::Run(action) => self.begin_action(world, own, action),
                Effect::Interrupt => {
                    if let Some(running) = &mut own.running {
                        running.is_interrupted = true;
                    }
                }
                Effect::Report(status) => {
                    own.report(Input::Status(status));
                    own.next_observation = world.now;
                }
            }
        }
    }

    fn observe(&self, now: u64, own: &Supervisor) -> Observation {
        let mut seen = Observation {
            version: Some(VERSION.to_owned()),
            activity: own.running.as_ref().map(|running| running.activity(now)),
            admitted: own.admits_clients(now),
            receiver: own.receiver,
            ..Observation::default()
        };
        if own.has_failed {
            seen.failure = Some("an action has failed".to_owned());
        }
        let end = self.wal(own.id).map(|wal| wal.end().lsn);
        match &own.postmaster {
            Postmaster::Down => {}
            Postmaster::Standby(_) => {
                seen.answers = true;
                seen.received = end;
                seen.replayed = end;
            }
            Postmaster::Primary(primary) => {
                seen.answers = true;
                seen.flushed = end;
                seen.acknowledged = primary.acknowledged;
            }
        }
        seen
    }
}
