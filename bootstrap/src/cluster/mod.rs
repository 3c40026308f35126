//! The cluster document: what one database cluster shall be, as a person writes it, and the objects made of it.

mod definition;
mod quantity;
mod racks;
mod read;
mod reader;
mod render;
pub mod schema;
mod spec;
mod tls;

pub use definition::{definitions, digests, roles};
pub use quantity::Quantity;
pub use render::{render, render_with_document};
pub use spec::*;
pub use tls::{ClientTls, InternodeTls, PlainText, Tls};

use policies::fault::Faults;

/// The `apiVersion` of a cluster document.
pub const API_VERSION: &str = "pilotmesh.io/v1alpha1";
/// The API group of the documents.
pub const GROUP: &str = "pilotmesh.io";
/// The `kind` of a Cassandra cluster's document.
pub const KIND: &str = "CassandraCluster";
/// What the Kubernetes API calls several of them.
pub const PLURAL: &str = "cassandraclusters";
/// What the Kubernetes API calls the objects of pilots.
pub const PILOTS: &str = "pilots";
/// The annotation of a set that says what it was rendered from: the document's [`digests`].
pub const DOCUMENT: &str = "pilotmesh.io/document";
/// The annotation of a set's pods that changes with the database's settings, so that a change of these is rolled like any other.
pub const SETTINGS: &str = "pilotmesh.io/settings";

/// The key of a document in its ConfigMap.
pub const TEXT: &str = "cluster.yaml";
/// The key under which pilots tell there how the cluster stands.
pub const STATUS: &str = "status.yaml";

impl CassandraCluster {
    /// Reads and checks a document.
    ///
    /// # Errors
    /// With every fault of it together, each with its place, the rule and the remedy.
    pub fn parse(text: &str, source: &str) -> Result<Self, Faults> {
        read::parse(text, source)
    }
}
