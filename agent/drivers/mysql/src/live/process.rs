//! What the probe, the admin calls and the background tasks know about one server process.

use super::attempts::Attempts;
use super::commits::Check;
use super::lock;
use super::schema::Findings;
use driver_core::Figure;
use protocol::regroup::{Departures, Holdings};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use steps::database::mysql::join::Obstacle;

/// Nothing here outlives the process.
#[derive(Default)]
pub(super) struct Process {
    /// Held while replication is started or stopped, and while the ledger is changed.
    pub(super) membership: tokio::sync::Mutex<()>,
    pub(super) commit_check: Mutex<Option<Check>>,
    facts: Mutex<Facts>,
}

/// What the server does for its clients, as of the last probe.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Duty {
    #[default]
    None,
    Reads,
    /// It is the confirmed primary, or serves alone.
    Writes,
}

#[derive(Default, Clone)]
pub(super) struct Facts {
    pub(super) duty: Duty,
    /// Whether it was the primary or served alone at the last probe that it answered.
    pub(super) should_take_writes: bool,
    pub(super) is_standalone: bool,
    pub(super) is_lagging: bool,
    /// Whether `innodb_strict_mode` was last set for a primary's clients, or for appliers.
    pub(super) strict_mode_set_for_writes: Option<bool>,
    /// Whether the site takes no clients.
    pub(super) is_fenced: bool,
    /// Whether the Secrets must be applied again, because the grant tables were replaced.
    pub(super) are_accounts_outdated: bool,
    /// Whether the backlog ended at a part of the relay log that cannot be read.
    pub(super) has_torn_relay_log: bool,
    /// What the last probe has read, if the server was in no group.
    pub(super) departures: Option<Departures>,
    /// Whether the backlog was applied since replication last ran.
    pub(super) is_drained: bool,
    pub(super) obstacle: Option<Obstacle>,
    pub(super) attempts: Attempts,
    /// Why the server is in no group.
    pub(super) waiting: Option<String>,
    pub(super) holdings: Option<Holdings>,
    /// Why the last preparation for a regroup has failed, or the bootstrap after it.
    pub(super) failure: Option<String>,
    pub(super) findings: Option<Findings>,
    /// The tables of other engines than InnoDB that have rows, on the primary.
    pub(super) unreplicated: Option<Vec<String>>,
    /// The problems with Secrets, events and channels, by the name of their check in `pilot doctor`.
    pub(super) problems: BTreeMap<&'static str, String>,
    pub(super) figures: Vec<Figure>,
    pub(super) own_threads: Option<driver_core::health::threads::OwnThreads>,
    pub(super) database_sizes: Option<Figure>,
    pub(super) data_size: Option<u64>,
    pub(super) tolerance: Option<protocol::tolerance::Tolerance>,
    /// Why the binary logs take more than their share of the volume.
    pub(super) logs_kept: Option<String>,
    pub(super) changes: Changes,
}

/// Whether clients may connect during a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Clients {
    Allowed,
    KeptOut,
}

/// The starts and stops of replication.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Changes {
    begun: u64,
    running: Option<Clients>,
}

impl Changes {
    pub(super) fn is_running(self) -> bool {
        self.running.is_some()
    }

    /// Whether a change ran at any time since `earlier`, so that what was read meanwhile may be out of date.
    pub(super) fn overlap(self, earlier: Self) -> bool {
        earlier.is_running() || self != earlier
    }

    pub(super) fn keep_clients_out(self) -> bool {
        self.running == Some(Clients::KeptOut)
    }
}

/// A change that runs until this is dropped.
pub(super) struct Change<'a>(&'a Process);

impl Drop for Change<'_> {
    fn drop(&mut self) {
        self.0.facts().changes.running = None;
    }
}

impl Process {
    pub(super) fn facts(&self) -> MutexGuard<'_, Facts> {
        lock(&self.facts)
    }

    /// The caller holds [`Self::membership`].
    pub(super) fn begin_change(&self, clients: Clients) -> Change<'_> {
        let mut facts = self.facts();
        facts.changes = Changes { begun: facts.changes.begun + 1, running: Some(clients) };
        facts.is_drained = false;
        Change(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_probe_that_begins_after_a_change_is_clear_of_it() {
        let process = Process::default();
        let before = process.facts().changes;
        let change = process.begin_change(Clients::KeptOut);
        let during = process.facts().changes;
        drop(change);
        let after = process.facts().changes;
        assert!(during.overlap(before) && during.overlap(during));
        assert!(after.overlap(before) && after.overlap(during));
        assert!(!after.overlap(after));
        assert!(during.keep_clients_out() && !after.keep_clients_out());
    }
}
