//! Follows the pod whose pilot was restarted last, until Kubernetes sends it clients again.

use super::sidecar;
use crate::world::ObservedState;
use protocol::id::PilotName;
use protocol::time::Timestamp;
use std::time::Duration;

/// A pod can still count as ready when its new pilot has reported, and leave its Services a second or two later.
const READINESS_LAGS: Duration = Duration::from_secs(5);
/// A pod that stays unready for longer has another cause.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// What the coordinator remembers of the last restart of a pilot's container.
#[derive(Debug, Clone, Default)]
pub struct RestartedPilot {
    name: Option<PilotName>,
    /// `None` until it runs again.
    back_since: Option<Timestamp>,
}

impl RestartedPilot {
    /// Adds the pod that may still be missing from its Services to the state.
    pub fn follow(&mut self, now: Timestamp, world: &mut ObservedState) {
        if let Some((name, ..)) = sidecar::away(world) {
            self.name = Some(name.clone());
            self.back_since = None;
            return;
        }
        let Some(name) = &self.name else { return };
        let back_for = now.since(*self.back_since.get_or_insert(now));
        let limit = if world.is_unready(name) { READY_WITHIN } else { READINESS_LAGS };
        if back_for >= limit {
            self.name = None;
        }
        world.returning_to_service.clone_from(&self.name);
    }
}
