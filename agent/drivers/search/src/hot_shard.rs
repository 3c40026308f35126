//! Measures how much of a node's load is that of one shard, which no further member could divide.

use super::client::{ApiError, Client};
use super::load::{self, Work};
use driver_core::Figure;
use driver_core::health::signs::gauge;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::collections::BTreeMap;

pub(crate) const HOT_SHARD: &str = "search_hot_shard_percent";

const STATS: &str = "/_nodes/_local/stats/indices/search,get,indexing?level=shards&filter_path=**.query_total,\
    **.query_time_in_millis,**.get.total,**.get.time_in_millis,**.index_total,**.index_time_in_millis";
const COPIES: &str =
    "metadata.indices.*.settings.index.number_of_replicas,metadata.indices.*.settings.index.auto_expand_replicas";

/// The work of each shard, by its index and number.
type Shards = BTreeMap<(String, String), Work>;

/// The last reading of the node's shards.
#[derive(Default)]
pub(crate) struct HotShard {
    last: Option<(Work, Shards)>,
}

/// What a node knows about its cluster.
pub(crate) struct Place<'a> {
    pub(crate) node: &'a str,
    /// The query parameters that select the cluster state.
    pub(crate) source: &'a str,
    pub(crate) data_nodes: u64,
}

impl HotShard {
    /// The figure for the time since the last call. `total` is the work of the whole node.
    pub(crate) async fn read(
        &mut self,
        client: &mut Client,
        place: Place<'_>,
        total: Work,
    ) -> Result<Figure, ApiError> {
        let help = "The share of recent requests that went to one shard, and that a new member would get no copy for.";
        // The answer grows with the shards, so an idle node is spared it.
        if self.last.as_ref().is_some_and(|(before, _)| *before == total) {
            return Ok(gauge(HOT_SHARD, help, 0.0));
        }
        let stats: Value = client.get(STATS).await?;
        let now = shards(&stats["nodes"][place.node]["indices"]["shards"]);
        let recent = self.last.take().map(|(_, before)| since(&before, &now)).unwrap_or_default();
        self.last = Some((total, now));
        let Some(((index, _), hottest)) = recent.iter().max_by(|a, b| a.1.requests().total_cmp(&b.1.requests())) else {
            return Ok(gauge(HOT_SHARD, help, 0.0));
        };
        let name = utf8_percent_encode(index, NON_ALPHANUMERIC);
        let path =
            format!("/_cluster/state/metadata/{name}?{}ignore_unavailable=true&filter_path={COPIES}", place.source);
        let state: Value = client.get(&path).await?;
        let gets_copy = wants_more_copies(&state["metadata"]["indices"][index]["settings"]["index"], place.data_nodes);
        Ok(gauge(HOT_SHARD, help, percent(*hottest, &recent, gets_copy)))
    }
}

/// Each index has a list, with one object for each shard.
fn shards(by_index: &Value) -> Shards {
    let mut shards = Shards::new();
    for (index, list) in by_index.as_object().into_iter().flatten() {
        for (number, stats) in list.as_array().into_iter().flatten().filter_map(Value::as_object).flatten() {
            shards.insert((index.clone(), number.clone()), load::work(stats));
        }
    }
    shards
}

/// The shards that have had requests since the earlier reading.
fn since(before: &Shards, now: &Shards) -> Shards {
    let mut recent = Shards::new();
    for (shard, work) in now {
        let earlier = before.get(shard).copied().filter(|earlier| earlier.requests() <= work.requests());
        recent.insert(shard.clone(), work.without(earlier.unwrap_or_default()));
    }
    recent.retain(|_, work| work.requests() > 0.0);
    recent
}

/// Whether an index with these settings would put a copy on a further node.
fn wants_more_copies(settings: &Value, data_nodes: u64) -> bool {
    let range = settings["auto_expand_replicas"].as_str().and_then(|range| range.split_once('-'));
    let most = range.map(|(_, most)| most).or(settings["number_of_replicas"].as_str());
    // The range can end with `all`.
    most.and_then(|most| most.parse::<u64>().ok()).is_none_or(|replicas| replicas >= data_nodes)
}

/// A further copy takes reads, but repeats every write. A few slow requests to other shards can be most of the load.
fn percent(hottest: Work, all: &Shards, gets_copy: bool) -> f64 {
    let fixed = if gets_copy { Work { reads: 0.0, read_millis: 0.0, ..hottest } } else { hottest };
    let requests: f64 = all.values().map(Work::requests).sum();
    let millis: f64 = all.values().map(Work::millis).sum();
    let of_time = if millis > 0.0 { fixed.millis() / millis } else { 1.0 };
    (100.0 * of_time.min(fixed.requests() / requests)).round()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn shard_is_hot_only_by_both_its_recent_requests_and_their_time() {
        let read = |gets: u32, queries: u32, query_millis: u32| {
            shards(&json!({
                "a.b": [{ "0": { "get": { "total": gets, "time_in_millis": gets } } }],
                "c": [{ "3": { "search": { "query_total": queries, "query_time_in_millis": query_millis } } }],
            }))
        };
        let share = |now: Shards, gets_copy| {
            let recent = since(&read(0, 9000, 9000), &now);
            percent(recent[&("a.b".to_owned(), "0".to_owned())], &recent, gets_copy)
        };
        assert_eq!(share(read(95, 9005, 9005), false), 95.0);
        assert_eq!(share(read(95, 9005, 9855), false), 10.0);
        assert_eq!(share(read(95, 9005, 9005), true), 0.0);
    }

    #[test]
    fn index_wants_a_copy_while_it_has_more_than_the_nodes_can_hold() {
        let wants = |replicas: &str, range: &str| {
            wants_more_copies(&json!({ "number_of_replicas": replicas, "auto_expand_replicas": range }), 2)
        };
        assert_eq!([wants("1", "false"), wants("2", "false")], [false, true]);
        assert_eq!([wants("1", "0-1"), wants("1", "0-2"), wants("1", "0-all")], [false, true, true]);
    }
}
