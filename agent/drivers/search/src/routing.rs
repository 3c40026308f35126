//! The routing table, reduced to the fields that the procedures need.

use super::Product;
use super::backup::is_scratch_index;
use protocol::id::DatabaseIdentity;
use protocol::search::{Health, HealthStatus};
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use steps::database::search::Shard;

/// The fields of a shard copy that are requested.
pub(super) const FIELDS: [&str; 5] = ["state", "node", "relocating_node", "searchOnly", "*.failed_attempts"];
/// The default of `index.allocation.max_retries`.
const MAX_RETRIES: u32 = 5;

#[derive(Default, Deserialize)]
pub(super) struct RoutingTable {
    indices: BTreeMap<String, IndexRouting>,
}

/// One index, reduced as soon as it is parsed: a map and a list of copies for each of a thousand would take a megabyte.
#[derive(Deserialize)]
#[serde(from = "IndexResponse")]
struct IndexRouting {
    /// Their `index` is not set yet.
    shards: Box<[Shard]>,
    has_failed_allocations: bool,
    /// The copies that are unassigned, initializing and relocating.
    unsettled: [u32; 3],
}

#[derive(Deserialize)]
struct IndexResponse {
    shards: BTreeMap<u32, Vec<ShardCopy>>,
}

impl From<IndexResponse> for IndexRouting {
    fn from(index: IndexResponse) -> Self {
        let has_failed_allocations = index.shards.values().flatten().any(ShardCopy::has_failed);
        let count = |state| index.shards.values().flatten().map(|copy| u32::from(copy.state == state)).sum::<u32>();
        let unsettled = [CopyState::Unassigned, CopyState::Initializing, CopyState::Relocating].map(count);
        let mut shards = Vec::with_capacity(index.shards.len());
        shards.extend(index.shards.into_iter().map(|(number, copies)| shard(number, copies)));
        Self { shards: shards.into(), has_failed_allocations, unsettled }
    }
}

#[derive(Deserialize)]
struct ShardCopy {
    state: CopyState,
    node: Option<DatabaseIdentity>,
    relocating_node: Option<DatabaseIdentity>,
    /// OpenSearch's search replicas take no writes, and cannot become primaries.
    #[serde(default, rename = "searchOnly")]
    is_search_only: bool,
    unassigned_info: Option<Failures>,
    relocation_failure_info: Option<Failures>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum CopyState {
    Unassigned,
    Initializing,
    Started,
    Relocating,
}

#[derive(Deserialize)]
struct Failures {
    failed_attempts: u32,
}

impl RoutingTable {
    /// The indices with their numbers of copies, the highest first.
    ///
    /// Elasticsearch's system indices are left out. They follow the cluster's size, and it refuses requests that name some of them.
    /// Some of OpenSearch's have a fixed number of replicas.
    pub(super) fn copies(&self, product: Product) -> Vec<(&str, u32)> {
        let is_system = |name: &str| {
            product == Product::Elasticsearch && name.strip_prefix(".ds-").unwrap_or(name).starts_with('.')
        };
        let count =
            |index: &IndexRouting| index.shards.first().map_or(0, |shard| shard.wanted).try_into().unwrap_or(u32::MAX);
        let indices = self.indices.iter().filter(|(name, _)| !is_system(name));
        let mut copies: Vec<(&str, u32)> = indices.map(|(name, index)| (name.as_str(), count(index))).collect();
        copies.sort_by_key(|(_, copies)| Reverse(*copies));
        copies
    }

    /// The health, for a server that does not report it. Unlike the server's, it is also red while a new index is being created.
    pub(super) fn health(&self) -> Health {
        let [unassigned, initializing, relocating] =
            [0, 1, 2].map(|state| self.indices.values().map(|index| index.unsettled[state]).sum::<u32>());
        let status = if self.indices.values().flat_map(|index| &index.shards).any(|shard| shard.started.is_empty()) {
            HealthStatus::Red
        } else if unassigned > 0 || initializing > 0 {
            HealthStatus::Yellow
        } else {
            HealthStatus::Green
        };
        Health { status, unassigned, initializing, relocating, red_indices: Vec::new() }
    }

    /// Leaves out the indices of a running drill or backup, which no operation needs to protect. Returns whether there were any.
    pub(super) fn remove_scratch_indices(&mut self) -> bool {
        let all = self.indices.len();
        self.indices.retain(|name, _| !is_scratch_index(name));
        self.indices.len() < all
    }

    /// Whether the server has stopped trying to allocate or move some copy.
    pub(super) fn has_failed_allocations(&self) -> bool {
        self.indices.values().any(|index| index.has_failed_allocations)
    }

    pub(super) fn into_shards(self) -> Vec<Shard> {
        let mut shards = Vec::with_capacity(self.indices.values().map(|index| index.shards.len()).sum());
        for (name, index) in self.indices {
            shards.extend(index.shards.into_iter().map(|shard| Shard { index: name.clone(), ..shard }));
        }
        shards
    }
}

impl ShardCopy {
    fn has_failed(&self) -> bool {
        let failures = match self.state {
            CopyState::Unassigned => &self.unassigned_info,
            CopyState::Started => &self.relocation_failure_info,
            CopyState::Initializing | CopyState::Relocating => &None,
        };
        failures.as_ref().is_some_and(|failures| failures.failed_attempts >= MAX_RETRIES)
    }
}

fn shard(number: u32, copies: Vec<ShardCopy>) -> Shard {
    // An index that is scaled to search only has no other copies.
    let has_writers = copies.iter().any(|copy| !copy.is_search_only);
    let started = Vec::with_capacity(copies.len());
    let mut shard = Shard { number, started, ..Shard::default() };
    for copy in copies {
        if copy.is_search_only && has_writers {
            shard.search_replicas.extend(copy.node);
            continue;
        }
        shard.wanted += 1;
        match copy.state {
            CopyState::Started | CopyState::Relocating => {
                shard.started.extend(copy.node);
                shard.receiving.extend(copy.relocating_node);
            }
            CopyState::Initializing => shard.receiving.extend(copy.node),
            CopyState::Unassigned => {}
        }
    }
    shard
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn table(indices: &[(&str, Value)]) -> RoutingTable {
        let indices: BTreeMap<_, _> =
            indices.iter().map(|(name, copies)| (name, json!({ "shards": { "0": copies } }))).collect();
        serde_json::from_str(&json!({ "indices": indices }).to_string()).unwrap()
    }

    #[test]
    fn relocating_copy_counts_on_both_nodes() {
        let moving = json!({ "state": "RELOCATING", "node": "a", "relocating_node": "b" });
        let failed = json!({ "state": "UNASSIGNED", "node": null, "unassigned_info": { "failed_attempts": 5 } });
        let table = table(&[("logs", json!([moving, failed]))]);
        assert!(table.has_failed_allocations());
        let [started, receiving] = ["a", "b"].map(|node| vec![DatabaseIdentity::new(node)]);
        let expected = Shard { index: "logs".into(), wanted: 2, started, receiving, ..Shard::default() };
        assert_eq!(table.into_shards(), [expected]);
    }

    #[test]
    fn search_replica_is_no_copy_that_can_take_over() {
        let copy = |node: &str, only: bool| json!({ "state": "STARTED", "node": node, "searchOnly": only });
        let shards = table(&[("logs", json!([copy("a", false), copy("b", true)]))]).into_shards();
        let [started, search_replicas] = ["a", "b"].map(|node| vec![DatabaseIdentity::new(node)]);
        assert_eq!(shards, [Shard { index: "logs".into(), wanted: 1, started, search_replicas, ..Shard::default() }]);
    }

    #[test]
    fn data_streams_count_for_copies_and_system_indices_only_in_opensearch() {
        let copies = |count| json!(vec![json!({ "state": "UNASSIGNED" }); count]);
        let table =
            table(&[(".geoip", copies(5)), (".ds-.fleet-1", copies(4)), (".ds-logs-1", copies(2)), ("x", copies(3))]);
        assert_eq!(table.copies(Product::Elasticsearch), [("x", 3), (".ds-logs-1", 2)]);
        assert_eq!(table.copies(Product::OpenSearch)[0], (".geoip", 5));
    }

    #[test]
    fn health_follows_from_the_states_of_the_copies() {
        for (states, expected) in [
            (["STARTED", "RELOCATING"], (HealthStatus::Green, 0, 0, 1)),
            (["STARTED", "INITIALIZING"], (HealthStatus::Yellow, 0, 1, 0)),
            (["STARTED", "UNASSIGNED"], (HealthStatus::Yellow, 1, 0, 0)),
            (["INITIALIZING", "UNASSIGNED"], (HealthStatus::Red, 1, 1, 0)),
        ] {
            let health = table(&[("logs", json!(states.map(|state| json!({ "state": state, "node": "a" }))))]).health();
            assert_eq!((health.status, health.unassigned, health.initializing, health.relocating), expected);
        }
    }
}
