//! The roles of a search cluster's members, and the sizes that they rule out.

use super::reports::reports;
use crate::assess::peers::replication;
use crate::assess::size::members_of;
use crate::plan::Rule;
use crate::world::ObservedState;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::search::{Roles, holds_data, is_manager_eligible};
use std::collections::BTreeMap;

/// Three manager-eligible members tolerate the loss of one. More are never required.
const RESILIENT_MANAGERS: u32 = 3;

/// Without a node for one of these, pipelines or new indices fail. Other roles may go with their last pool.
const NEEDED_FOR_WRITES: [&str; 3] = ["ingest", "data_content", "data_hot"];

/// Elasticsearch's data tiers, in the order in which they are upgraded. Lifecycle policies move shards the other way, and a shard
/// cannot move to an older version.
const TIERS: [&str; 4] = ["data_frozen", "data_cold", "data_warm", "data_hot"];

/// The roles of this StatefulSet's members: as the resource lists them, or else as their pilots report them.
pub(super) fn of_set<'a>(world: &'a ObservedState, set: &str) -> &'a Roles {
    static DEFAULT: Roles = Roles::new();
    let reported = || {
        let mut pilots = world.pilots.iter().filter(|(name, _)| name.set() == set);
        pilots.find_map(|(_, pilot)| Some(&pilot.report.database.search.as_ref()?.roles))
    };
    world.racks.pools.get(set).map(|pool| &pool.roles).or_else(reported).unwrap_or(&DEFAULT)
}

/// The members that can be elected cluster manager.
pub(super) fn managers<'a>(world: &ObservedState, record: &'a ClusterState) -> impl Iterator<Item = &'a PilotName> {
    record.members.keys().filter(|name| is_manager_eligible(of_set(world, name.set())))
}

/// A member's place in a rolling restart: data tiers from cold to hot, other members, and then the manager-eligible ones.
pub(super) fn restart_rank(world: &ObservedState, name: &PilotName) -> usize {
    let roles = of_set(world, name.set());
    let hottest = TIERS.iter().rposition(|tier| roles.contains(*tier));
    if is_manager_eligible(roles) { TIERS.len() + 1 } else { hottest.unwrap_or(TIERS.len()) }
}

/// Why the cluster cannot shrink to `size(set)` members in each StatefulSet. `None` if it can.
pub(super) fn shortfall(
    world: &ObservedState,
    record: &ClusterState,
    size: impl Fn(&str) -> u32,
) -> Option<(Rule, String)> {
    let mut sets: Vec<&str> = world.sets().map(|set| set.object.name.as_str()).collect();
    sets.extend(world.racks.named.iter().map(String::as_str).filter(|set| world.sets().all(|s| s.object.name != *set)));
    // The number of members with a role: now, and afterwards.
    let count = |has: &dyn Fn(&Roles) -> bool| {
        let with_role = sets.iter().filter(|set| has(of_set(world, set)));
        with_role.fold((0u32, 0u32), |(now, then), set| (now + members_of(record, set), then.saturating_add(size(set))))
    };
    let (managers, remaining) = count(&is_manager_eligible);
    let quorum = managers.div_ceil(2).min(RESILIENT_MANAGERS);
    if remaining < quorum {
        let why =
            format!("{remaining} of {managers} manager-eligible members would remain, and their quorum needs {quorum}");
        return Some((Rule::RolesKept, why));
    }
    let (data, remaining) = count(&holds_data);
    let copies = replication(world, record).unwrap_or(1).max(1);
    if remaining < data.min(copies) {
        let why = format!(
            "{remaining} data nodes would remain, and an index has {copies} copies of each shard: keep more data nodes, \
             or lower its `number_of_replicas` first (see `GET _cat/indices?expand_wildcards=all&h=index,rep`)"
        );
        return Some((Rule::ReplicasKeepHomes, why));
    }
    // Only the highest number of copies is reported, and an index with fewer has a smaller share in each zone.
    if let Some(why) = (1..=copies).rev().find_map(|copies| zones_lack_room(world, record, &sets, &size, copies)) {
        return Some((Rule::ReplicasKeepHomes, why));
    }
    let (now, remaining) = count(&serves_snapshots);
    let only_serves_snapshots = |roles: &Roles| serves_snapshots(roles) && !holds_data(roles);
    if now > 0 && remaining == 0 && holds_shards(world, &only_serves_snapshots) {
        let why = "no member with the role `search` or `warm` would remain, and they hold shards: add such a pool, or \
                   remove their searchable snapshots and search replicas first";
        return Some((Rule::RolesKept, why.to_owned()));
    }
    NEEDED_FOR_WRITES.into_iter().find_map(|role| {
        let (now, remaining) = count(&|roles| has_role(roles, role));
        // Plain `data` stands in for the tiers, but only a cluster that uses tiers needs them.
        let in_use = role == "ingest" || count(&|roles| roles.contains(role)).0 > 0;
        let why = format!("no member with the role `{role}` would remain: add a pool with that role first");
        (in_use && now > 0 && remaining == 0).then_some((Rule::RolesKept, why))
    })
}

/// Whether a node has a role that none of the `others` has. Managers are left to the count of voters.
pub(super) fn has_sole_role(own: &Roles, others: &[&Roles]) -> bool {
    let mut roles: Vec<&str> = own.iter().map(String::as_str).collect();
    if own.is_empty() || own.contains("data") {
        roles.extend(NEEDED_FOR_WRITES.into_iter().filter(|role| has_role(own, role)));
    }
    // Plain `data` counts as its tiers, which nodes with those roles can provide.
    roles.retain(|role| !["cluster_manager", "master", "voting_only", "data"].contains(role));
    roles.into_iter().any(|role| !others.iter().any(|other| has_role(other, role)))
}

/// Whether a node with these roles is given shards of any kind.
pub(super) fn gets_shards(roles: &Roles) -> bool {
    holds_data(roles) || serves_snapshots(roles)
}

/// Whether a member with such roles reports shards.
fn holds_shards(world: &ObservedState, has: &dyn Fn(&Roles) -> bool) -> bool {
    reports(world).any(|(_, _, search)| has(&search.roles) && search.shards > Some(0))
}

/// OpenSearch keeps searchable snapshots and search replicas on nodes with these roles, which need no data role.
fn serves_snapshots(roles: &Roles) -> bool {
    roles.contains("search") || roles.contains("warm")
}

/// Zone awareness allows each zone an even share of a shard's copies, and counts a zone until its last node has left. So the drain
/// of that node would never end if the other zones have no room for its copies.
fn zones_lack_room(
    world: &ObservedState,
    record: &ClusterState,
    sets: &[&str],
    size: &impl Fn(&str) -> u32,
    copies: u32,
) -> Option<String> {
    if !world.balances_zones() {
        return None;
    }
    let mut zones: BTreeMap<&str, Nodes> = BTreeMap::new();
    for set in sets.iter().filter(|set| holds_data(of_set(world, set))) {
        let nodes = Nodes { now: members_of(record, set), then: size(set) };
        if nodes.now > 0 || nodes.then > 0 {
            let zone = zones.entry(world.racks.pools.get(*set)?.zone.as_deref()?).or_default();
            zone.now += nodes.now;
            zone.then = zone.then.saturating_add(nodes.then);
        }
    }
    let share = copies.div_ceil(u32::try_from(zones.len()).ok()?.max(1));
    let places_now: u32 = zones.values().map(|zone| zone.now.min(share)).sum();
    let places_then: u32 = zones.values().map(|zone| zone.then.min(share)).sum();
    (places_then < places_now.min(copies)).then(|| {
        format!(
            "zone awareness allows {share} of an index's {copies} copies in each zone, so the remaining data nodes could hold \
             only {places_then}: add a data pool in another zone, or remove the awareness setting first"
        )
    })
}

/// The data nodes of a zone, before and after a change of size.
#[derive(Default)]
struct Nodes {
    now: u32,
    then: u32,
}

fn has_role(roles: &Roles, role: &str) -> bool {
    roles.is_empty() || roles.contains(role) || (role.starts_with("data_") && roles.contains("data"))
}
