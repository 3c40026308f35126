//! The oplog's window, and the initial sync of a member that has no data.

use crate::world::World;
use crate::world::database::Stage;
use crate::world::database::consensus::Peer;
use protocol::id::Uid;

/// What a scenario has set.
#[derive(Debug, Clone, Default)]
pub(super) struct Oplog {
    /// The seconds of writes that it keeps. Without a limit, it is not full yet.
    pub(super) window: Option<u64>,
    /// How long an initial sync takes, in milliseconds. Otherwise that is drawn.
    sync_takes: Option<u64>,
}

impl World {
    /// A user resizes the oplog of every member, so that it keeps this many seconds of writes.
    pub fn resize_oplog(&mut self, seconds: u64) {
        self.states.mongodb.oplog.window = Some(seconds);
    }

    /// The data grows, so that an initial sync of MongoDB takes this many milliseconds.
    pub fn lengthen_initial_sync(&mut self, length: u64) {
        self.states.mongodb.oplog.sync_takes = Some(length);
    }

    /// The stage of an initial sync that begins now. It keeps nothing of an earlier one.
    pub(super) fn begin_initial_sync(&mut self) -> Stage {
        self.marks.mark("an initial sync begins");
        let drawn = self.consensus.chance.between(5_000, 40_000);
        Stage::Joining(self.now + self.states.mongodb.oplog.sync_takes.unwrap_or(drawn))
    }

    /// Whether this volume has data whose initial sync is finished.
    pub(super) fn has_complete_data(&self, claim: &Uid) -> bool {
        self.directory_of(claim).is_some_and(|directory| directory.entries > 0)
    }

    /// Whether the primary has dropped entries that this member lacks.
    pub(super) fn is_outside_window(&self, peer: &Peer, primary: &Peer) -> bool {
        let behind = primary.entries.saturating_sub(peer.entries);
        peer.entries > 0 && self.states.mongodb.oplog.window.is_some_and(|window| behind > window)
    }

    /// Whether this member can acknowledge a write. It can vote without that.
    pub(super) fn can_replicate(&self, peer: &Peer, primary: &Peer) -> bool {
        if peer.entries > 0 {
            return !self.is_outside_window(peer, primary);
        }
        let stage = self.databases.processes.get(&peer.pod).map(|process| process.stage);
        matches!(stage, Some(Stage::Joining(until)) if self.now >= until)
    }
}
