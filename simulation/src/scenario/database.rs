//! What scenarios need to know about a database.

use crate::sandbox::client::Protocol;

/// A database that scenarios can run on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Database {
    /// The value of the agent's `--database`, and the name of the data directory on a sandbox volume.
    pub name: &'static str,
    /// How the test client writes and reads rows.
    pub protocol: Protocol,
    /// The port for clients.
    pub client_port: u16,
}

impl Database {
    /// Apache Cassandra.
    pub const CASSANDRA: Self = Self { name: "cassandra", protocol: Protocol::Cql, client_port: 9042 };
    /// OpenSearch.
    pub const OPENSEARCH: Self = Self { name: "opensearch", protocol: Protocol::Search, client_port: 9200 };
    /// Elasticsearch.
    pub const ELASTICSEARCH: Self = Self { name: "elasticsearch", ..Self::OPENSEARCH };
    /// The small built-in store.
    pub const MODEL: Self = Self { name: "model", protocol: Protocol::Model, client_port: 9042 };
}
