//! The cluster document: what one database cluster shall be, as a person writes it, and the objects made of it.

pub(crate) mod check;
mod customize;
pub(crate) mod definition;
mod desired;
pub(crate) mod features;
pub(crate) mod input;
pub(crate) mod normalize;
pub(crate) mod pool_pod;
mod quantity;
pub(crate) mod read;
pub(crate) mod reader;
pub(crate) mod render;
pub mod schema;
mod spec;

pub use crate::database::cassandra::{Authentication, CassandraCluster, KIND, PLURAL, Racks, Spec, Spread};
pub use crate::database::cassandra::{ClientTls, InternodeTls, PlainText, Tls, render, render_with_document};
pub use crate::database::unprofiled::definitions;
pub use definition::{all_definitions, digests, roles};
pub(crate) use desired::AWARENESS;
pub use desired::{Cluster, Pool, SharedSpec, pool_fields};
pub use features::{Binding, Features, ObjectMetadata, Service};
pub use input::Loaded;
pub use quantity::Quantity;
pub use spec::*;

/// The `apiVersion` of a cluster document.
pub const API_VERSION: &str = "pilotmesh.io/v1alpha1";
/// The API group of the documents.
pub const GROUP: &str = "pilotmesh.io";
/// What the Kubernetes API calls the objects of pilots.
pub const PILOTS: &str = "pilots";
/// The annotation of a set that says what it was rendered from: the document's [`digests`].
pub const DOCUMENT: &str = "pilotmesh.io/document";
/// The annotation of a set's pods that changes with the database's settings, so that a change of these is rolled like any other.
pub const SETTINGS: &str = "pilotmesh.io/settings";
/// The annotation of a StatefulSet that was rendered with `stopped: true`.
pub const STOPPED: &str = "pilotmesh.io/stopped";

/// The key of a document in its ConfigMap.
pub const TEXT: &str = "cluster.yaml";
/// The key under which pilots tell there how the cluster stands.
pub const STATUS: &str = "status.yaml";
