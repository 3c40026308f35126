//! The racks of a cluster and their StatefulSets.

use super::{Drift, SetFacts};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// A Cassandra rack and its zone.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct Rack {
    /// The rack's name in Cassandra: 1 to 20 lower-case letters, digits and dashes, starting with a letter. A new name means a new rack.
    #[schemars(length(min = 1, max = 20), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// The rack's pods run on nodes with this `topology.kubernetes.io/zone` label.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z0-9]([-_.A-Za-z0-9]*[A-Za-z0-9])?$"))]
    pub zone: String,
}

/// What is known of a cluster's racks; nothing where it is one set and its document names none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RackFacts {
    /// The sets of the racks that the document names, in its order and the first included; none where these are refused.
    pub named: Vec<String>,
    /// Why the document's racks are not followed.
    pub refused: Option<String>,
    /// The sets that there are beside the first, by name.
    pub sets: BTreeMap<String, SetFacts>,
    /// Those that are not as they are meant, by name.
    pub drift: BTreeMap<String, Drift>,
}

impl RackFacts {
    /// Whether the size is shared out among racks. Then it is the document's alone.
    pub fn are_in_use(&self) -> bool {
        !self.named.is_empty() || !self.sets.is_empty() || self.refused.is_some()
    }

    /// How many of so many members are in this set.
    pub(crate) fn share(&self, set: &str, members: u32) -> u32 {
        self.named.iter().position(|named| named == set).map_or(0, |place| share(members, self.named.len(), place))
    }
}

/// How many of so many members the rack at this place has, counted from 0. What does not divide goes to the first ones.
pub fn share(members: u32, racks: usize, place: usize) -> u32 {
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    members.saturating_sub(count(place)).div_ceil(count(racks).max(1))
}
