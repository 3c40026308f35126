//! What each action of the gate does to a modelled server.

use super::server::{Flaw, MAX_NODES, Mode, Primary, Wal, end, history, timeline};
use super::world::{Milestone, Violation, World, index, members};
use crate::gate::{Action, Outcome, Upstream};
use crate::{Term, Voters};

impl World {
    /// Returns nothing while the action has to wait. `address` is the node that a copy reaches, if not the intended one.
    pub(super) fn perform(&mut self, node: usize, action: &Action, address: Option<usize>) -> Option<Outcome> {
        let running = self.nodes[node].server.mode != Mode::Down;
        let outcome = match action {
            Action::Restart => self.seal(node, true),
            Action::Rewind(upstream) => self.rewind(node, self.copy(*upstream, address)),
            Action::Clone { upstream, discard } => self.stage(node, self.copy(*upstream, address), *discard),
            Action::Install => self.install(node),
            Action::CatchUp(upstream) => return self.catch_up(node, *upstream),
            Action::Disconnect if running => self.seal(node, false),
            Action::Promote { term, voters } if running => self.promote(node, *term, voters),
            Action::Narrow(voters) if running => self.reconfigure(node, voters, voters.standbys_needed() + 1),
            Action::Reconfigure(voters) if running => self.reconfigure(node, voters, voters.standbys_needed()),
            Action::Connect(upstream) if running => {
                self.node(node).server.mode = Mode::Standby(Some(*upstream));
                Outcome::Done
            }
            Action::Admit if running => self.admit(node),
            Action::Stop => self.stop_fast(node),
            Action::Disconnect
            | Action::Promote { .. }
            | Action::Narrow(_)
            | Action::Reconfigure(_)
            | Action::Connect(_)
            | Action::Admit => Outcome::Failed,
        };
        Some(outcome)
    }

    /// Leaves the worst that half of the action can leave.
    pub(super) fn break_off(&mut self, node: usize, action: &Action) {
        let in_place = self.is(Flaw::CloneInPlace);
        match action {
            Action::Rewind(_) => self.node(node).server.erase(),
            Action::Clone { discard, .. } if *discard || in_place => self.node(node).server.erase(),
            Action::Promote { term, .. } => {
                self.create_timeline(node, *term);
            }
            Action::Reconfigure(voters) => self.reload_partly(node, voters, voters.standbys_needed()),
            Action::Clone { .. }
            | Action::Restart
            | Action::Disconnect
            | Action::Narrow(_)
            | Action::Connect(_)
            | Action::CatchUp(_)
            | Action::Install
            | Action::Admit
            | Action::Stop => {}
        }
    }

    fn seal(&mut self, node: usize, restart: bool) -> Outcome {
        if self.nodes[node].server.torn {
            self.violate(Violation::StartedOnTornData);
        }
        let flaw = self.flaw;
        let server = &mut self.node(node).server;
        if flaw != Some(Flaw::KeepUnreachedTimeline) {
            server.newest_timeline = timeline(&server.wal);
        } else if restart && server.newest_timeline > timeline(&server.wal) {
            // Recovery prefers the new timeline's short copy of the last segment.
            server.wal.pop();
        }
        server.stop();
        server.staged.clear();
        server.mode = Mode::Standby(None);
        if !server.needs.is_empty() {
            return Outcome::Inconsistent;
        }
        let unreplayed = usize::from(flaw == Some(Flaw::SealBeforeReplay) && !restart);
        Outcome::Sealed(end(&server.wal[..server.wal.len() - unreplayed]))
    }

    /// PostgreSQL takes the number after its highest history file, and placeholders can only raise that.
    fn create_timeline(&mut self, node: usize, term: Term) -> u8 {
        let placeholders = if self.is(Flaw::NextFreeTimeline) { 0 } else { term.0 as u8 - 1 };
        let server = &mut self.node(node).server;
        let created = server.newest_timeline.max(placeholders) + 1;
        server.newest_timeline = created;
        if self.timelines & (1 << created) != 0 {
            self.violate(Violation::TwoPrimariesOnOneTimeline);
        }
        self.timelines |= 1 << created;
        created
    }

    fn promote(&mut self, node: usize, term: Term, voters: &Voters) -> Outcome {
        let created = self.create_timeline(node, term);
        let waits = voters.standbys_needed() > 0 && !self.is(Flaw::StartWithEmptyNames);
        let server = &mut self.node(node).server;
        server.wal.push(created);
        server.mode = Mode::Primary(Primary {
            term,
            inherited: server.wal.len(),
            counted: members(voters),
            needed: voters.standbys_needed(),
            waits,
            flushed: [0; MAX_NODES],
            probe: None,
        });
        Outcome::Promoted(history(&server.wal))
    }

    /// A WAL sender takes the number from its own copy of the setting, and counts each standby whose own sender finds it
    /// listed (`SyncRepGetCandidateStandbys`). So during a reload, the lower number may apply to the names of both settings.
    fn reload_partly(&mut self, node: usize, voters: &Voters, needed: usize) {
        if let Mode::Primary(primary) = &mut self.node(node).server.mode {
            primary.counted |= members(voters);
            primary.needed = primary.needed.min(needed);
            self.acknowledge_commits(node);
        }
    }

    fn reconfigure(&mut self, node: usize, voters: &Voters, needed: usize) -> Outcome {
        self.reload_partly(node, voters, needed);
        let starts_waiting = !self.is(Flaw::ReloadWithoutWaiting);
        let Mode::Primary(primary) = &mut self.node(node).server.mode else {
            return Outcome::Failed;
        };
        primary.waits |= primary.needed == 0 && starts_waiting;
        primary.counted = members(voters);
        primary.needed = needed;
        primary.waits &= needed > 0;
        Outcome::Done
    }

    fn admit(&mut self, node: usize) -> Outcome {
        let server = &mut self.node(node).server;
        server.admits = true;
        let term = match &server.mode {
            Mode::Primary(primary) => primary.term,
            Mode::Standby(Some(upstream)) => upstream.term,
            Mode::Standby(None) | Mode::Down => Term(u32::MAX),
        };
        self.check_admission(term);
        Outcome::Done
    }

    fn stop_fast(&mut self, node: usize) -> Outcome {
        self.node(node).server.stop();
        Outcome::Done
    }

    fn copy(&self, upstream: Upstream, address: Option<usize>) -> Option<Wal> {
        let source = &self.nodes[address.unwrap_or(index(upstream.primary))].server;
        let accepted = source.primary().is_some() || self.is(Flaw::CopyFromStandby) && source.accepts_connections();
        if accepted { Some(source.wal.clone()) } else { None }
    }

    fn rewind(&mut self, node: usize, source: Option<Wal>) -> Outcome {
        let server = &mut self.node(node).server;
        server.stop();
        let Some(source) = source else {
            return Outcome::Untouched;
        };
        let common = server.wal.iter().zip(&source).take_while(|(ours, theirs)| ours == theirs).count();
        if common == server.wal.len() || timeline(&server.wal) == timeline(&source) {
            return Outcome::Untouched;
        }
        server.wal.truncate(common);
        server.newest_timeline = timeline(&source);
        server.needs = source;
        Outcome::Copied(end(&server.needs).timeline)
    }

    fn catch_up(&mut self, node: usize, upstream: Upstream) -> Option<Outcome> {
        let server = &mut self.node(node).server;
        server.mode = Mode::Standby(Some(upstream));
        if !server.needs.is_empty() {
            return None;
        }
        self.reach(Milestone::Rewind);
        Some(Outcome::Done)
    }

    fn stage(&mut self, node: usize, source: Option<Wal>, discard: bool) -> Outcome {
        if discard {
            self.node(node).server.erase();
        }
        let Some(source) = source else {
            return Outcome::Failed;
        };
        let timeline = end(&source).timeline;
        self.node(node).server.staged = source;
        Outcome::Copied(timeline)
    }

    fn install(&mut self, node: usize) -> Outcome {
        let server = &mut self.node(node).server;
        let wal = std::mem::take(&mut server.staged);
        assert!(!wal.is_empty(), "installed a clone that was never staged");
        server.erase();
        server.torn = false;
        server.newest_timeline = timeline(&wal);
        server.wal = wal;
        self.reach(Milestone::Clone);
        Outcome::Done
    }
}
