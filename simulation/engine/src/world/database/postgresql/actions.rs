//! The gate's actions, each to its contract in `election::gate::Action`. They take time, and can be interrupted.

use super::State;
use super::server::{Connection, Postmaster, Primary};
use super::supervisor::Supervisor;
use super::wal::Wal;
use crate::world::World;
use crate::world::invariant::oracle::Rule;
use election::gate::{Action, Outcome, Upstream};
use election::{Term, Voters};
use steps::database::postgresql::observation::{Activity, Receiver, Work};

/// How often the progress of an action changes.
const PROGRESS_EVERY: u64 = 200;

/// An action that has begun.
#[derive(Debug, Clone)]
pub(super) struct Running {
    action: Action,
    began: u64,
    until: u64,
    pub(super) is_interrupted: bool,
}

impl Running {
    /// An action that waits beyond its own length makes no progress.
    pub(super) fn activity(&self, now: u64) -> Activity {
        let mut activity = Activity::new(Work::from(&self.action));
        activity.done = (now.min(self.until) - self.began) / PROGRESS_EVERY;
        activity
    }

    /// The server that it copies from.
    pub(super) fn source(&self) -> Option<Upstream> {
        if let Action::Rewind(upstream) | Action::Clone { upstream, .. } = self.action { Some(upstream) } else { None }
    }
}

impl State {
    pub(super) fn begin_action(&mut self, world: &mut World, own: &mut Supervisor, action: Action) {
        let (shortest, longest) = match &action {
            Action::Restart => {
                own.fence();
                let replay = self.hazards.replays.get(&own.pod).copied().unwrap_or(0);
                (replay + 200, replay + 1_200)
            }
            Action::Disconnect => {
                own.postmaster = Postmaster::Standby(None);
                own.is_admitted = false;
                (20, 200)
            }
            Action::Promote { .. } => (50, 300),
            Action::Narrow(_) | Action::Reconfigure(_) | Action::Connect(_) | Action::Admit => (10, 100),
            Action::Rewind(_) => {
                world.marks.mark("a rewind begins");
                self.discard(own);
                (1_000, 4_000)
            }
            Action::CatchUp(upstream) => {
                own.postmaster = Postmaster::Standby(Some(*upstream));
                (200, 1_200)
            }
            Action::Clone { discard, .. } => {
                world.marks.mark("a clone begins");
                if *discard {
                    self.discard(own);
                }
                self.hazards.clone_takes.map_or((2_000, 15_000), |length| (length, length))
            }
            Action::Install => {
                own.fence();
                (50, 300)
            }
            Action::Stop => {
                own.is_admitted = false;
                (50, 300)
            }
        };
        let until = world.now + world.consensus.chance.between(shortest, longest);
        own.running = Some(Running { action, began: world.now, until, is_interrupted: false });
    }

    fn discard(&mut self, own: &mut Supervisor) {
        own.fence();
        if let Some(disk) = self.disks.get_mut(&own.id) {
            disk.wal = None;
        }
    }

    /// The outcome of the running action, if it ends in this step.
    pub(super) fn advance_action(&mut self, world: &mut World, own: &mut Supervisor) -> Option<Outcome> {
        let running = own.running.as_ref()?;
        let has_lost_source = running.source().is_some_and(|upstream| self.wal_of(world, own, upstream).is_none());
        if running.is_interrupted || has_lost_source {
            own.has_failed |= has_lost_source;
            own.running = None;
            return Some(Outcome::Failed);
        }
        let awaits_wal = matches!(running.action, Action::CatchUp(_)) && own.receiver != Receiver::Streaming;
        if world.now < running.until || awaits_wal {
            return None;
        }
        let action = own.running.take()?.action;
        let outcome = self.complete(world, own, &action).unwrap_or(Outcome::Failed);
        if outcome == Outcome::Failed {
            world
                .oracle
                .broken(Rule::DataStays, format!("{} runs {action:?} on a server that is unfit for it", own.pod));
        }
        world.tell(format!("supervisor of {}: {}: {outcome:?}", own.pod, Work::from(&action)));
        Some(outcome)
    }

    /// The WAL of the primary that this member can copy from.
    fn wal_of(&self, world: &World, own: &Supervisor, upstream: Upstream) -> Option<&Wal> {
        match self.connect_to(world, &own.pod, upstream.primary) {
            Connection::Primary(wal) => Some(wal),
            Connection::Refused | Connection::Silent => None,
        }
    }

    /// `None` if the server or its data is in no state for the action, which the gate must rule out.
    fn complete(&mut self, world: &mut World, own: &mut Supervisor, action: &Action) -> Option<Outcome> {
        match action {
            Action::Restart | Action::Disconnect => return self.seal(own),
            Action::Promote { term, voters } => return self.promote(world, own, *term, voters),
            Action::Narrow(voters) | Action::Reconfigure(voters) => {
                let Postmaster::Primary(primary) = &mut own.postmaster else { return None };
                primary.names.clone_from(&voters.members);
                primary.needed = voters.standbys_needed() + usize::from(matches!(action, Action::Narrow(_)));
            }
            Action::Connect(upstream) | Action::CatchUp(upstream) => {
                let Postmaster::Standby(configured) = &mut own.postmaster else { return None };
                *configured = Some(*upstream);
                own.has_failed = false;
            }
            Action::Rewind(upstream) => {
                let copy = self.wal_of(world, own, *upstream)?.clone();
                let timeline = copy.end().timeline;
                let disk = self.disks.get_mut(&own.id)?;
                disk.wal = Some(copy);
                disk.is_rewound = true;
                return Some(Outcome::Copied(timeline));
            }
            Action::Clone { upstream, .. } => {
                let copy = self.wal_of(world, own, *upstream)?.clone();
                let timeline = copy.end().timeline;
                own.base_backup = Some(copy);
                return Some(Outcome::Copied(timeline));
            }
            Action::Install => {
                let disk = self.disks.get_mut(&own.id)?;
                disk.wal = Some(own.base_backup.take()?);
                disk.is_rewound = false;
            }
            Action::Admit => own.is_admitted = true,
            Action::Stop => self.shut_down(world, own),
        }
        Some(Outcome::Done)
    }

    fn seal(&self, own: &mut Supervisor) -> Option<Outcome> {
        let disk = self.disks.get(&own.id)?;
        let end = disk.wal.as_ref()?.end();
        if disk.is_rewound {
            own.fence();
            return Some(Outcome::Inconsistent);
        }
        own.postmaster = Postmaster::Standby(None);
        Some(Outcome::Sealed(end))
    }

    pub(super) fn promote(
        &mut self,
        world: &mut World,
        own: &mut Supervisor,
        term: Term,
        voters: &Voters,
    ) -> Option<Outcome> {
        if !matches!(own.postmaster, Postmaster::Standby(_)) {
            return None;
        }
        let history = self.disks.get_mut(&own.id)?.wal.as_mut()?.promote(own.id, term);
        own.postmaster = Postmaster::Primary(Primary::new(world.now, term, voters));
        own.has_failed = false;
        self.judge_promotion(world, own.id, term);
        Some(Outcome::Promoted(history))
    }
}
