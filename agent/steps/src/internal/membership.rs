//! What a pilot knows about its own member's place in the cluster state.

use crate::pilot::Pilot;
use protocol::id::DatabaseIdentity;

/// The host ID that the cluster state had for this pilot's pod when the pilot last read it.
pub fn recorded_identity(pilot: &Pilot) -> Option<&DatabaseIdentity> {
    pilot.recorded_identity()
}
