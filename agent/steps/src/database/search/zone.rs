//! Whether every shard keeps a copy, and the managers their quorum, without a whole zone.

use super::{AdminView, Shard};
use protocol::id::DatabaseIdentity;
use protocol::record::rack_restart::Placement;
use std::collections::BTreeMap;

/// What a cluster says about its zones.
#[derive(Debug, Clone, Default)]
pub struct Zones {
    /// The attribute `zone` of the nodes that are present and have one.
    pub of_nodes: BTreeMap<DatabaseIdentity, String>,
    /// By index, the number in `index.write.wait_for_active_shards`. `None` if the settings have not been read.
    pub copies_for_writes: Option<BTreeMap<String, usize>>,
}

impl Zones {
    /// Whether [`Self::copies_for_writes`] can make a difference.
    pub fn need_index_settings(&self, shards: &[Shard]) -> bool {
        shards.iter().any(|shard| {
            let mut zones = shard.started.iter().filter_map(|node| self.of_nodes.get(node));
            zones.any(|zone| self.holds_several_of_many(zone, shard))
        })
    }

    /// Otherwise the zone takes no more copies than a single member does, or all of them.
    fn holds_several_of_many(&self, zone: &str, shard: &Shard) -> bool {
        let is_inside = |node: &&DatabaseIdentity| self.of_nodes.get(*node).is_some_and(|other| other == zone);
        shard.wanted > 2 && shard.started.iter().filter(is_inside).count() > 1
    }

    /// Why writes to this shard would wait for the zone, if only `outside` copies remain.
    fn write_obstacle(&self, zone: &str, shard: &Shard, outside: usize) -> Option<String> {
        if !self.holds_several_of_many(zone, shard) {
            return None;
        }
        let index = &shard.index;
        let Some(by_index) = &self.copies_for_writes else {
            return Some(format!("zone {zone} has several copies of index {index}, whose settings cannot be read"));
        };
        let needed = *by_index.get(index)?;
        (outside < needed).then(|| {
            format!(
                "writes to index {index} need {needed} active copies (`index.write.wait_for_active_shards`), and a \
                 shard has {outside} outside zone {zone}"
            )
        })
    }
}

/// The placement of node `id`.
pub fn placement(id: &DatabaseIdentity, seen: &AdminView, zones: &Zones) -> Placement {
    let Some(zone) = zones.of_nodes.get(id) else {
        return Placement { rack: String::new(), obstacle: Some("its node has no attribute `zone`".to_owned()) };
    };
    let remains = |node: &&DatabaseIdentity| seen.node(node).is_present() && zones.of_nodes.get(*node) != Some(zone);
    let of_shards = seen.shards.iter().find_map(|shard| {
        if shard.search_replicas.len() > 1 && shard.search_replicas.iter().filter(remains).count() == 0 {
            return Some(format!("index {} has a shard without a search replica outside zone {zone}", shard.index));
        }
        // A copy that moves into the zone may arrive at any time.
        let arriving = shard.receiving.iter().filter(|node| !remains(node)).count();
        let moving = arriving.min((shard.started.len() + shard.receiving.len()).saturating_sub(shard.wanted));
        match shard.started.iter().filter(remains).count().saturating_sub(moving) {
            0 => Some(format!("index {} has a shard without a copy outside zone {zone}", shard.index)),
            outside => zones.write_obstacle(zone, shard, outside),
        }
    });
    let of_voters = || {
        let voters: Vec<_> = seen.nodes.iter().filter(|(_, node)| node.votes).map(|(id, _)| id).collect();
        let outside = voters.iter().copied().filter(remains).count();
        (seen.node(id).manager_eligible && outside * 2 <= voters.len())
            .then(|| format!("only {outside} of {} voting managers are outside zone {zone}", voters.len()))
    };
    Placement { rack: zone.clone(), obstacle: of_shards.or_else(of_voters) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::search::Node;

    fn ids(nodes: &[&str]) -> Vec<DatabaseIdentity> {
        nodes.iter().map(|node| DatabaseIdentity::new(*node)).collect()
    }

    /// The obstacle of `a1`. Each node is in the zone that its name begins with.
    fn obstacle(voters: &[&str], started: &[&str], receiving: &[&str]) -> Option<String> {
        let (view, zones) = cluster(voters, started, receiving);
        placement(&DatabaseIdentity::new("a1"), &view, &zones).obstacle
    }

    fn cluster(voters: &[&str], started: &[&str], receiving: &[&str]) -> (AdminView, Zones) {
        let all = ids(&["a1", "a2", "b1", "b2", "c1", "c2"]);
        let node = |id: &DatabaseIdentity| {
            let votes = voters.contains(&id.as_str());
            Node { absent_for: None, member: true, manager_eligible: votes, votes, ..Node::UNKNOWN }
        };
        let (started, receiving) = (ids(started), ids(receiving));
        let view = AdminView {
            nodes: all.iter().map(|id| (id.clone(), node(id))).collect(),
            shards: vec![Shard { index: "logs".to_owned(), wanted: 2, started, receiving, ..Shard::default() }],
            ..AdminView::default()
        };
        let of_nodes = all.iter().map(|id| (id.clone(), id.as_str()[..1].to_owned())).collect();
        (view, Zones { of_nodes, copies_for_writes: None })
    }

    #[test]
    fn zone_with_all_search_replicas_of_a_shard_is_an_obstacle() {
        let check = |search_replicas: &[&str]| {
            let (mut view, zones) = cluster(&["a1", "b1", "c1"], &["b1", "c1"], &[]);
            view.shards[0].search_replicas = ids(search_replicas);
            placement(&DatabaseIdentity::new("a1"), &view, &zones).obstacle.is_some()
        };
        assert!(check(&["a1", "a2"]));
        assert!(!check(&["a1", "b2"]));
    }

    #[test]
    fn writes_keep_the_copies_that_their_index_waits_for() {
        let check = |started: &[&str], needed: Option<usize>| {
            let (mut view, mut zones) = cluster(&["a1", "b1", "c1"], started, &[]);
            view.shards[0].wanted = started.len();
            zones.copies_for_writes = needed.map(|copies| [("logs".to_owned(), copies)].into());
            let obstacle = placement(&DatabaseIdentity::new("a1"), &view, &zones).obstacle;
            (zones.need_index_settings(&view.shards), obstacle.is_some())
        };
        assert_eq!(check(&["a1", "b1", "c1"], None), (false, false));
        assert_eq!(check(&["a1", "a2", "b1"], None), (true, true));
        assert_eq!(check(&["a1", "a2", "b1"], Some(1)), (true, false));
        assert_eq!(check(&["a1", "a2", "b1"], Some(2)), (true, true));
        assert_eq!(check(&["a1", "a2", "b1", "b2"], Some(2)), (true, false));
    }

    #[test]
    fn every_shard_needs_a_copy_that_stays_outside_the_zone() {
        let voters = ["a1", "b1", "c1"];
        assert_eq!(obstacle(&voters, &["a1", "b1"], &[]), None);
        assert_eq!(obstacle(&voters, &["b1"], &["a2"]), None, "a new replica takes no copy away");
        assert!(obstacle(&voters, &["a1", "a2"], &[]).unwrap().contains("index logs"));
        assert!(obstacle(&voters, &["a1", "b1"], &["a2"]).is_some(), "the copy on b1 may be the one that moves");
    }

    #[test]
    fn managers_need_a_majority_outside_the_zone() {
        let started = ["a1", "b1"];
        assert_eq!(obstacle(&["a1", "a2", "b1", "b2", "c1"], &started, &[]), None);
        assert!(obstacle(&["a1", "a2", "b1"], &started, &[]).unwrap().contains("only 1 of 3"));
        assert_eq!(obstacle(&["a2", "b1"], &started, &[]), None, "a data node restarts without the managers");
    }
}
