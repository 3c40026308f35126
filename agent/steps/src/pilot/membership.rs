//! What a pilot knows about its own member's place in the cluster state.

use crate::pilot::Pilot;
use policies::assess::copies::{Namespaces, Obstacle};
use protocol::id::{ClusterId, DatabaseIdentity};
use protocol::time::Timestamp;

/// The host ID that the cluster state had for this pilot's pod when the pilot last read it.
pub fn recorded_identity(pilot: &Pilot) -> Option<&DatabaseIdentity> {
    pilot.recorded_identity()
}

/// Whether the program of a member that the pilot starts must have the [start gate](protocol::launcher::start_gate).
pub fn wants_start_gate(pilot: &Pilot) -> bool {
    pilot.wants_gate()
}

/// Whether a request to start a member may be sent to its launcher now. Check it last, because preparing one can take any time.
pub fn may_send_start(pilot: &Pilot, now: Timestamp) -> bool {
    pilot.may_send_start(now)
}

/// Whether the cluster may be approved as a [restored copy](policies::assess::copies). `None` if it is not known to be one.
pub fn judge_copies(pilot: &Pilot, now: Timestamp, namespaces: Namespaces<'_>) -> Option<Result<(), Obstacle>> {
    pilot.judge_copies(now, namespaces)
}

/// The cluster's ID, if the member waits to start on a copy of its volume that an approval lets vote.
pub fn accepted_copy(pilot: &Pilot) -> Option<&ClusterId> {
    pilot.accepted_copy()
}
