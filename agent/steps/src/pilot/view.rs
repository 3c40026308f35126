//! Takes in a new view of the mesh.

use super::Pilot;
use super::news::is_news;
use protocol::epoch::Epoch;
use protocol::id::PilotId;
use protocol::time::Timestamp;
use protocol::view::{Liveness, View};
use std::sync::Arc;

/// What a view says that is asked for at each event: among a thousand it is too much to be looked up each time.
#[derive(Debug, Clone, Default)]
pub(super) struct Glance {
    /// How many views there have been.
    pub(super) number: u64,
    /// Whom it names as coordinator.
    pub(super) coordinator: Option<(PilotId, Epoch)>,
    /// Whom it does not show live.
    pub(super) not_live: Vec<PilotId>,
}

impl Glance {
    fn at(number: u64, view: &View) -> Self {
        let lost = view.peers.iter().filter(|(_, peer)| peer.liveness != Liveness::Live);
        let not_live = lost.map(|(name, peer)| PilotId { name: name.clone(), generation: peer.generation }).collect();
        Self { number, coordinator: view.coordinator(), not_live }
    }
}

impl Pilot {
    pub(super) fn take_view(&mut self, now: Timestamp, view: View) {
        let changed = !same_facts(&self.view, &view);
        self.reporting.note_decisions_of_peers(now, &self.view, &view);
        self.glance = Glance::at(self.glance.number + 1, &view);
        if let Some((id, epoch)) = self.glance.coordinator.clone() {
            self.mesh.names(now, id, epoch);
        }
        self.mesh.isolation.observe(now, &view, self.glance.coordinator.as_ref());
        self.view = view;
        if changed {
            self.poke(now);
        }
    }
}

/// Whether two views carry the same liveness and the same facts that a decision can turn on.
///
/// Bytes held, moved and free change all the time: a coordinator that looked at the world for each of them would ask
/// the API more often the more members there are.
fn same_facts(a: &View, b: &View) -> bool {
    a.peers.len() == b.peers.len()
        && a.peers.iter().zip(&b.peers).all(|((name, peer), (other_name, other))| {
            name == other_name
                && other.generation == peer.generation
                && other.liveness == peer.liveness
                && match (&peer.report, &other.report) {
                    // Most are the very same: in a mesh of hundreds there would be a ring of hundreds to compare for each.
                    (Some(a), Some(b)) => Arc::ptr_eq(a, b) || !is_news(a, b),
                    (None, None) => true,
                    (Some(_), None) | (None, Some(_)) => false,
                }
        })
}
