//! Streaming and synchronous commits between modelled servers.

use super::server::{Flaw, MAX_NODES, Mode, timeline};
use super::world::{Milestone, World, has, index};
use crate::Stamp;

/// How much a standby receives at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Amount {
    HistoryFile,
    OneRecord,
    All,
}

/// A standby's highest history file and WAL length after streaming, and whether a primary counts its report.
pub(super) struct Change {
    newest: u8,
    length: usize,
    reports: bool,
}

impl World {
    /// The node that a standby is configured to stream from.
    pub(super) fn upstream(&self, node: usize) -> Option<usize> {
        if let Mode::Standby(Some(upstream)) = self.nodes[node].server.mode {
            Some(index(upstream.primary))
        } else {
            None
        }
    }

    /// `source` serves whatever it has become: a primary of any term, or a standby.
    pub(super) fn stream_change(&self, node: usize, source: usize, amount: Amount) -> Option<Change> {
        let ours = &self.nodes[node].server;
        let theirs = &self.nodes[source].server;
        let Mode::Standby(Some(upstream)) = ours.mode else {
            return None;
        };
        if !theirs.accepts_connections() || timeline(&theirs.wal) < timeline(&ours.wal) {
            return None;
        }
        let newest = ours.newest_timeline.max(timeline(&theirs.wal));
        let has_slot = source == index(upstream.primary) || self.is(Flaw::SameSlotEverywhere);
        let streams = has_slot && !ours.misses_wal() && amount != Amount::HistoryFile;
        let extends = theirs.wal.starts_with(&ours.wal) && theirs.wal.starts_with(&ours.needs);
        let mut length = ours.wal.len();
        if streams && extends {
            length = if amount == Amount::All { theirs.wal.len() } else { theirs.wal.len().min(length + 1) };
        }
        // A standby reports the end of its WAL even if it has diverged, and so received nothing.
        let reports = theirs.primary().is_some_and(|primary| {
            let named = primary.term == upstream.term || self.is(Flaw::NamesWithoutTerm);
            streams && named && usize::from(primary.flushed[node]) != length
        });
        let changes = reports || length != ours.wal.len() || newest != ours.newest_timeline;
        if changes { Some(Change { newest, length, reports }) } else { None }
    }

    pub(super) fn stream(&mut self, node: usize, source: usize, amount: Amount) {
        let Some(Change { newest, length, reports }) = self.stream_change(node, source, amount) else {
            return;
        };
        let received =
            self.nodes[source].server.wal.get(self.nodes[node].server.wal.len()..length).unwrap_or_default().to_vec();
        let ours = &mut self.node(node).server;
        ours.newest_timeline = newest;
        ours.wal.extend(received);
        if ours.wal.starts_with(&ours.needs) {
            ours.needs.clear();
        }
        if reports && let Mode::Primary(primary) = &mut self.node(source).server.mode {
            primary.flushed[node] = length as u8;
        }
    }

    pub(super) fn probe(&mut self, node: usize, stamp: Stamp) {
        let server = &mut self.node(node).server;
        if let Mode::Primary(primary) = &mut server.mode
            && primary.probe.is_none_or(|(waiting, _)| waiting != stamp)
        {
            primary.probe = Some((stamp, server.wal.len() + 1));
            server.write();
        }
    }

    /// Acknowledges the commits that enough standbys have reported. Returns the length of the WAL up to the last one.
    pub(super) fn acknowledge_commits(&mut self, node: usize) -> Option<usize> {
        let server = &self.nodes[node].server;
        let primary = server.primary()?;
        let senders_each = if self.is(Flaw::NoSlots) { 2 } else { 1 };
        let needed = if primary.waits { primary.needed } else { 0 };
        let committed = (primary.inherited + 1..=server.wal.len()).rev().find(|length| {
            let standbys = (0..MAX_NODES).filter(|standby| has(primary.counted, *standby));
            standbys.filter(|standby| usize::from(primary.flushed[*standby]) >= *length).count() * senders_each
                >= needed
        })?;
        let wal = server.wal[..committed].to_vec();
        self.acknowledge(&wal);
        if node != 0 {
            self.reach(Milestone::Failover);
        }
        Some(committed)
    }

    /// Acknowledges commits, and returns the probe among them.
    pub(super) fn release_commits(&mut self, node: usize) -> Option<Stamp> {
        let committed = self.acknowledge_commits(node)?;
        let (stamp, length) = self.nodes[node].server.primary()?.probe?;
        if length > committed {
            return None;
        }
        if let Mode::Primary(primary) = &mut self.node(node).server.mode {
            primary.probe = None;
        }
        Some(stamp)
    }
}
