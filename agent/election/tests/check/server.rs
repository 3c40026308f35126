//! The state of a modelled PostgreSQL server.

use super::world::Nodes;
use crate::gate::Upstream;
use crate::{History, Lsn, Position, Stamp, Term};

pub(super) const MAX_NODES: usize = 6;

/// Each record is its timeline, and its index is its LSN. With one primary per timeline, that identifies it.
pub(super) type Wal = Vec<u8>;

pub(super) fn timeline(wal: &[u8]) -> u8 {
    wal.last().copied().unwrap_or(0)
}

pub(super) fn end(wal: &[u8]) -> Position {
    Position { timeline: Term(timeline(wal).into()), lsn: Lsn(wal.len() as u64) }
}

pub(super) fn history(wal: &[u8]) -> History {
    let forks = (1..wal.len()).filter(|index| wal[*index] != wal[index - 1]).map(|index| end(&wal[..index]));
    History { timeline: end(wal).timeline, forks: forks.collect() }
}

/// A launcher that breaks one contract of the gate's actions, or of the state files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    NextFreeTimeline,
    KeepUnreachedTimeline,
    SealBeforeReplay,
    StartWithEmptyNames,
    ReloadWithoutWaiting,
    NoSlots,
    SameSlotEverywhere,
    NamesWithoutTerm,
    CloneInPlace,
    CopyFromStandby,
    ReuseVoterId,
    PilotPersistsLast,
    GatePersistsLast,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Server {
    pub(super) wal: Wal,
    /// The highest history file.
    pub(super) newest_timeline: u8,
    /// After a rewind, the WAL that makes the data consistent. Empty once it has arrived.
    pub(super) needs: Wal,
    /// The directory is empty or partly rewritten.
    pub(super) torn: bool,
    pub(super) staged: Wal,
    /// This upstream has removed the WAL that comes next.
    pub(super) missing_at: Option<Upstream>,
    pub(super) admits: bool,
    pub(super) mode: Mode,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) enum Mode {
    #[default]
    Down,
    Standby(Option<Upstream>),
    Primary(Primary),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Primary {
    /// The term in the standby names that it counts.
    pub(super) term: Term,
    /// The length of the WAL up to and including the promotion record.
    pub(super) inherited: usize,
    /// The standbys that count, and how many of them a commit waits for.
    pub(super) counted: Nodes,
    pub(super) needed: usize,
    /// False if the names were empty when the checkpointer last looked. It looks again only if an action waits for that.
    pub(super) waits: bool,
    /// What each standby last reported. A WAL sender may linger, so this outlives the connection.
    pub(super) flushed: [u8; MAX_NODES],
    pub(super) probe: Option<(Stamp, usize)>,
}

impl Server {
    pub(super) fn empty() -> Self {
        Self { torn: true, ..Self::default() }
    }

    pub(super) fn primary(&self) -> Option<&Primary> {
        if let Mode::Primary(primary) = &self.mode { Some(primary) } else { None }
    }

    pub(super) fn accepts_connections(&self) -> bool {
        self.mode != Mode::Down && self.needs.is_empty()
    }

    pub(super) fn misses_wal(&self) -> bool {
        self.missing_at.is_some() && self.mode == Mode::Standby(self.missing_at)
    }

    pub(super) fn stop(&mut self) {
        self.mode = Mode::Down;
        self.admits = false;
    }

    pub(super) fn erase(&mut self) {
        *self = Self::empty();
    }

    pub(super) fn write(&mut self) {
        self.wal.push(timeline(&self.wal));
    }
}
