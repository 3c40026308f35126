//! Notices a coordinator that can send but not receive.
//!
//! Its heartbeats keep it live, and it may go on renewing the Lease. But it gets no votes, so it cannot even route clients.

use protocol::epoch::Epoch;
use protocol::id::PilotId;
use protocol::report::Role;
use protocol::time::Timestamp;
use protocol::view::View;
use std::time::Duration;

/// What such a coordinator reports as `degraded`. Pilots of other releases compare this text.
pub(super) const HEARS_NOBODY: &str = "no other pilot is reachable: all operations wait";

/// After a cut of all pilots, that report can arrive just before the one that withdraws it.
const CONFIRMED_AFTER: Duration = Duration::from_secs(1);

/// The term whose coordinator reports that it hears no other pilot, and since when this pilot knows that.
#[derive(Debug, Clone, Default)]
pub(crate) struct Isolation(Option<(PilotId, Epoch, Timestamp)>);

impl Isolation {
    /// Takes in a view, and the coordinator that it names. A term that has ended in isolation is remembered while its pilot is live.
    pub(crate) fn observe(&mut self, now: Timestamp, view: &View, coordinator: Option<&(PilotId, Epoch)>) {
        self.0.take_if(|(id, _, _)| !view.is_live(id));
        if view.lonely || view.woken {
            self.0 = None;
            return;
        }
        let Some((id, epoch)) = coordinator else { return };
        let is_isolated = view.live_report(&id.name).is_some_and(
            |report| matches!(&report.mesh.role, Role::Coordinator { degraded: Some(why), .. } if why == HEARS_NOBODY),
        );
        if !is_isolated {
            self.0 = None;
        } else if self.since(id, *epoch).is_none() {
            self.0 = Some((id.clone(), *epoch, now));
        }
    }

    /// Whether the coordinator of this term may be replaced before its Lease expires.
    pub(super) fn is_confirmed(&self, now: Timestamp, id: &PilotId, epoch: Epoch) -> bool {
        self.since(id, epoch).is_some_and(|since| now.since(since) >= CONFIRMED_AFTER)
    }

    fn since(&self, id: &PilotId, epoch: Epoch) -> Option<Timestamp> {
        let (isolated, term, since) = self.0.as_ref()?;
        (isolated == id && *term == epoch).then_some(*since)
    }
}
