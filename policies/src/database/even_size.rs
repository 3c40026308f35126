//! The condition of a database of voters that is asked for an even number of members.

use crate::world::ObservedState;

/// The condition of a cluster that is asked for an even number of members.
pub const EVEN_SIZE: &str = "EvenSize";

/// The condition's message, for a database in which at most `most_voters` members vote.
pub(super) fn message(world: &ObservedState, most_voters: usize) -> Option<String> {
    let size = world.requested_size().unwrap_or_else(|| world.wanted());
    if size == 0 || size % 2 == 1 || usize::try_from(size).is_ok_and(|size| size > most_voters) {
        return None;
    }
    Some(format!("{size} members tolerate no more failures than {}: scale to an odd number", size - 1))
}
