//! What is noted beside the data, and moved aside with it: what Cassandra knows of its data and tells nobody before it runs.

pub(super) use crate::driver::notes::{read, write};

/// The version that ran last. Cassandra itself leaves the versions of an upgrade in names of snapshots, which people delete.
pub(super) const VERSION: &str = "cassandra-version";

/// The data centre for which the data was placed.
pub(super) const DATA_CENTER: &str = "cassandra-data-center";

/// The rack for which the data was placed.
pub(super) const RACK: &str = "cassandra-rack";

/// For how many copies of the roles this member has been brought its part.
pub(super) const ROLES: &str = "cassandra-roles";

/// All of them.
pub(super) const ALL: [&str; 4] = [VERSION, DATA_CENTER, RACK, ROLES];
