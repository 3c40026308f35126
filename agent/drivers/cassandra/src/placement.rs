//! Whether every token range keeps its quorum without a whole rack. Pure.
//!
//! `NetworkTopologyStrategy` takes a second replica from a rack only when there are fewer racks than replicas. So with R racks and a
//! factor F, one rack has at most 1 + (F - R) replicas of a range, and never more than it has nodes.

use crate::datacenters::view::View;
use crate::replication::{AUTH, Replication, is_system};
use crate::rows::Keyspace;
use protocol::database::RingStatus;
use protocol::record::rack_restart::Placement;
use std::collections::BTreeMap;

/// The placement of the node in `rack`. Of Cassandra's own keyspaces, clients need only that of the roles, and only with passwords.
pub(crate) fn of(view: &View, rack: &str, has_passwords: bool) -> Placement {
    let matters = |keyspace: &&Keyspace| !is_system(&keyspace.name) || (has_passwords && keyspace.name == AUTH);
    let obstacle = match nodes_by_rack(view) {
        Ok(racks) => view.keyspaces.iter().filter(matters).find_map(|keyspace| obstacle(view, &racks, rack, keyspace)),
        Err(why) => Some(why),
    };
    Placement { rack: rack.to_owned(), obstacle }
}

fn nodes_by_rack(view: &View) -> Result<BTreeMap<&str, u32>, String> {
    let mut racks = BTreeMap::new();
    for node in view.nodes.iter().filter(|node| node.is_local(&view.own)) {
        let owns_ranges = matches!(node.status, RingStatus::Normal | RingStatus::Shutdown) && !node.moving;
        if owns_ranges && let Some(rack) = node.rack.as_deref() {
            *racks.entry(rack).or_default() += 1;
        } else {
            return Err(format!("the ranges or the rack of node {} are not settled", node.identity));
        }
    }
    Ok(racks)
}

fn obstacle(view: &View, racks: &BTreeMap<&str, u32>, rack: &str, keyspace: &Keyspace) -> Option<String> {
    let name = &keyspace.name;
    let factor = match Replication::of(keyspace) {
        Replication::Local => return None,
        Replication::PerDatacenter(factors) => *factors.get(&view.own)?,
        Replication::Simple(_) | Replication::Unknown => {
            return Some(format!("keyspace {name} ignores racks: give it NetworkTopologyStrategy"));
        }
    };
    if keyspace.replication.get(&view.own).is_some_and(|text| text.contains('/')) {
        return Some(format!("keyspace {name} has transient replicas"));
    }
    let rack_count = u32::try_from(racks.len()).unwrap_or(u32::MAX);
    let replicas = factor.min(racks.values().sum());
    let in_rack = (1 + factor.saturating_sub(rack_count)).min(racks.get(rack).copied().unwrap_or(replicas));
    let quorum = factor / 2 + 1;
    (replicas.saturating_sub(in_rack) < quorum).then(|| {
        format!(
            "keyspace {name} can have {in_rack} of its {factor} replicas in rack {rack}, and a quorum needs {quorum}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::datacenters::view::Node;
    use protocol::id::DatabaseIdentity;

    /// A ring with a node for each letter, in the rack of that name.
    fn ring(racks: &str, keyspace: &str, class: &str, factor: &str) -> View {
        let node = |(index, rack): (usize, char)| Node {
            identity: DatabaseIdentity::new(index.to_string()),
            address: None,
            datacenter: Some("dc1".to_owned()),
            rack: Some(rack.to_string()),
            status: RingStatus::Normal,
            moving: false,
            up: Some(true),
            schema: None,
            version: None,
        };
        let key = if class == "SimpleStrategy" { "replication_factor" } else { "dc1" };
        let replication = [("class", class), (key, factor)].map(|(key, value)| (key.to_owned(), value.to_owned()));
        View {
            cluster_name: "orders".to_owned(),
            own: "dc1".to_owned(),
            nodes: racks.chars().enumerate().map(node).collect(),
            keyspaces: vec![Keyspace { name: keyspace.to_owned(), replication: replication.into() }],
            with_counters: Default::default(),
            schema: None,
        }
    }

    #[test]
    fn rack_is_spared_only_if_it_holds_a_minority_of_every_range() {
        for (racks, factor, is_spared) in [
            ("aabbcc", "3", true),
            ("aabbccdd", "3", true),
            ("aaabbb", "3", false),
            ("aaaaaa", "3", false),
            ("aabbcc", "2", false),
            ("aabbcc", "1", false),
            ("aabbcc", "5", true),
            ("aaabbbccc", "5", false),
            ("aaabbbccc", "4", false),
            ("aabbcc", "3/1", false),
            ("aabbcc", "0", true),
        ] {
            let placement = of(&ring(racks, "shop", "NetworkTopologyStrategy", factor), "a", false);
            assert_eq!(placement.obstacle.is_none(), is_spared, "{racks}, factor {factor}: {placement:?}");
        }
    }

    #[test]
    fn simple_strategy_is_an_obstacle_where_clients_need_it() {
        let obstacle =
            |keyspace, has_passwords| of(&ring("aabbcc", keyspace, "SimpleStrategy", "3"), "a", has_passwords).obstacle;
        assert!(obstacle("shop", false).unwrap().contains("keyspace shop ignores racks"));
        assert!(obstacle("system_auth", true).is_some());
        assert_eq!(obstacle("system_auth", false), None);
        assert_eq!(obstacle("system_traces", true), None);
    }

    #[test]
    fn joining_node_does_not_count_as_a_rack() {
        let mut view = ring("aabbc", "shop", "NetworkTopologyStrategy", "3");
        view.nodes[4].status = RingStatus::Joining;
        assert!(of(&view, "a", false).obstacle.is_some());
    }
}
