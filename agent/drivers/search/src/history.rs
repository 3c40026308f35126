//! The parts of a view that the cluster state does not record.

use super::cluster::Snapshot;
use super::partial_results::NodeSettings;
use super::settings::Flat;
use protocol::id::DatabaseIdentity;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Between two attempts at something that is likely to fail again: allocating a corrupt shard, or applying a rejected setting.
const RETRY_EVERY: Duration = Duration::from_secs(300);

/// What this pilot has seen and done since it started.
#[derive(Default)]
pub(super) struct History {
    absent_since: BTreeMap<DatabaseIdentity, Instant>,
    /// When failed allocations were last retried.
    pub(super) retried: Option<Instant>,
    /// The user's `cluster_settings`. `None` until the settings file has been read, or if it is invalid.
    wanted: Option<Flat>,
    /// When and why the server rejected them.
    pub(super) rejected: Option<(Instant, String)>,
    pub(super) node_settings: NodeSettings,
}

impl History {
    pub(super) fn want(&mut self, wanted: Option<Flat>) {
        if wanted != self.wanted {
            (self.wanted, self.rejected) = (wanted, None);
        }
    }

    /// Completes the snapshot's view as of now.
    pub(super) fn complete(&mut self, snapshot: &mut Snapshot) {
        let view = &mut snapshot.view;
        self.absent_since.retain(|id, _| view.nodes.get(id).is_some_and(|node| !node.is_present()));
        for (id, node) in view.nodes.iter_mut().filter(|(_, node)| !node.is_present()) {
            node.absent_for = Some(self.absent_since.entry(id.clone()).or_insert_with(Instant::now).elapsed());
        }
        view.retry_due = snapshot.has_failed_allocations && self.retried.is_none_or(|at| at.elapsed() >= RETRY_EVERY);
        self.rejected.take_if(|(at, _)| at.elapsed() >= RETRY_EVERY);
        let mut wanted = self.wanted.clone();
        if let Some(wanted) = &mut wanted {
            self.node_settings.add_default(wanted, &view.settings);
        }
        view.settings.wanted = wanted;
        view.settings.rejected = self.rejected.as_ref().map(|(_, why)| why.clone());
    }
}
