//! The second half of a look at a cluster with racks. That it has some is told by what is there, not by how a pilot was started: one that
//! took the first set for all would take the members of the others for gone.

use super::leadership::Seen;
use bootstrap::owned::racks::Sets;
use policies::assess::racks::recorded;
use protocol::id::PilotName;
use std::collections::BTreeSet;

impl Seen {
    /// The further sets that members or pods are of.
    fn needed(&self) -> BTreeSet<&str> {
        let known = self.record.iter().flat_map(|facts| recorded(&facts.record)).chain(self.pods.keys());
        known.map(PilotName::set).filter(|set| *set != self.set.object.name).collect()
    }

    /// Whether more sets than the first have to be read.
    pub(crate) fn shows_racks(&self) -> bool {
        self.document.as_ref().is_some_and(|document| !document.racks.is_empty() || !document.pools.is_null())
            || self.set.adopted_pools().next().is_some()
            || !self.needed().is_empty()
    }

    /// With these; nothing where the first is not among them any more.
    pub(crate) fn with_sets(mut self, sets: &Sets) -> Option<Self> {
        (self.set, self.racks) = sets.document_facts(&self.set.object.name, self.document.as_ref(), &self.needed())?;
        Some(self)
    }

    /// Without them, since the API has said this.
    pub(crate) fn without_sets(mut self, said: &str) -> Self {
        let remedy = "apply the Role that `pilot render` or the Helm chart generates for a cluster with racks";
        self.racks.refused = Some(format!("the pilots may not list the racks' StatefulSets ({said}): {remedy}"));
        self
    }

    /// Claims are known by their names alone, and a neighbour `orders-eu` has such as a rack `eu` of `orders` would.
    pub(crate) fn without_claims_of_neighbours(mut self) -> Self {
        let mut claims = std::mem::take(&mut self.claims);
        let (needed, racks) = (self.needed(), &self.racks);
        let is_rack = |set: &str| needed.contains(set) || racks.sets.contains_key(set) || racks.drift.contains_key(set);
        claims.retain(|pod, _| pod.set() == self.set.object.name || is_rack(pod.set()));
        Self { claims, ..self }
    }
}
