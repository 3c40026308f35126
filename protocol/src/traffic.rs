//! A member's request rate and latency.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A member's requests between its last two measurements, about 15 seconds apart. Cassandra counts the client requests that the
/// member coordinates. OpenSearch and Elasticsearch count the queries, gets and indexed documents of its shards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Traffic {
    /// Reads per second.
    pub reads_per_second: u32,
    /// Writes per second.
    pub writes_per_second: u32,
    /// The latency of reads in microseconds, or 0 without reads. It is the slowest table's 99th percentile for Cassandra, and the
    /// mean for OpenSearch and Elasticsearch.
    pub read_micros: u32,
    /// The same for writes.
    pub write_micros: u32,
}
