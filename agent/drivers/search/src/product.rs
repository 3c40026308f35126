//! What differs between OpenSearch and Elasticsearch.

use policies::database::DatabaseTraits;
use policies::database::search::{ELASTICSEARCH, OPENSEARCH};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Which of the two servers is driven.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Product {
    /// OpenSearch 2 and later.
    OpenSearch,
    /// Elasticsearch 8 and later.
    Elasticsearch,
}

impl Product {
    /// Its name in flags, paths and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::OpenSearch => "opensearch",
            Self::Elasticsearch => "elasticsearch",
        }
    }

    /// What the server does by itself.
    pub(super) fn traits(self) -> &'static DatabaseTraits {
        match self {
            Self::OpenSearch => &OPENSEARCH,
            Self::Elasticsearch => &ELASTICSEARCH,
        }
    }

    /// The installation directory in the official image.
    pub(super) fn image_home(self) -> PathBuf {
        PathBuf::from("/usr/share").join(self.name())
    }

    /// The name of one of the start script's variables, such as `JAVA_OPTS`.
    pub(super) fn variable(self, suffix: &str) -> String {
        match self {
            Self::OpenSearch => format!("OPENSEARCH_{suffix}"),
            Self::Elasticsearch => format!("ES_{suffix}"),
        }
    }

    /// The setting that lets a node initialize a cluster.
    pub(super) fn initial_managers(self) -> &'static str {
        match self {
            Self::OpenSearch => "cluster.initial_cluster_manager_nodes",
            Self::Elasticsearch => "cluster.initial_master_nodes",
        }
    }
}
