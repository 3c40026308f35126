//! What is noted beside the data, and moved aside with it: what Cassandra knows of its data and tells nobody before it runs.

pub(super) use driver_core::notes::{read, write};

/// The version that ran last. Cassandra itself leaves the versions of an upgrade in names of snapshots, which people delete.
pub(super) const VERSION: &str = "cassandra-version";

/// The data centre for which the data was placed.
pub(super) const DATA_CENTER: &str = "cassandra-data-center";

/// The rack for which the data was placed.
pub(super) const RACK: &str = "cassandra-rack";

/// For how many copies of the roles this member has been brought its part.
pub(super) const ROLES: &str = "cassandra-roles";

/// The parts of the schema that Cassandra 4 cannot load, one on each line.
pub(super) const NEWER_SCHEMA: &str = "cassandra-newer-schema";

/// The cluster name that the data has, as a JSON string.
pub(super) const CLUSTER_NAME: &str = "cassandra-cluster-name";

/// How far the removal of this member's datacenter has come. The leave program reads it.
pub(super) const REMOVAL: &str = "cassandra-removal";

/// Whether this datacenter has its data, and which keyspaces this member has yet to rebuild, as JSON.
pub(super) const REBUILD: &str = "cassandra-rebuild";

/// Exists while the ring of this data has another datacenter.
pub(super) const SHARED_RING: &str = "cassandra-shared-ring";

/// All of them.
pub(super) const ALL: [&str; 9] =
    [VERSION, DATA_CENTER, RACK, ROLES, NEWER_SCHEMA, CLUSTER_NAME, REMOVAL, REBUILD, SHARED_RING];
