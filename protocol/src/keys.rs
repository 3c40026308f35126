//! The gossip keys: each has one owner, one meaning and one type.

/// Who and where the pilot is: [`crate::report::About`] as JSON.
pub const ABOUT: &str = "about";
/// Its database: [`crate::report::DatabaseReport`] as JSON.
pub const DATABASE: &str = "database";
/// Number of ring lines, or `null`; the lines follow in `ring.0`, `ring.1`, …
pub const RING: &str = "ring";
/// The ring where its lines do not fit: [`crate::report::RingSet`] as JSON; `ring` is `null` then.
pub const RING_SET: &str = "ring.set";
/// Its part in the mesh: [`crate::report::MeshReport`] as JSON.
pub const MESH: &str = "mesh";
/// The operation it coordinates: [`crate::report::OperationReport`] as JSON, or `null`.
pub const OPERATION: &str = "operation";
/// Its last decisions in brief: a list of [`crate::report::Brief`] as JSON.
pub const WHY: &str = "why";
/// Facts for status displays: [`crate::overview::StatusOverview`] as JSON. Absent if there are none, or no room is left.
pub const OVERVIEW: &str = "overview";
/// Its jobs: [`crate::job::JobsReport`] as JSON. Absent if the pilot runs none.
pub const JOBS: &str = "jobs";
/// Its search node: [`crate::search::SearchReport`] as JSON. Absent for other databases.
pub const SEARCH: &str = "search";
/// Its admin work, role and lag: [`crate::admin::AdminReport`] as JSON. Absent if its driver sends none.
pub const ADMIN: &str = "admin";
/// The `datacenters` of its admin report, without their `others`: [`crate::datacenter::DatacenterReport`] as JSON, or absent.
pub const DATACENTERS: &str = "datacenters";
/// Those `others`, as JSON: a list of name, whether it is listed, and counts. Present with `datacenters`.
pub const OTHER_DATACENTERS: &str = "datacenters.others";
/// Its request rate and latency: [`crate::traffic::Traffic`] as JSON. Absent until they have been measured.
pub const TRAFFIC: &str = "traffic";
/// Its part in backups: [`crate::backup::BackupReport`] as JSON. Absent without a destination.
pub const BACKUP: &str = "backup";
/// The backups that it coordinates: [`crate::backup::Overview`] as JSON, or `null`. Absent without a destination.
pub const BACKUPS: &str = "backups";

/// Longest key and value together, in bytes. A value that fits no datagram is never sent, and everything after it waits behind it.
pub const LONGEST_VALUE: usize = 1024;
/// Most keys of one pilot.
pub const MOST_KEYS: usize = 64;
/// Most bytes of keys and values of one pilot.
pub const MOST_BYTES: usize = 8 * 1024;
