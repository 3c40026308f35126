//! The last status of each other member of the lineage.

use crate::database::postgresql::peer::{PeerStatus, Standing};
use election::VoterId;
use protocol::time::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A pilot that misses three statuses is down.
const FRESH: Duration = Duration::from_millis(1_500);
/// How long a learner keeps its slots after its supervisor was last reported, so that it survives a restart.
const LEARNER_KEPT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub(super) struct Heard {
    peers: BTreeMap<VoterId, Entry>,
    listening: Timestamp,
}

#[derive(Debug, Clone)]
struct Entry {
    status: PeerStatus,
    at: Timestamp,
    /// When its supervisor last ran.
    ran: Option<Timestamp>,
}

impl Heard {
    pub(super) fn new(now: Timestamp) -> Self {
        Self { peers: BTreeMap::new(), listening: now }
    }

    pub(super) fn listen_from(&mut self, now: Timestamp) {
        self.listening = now;
    }

    /// Whether every pilot that is up has had time to be heard.
    pub(super) fn has_listened(&self, now: Timestamp) -> bool {
        now.since(self.listening) >= FRESH
    }

    /// Takes a status, and returns whether the member's gate got further.
    pub(super) fn note(&mut self, now: Timestamp, from: VoterId, status: PeerStatus) -> bool {
        let before = self.peers.get(&from);
        let advanced = before.is_some_and(|entry| entry.status.progress != status.progress);
        let ran = if status.standing == Standing::Absent { before.and_then(|entry| entry.ran) } else { Some(now) };
        self.peers.insert(from, Entry { status, at: now, ran });
        advanced
    }

    pub(super) fn forget_departed(&mut self, now: Timestamp, voters: &BTreeSet<VoterId>) {
        self.peers.retain(|id, entry| voters.contains(id) || now.since(entry.at) <= LEARNER_KEPT);
    }

    /// The member's status, however old.
    pub(super) fn last(&self, id: VoterId) -> Option<&PeerStatus> {
        self.peers.get(&id).map(|entry| &entry.status)
    }

    /// The member's status, if its pilot is up.
    pub(super) fn fresh(&self, now: Timestamp, id: VoterId) -> Option<&PeerStatus> {
        self.peers.get(&id).filter(|entry| now.since(entry.at) <= FRESH).map(|entry| &entry.status)
    }

    /// All statuses, however old.
    pub(super) fn all(&self) -> impl Iterator<Item = (VoterId, &PeerStatus)> {
        self.peers.iter().map(|(id, entry)| (*id, &entry.status))
    }

    /// The statuses of the pilots that are up.
    pub(super) fn live(&self, now: Timestamp) -> impl Iterator<Item = (VoterId, &PeerStatus)> {
        self.all().filter(move |(id, _)| self.fresh(now, *id).is_some())
    }

    /// The members whose supervisors run, or did a moment ago.
    pub(super) fn replicating(&self, now: Timestamp) -> BTreeSet<VoterId> {
        let is_recent = |entry: &Entry| entry.ran.is_some_and(|ran| now.since(ran) <= LEARNER_KEPT);
        self.peers.iter().filter(|(_, entry)| is_recent(entry)).map(|(id, _)| *id).collect()
    }
}
