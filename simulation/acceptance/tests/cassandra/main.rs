//! The driver and the generated configuration on real Cassandra. `cargo e2e --shard cassandra` runs these tests.

mod config;
mod driver;
