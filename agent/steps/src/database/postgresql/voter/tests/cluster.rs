//! Voters and gates around servers that do every action in one step.

use crate::database::postgresql::Lineage;
use crate::database::postgresql::members::Address;
use crate::database::postgresql::observation::{Activity, Observation, Receiver, Work};
use crate::database::postgresql::peer::Envelope;
use crate::database::postgresql::upgrade::{Record, Stage, Step, Verdict};
use crate::database::postgresql::voter::{Input, Output, Request, Voter};
use election::command::Role;
use election::gate::{self, Action, Gate, Outcome};
use election::pilot::Memory;
use election::{History, Lsn, Position, Stamp, Term, VoterId};
use protocol::admin::Goal;
use protocol::database::DatabasePhase;
use protocol::time::Timestamp;
use std::collections::BTreeSet;
use std::time::Duration;

const STEP: u64 = 10;
const TIMEOUT: Duration = Duration::from_secs(4);

pub(super) struct Node {
    pub(super) voter: Voter,
    pub(super) pilot_runs: bool,
    pub(super) is_frozen: bool,
    /// Its server answers, but commits nothing.
    pub(super) has_frozen_volume: bool,
    pub(super) slots: BTreeSet<String>,
    /// Its seals last until this time.
    pub(super) replays_until: u64,
    /// The major versions of its data and its image.
    pub(super) major: u32,
    pub(super) image: u32,
    pub(super) record: Record,
    pub(super) conversion_fails: bool,
    upgrade_step: Option<Step>,
    gate: Option<Gate>,
    gate_memory: gate::Memory,
    action: Option<Action>,
    probe: Option<Stamp>,
    end: Position,
    forks: Vec<Position>,
    upstream: Option<VoterId>,
    seen: Observation,
}

impl Node {
    fn role(&self) -> Role {
        self.gate.as_ref().map(|gate| gate.status().role).unwrap_or_default()
    }

    fn term(&self) -> Term {
        self.gate_memory.term
    }

    /// How many copies a commit on this member has at least.
    pub(super) fn copies(&self) -> usize {
        if let Role::Primary { voters, .. } = self.role() { voters.standbys_needed() + 1 } else { 0 }
    }

    fn is_primary(&self) -> bool {
        matches!(self.role(), Role::Primary { .. })
    }
}

/// The member at index `n` has the ID `n`.
pub(super) struct Cluster {
    pub(super) nodes: Vec<Node>,
    pub(super) now: u64,
    in_flight: Vec<Envelope>,
}

pub(super) fn id(index: usize) -> VoterId {
    VoterId(index as u64)
}

impl Cluster {
    /// Formed by member 0, and grown as the coordinator would.
    pub(super) fn of(size: usize) -> Self {
        let mut cluster = Self { nodes: Vec::new(), now: 1_000, in_flight: Vec::new() };
        cluster.add(Memory::founder(id(0), Term(1)), gate::Memory::founder(Term(1)), Some(Lineage(7)));
        cluster.until(500, Self::is_healthy);
        for index in 1..size {
            cluster.add_joiner();
            cluster.until(3_000, |cluster| cluster.nodes[index].voter.report().due == [Goal::Admit]);
            cluster.request(index, Request::Admit);
            cluster.until(3_000, Self::is_healthy);
        }
        cluster.run(2_000);
        cluster
    }

    pub(super) fn add_joiner(&mut self) {
        self.add(Memory::joiner(id(self.nodes.len())), gate::Memory::joiner(), None);
    }

    pub(super) fn add(&mut self, memory: Memory, gate_memory: gate::Memory, lineage: Option<Lineage>) {
        self.nodes.push(Node {
            voter: Voter::new(Timestamp::from_millis(self.now), memory, lineage, Address::default(), TIMEOUT),
            pilot_runs: true,
            is_frozen: false,
            has_frozen_volume: false,
            slots: BTreeSet::new(),
            replays_until: 0,
            major: 17,
            image: 17,
            record: Record::default(),
            conversion_fails: false,
            upgrade_step: None,
            gate: None,
            gate_memory,
            action: None,
            probe: None,
            end: Position { timeline: Term(1), lsn: Lsn(64) },
            forks: Vec::new(),
            upstream: None,
            seen: Observation::default(),
        });
        self.start(self.nodes.len() - 1);
    }

    pub(super) fn kill(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.pilot_runs = false;
        node.gate = None;
        node.action = None;
        node.probe = None;
        node.upgrade_step = None;
        node.seen = Observation::default();
    }

    pub(super) fn start(&mut self, index: usize) {
        self.nodes[index].gate = Some(Gate::new(self.nodes[index].gate_memory.clone()));
        self.restart_pilot(index);
    }

    pub(super) fn restart_pilot(&mut self, index: usize) {
        let now = Timestamp::from_millis(self.now);
        let node = &mut self.nodes[index];
        node.voter = Voter::new(now, node.voter.memory().clone(), node.voter.lineage(), Address::default(), TIMEOUT);
        node.pilot_runs = true;
        self.tell_gate(index, gate::Event::Retry);
    }

    #[track_caller]
    pub(super) fn request(&mut self, index: usize, request: Request) {
        assert_eq!(self.nodes[index].voter.check(&request), Ok(()));
        self.tell(index, Input::Request(request));
    }

    /// The running primary of the highest term that admits clients.
    pub(super) fn primary(&self) -> Option<usize> {
        let open = self.nodes.iter().enumerate().filter(|(_, node)| node.is_primary() && node.seen.admitted);
        open.filter(|(_, node)| !node.is_frozen).max_by_key(|(_, node)| node.term()).map(|(index, _)| index)
    }

    pub(super) fn term(&self) -> u32 {
        self.nodes.iter().map(|node| node.voter.memory().promised.0).max().unwrap()
    }

    /// Whether all members serve, see each other up, and have no change of voters left to finish.
    pub(super) fn is_healthy(&self) -> bool {
        let is_settled = self.nodes.iter().any(|node| node.voter.pilot.settled_voters().is_some());
        let serves = |node: &Node| {
            let state = node.voter.state();
            let up = state.ring.iter().flat_map(|ring| ring.iter()).filter(|line| line.up == Some(true)).count();
            state.phase == DatabasePhase::Serving && up == self.nodes.len() && node.voter.report().available.is_some()
        };
        is_settled && self.nodes.iter().all(serves)
    }

    pub(super) fn run(&mut self, millis: u64) {
        for _ in 0..millis / STEP {
            self.step();
        }
    }

    /// Runs until the condition holds, and returns the simulated time that took.
    #[track_caller]
    pub(super) fn until(&mut self, limit: u64, holds: impl Fn(&Self) -> bool) -> u64 {
        let began = self.now;
        while !holds(self) {
            let reports: Vec<_> = self.nodes.iter().map(|node| (node.voter.status(), node.role())).collect();
            assert!(self.now - began < limit, "not reached in {limit} ms: {reports:#?}");
            self.step();
        }
        self.now - began
    }

    fn step(&mut self) {
        self.now += STEP;
        let envelopes = std::mem::take(&mut self.in_flight);
        for index in 0..self.nodes.len() {
            for envelope in &envelopes {
                self.tell(index, Input::Envelope(Box::new(envelope.clone())));
            }
            if self.nodes[index].gate.is_some() && !self.nodes[index].is_frozen {
                self.finish_action(index);
                self.upgrade(index);
                self.replicate(index);
                self.commit(index);
                self.observe(index);
            }
            if self.nodes[index].voter.wake_at().as_millis() <= self.now {
                self.tell(index, Input::Tick);
            }
        }
    }

    pub(super) fn tell(&mut self, index: usize, input: Input) {
        let node = &mut self.nodes[index];
        if !node.pilot_runs || node.is_frozen {
            return;
        }
        let mut commands = Vec::new();
        for output in node.voter.handle(Timestamp::from_millis(self.now), input) {
            match output {
                Output::Command(command) => commands.push(command),
                Output::Probe(stamp) => node.probe = Some(stamp),
                Output::Upgrade(step) => node.upgrade_step = Some(step),
                Output::Broadcast(envelope) => self.in_flight.push(*envelope),
                Output::Lineage(_) | Output::Persist(_) | Output::Peers(_) | Output::Retention(_) | Output::Log(_) => {}
            }
        }
        for command in commands {
            self.tell_gate(index, gate::Event::Command(command));
        }
    }

    fn tell_gate(&mut self, index: usize, event: gate::Event) {
        let node = &mut self.nodes[index];
        let Some(gate) = &mut node.gate else { return };
        let mut status = None;
        for effect in gate.handle(event) {
            if let gate::Effect::Persist(memory) = effect {
                node.gate_memory = memory;
            } else if let gate::Effect::Run(action) = effect {
                node.action = Some(action);
            } else if let gate::Effect::Report(report) = effect {
                status = Some(report);
            }
        }
        self.observe(index);
        if let Some(status) = status {
            self.tell(index, Input::Status(status));
        }
    }

    fn observe(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.record.meet(node.major, node.image);
        node.seen.upgrade = node.record.report();
        if node.major < node.image {
            node.seen.upgrade.target = Some(node.image);
            node.seen.upgrade.verdict = Verdict::Passed;
        }
        node.seen.answers = true;
        node.seen.failover_slots = Some(node.slots.clone());
        node.seen.activity = node.action.as_ref().map(|action| Activity::new(Work::from(action)));
        node.seen.flushed = Some(node.end.lsn);
        node.seen.received = Some(node.end.lsn);
        node.seen.replayed = Some(node.end.lsn);
        let seen = Box::new(node.seen.clone());
        self.tell(index, Input::Observation(seen));
    }

    fn finish_action(&mut self, index: usize) {
        let Some(action) = self.nodes[index].action.clone() else { return };
        let mut outcome = Outcome::Done;
        if let Action::Rewind(upstream) | Action::Clone { upstream, .. } = &action {
            self.copy(upstream.primary.0 as usize, index);
            outcome = Outcome::Copied(self.nodes[index].end.timeline);
        }
        let node = &mut self.nodes[index];
        if matches!(action, Action::Restart | Action::Disconnect) {
            if self.now < node.replays_until {
                return;
            }
            node.seen = Observation::default();
            node.upstream = None;
            node.probe = None;
            outcome = Outcome::Sealed(node.end);
        } else if let Action::Promote { term, .. } = action {
            node.forks.push(node.end);
            node.end = Position { timeline: term, lsn: Lsn(node.end.lsn.0 + 64) };
            outcome = Outcome::Promoted(History { timeline: term, forks: node.forks.clone() });
        } else if let Action::Connect(upstream) | Action::CatchUp(upstream) = action {
            node.upstream = Some(upstream.primary);
        } else if action == Action::Admit {
            node.seen.admitted = true;
        } else if action == Action::Stop {
            // A fast shutdown sends all WAL to the standbys.
            for standby in self.standbys(index) {
                self.copy(index, standby);
            }
        }
        self.nodes[index].action = None;
        self.tell_gate(index, gate::Event::Finished(outcome));
    }

    fn upgrade(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(step) = node.upgrade_step.take() else { return };
        node.record.take(step);
        let Role::Primary { voters, .. } = node.role() else { return };
        if let Step::Begin { failures } = step {
            node.record = Record::begin(node.image, voters.members, failures);
        } else if step == Step::Convert(node.term()) && node.record.stage() == Stage::Converting {
            assert_eq!(voters.members.len(), 1);
            self.tell_gate(index, gate::Event::Exited);
            let node = &mut self.nodes[index];
            if node.conversion_fails {
                node.record.fail("it has failed".to_owned());
            } else {
                node.major = node.image;
                node.end.timeline = Term(1);
                node.forks.clear();
            }
            self.tell_gate(index, gate::Event::Retry);
        }
    }

    fn copy(&mut self, from: usize, to: usize) {
        self.nodes[to].major = self.nodes[from].major;
        self.nodes[to].end = self.nodes[from].end;
        self.nodes[to].forks = self.nodes[from].forks.clone();
    }

    /// The members that stream from this one.
    fn standbys(&self, primary: usize) -> Vec<usize> {
        let streams = |node: &Node| {
            let follows = node.role() == Role::Following && node.term() == self.nodes[primary].term();
            follows && node.upstream == Some(id(primary)) && !node.is_frozen
        };
        (0..self.nodes.len()).filter(|index| streams(&self.nodes[*index])).collect()
    }

    fn replicate(&mut self, index: usize) {
        let Some(upstream) = self.nodes[index].upstream else { return };
        let source = upstream.0 as usize;
        if self.nodes[source].is_frozen {
            return;
        }
        if self.nodes[source].is_primary() && self.standbys(source).contains(&index) {
            assert_eq!(self.nodes[index].major, self.nodes[source].major, "it streams onto data of another version");
            self.copy(source, index);
            self.nodes[index].seen.receiver = Receiver::Streaming;
        } else {
            self.nodes[index].seen.receiver = Receiver::Refused;
        }
    }

    fn commit(&mut self, index: usize) {
        let Role::Primary { voters, .. } = self.nodes[index].role() else { return };
        let standbys = self.standbys(index);
        if !voters.majority(|voter| voter == id(index) || standbys.contains(&(voter.0 as usize))) {
            return;
        }
        let node = &mut self.nodes[index];
        if self.now.is_multiple_of(1_000) && !node.has_frozen_volume {
            node.end.lsn.0 += 64;
            node.seen.acknowledged = Some(node.end);
        }
        if let Some(stamp) = node.probe.take() {
            self.tell(index, Input::Probed(stamp));
        }
    }
}
