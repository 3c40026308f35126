//! The launcher's term gate: the only path from a pilot's commands to the server.
//!
//! The gate both checks and acts, one action at a time, so a pilot that freezes cannot act on an outdated check.

mod action;
mod finish;
mod memory;
mod plan;

pub use action::{Action, Outcome, Upstream};
pub use memory::Memory;

use crate::command::{Command, Order, Role, Source, Status};
use crate::guard::Guard;
use crate::{History, Position, Stamp, Voters};

/// An input of the [`Gate`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event {
    /// The pilot sent a command.
    Command(Command),
    /// The running action has ended.
    Finished(Outcome),
    /// The server exited, and no action had stopped it.
    Exited,
    /// The primary no longer has the WAL that this standby needs. Repeated at intervals while that is so.
    WalMissing,
    /// Tries again after a failure, and repeats the status. Due at the start, and then at intervals.
    Retry,
}

/// An output of the [`Gate`]. See the [crate] for the order of effects.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Write this durably.
    Persist(Memory),
    /// Begin this action, and answer with [`Event::Finished`].
    Run(Action),
    /// End the running action early. It is still answered.
    Interrupt,
    /// Send this to the pilot.
    Report(Status),
}

/// What is known about the server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Server {
    /// It may be in any state, so only a restart seals it.
    Unknown,
    /// A standby of an earlier term.
    Attached,
    Sealed(Position),
    Inconsistent,
    Rewound,
    Cloned,
    Following,
    Primary {
        voters: Voters,
        history: History,
    },
}

/// What has been ordered and learned in the current term. It only grows, so the order of commands does not matter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Orders {
    promote: Option<Voters>,
    reconfigure: Option<Voters>,
    /// The last list outside which no WAL sender is counted.
    narrowed: Option<Stamp>,
    follow: Option<Source>,
    open: bool,
    resign: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Running {
    action: Action,
    /// Its outcome no longer describes the server.
    interrupted: bool,
}

/// The state machine in a member's launcher.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Gate {
    memory: Memory,
    server: Server,
    orders: Orders,
    running: Option<Running>,
    admitted: bool,
    /// Neither streaming nor a rewind can repair the data in this term.
    needs_clone: bool,
    /// Something failed, and nothing begins before the next retry or term.
    paused: bool,
}

impl Gate {
    /// A gate that knows nothing about its server, and so restarts it sealed.
    pub fn new(memory: Memory) -> Self {
        Self {
            memory,
            server: Server::Unknown,
            orders: Orders::default(),
            running: None,
            admitted: false,
            needs_clone: false,
            paused: false,
        }
    }

    /// Takes one event, and returns what to do.
    #[must_use]
    pub fn handle(&mut self, event: Event) -> Vec<Effect> {
        let memory = self.memory.clone();
        let status = self.status();
        let was_interrupted = self.is_interrupted();
        let repeat = event == Event::Retry;
        match event {
            Event::Command(command) => self.accept(command),
            Event::Finished(outcome) => self.finish(outcome),
            Event::Exited => {
                self.interrupt();
                self.fail();
            }
            Event::WalMissing => self.abandon_streaming(),
            Event::Retry => self.paused = false,
        }
        let action = self.begin_next();

        let mut effects = Vec::new();
        if self.memory != memory {
            effects.push(Effect::Persist(self.memory.clone()));
        }
        if self.is_interrupted() && !was_interrupted {
            effects.push(Effect::Interrupt);
        }
        let current = self.status();
        if repeat || current != status {
            effects.push(Effect::Report(current));
        }
        effects.extend(action.map(Effect::Run));
        effects
    }

    /// The term, and what the server is in it.
    pub fn status(&self) -> Status {
        let promoting = matches!(self.running, Some(Running { action: Action::Promote { .. }, .. }));
        let role = match &self.server {
            Server::Primary { voters, history } => Role::Primary { voters: voters.clone(), history: history.clone() },
            Server::Sealed(_) | Server::Unknown if self.memory.promoted == self.memory.term && !promoting => {
                Role::Retired
            }
            Server::Sealed(position) => Role::Sealed(*position),
            Server::Following => Role::Following,
            Server::Unknown | Server::Attached | Server::Inconsistent | Server::Rewound | Server::Cloned => {
                Role::Unavailable
            }
        };
        Status { term: self.memory.term, role, adds_second_voter: true }
    }

    fn accept(&mut self, command: Command) {
        if !Guard::RefuseLateCommand.allows(command.term >= self.memory.term) {
            return;
        }
        if command.term != self.memory.term {
            self.memory.term = command.term;
            self.end_term();
        }
        match command.order {
            Order::Seal => {}
            Order::Promote(voters) => self.orders.promote = Some(voters),
            Order::Reconfigure(voters) => {
                let newest = self.orders.reconfigure.as_ref().is_none_or(|known| known.stamp < voters.stamp);
                if Guard::RefuseLateQuorum.allows(newest) {
                    self.orders.reconfigure = Some(voters);
                }
            }
            Order::Follow(source) => self.orders.follow = Some(source),
            Order::Open => self.open(),
            Order::Resign => self.orders.resign = true,
        }
    }

    fn end_term(&mut self) {
        self.orders = Orders::default();
        self.needs_clone = false;
        self.paused = false;
        self.interrupt();
        match self.server {
            Server::Following => self.server = Server::Attached,
            Server::Primary { .. } | Server::Rewound | Server::Cloned => self.server = Server::Unknown,
            Server::Unknown | Server::Attached | Server::Sealed(_) | Server::Inconsistent => {}
        }
    }

    fn open(&mut self) {
        self.orders.open = true;
        // The clone only began because a rewind, which is cheaper, was not yet allowed.
        let cloning = matches!(self.running, Some(Running { action: Action::Clone { discard: false, .. }, .. }));
        if cloning && !self.needs_clone {
            self.interrupt();
        }
    }

    fn abandon_streaming(&mut self) {
        if self.server == Server::Following {
            self.interrupt();
            self.server = Server::Attached;
            self.needs_clone = true;
        }
        // Without that WAL, a rewound server never becomes consistent.
        let catching_up = matches!(self.running, Some(Running { action: Action::CatchUp(_), .. }));
        if catching_up && Guard::AbandonCatchUp.applies() {
            self.interrupt();
            self.needs_clone = true;
        }
    }

    fn interrupt(&mut self) {
        if let Some(running) = &mut self.running {
            running.interrupted = true;
        }
    }

    fn is_interrupted(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.interrupted)
    }

    fn fail(&mut self) {
        self.server = Server::Unknown;
        self.paused = true;
    }
}
