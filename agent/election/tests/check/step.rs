//! One transition of the model: an event, and the effects that it causes inside the pods.

use super::replication::Amount;
use super::server::{Flaw, Mode};
use super::world::{Late, Node, Nodes, World, id, ids, index};
use crate::gate::{self, Action, Gate, Outcome};
use crate::message::{Body, Message};
use crate::pilot::{self, Goal, Pilot};
use std::collections::VecDeque;
use std::rc::Rc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Move {
    /// Delivers a message, and removes it.
    Deliver(Rc<Message>),
    /// Delivers a message, which may arrive again.
    Repeat(Rc<Message>),
    Release(usize, Late),
    Finish(usize),
    Stream {
        node: usize,
        source: usize,
        amount: Amount,
    },
    Retry(usize),
    Timeout(usize),
    /// A timeout with which all peers agree, however well the primary works.
    Propose(usize),
    Write(usize),
    Goal(usize, Nodes),
    Switchover(usize, usize),
    WalMissing(usize),
    CrashPilot(usize),
    CrashServer(usize),
    CrashPod(usize),
    LoseVolume(usize),
}

/// What happens instead of one effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    CrashPilot,
    CrashPod,
    /// A command, status, probe result or action is held up for any time.
    Delay,
    /// An action fails halfway.
    Fail,
    /// An action has its whole effect, but is reported as failed.
    FailLate,
    /// A copy reaches this node instead.
    Misroute(usize),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) cause: Move,
    /// The number of the effect that it hits.
    pub(super) fault: Option<(usize, Fault)>,
}

impl From<Move> for Step {
    fn from(cause: Move) -> Self {
        Self { cause, fault: None }
    }
}

/// The kind of an effect, which decides the faults that can hit it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Site {
    PilotWrite,
    GateWrite,
    Send,
    Command,
    Report,
    Action,
    Copy,
    Other,
}

enum Work {
    Pilot(pilot::Effect),
    Gate(gate::Effect),
    Probed(crate::Stamp),
}

impl Work {
    fn site(&self) -> Site {
        match self {
            Work::Pilot(pilot::Effect::Persist(_)) => Site::PilotWrite,
            Work::Gate(gate::Effect::Persist(_)) => Site::GateWrite,
            Work::Pilot(pilot::Effect::Send(_)) => Site::Send,
            Work::Pilot(pilot::Effect::Command(_)) => Site::Command,
            Work::Gate(gate::Effect::Report(_)) | Work::Probed(_) => Site::Report,
            Work::Gate(gate::Effect::Run(Action::Rewind(_) | Action::Clone { .. })) => Site::Copy,
            Work::Gate(gate::Effect::Run(_)) => Site::Action,
            Work::Pilot(pilot::Effect::Probe(_)) | Work::Gate(gate::Effect::Interrupt) => Site::Other,
        }
    }
}

struct Transition<'a> {
    world: &'a mut World,
    queue: VecDeque<(usize, Work)>,
}

impl World {
    /// A step that is not possible changes nothing. Returns the effects that it went through.
    pub(super) fn apply(&mut self, step: &Step) -> Vec<Site> {
        let mut transition = Transition { world: self, queue: VecDeque::new() };
        transition.begin(&step.cause);
        let mut sites = Vec::new();
        while let Some((node, work)) = transition.queue.pop_front() {
            let fault = step.fault.filter(|(at, _)| *at == sites.len()).map(|(_, fault)| fault);
            sites.push(work.site());
            assert!(sites.len() < 500, "a pod does not come to rest after {step:?}");
            transition.work(node, work, fault);
        }
        self.check_copies();
        sites
    }
}

impl Transition<'_> {
    fn begin(&mut self, cause: &Move) {
        match *cause {
            Move::Deliver(ref message) | Move::Repeat(ref message) => {
                if let Ok(position) = self.world.network.binary_search(message) {
                    if matches!(cause, Move::Deliver(_)) {
                        self.world.network.remove(position);
                    }
                    self.tell_pilot(index(message.to), pilot::Event::Message(Message::clone(message)));
                }
            }
            Move::Release(node, ref late) => {
                if self.world.late.remove(&(node, late.clone())) {
                    self.pass(node, late.clone(), None);
                }
            }
            Move::Finish(node) => {
                if let Some(action) = self.world.node(node).action.take() {
                    self.queue.push_back((node, Work::Gate(gate::Effect::Run(action))));
                }
            }
            Move::Stream { node, source, amount } => {
                self.world.stream(node, source, amount);
                self.release_commits(source);
            }
            Move::Retry(node) => {
                self.world.node(node).needs_retry = false;
                if self.world.nodes[node].server.misses_wal() {
                    self.tell_gate(node, gate::Event::WalMissing);
                }
                self.tell_gate(node, gate::Event::Retry);
                self.tell_pilot(node, pilot::Event::Retry);
            }
            Move::Timeout(node) => self.tell_pilot(node, pilot::Event::Timeout),
            Move::Propose(node) => self.propose(node),
            Move::Write(node) => {
                let server = &mut self.world.node(node).server;
                if server.admits && server.primary().is_some() {
                    server.write();
                    self.release_commits(node);
                }
            }
            Move::Goal(node, voters) => {
                self.tell_pilot(node, pilot::Event::Goal(Goal::new(ids(voters), ids(0))));
                self.repeat_following();
            }
            Move::Switchover(node, successor) => self.tell_pilot(node, pilot::Event::Switchover(id(successor))),
            Move::WalMissing(node) => {
                let server = &mut self.world.node(node).server;
                if let Mode::Standby(Some(upstream)) = server.mode {
                    server.missing_at = Some(upstream);
                }
                self.tell_gate(node, gate::Event::WalMissing);
            }
            Move::CrashPilot(node) => self.crash_pilot(node),
            Move::CrashServer(node) => {
                self.world.node(node).server.stop();
                self.world.node(node).needs_retry = true;
                self.tell_gate(node, gate::Event::Exited);
            }
            Move::CrashPod(node) => self.crash_pod(node),
            Move::LoseVolume(node) => self.lose_volume(node),
        }
    }

    fn work(&mut self, node: usize, work: Work, fault: Option<Fault>) {
        if fault == Some(Fault::CrashPod) {
            if let Work::Gate(gate::Effect::Run(action)) = work {
                self.world.node(node).action = Some(action);
            }
            return self.crash_pod(node);
        }
        if fault == Some(Fault::CrashPilot) {
            self.crash_pilot(node);
            if !matches!(work, Work::Gate(_)) {
                return;
            }
        }
        match work {
            Work::Pilot(pilot::Effect::Persist(memory)) => self.world.node(node).pilot_disk = memory,
            Work::Pilot(pilot::Effect::Send(message)) => {
                let message = Rc::new(message);
                if let Err(position) = self.world.network.binary_search(&message) {
                    self.world.network.insert(position, message);
                }
            }
            Work::Pilot(pilot::Effect::Command(command)) => {
                self.pass(node, Late::Gate(gate::Event::Command(command)), fault)
            }
            Work::Pilot(pilot::Effect::Probe(stamp)) => {
                self.world.probe(node, stamp);
                self.release_commits(node);
            }
            Work::Probed(stamp) => self.pass(node, Late::Pilot(pilot::Event::Probed(stamp)), fault),
            Work::Gate(gate::Effect::Persist(memory)) => self.world.node(node).gate_disk = memory,
            Work::Gate(gate::Effect::Report(status)) => {
                self.pass(node, Late::Pilot(pilot::Event::Status(status)), fault)
            }
            Work::Gate(gate::Effect::Run(action)) => self.run(node, action, fault),
            // Any other action may complete in spite of it.
            Work::Gate(gate::Effect::Interrupt) => {
                if self.world.node(node).action.take_if(|action| matches!(action, Action::CatchUp(_))).is_some() {
                    self.tell_gate(node, gate::Event::Finished(Outcome::Failed));
                }
            }
        }
    }

    fn pass(&mut self, node: usize, event: Late, fault: Option<Fault>) {
        if fault == Some(Fault::Delay) {
            self.world.late.insert((node, event));
            return;
        }
        match event {
            Late::Pilot(event) => self.tell_pilot(node, event),
            Late::Gate(event) => self.tell_gate(node, event),
        }
    }

    fn run(&mut self, node: usize, action: Action, fault: Option<Fault>) {
        assert_eq!(self.world.nodes[node].action, None, "{action:?} began beside another action");
        let outcome = match fault {
            Some(Fault::Delay) => None,
            Some(Fault::Fail) => {
                self.world.break_off(node, &action);
                Some(Outcome::Failed)
            }
            Some(Fault::FailLate) => {
                self.world.perform(node, &action, None);
                Some(Outcome::Failed)
            }
            Some(Fault::Misroute(address)) => self.world.perform(node, &action, Some(address)),
            Some(Fault::CrashPilot | Fault::CrashPod) | None => self.world.perform(node, &action, None),
        };
        let Some(outcome) = outcome else {
            self.world.node(node).action = Some(action);
            return;
        };
        if outcome == Outcome::Failed || matches!(fault, Some(Fault::Misroute(_))) {
            self.world.node(node).needs_retry = true;
        }
        self.tell_gate(node, gate::Event::Finished(outcome));
        self.release_commits(node);
    }

    fn release_commits(&mut self, node: usize) {
        if let Some(stamp) = self.world.release_commits(node) {
            self.queue.push_back((node, Work::Probed(stamp)));
        }
    }

    fn tell_pilot(&mut self, node: usize, event: pilot::Event) {
        if self.world.nodes[node].lost {
            return;
        }
        let mut effects = self.world.node(node).pilot.handle(event);
        if self.world.is(Flaw::PilotPersistsLast) {
            effects.sort_by_key(|effect| matches!(effect, pilot::Effect::Persist(_)));
        }
        self.queue.extend(effects.into_iter().map(|effect| (node, Work::Pilot(effect))));
    }

    fn tell_gate(&mut self, node: usize, event: gate::Event) {
        if self.world.nodes[node].lost {
            return;
        }
        let mut effects = self.world.node(node).gate.handle(event);
        if self.world.is(Flaw::GatePersistsLast) {
            effects.sort_by_key(|effect| matches!(effect, gate::Effect::Persist(_)));
        }
        self.queue.extend(effects.into_iter().map(|effect| (node, Work::Gate(effect))));
    }

    /// The part of the followers' next retries that a new goal waits for.
    fn repeat_following(&mut self) {
        for (node, state) in self.world.live() {
            for effect in state.pilot.clone().handle(pilot::Event::Retry) {
                if matches!(effect, pilot::Effect::Send(Message { body: Body::Following(_), .. })) {
                    self.queue.push_back((node, Work::Pilot(effect)));
                }
            }
        }
    }

    fn propose(&mut self, node: usize) {
        let memory = self.world.nodes[node].pilot.memory().clone();
        self.tell_pilot(node, pilot::Event::Timeout);
        for from in memory.voters.members {
            if self.world.nodes[node].pilot.memory().promised == memory.promised {
                let agree = Message { from, to: memory.id, term: memory.promised, body: Body::Agree };
                self.tell_pilot(node, pilot::Event::Message(agree));
            }
        }
    }

    /// The new pilot does nothing until its next event, so it may as well be down until then.
    fn crash_pilot(&mut self, node: usize) {
        self.queue.retain(|(owner, work)| *owner != node || matches!(work, Work::Gate(_)));
        let node = self.world.node(node);
        node.pilot = Pilot::new(node.pilot_disk.clone());
        node.needs_retry = true;
    }

    fn crash_pod(&mut self, node: usize) {
        self.crash_pilot(node);
        self.queue.retain(|(owner, _)| *owner != node);
        if let Some(action) = self.world.node(node).action.take() {
            self.world.break_off(node, &action);
        }
        let node = self.world.node(node);
        node.gate = Gate::new(node.gate_disk.clone());
        node.server.stop();
    }

    /// Its replacement is another node.
    fn lose_volume(&mut self, node: usize) {
        if self.world.majority_everywhere(|other| other != node && !self.world.nodes[other].lost) {
            let lost = !self.world.is(Flaw::ReuseVoterId);
            *self.world.node(node) = Node::joiner(node);
            self.world.node(node).lost = lost;
        }
    }
}
