//! A voter's pilot: it proposes, promises, chooses, follows and leads.
//!
//! An event changes facts. What is left to send is derived from all facts together, and is sent when it first becomes due
//! and again at each [`Event::Retry`].

mod campaign;
mod due;
mod lead;
mod memory;
mod receive;

pub use lead::Goal;
pub use memory::Memory;

use crate::command::{Command, Role, Source, Status};
use crate::message::{Body, Message};
use crate::{Stamp, Term, VoterId, Voters};
use campaign::Campaign;
use lead::Leadership;
use std::collections::BTreeSet;

/// An input of the [`Pilot`]. None of them needs to be timely for commits to be safe.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event {
    /// A peer sent a message.
    Message(Message),
    /// The gate reported.
    Status(Status),
    /// The commit of this [`Effect::Probe`] was acknowledged without a warning.
    Probed(Stamp),
    /// The primary has been unusable, or the term has made no progress, for too long. Pilots should wait for different
    /// times, and count a clone that the term needs as progress.
    Timeout,
    /// The primary was seen to work, which withdraws a timeout.
    PrimaryWorks,
    /// The members that the cluster should have. Only a primary acts on it, and a new term or a restart forgets it.
    Goal(Goal),
    /// The primary should hand over to this voter. Ignored unless it follows, and no change of voters is under way.
    Switchover(VoterId),
    /// Repeats everything that is due. Due at the start, and then at intervals.
    Retry,
}

/// An output of the [`Pilot`]. See the [crate] for the order of effects.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Write this durably.
    Persist(Memory),
    /// Send this to a peer.
    Send(Message),
    /// Send this to the gate.
    Command(Command),
    /// Commit a new write on the local server, unless one with this stamp is waiting. Answer with [`Event::Probed`].
    Probe(Stamp),
}

/// The state machine in a member's pilot.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Pilot {
    memory: Memory,
    status: Status,
    current: Current,
}

/// What is known about the promised term. A restart forgets it, so a proposer never resumes a campaign.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Current {
    /// After a timeout, the pilots that agree.
    canvass: Option<BTreeSet<VoterId>>,
    campaign: Option<Campaign>,
    /// The primary, if it is another member.
    source: Option<Source>,
    open: bool,
    leadership: Leadership,
}

impl Pilot {
    /// Resumes from the persisted state, without disturbing the server.
    pub fn new(memory: Memory) -> Self {
        Self { memory, status: Status::default(), current: Current::default() }
    }

    /// Takes one event, and returns what to do.
    #[must_use]
    pub fn handle(&mut self, event: Event) -> Vec<Effect> {
        let memory = self.memory.clone();
        let sent = if event == Event::Retry { Vec::new() } else { self.due() };
        let mut reply = None;
        match event {
            Event::Message(message) => reply = self.receive(message),
            Event::Status(status) => self.status = status,
            Event::Probed(stamp) => self.probed(stamp),
            Event::Timeout => self.time_out(),
            Event::PrimaryWorks => self.current.canvass = None,
            Event::Goal(goal) => self.aim_for(goal),
            Event::Switchover(successor) => self.hand_over(successor),
            Event::Retry => {}
        }
        self.advance_campaign();
        self.advance_leadership();

        let mut effects = Vec::new();
        if self.memory != memory {
            effects.push(Effect::Persist(self.memory.clone()));
        }
        effects.extend(reply);
        effects.extend(self.due().into_iter().filter(|effect| !sent.contains(effect)));
        effects
    }

    /// The promised term and the voter list.
    pub fn memory(&self) -> &Memory {
        &self.memory
    }

    /// The primary of the promised term, once that term has opened. Clients belong to the one with the highest term.
    pub fn primary(&self) -> Option<VoterId> {
        match &self.current.source {
            Some(source) if self.current.open => Some(source.primary),
            None if self.current.open && self.committing_under().is_some() => Some(self.memory.id),
            Some(_) | None => None,
        }
    }

    /// On the primary, the list once its change is complete. A member outside it may stop.
    pub fn settled_voters(&self) -> Option<&Voters> {
        if self.is_settled() { Some(&self.memory.voters) } else { None }
    }

    /// The primary of the promised term and its history, if that is another member. The term may not be open yet.
    pub fn source(&self) -> Option<&Source> {
        self.current.source.as_ref()
    }

    /// Whether it has timed out in the promised term, and has not withdrawn that.
    pub fn is_canvassing(&self) -> bool {
        self.current.canvass.is_some()
    }

    /// Whether it has proposed the promised term, and has not heard another member lead it.
    pub fn is_campaigning(&self) -> bool {
        self.current.campaign.is_some()
    }

    /// Whether it is the primary, and is stopping for a switchover.
    pub fn is_resigning(&self) -> bool {
        self.successor().is_some()
    }

    /// The member to which this primary hands over.
    pub fn successor(&self) -> Option<VoterId> {
        self.current.leadership.successor
    }

    /// Whether the next [`Event::Timeout`] only ends the wait for the target of a switchover.
    pub fn awaits_successor(&self) -> bool {
        self.current.campaign.as_ref().is_some_and(|campaign| campaign.successor.is_some())
    }

    /// What the server is in the promised term.
    fn role(&self) -> &Role {
        if self.status.term == self.memory.promised { &self.status.role } else { &Role::Unavailable }
    }

    fn enter(&mut self, term: Term) {
        self.memory.promised = term;
        self.memory.proposer = None;
        self.memory.won = false;
        self.current = Current::default();
    }

    fn send(&self, to: VoterId, body: Body) -> Effect {
        Effect::Send(Message { from: self.memory.id, to, term: self.memory.promised, body })
    }
}
