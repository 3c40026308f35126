//! What the cluster state keeps of the approval that made restored volumes a cluster of their own.

use crate::id::{ClusterId, Uid};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// So many characters of a cluster ID are part of the name that the database has stored.
const STEM_LENGTH: usize = 10;

/// The field `acceptedCopies` of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AcceptedCopies {
    /// The IDs of the original, and of the clusters that it was copied from.
    pub earlier_ids: BTreeSet<ClusterId>,
    /// The PVCs of a bare majority. If a database keeps copies from voting, only these vote again.
    pub voting_claims: BTreeSet<Uid>,
}

/// The start of a cluster ID. It is part of the database's own cluster name, so a copy keeps it.
pub fn stem(cluster: &ClusterId) -> String {
    cluster.as_str().chars().take(STEM_LENGTH).collect()
}
