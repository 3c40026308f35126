//! The members that are too far behind to catch up, and must copy all data again.

use crate::id::DatabaseIdentity;
use crate::record::ClusterState;
use serde::Deserialize;
use std::collections::BTreeSet;

pub(crate) const KEY: &str = "stale";

/// The field `stale` of the cluster state.
pub fn members(record: &ClusterState) -> BTreeSet<DatabaseIdentity> {
    record.later.get(KEY).and_then(|value| BTreeSet::deserialize(value).ok()).unwrap_or_default()
}

/// Records that exactly these members are stale.
pub fn store(members: &BTreeSet<DatabaseIdentity>, record: &mut ClusterState) {
    if members.is_empty() {
        record.later.remove(KEY);
    } else {
        record.later.insert(KEY.to_owned(), serde_json::json!(members));
    }
}
