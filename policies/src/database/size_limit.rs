//! The objection of a database that has a largest number of members.

use crate::rule::Rule;
use crate::world::ObservedState;
use crate::world::rules::Objection;
use protocol::record::ClusterState;

/// Why no member joins a `unit`, such as a group, that has `most` already. A decommission is not held up, because no more
/// members are wanted then.
pub(super) fn objection(world: &ObservedState, record: &ClusterState, unit: &str, most: usize) -> Option<Objection> {
    let members = record.members.len();
    let wanted = world.requested_size().unwrap_or_else(|| world.wanted());
    if members < most || usize::try_from(wanted).is_ok_and(|wanted| wanted <= members) {
        return None;
    }
    Some((Rule::Bounds, format!("a {unit} has at most {most} members: scale back to that")))
}
