//! The hazards of streaming replication that scenarios can set up, and what they can read back.

use super::with_state;
use crate::world::World;
use crate::world::cluster::pod_name;
use crate::world::racks::OnMachine;
use election::gate::Event;
use election::{Lsn, Term};
use protocol::id::PilotName;
use std::collections::{BTreeMap, BTreeSet};

/// What a scenario has set up. Lengths are milliseconds.
#[derive(Debug, Clone, Default)]
pub(super) struct Hazards {
    pub(super) stalled_receivers: BTreeSet<PilotName>,
    pub(super) replays: BTreeMap<PilotName, u64>,
    pub(super) clone_takes: Option<u64>,
    /// No server has the WAL before this any more.
    pub(super) wal_starts_at: Option<Lsn>,
}

impl World {
    /// The ordinals of the PostgreSQL primaries that admit clients, in order of their terms.
    pub fn postgresql_primaries(&self) -> Vec<u32> {
        let open = self.states.postgresql.open_primaries(self);
        open.iter().filter_map(|(server, _)| server.pod.machine()).collect()
    }

    /// The number of standbys that stream from the last of those primaries in its term.
    pub fn postgresql_standbys(&self) -> usize {
        let state = &self.states.postgresql;
        let Some((server, primary)) = state.open_primaries(self).pop() else { return 0 };
        state.standbys(self, server.id).iter().filter(|(_, term)| *term == primary.term).count()
    }

    /// The highest timeline onto which a server of the newest lineage was promoted.
    pub fn postgresql_timeline(&self) -> u32 {
        self.states.postgresql.ledger.timelines.last().map_or(0, |timeline| timeline.0)
    }

    /// This member's WAL receiver fails until all is healed, while its pilot reaches the others.
    pub fn stall_postgresql_receiver(&mut self, ordinal: u32) {
        self.states.postgresql.hazards.stalled_receivers.extend(pod_name(ordinal));
    }

    /// Every later start of this member's server replays WAL for so many milliseconds.
    pub fn lengthen_postgresql_replay(&mut self, ordinal: u32, length: u64) {
        self.states.postgresql.hazards.replays.extend(pod_name(ordinal).map(|pod| (pod, length)));
    }

    /// Every later clone takes so many milliseconds.
    pub fn lengthen_postgresql_clones(&mut self, length: u64) {
        self.states.postgresql.hazards.clone_takes = Some(length);
    }

    /// The servers remove the WAL that no streaming standby needs, as when a slot reaches its limit.
    pub fn remove_postgresql_wal(&mut self) {
        let state = &self.states.postgresql;
        let Some((server, _)) = state.open_primaries(self).pop() else { return };
        let mut keepers = vec![server.id];
        keepers.extend(state.standbys(self, server.id).into_iter().map(|(standby, _)| standby));
        let oldest = keepers.into_iter().filter_map(|id| state.wal(id)).map(|wal| wal.end().lsn).min();
        self.states.postgresql.hazards.wal_starts_at = oldest;
    }

    /// This member's server crashes, and its supervisor goes on.
    pub fn crash_postgresql_server(&mut self, ordinal: u32) {
        let Some(pod) = pod_name(ordinal) else { return };
        with_state(self, |state, world| {
            state.with_supervisor(world, &pod, |state, world, own| {
                own.fence();
                state.feed_gate(world, own, Event::Exited);
            });
        });
    }

    /// A user calls `pg_promote()` on this standby.
    pub fn promote_postgresql_by_hand(&mut self, ordinal: u32) {
        let Some(pod) = pod_name(ordinal) else { return };
        let timeline = Term(self.postgresql_timeline() + 1);
        let voters = self.states.postgresql.ledger.voters.clone();
        with_state(self, |state, world| {
            state.with_supervisor(world, &pod, |state, world, own| {
                state.promote(world, own, timeline, &voters);
            });
        });
    }
}
