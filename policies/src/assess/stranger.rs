//! Whoever is in the ring and in no record: a joiner whose join was given up, and that came to own data after all.

use super::{datacenters, loss};
use crate::assess::peers::{line_of, peers_see_it_own_data};
use crate::world::ObservedState;
use protocol::database::{RingMember, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::record::ClusterState;
use std::collections::BTreeSet;

/// Identities that are in some ring as joining, normal or leaving, and that the record does not know.
pub(crate) fn strangers(world: &ObservedState, record: &ClusterState) -> BTreeSet<(DatabaseIdentity, RingStatus)> {
    let mut found = BTreeSet::new();
    let members: BTreeSet<&DatabaseIdentity> = record.members.values().map(|m| &m.identity).collect();
    for name in record.members.keys() {
        let Some(ring) = world.live_report(name).and_then(|r| r.ring.as_deref()) else {
            continue;
        };
        for line in ring {
            let known = members.contains(&line.identity) || record.retired.contains_key(&line.identity);
            if !known && line.status != RingStatus::Left {
                found.insert((line.identity.clone(), line.status));
            }
        }
    }
    found
}

/// Why nobody who serves may be taken away: copies of their data may be where nobody is heard.
pub(crate) fn one_owns_data(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let (identity, _) = strangers(world, record).into_iter().find(|(_, status)| status.is_of_a_member())?;
    if let Some(why) = datacenters::unlisted(world) {
        return Some(why);
    }
    Some(format!("unknown host ID {identity} owns data in the cluster: check `{}`", world.traits.terms.list_members))
}

/// The only stranger there is, where members see it own data and none sees it up, or cannot tell.
pub(crate) fn owner_that_is_down(world: &ObservedState, record: &ClusterState) -> Option<DatabaseIdentity> {
    if datacenters::unlisted(world).is_some() {
        return None;
    }
    let found = strangers(world, record);
    let [(identity, _)] = found.iter().collect::<Vec<_>>()[..] else { return None };
    let is_up = |line: &RingMember| line.up != Some(false);
    let mut rings = record.members.keys().filter_map(|name| world.live_report(name)?.ring.as_deref());
    let is_down = !rings.any(|ring| line_of(ring, identity).is_some_and(is_up));
    let owns = is_down && peers_see_it_own_data(world, record, identity, &loss::all_lost_names(world, record));
    owns.then(|| identity.clone())
}

/// The claim is still there, and nobody who is known is on it.
pub(crate) fn may_hold(world: &ObservedState, name: &PilotName, claim: &Uid, identity: &DatabaseIdentity) -> bool {
    let lies_there = match world.live_report(name) {
        Some(report) if report.database.phase.is_down() => match &report.database.volume {
            Some(VolumeState::Holds(found)) => found == identity,
            Some(VolumeState::HoldsUnknown | VolumeState::Begun(_)) => true,
            Some(VolumeState::Empty | VolumeState::Unreadable) | None => false,
        },
        Some(_) => false,
        None => !world.pods.contains_key(name),
    };
    lies_there && world.claims.get(name).is_some_and(|found| found.object.uid == *claim && !found.terminating)
}
