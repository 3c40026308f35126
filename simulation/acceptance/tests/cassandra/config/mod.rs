//! Configuration and metrics of real Cassandra, started the way a pod starts it. `cargo e2e --shard cassandra-config` runs them.

mod applied;
mod commit_log;
mod metrics;
mod mounted;
mod pod;
