//! How spares replace members, and how they change the size of a StatefulSet.

use super::SetFacts;
use protocol::id::PilotName;
use protocol::record::spares::Spares;

/// The pods that a spare stands in for in this StatefulSet, if the user requests this size. A spare may itself have one.
pub(crate) fn covered<'a>(spares: &'a Spares, set: &SetFacts, requested: u32) -> Vec<&'a PilotName> {
    let mut names: Vec<&PilotName> = spares.0.keys().filter(|name| name.set() == set.object.name).collect();
    names.sort_by_key(|name| name.ordinal());
    let mut size = requested;
    names.retain(|name| {
        let is_wanted = name.ordinal().is_some_and(|ordinal| !set.would_be_beyond(size, ordinal));
        size = size.saturating_add(u32::from(is_wanted));
        is_wanted
    });
    names
}

/// The requested size that accounts for a StatefulSet with members up to the size `occupied`.
pub(crate) fn without_spares(spares: &Spares, set: &SetFacts, occupied: u32) -> u32 {
    let mut size = occupied;
    let mut least = 0;
    for (_, spare) in spares.0.iter().filter(|(name, _)| name.set() == set.object.name) {
        size = size.saturating_sub(1);
        // The spare may not have joined yet, and the retired member may have been the last.
        least = least.max(spare.requested_size);
    }
    size.max(least)
}
