//! A member's part in elections: [`Pilot`] with its timeouts, goals and reports.
//!
//! The election keeps commits safe whatever this module does. What is decided here is when to try one, and which change of
//! voters to ask for.

mod failover_slots;
mod fitness;
mod goal;
mod heard;
mod output;
mod recall;
mod report;
mod server;
mod succession;
#[cfg(test)]
mod tests;
mod timer;
mod upgrade;
mod watch;

pub use goal::{Refusal, Request};
pub use output::Output;
pub use report::with_backlog;

use super::Lineage;
use super::members::Address;
use super::observation::Observation;
use super::peer::{Envelope, KnownPrimary, Standing};
use election::command::{Role, Status};
use election::message::{Body, Message};
use election::pilot::{Effect, Event, Memory, Pilot};
use election::{Lsn, Stamp, Term, VoterId};
use failover_slots::FailoverSlots;
use goal::Requests;
use heard::Heard;
use output::Sent;
use protocol::time::Timestamp;
use server::Server;
use std::collections::BTreeSet;
use std::time::Duration;
use timer::Timer;
use upgrade::Upgrading;

/// The interval of statuses, and of repetitions while nothing changes.
const CALM: Duration = Duration::from_millis(500);
/// The interval of repetitions during an election or a change of voters.
const HURRIED: Duration = Duration::from_millis(100);
/// A longer gap between two inputs means that this pilot was paused, so the silence says nothing about others.
const PAUSE: Duration = Duration::from_millis(1_500);

/// An input of the [`Voter`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The time of [`Voter::wake_at`] has come.
    Tick,
    /// Another pod has sent this.
    Envelope(Box<Envelope>),
    /// The gate has reported. The link counts as up from the first one.
    Status(Status),
    /// The commit of this [`Output::Probe`] was acknowledged without a warning.
    Probed(Stamp),
    /// The supervisor has looked at its server.
    Observation(Box<Observation>),
    /// The link to the supervisor has closed.
    Unlinked,
    /// The coordinator has commanded this. It is ignored if [`Voter::check`] refuses it.
    Request(Request),
    /// Whether the cluster has a log archive. No [`Output::Retention`] is sent before this is known.
    Archiving(bool),
    /// On the primary, the WAL before this position is in the archive.
    Archived(Lsn),
    /// The configured failover timeout has changed.
    FailoverTimeout(Duration),
    /// The coordinator has commanded the maintenance of this name. It is ignored unless that is due.
    Maintain(String),
    /// This member's server has been found to be the primary still. It is ignored unless [`Voter::can_recall`] holds.
    Recalled(Box<KnownPrimary>),
    /// Whether this member's volume is hung, slow, full or failing.
    SickVolume(bool),
}

/// The state machine in a member's pilot. It does no IO and reads no clock.
#[derive(Debug, Clone)]
pub struct Voter {
    pilot: Pilot,
    lineage: Option<Lineage>,
    address: Address,
    /// The time of the last input.
    now: Timestamp,
    server: Server,
    heard: Heard,
    /// A primary that has not been heard since it was recalled, and its server.
    recalled: Option<(VoterId, Address)>,
    timer: Timer,
    requests: Requests,
    upgrading: Upgrading,
    failover_slots: FailoverSlots,
    is_sick: bool,
    /// A term whose primary no new client reaches, and when it is given up.
    abandoned: Option<(Term, Timestamp)>,
    /// The election has not been given the position of the sealed server.
    withholds_position: bool,
    archiving: Option<bool>,
    archived: Option<Lsn>,
    /// When the server last admitted clients.
    served: Option<Timestamp>,
    /// When it last was a standby that had caught up.
    served_reads: Option<Timestamp>,
    /// The election's effects and the log lines of the current input.
    effects: Vec<Effect>,
    log: Vec<String>,
    sent: Sent,
}

impl Voter {
    /// Resumes from the persisted state, without disturbing the server. A joiner has no lineage.
    pub fn new(
        now: Timestamp,
        memory: Memory,
        lineage: Option<Lineage>,
        address: Address,
        failover_timeout: Duration,
    ) -> Self {
        Self {
            timer: Timer::new(now, memory.promised, failover_timeout),
            pilot: Pilot::new(memory),
            lineage,
            address,
            now,
            server: Server::default(),
            heard: Heard::new(now),
            recalled: None,
            requests: Requests::default(),
            upgrading: Upgrading::default(),
            failover_slots: FailoverSlots::default(),
            is_sick: false,
            abandoned: None,
            withholds_position: false,
            archiving: None,
            archived: None,
            served: None,
            served_reads: None,
            effects: Vec::new(),
            log: Vec::new(),
            sent: Sent::default(),
        }
    }

    /// Takes one input, and returns what to do, in order.
    #[must_use]
    pub fn handle(&mut self, now: Timestamp, input: Input) -> Vec<Output> {
        let memory = self.memory().clone();
        let lineage = self.lineage;
        self.advance_clock(now);
        self.take(input);
        if self.withholds_position {
            self.feed_status();
        }
        self.compare_slots();
        self.watch();
        self.pursue_goal();
        if self.serves() {
            self.served = Some(self.now);
        }
        self.note_reads();
        let repeats = self.now >= self.retry_at();
        if repeats {
            self.sent.retried = Some(self.now);
            self.feed(Event::Retry);
        }
        self.outputs(&memory, lineage, repeats)
    }

    /// When the next [`Input::Tick`] is due.
    pub fn wake_at(&self) -> Timestamp {
        let next = self.retry_at().min(self.broadcast_at());
        let deadline = self.deadline();
        if deadline > self.now { next.min(deadline) } else { next }
    }

    /// The promised term and the voter list.
    pub fn memory(&self) -> &Memory {
        self.pilot.memory()
    }

    /// The newest voter list that this member knows.
    pub fn members(&self) -> &BTreeSet<VoterId> {
        &self.memory().voters.members
    }

    /// The lineage, once a joiner has taken its primary's.
    pub fn lineage(&self) -> Option<Lineage> {
        self.lineage
    }

    /// Whether the supervisor is connected.
    pub fn is_linked(&self) -> bool {
        self.server.status.is_some()
    }

    /// The supervisor's newest observation on this link.
    pub fn observation(&self) -> Option<&Observation> {
        self.server.observation.as_ref()
    }

    /// The primary of the promised term, once that term has opened.
    pub fn primary(&self) -> Option<VoterId> {
        if self.opened_term().is_some() { Some(self.id()) } else { self.pilot.primary() }
    }

    /// The promised term, if it has opened and this member is its primary.
    pub fn opened_term(&self) -> Option<Term> {
        // A restarted pilot has forgotten that the term is open, but only then does the gate admit clients.
        let is_open = self.pilot.primary() == Some(self.id()) || self.serves();
        if self.leads() && is_open { Some(self.term()) } else { None }
    }

    /// Where this member's server was last heard to be.
    pub fn address_of(&self, member: VoterId) -> Option<&Address> {
        match &self.recalled {
            _ if member == self.id() => Some(&self.address),
            Some((primary, address)) if *primary == member => Some(address),
            Some(_) | None => self.heard.last(member).map(|status| &status.address),
        }
    }

    fn id(&self) -> VoterId {
        self.memory().id
    }

    fn term(&self) -> Term {
        self.memory().promised
    }

    /// What the server is in the promised term.
    fn role(&self) -> &Role {
        match &self.server.status {
            Some(status) if status.term == self.term() => &status.role,
            Some(_) | None => &Role::Unavailable,
        }
    }

    fn leads(&self) -> bool {
        matches!(self.role(), Role::Primary { .. })
    }

    fn follows(&self) -> bool {
        *self.role() == Role::Following
    }

    /// Whether the server answers clients in the promised term.
    fn serves(&self) -> bool {
        let is_open = self.server.current(self.now).is_some_and(|seen| seen.admitted && seen.answers && !seen.stopping);
        is_open && (self.leads() || self.follows())
    }

    fn advance_clock(&mut self, now: Timestamp) {
        if now.since(self.now) > PAUSE {
            self.timer.restart(now);
            self.heard.listen_from(now);
            self.server.excuse_silence(now);
        }
        self.now = self.now.max(now);
        self.heard.forget_departed(self.now, &self.pilot.memory().voters.members);
    }

    fn take(&mut self, input: Input) {
        match input {
            Input::Tick => {}
            Input::Envelope(envelope) => self.receive(*envelope),
            Input::Status(status) => self.take_status(status),
            Input::Probed(stamp) => self.feed(Event::Probed(stamp)),
            Input::Observation(observation) => {
                self.observe_upgrade(&observation.upgrade);
                let advanced = self.server.observe(self.now, *observation, self.far_ahead());
                self.count_own_progress(advanced);
            }
            Input::Unlinked => {
                self.server.unlink();
                self.served = None;
                self.feed(Event::Status(Status::default()));
            }
            Input::Request(request) => self.accept(request),
            Input::Archiving(archiving) => self.archiving = Some(archiving),
            Input::Archived(lsn) => self.archived = Some(lsn),
            Input::FailoverTimeout(timeout) => self.timer.set_timeout(timeout),
            Input::Maintain(name) => self.maintain(&name),
            Input::Recalled(known) => self.recall(*known),
            Input::SickVolume(is_sick) => self.is_sick = is_sick,
        }
    }

    fn take_status(&mut self, status: Status) {
        if !self.is_linked() {
            self.timer.restart(self.now);
            self.sent.relink();
        }
        let changed = self.server.report(self.now, &status);
        self.feed_status();
        self.count_own_progress(changed && !self.retries_in_vain());
    }

    fn receive(&mut self, envelope: Envelope) {
        let Envelope { from, lineage, status, mut messages } = envelope;
        let id = self.id();
        messages.retain(|message| message.to == id && message.from == from);
        let is_invited = messages.iter().any(|message| matches!(message.body, Body::Lead { open: true, .. }));
        if self.lineage.is_none() && self.is_linked() && is_invited {
            self.lineage = lineage;
        }
        let is_related = self.lineage.is_some() && (lineage == self.lineage || lineage.is_none());
        if from == id || !is_related {
            return;
        }
        self.recalled.take_if(|(primary, _)| *primary == from);
        let passed_on = status.passed_on.clone();
        let advanced = self.heard.note(self.now, from, status);
        if lineage.is_none() {
            return;
        }
        for message in messages {
            self.deliver(message);
        }
        if let Some(known) = passed_on {
            self.recall(*known);
        }
        if advanced {
            self.count_progress_of(from);
        }
    }

    /// Two members that agree with each other would both propose, and split the vote. So one of them gives way at first.
    fn deliver(&mut self, message: Message) {
        // A learner times out too, but never proposes.
        let is_rival = self.goes_first(message.from);
        if matches!(message.body, Body::Canvass(_)) && is_rival && message.term == self.term() {
            self.timer.give_way();
        }
        if message.body != Body::Agree || !self.timer.gives_way(self.now) {
            self.feed(Event::Message(message));
        }
    }

    fn feed(&mut self, event: Event) {
        let effects = self.pilot.handle(event);
        self.effects.extend(effects);
        self.timer.enter(self.now, self.pilot.memory().promised);
    }

    fn retry_at(&self) -> Timestamp {
        let is_steady = self.serves() && (self.leads() || self.server.is_streaming()) && !self.list_is_changing();
        let is_awaited = self.leads() && self.heard.live(self.now).any(|(_, peer)| peer.standing == Standing::Sealed);
        let is_calm = !self.is_linked() || (is_steady && !is_awaited && !self.pilot.is_canvassing());
        let interval = if is_calm { CALM } else { HURRIED };
        self.sent.retried.map_or(self.now, |retried| retried.plus(interval))
    }

    fn broadcast_at(&self) -> Timestamp {
        self.sent.broadcast.as_ref().map_or(self.now, |(at, _)| at.plus(CALM))
    }
}
