//! Adds a stalled connection to an observation, whose public fields are a released API.

use super::observe::Observation;

/// Names a voting member that the observed member's messages do not reach.
pub fn set_stalled_link(seen: &mut Observation, member: Option<String>) {
    seen.stalled_link = member;
}
