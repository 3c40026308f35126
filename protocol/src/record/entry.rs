//! The entries of the cluster state that are read one by one, and whether this pilot can read them.
//!
//! The field of an unreadable entry has an empty or a cautious value. So code that acts on a cluster state calls [`check`]
//! first, or [`Entry::is_readable`] for each entry that it needs.

use crate::record::ClusterState;
use serde_json::Value;
use std::collections::BTreeMap;

/// The stored entries that the fields beside this cannot reproduce. They are written back as they were read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Preserved {
    /// The entries that are unknown or unreadable, or that have unknown parts.
    pub(crate) values: BTreeMap<String, Value>,
    pub(crate) unreadable: Vec<Entry>,
}

/// An entry that this release knows, by its path in the ConfigMap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry(pub(crate) &'static str);

impl Entry {
    /// The members that have a spare.
    pub const SPARES: Self = Self("spares");
    /// The generations of a replication group.
    pub const REGROUP: Self = Self("regroup");
    /// The members that must copy all data again.
    pub const STALE: Self = Self("stale");
    /// The pause of an upgrade.
    pub const UPGRADE_PAUSE: Self = Self("upgradePause");
    /// The running and the incomplete restores.
    pub const BACKUP_DETAILS: Self = Self("jobs.backupDetails");
    /// The cluster's role as a site.
    pub const SITE: Self = Self("jobs.site");
    /// The lock that datacenters share.
    pub const TOPOLOGY_LOCK: Self = Self("jobs.topologyLock");

    /// Whether the entry is absent, or has a form that this pilot knows.
    pub fn is_readable(self, state: &ClusterState) -> bool {
        unreadable(state).all(|entry| *entry != self)
    }
}

fn unreadable(state: &ClusterState) -> impl Iterator<Item = &Entry> {
    state.preserved.unreadable.iter().chain(&state.jobs.preserved.unreadable)
}

/// The entries that a newer pilot or a manual edit has left in an unknown form.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read {} in the cluster state ConfigMap", .paths.join(", "))]
pub struct Unreadable {
    paths: Vec<String>,
}

/// Checks that every field has what the ConfigMap holds.
///
/// # Errors
/// If any entry is unreadable.
pub fn check(state: &ClusterState) -> Result<(), Unreadable> {
    let paths: Vec<String> = unreadable(state).map(|entry| format!("`{}`", entry.0)).collect();
    if paths.is_empty() { Ok(()) } else { Err(Unreadable { paths }) }
}
