//! The node's load, and the cluster's room for shards, as metrics.

use super::hot_shard::HOT_SHARD;
use driver_core::Figure;
use driver_core::health::signs::{DeclaredLimit, Sign, Source, Sources, counter, gauge};
use protocol::health::bottleneck::{Bottleneck, BottleneckCause};
use serde_json::Value;

pub(crate) const SIGNS: Sources = &[
    (Sign::Requests, Source::Rate(&["search_requests"])),
    (Sign::Latency, Source::Ratio("search_request_seconds", &["search_requests"])),
    (Sign::Connections, Source::Sum(&["search_http_connections"])),
    (Sign::SharedConnections, Source::Sum(&["search_http_connections"])),
    (Sign::Running, Source::Sum(&["search_pool_active_tasks"])),
    (Sign::Hotspot, Source::Sum(&[HOT_SHARD])),
    (Sign::Queued, Source::Sum(&["search_pool_queued_tasks"])),
    (Sign::Rejections, Source::Rate(&["search_rejections", "search_breaker_trips"])),
    (Sign::Heap, Source::Sum(&["search_heap_used_bytes"])),
    (Sign::HeapLimit, Source::Sum(&["search_heap_size_bytes"])),
    (SHARD_LIMIT.used, Source::Sum(&["search_cluster_open_shards"])),
    (SHARD_LIMIT.limit, Source::Sum(&["search_cluster_shard_limit"])),
    (Sign::WaitCpu, Source::Rate(&["search_request_seconds"])),
    (Sign::WaitDisk, Source::Rate(&["search_indexing_throttle_seconds"])),
    (Sign::WaitInternal, Source::Sum(&["search_pool_queued_tasks"])),
];

/// The cluster's open shards, and the most that it may have.
pub const SHARD_LIMIT: DeclaredLimit = DeclaredLimit {
    title: "Open shards",
    used: Sign::Declared("shards"),
    limit: Sign::Declared("shardLimit"),
    cause: BottleneckCause::ClusterLimit,
    check: check_shards,
    remedy: "close or delete old indices, add a data member, or raise `cluster.max_shards_per_node`",
};

/// The request for all that [`of_node`] reads.
pub(crate) const STATS: &str = "/_nodes/_local/stats/indices,jvm,thread_pool,breaker,http,indexing_pressure/store,search,get,indexing\
    ?filter_path=nodes.*.indices,nodes.*.jvm.mem.heap_*,nodes.*.thread_pool.search,nodes.*.thread_pool.write,\
    nodes.*.thread_pool.get,nodes.*.breakers.*.tripped,nodes.*.http.current_open,nodes.*.indexing_pressure.memory.total";
/// Closed indices do not count against the limit.
pub(crate) const OPEN_SHARDS: &str = "/_cluster/health/*?local=true&expand_wildcards=open,hidden";
/// The paths of the settings that [`of_shards`] reads. Only OpenSearch has the second.
pub(crate) const SETTINGS: &str = "*.cluster.max_shards_per_node,*.cluster.routing.allocation.total_shards_limit";

/// Each part of a figure, with the statistics that add up to it.
type Parts = &'static [(&'static str, &'static [&'static str])];

const REQUESTS: Parts = &[
    ("query", &["/indices/search/query_total"]),
    ("get", &["/indices/get/total"]),
    ("index", &["/indices/indexing/index_total"]),
];
const MILLIS: Parts = &[
    ("query", &["/indices/search/query_time_in_millis"]),
    ("get", &["/indices/get/time_in_millis"]),
    ("index", &["/indices/indexing/index_time_in_millis"]),
];
/// Unlike the times above, these include the fetch phase and ingest pipelines.
const ACTIVE: Parts = &[
    ("search", &["/thread_pool/search/active"]),
    ("write", &["/thread_pool/write/active"]),
    ("get", &["/thread_pool/get/active"]),
];
const QUEUED: Parts = &[
    ("search", &["/thread_pool/search/queue"]),
    ("write", &["/thread_pool/write/queue"]),
    ("get", &["/thread_pool/get/queue"]),
];
const REJECTED: Parts = &[
    ("search", &["/thread_pool/search/rejected"]),
    ("write", &["/thread_pool/write/rejected"]),
    ("get", &["/thread_pool/get/rejected"]),
    (
        "indexing_pressure",
        &[
            "/indexing_pressure/memory/total/coordinating_rejections",
            "/indexing_pressure/memory/total/primary_rejections",
            "/indexing_pressure/memory/total/replica_rejections",
        ],
    ),
];
const TRIPPED: Parts = &[
    ("parent", &["/breakers/parent/tripped"]),
    ("request", &["/breakers/request/tripped"]),
    ("fielddata", &["/breakers/fielddata/tripped"]),
    ("inflight_requests", &["/breakers/inflight_requests/tripped", "/breakers/in_flight_requests/tripped"]),
];

/// What a node or a shard has counted of its requests.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Work {
    pub(crate) reads: f64,
    pub(crate) read_millis: f64,
    pub(crate) writes: f64,
    pub(crate) write_millis: f64,
}

impl Work {
    pub(crate) fn requests(&self) -> f64 {
        self.reads + self.writes
    }

    pub(crate) fn millis(&self) -> f64 {
        self.read_millis + self.write_millis
    }

    pub(crate) fn without(self, earlier: Self) -> Self {
        Self {
            reads: self.reads - earlier.reads,
            read_millis: self.read_millis - earlier.read_millis,
            writes: self.writes - earlier.writes,
            write_millis: self.write_millis - earlier.write_millis,
        }
    }
}

/// The work in the statistics of a shard, or of all indices of a node.
pub(crate) fn work(stats: &Value) -> Work {
    let number = |group: &str, name: &str| stats[group][name].as_f64().unwrap_or_default();
    Work {
        reads: number("search", "query_total") + number("get", "total"),
        read_millis: number("search", "query_time_in_millis") + number("get", "time_in_millis"),
        writes: number("indexing", "index_total"),
        write_millis: number("indexing", "index_time_in_millis"),
    }
}

pub(crate) fn of_node(node: &Value) -> Vec<Figure> {
    let number = |path: &str| node.pointer(path)?.as_f64();
    let by = |label, parts: Parts, figure: Figure| {
        let sum = |paths: &[&str]| paths.iter().filter_map(|path| number(path)).reduce(|sum, value| sum + value);
        let parts = parts.iter().filter_map(|(part, paths)| Some((*part, sum(paths)?))).collect();
        Figure { label, parts, ..figure }
    };
    let mut time =
        by("request", MILLIS, counter("search_request_seconds", "The time of queries, gets and indexing.", 0.0));
    for (_, value) in &mut time.parts {
        *value /= 1000.0;
    }
    let mut figures = vec![
        by("request", REQUESTS, counter("search_requests", "Shard queries, gets and indexed documents.", 0.0)),
        time,
        by("pool", ACTIVE, gauge("search_pool_active_tasks", "Tasks that run now.", 0.0)),
        by("pool", QUEUED, gauge("search_pool_queued_tasks", "Tasks that wait for a thread.", 0.0)),
        by("by", REJECTED, counter("search_rejections", "Requests that found a queue or buffer full.", 0.0)),
        by("breaker", TRIPPED, counter("search_breaker_trips", "Requests that a circuit breaker has stopped.", 0.0)),
    ];
    figures.retain(|figure| !figure.parts.is_empty());
    for (path, name, help) in [
        ("/jvm/mem/heap_used_in_bytes", "search_heap_used_bytes", "The used part of the heap."),
        ("/jvm/mem/heap_max_in_bytes", "search_heap_size_bytes", "The largest size of the heap."),
        ("/http/current_open", "search_http_connections", "Open HTTP connections, including the pilot's."),
    ] {
        figures.extend(number(path).map(|value| gauge(name, help, value)));
    }
    if let Some(millis) = number("/indices/indexing/throttle_time_in_millis") {
        let help = "The time for which indexing was held back, because merges were behind.";
        figures.push(counter("search_indexing_throttle_seconds", help, millis / 1000.0));
    }
    figures
}

/// The server counts unassigned copies too, and only the data nodes that are present.
pub(crate) fn of_shards(health: &Value, settings: &Value) -> Option<[Figure; 2]> {
    let setting = |path: &str| {
        let mut scopes = ["transient", "persistent", "defaults"].into_iter();
        scopes.find_map(|scope| settings[scope]["cluster"].pointer(path)?.as_str()?.parse::<f64>().ok())
    };
    let states = ["active_shards", "initializing_shards", "unassigned_shards"];
    let open = states.into_iter().map(|state| health[state].as_f64()).sum::<Option<f64>>()?;
    let nodes = health["number_of_data_nodes"].as_f64().filter(|nodes| *nodes > 0.0)?;
    let total = setting("/routing/allocation/total_shards_limit").filter(|total| *total >= 0.0);
    let limit = (nodes * setting("/max_shards_per_node")?).min(total.unwrap_or(f64::INFINITY));
    Some([
        gauge("search_cluster_open_shards", "Shard copies of open indices, including unassigned ones.", open),
        gauge("search_cluster_shard_limit", "The number of open shard copies that a new index must not exceed.", limit),
    ])
}

fn check_shards(open: f32, limit: f32) -> Option<Bottleneck> {
    // By default, an index has one primary and one replica.
    let urgent = open + 2.0 > limit;
    if !urgent && open < 0.9 * limit {
        return None;
    }
    let mut message = format!("the cluster has {open} of at most {limit} open shards");
    if urgent {
        message.push_str(", so writes that need a new index fail");
    }
    Some(Bottleneck { cause: SHARD_LIMIT.cause, message, urgent })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn work_outside_the_query_phase_counts_as_running() {
        let pools = json!({ "search": { "active": 1 }, "write": { "active": 2 } });
        let figures = of_node(&json!({ "indices": { "search": { "query_current": 0 } }, "thread_pool": pools }));
        let active = figures.iter().find(|figure| figure.name == "search_pool_active_tasks").unwrap();
        assert_eq!(active.parts, [("search", 1.0), ("write", 2.0)]);
    }

    #[test]
    fn shard_limit_follows_the_data_nodes_and_the_strongest_setting() {
        let health =
            json!({ "active_shards": 5, "initializing_shards": 1, "unassigned_shards": 2, "number_of_data_nodes": 3 });
        let read = |cluster: Value| {
            let defaults = json!({ "cluster": { "max_shards_per_node": "1000" } });
            let settings = json!({ "persistent": { "cluster": cluster }, "defaults": defaults });
            of_shards(&health, &settings).map(|figures| figures.map(|figure| figure.parts[0].1))
        };
        assert_eq!(read(json!({})), Some([8.0, 3000.0]));
        assert_eq!(read(json!({ "max_shards_per_node": "4" })), Some([8.0, 12.0]));
        assert_eq!(read(json!({ "routing": { "allocation": { "total_shards_limit": "9" } } })), Some([8.0, 9.0]));
    }
}
