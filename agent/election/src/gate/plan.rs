//! Derives the gate's next action from its orders and the server's state.

use super::{Action, Gate, Running, Server, Upstream};
use crate::guard::Guard;
use crate::{Position, Voters};

impl Gate {
    /// Records the next action as running, with everything that must be durable before it begins.
    pub(super) fn begin_next(&mut self) -> Option<Action> {
        if self.running.is_some() || self.paused {
            return None;
        }
        let action = self.next()?;
        match action {
            Action::Restart | Action::Disconnect => self.admitted = false,
            Action::Promote { term, .. } => {
                self.memory.promoted = term;
                self.server = Server::Unknown;
            }
            Action::Rewind(_) => {
                self.memory.intact = !Guard::MarkRewind.applies();
                self.server = Server::Unknown;
            }
            Action::Clone { discard: true, .. } => self.memory.intact = false,
            Action::Connect(_) | Action::CatchUp(_) | Action::Install => self.server = Server::Unknown,
            Action::Clone { discard: false, .. }
            | Action::Narrow(_)
            | Action::Reconfigure(_)
            | Action::Admit
            | Action::Stop => {}
        }
        self.running = Some(Running { action: action.clone(), interrupted: false });
        Some(action)
    }

    fn next(&self) -> Option<Action> {
        match &self.server {
            Server::Unknown if self.memory.intact => Some(Action::Restart),
            Server::Unknown | Server::Inconsistent => Some(Action::Clone { upstream: self.upstream()?, discard: true }),
            Server::Attached => Some(Action::Disconnect),
            Server::Sealed(position) => self.promote(*position).or_else(|| self.follow(*position)),
            Server::Rewound => Some(Action::CatchUp(self.upstream()?)),
            Server::Cloned => Some(Action::Install),
            Server::Following => self.admit(),
            Server::Primary { .. } if self.orders.resign => Some(Action::Stop),
            Server::Primary { voters, .. } => self.reconfigure(voters).or_else(|| self.admit()),
        }
    }

    fn promote(&self, position: Position) -> Option<Action> {
        let voters = self.orders.promote.as_ref()?;
        let term = self.memory.term;
        let first = Guard::PromoteOnce.allows(self.memory.promoted < term);
        // A standby streams whatever timeline its upstream has moved on to, even one above its promise. PostgreSQL would
        // then promote onto a still higher number, which belongs to another term.
        let upwards = Guard::PromoteUpwards.allows(position.timeline < term);
        if first && upwards { Some(Action::Promote { term, voters: voters.clone() }) } else { None }
    }

    fn follow(&self, position: Position) -> Option<Action> {
        let source = self.orders.follow.as_ref()?;
        let upstream = self.upstream()?;
        let clone = Action::Clone { upstream, discard: false };
        if self.needs_clone {
            return Some(clone);
        }
        // A diverged standby would acknowledge its old LSN, and with it commits that it never received.
        if Guard::CheckHistory.allows(source.history.contains(position)) {
            return Some(Action::Connect(upstream));
        }
        // Until the term opens, this directory may hold the only other copy of a commit.
        if Guard::RewindAfterOpen.allows(self.orders.open) {
            return Some(Action::Rewind(upstream));
        }
        // The term may be unable to open without this member.
        if Guard::CloneBeforeOpen.applies() { Some(clone) } else { None }
    }

    fn reconfigure(&self, current: &Voters) -> Option<Action> {
        let voters = self.orders.reconfigure.as_ref()?;
        if voters == current {
            return None;
        }
        // Each WAL sender reloads by itself. One that already has the lower number would still count the removed standby,
        // until that standby's sender has reloaded too.
        let lowers = (1..current.standbys_needed()).contains(&voters.standbys_needed());
        if lowers && !Guard::NarrowBeforeLowering.allows(self.orders.narrowed == Some(voters.stamp)) {
            return Some(Action::Narrow(voters.clone()));
        }
        Some(Action::Reconfigure(voters.clone()))
    }

    fn admit(&self) -> Option<Action> {
        if !self.admitted && Guard::AdmitAfterOpen.allows(self.orders.open) { Some(Action::Admit) } else { None }
    }

    fn upstream(&self) -> Option<Upstream> {
        let source = self.orders.follow.as_ref()?;
        Some(Upstream { primary: source.primary, term: self.memory.term })
    }
}
