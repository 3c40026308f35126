//! A copy of everything that the coordinator decides on.

use super::Error;
use bootstrap::owned::racks::Sets;
use policies::assess::racks::recorded;
use policies::plan::Reason;
use policies::world::{Kept, ObservedState, SetFacts};
use protocol::id::PilotName;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use steps::kubernetes::translate::{self, Names};

pub(crate) struct Snapshot {
    pub(crate) names: Names,
    /// Where the cluster resource is stored, if the pilots follow one.
    pub(crate) kept: Option<Kept>,
    pub(crate) sets: Sets,
    /// Everything but the StatefulSets, which [`Self::observe`] fills in.
    pub(crate) world: ObservedState,
    /// The database version in the pod template, if the change sets another.
    pub(crate) version: Option<String>,
    pub(crate) blocked: Vec<Reason>,
    pub(crate) notes: Vec<String>,
    /// Numbers the UIDs and revisions that the plan invents.
    serial: u64,
}

impl Snapshot {
    /// A snapshot without StatefulSets.
    pub(crate) fn new(names: Names, kept: Option<Kept>, world: ObservedState) -> Self {
        Self {
            names,
            kept,
            sets: Sets::default(),
            world,
            version: None,
            blocked: Vec::new(),
            notes: Vec::new(),
            serial: 0,
        }
    }

    /// The input of the next decision.
    pub(crate) fn observe(&self) -> Result<ObservedState, Error> {
        let mut world = self.world.clone();
        world.derive_admin_reports();
        let name = &self.names.set;
        let members = self.world.record.iter().flat_map(|facts| recorded(&facts.record));
        let racks: BTreeSet<&str> =
            members.chain(self.world.pods.keys()).map(PilotName::set).filter(|set| set != name).collect();
        let lists_pools = world.document.as_ref().is_some_and(|spec| !spec.racks.is_empty() || !spec.pools.is_null());
        let (set, pools) = self
            .sets
            .document_facts(name, world.document.as_ref(), &racks)
            .ok_or_else(|| Error::NoStatefulSet(name.to_owned()))?;
        world.set = set;
        if lists_pools || !racks.is_empty() || world.has_adopted_pools() {
            world.racks = pools;
        }
        let is_own = |set: &str| set == name || racks.contains(set) || self.sets.own.contains_key(set);
        world.claims.retain(|pod, _| is_own(pod.set()));
        world.apply_rule_sizes();
        Ok(world)
    }

    /// A StatefulSet of the cluster.
    pub(crate) fn set(&self, name: &str) -> Result<&Value, Error> {
        self.sets.own.get(name).map(|(_, set)| set).ok_or_else(|| Error::NoStatefulSet(name.to_owned()))
    }

    /// Applies a merge patch to a StatefulSet.
    pub(crate) fn patch_set(&mut self, name: &str, patch: &Value) -> Result<(), Error> {
        let mut set = self.set(name)?.clone();
        json_patch::merge(&mut set, patch);
        self.put_set(set)
    }

    /// Stores a StatefulSet, with the revision that its controller would give it.
    pub(crate) fn put_set(&mut self, mut set: Value) -> Result<(), Error> {
        let name = set["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        let id = self.next_id();
        if self.set(&name).is_err() {
            json_patch::merge(&mut set, &json!({ "metadata": { "uid": id, "resourceVersion": "1" } }));
        }
        if !self.set(&name).is_ok_and(|old| old["spec"]["template"] == set["spec"]["template"]) {
            set["status"]["updateRevision"] = json!(id);
        }
        set["status"]["observedGeneration"] = set["metadata"]["generation"].clone();
        self.sets.own.insert(name, (facts(&set)?, set));
        Ok(())
    }

    pub(crate) fn next_id(&mut self) -> String {
        self.serial += 1;
        format!("planned-{}", self.serial)
    }
}

fn facts(set: &Value) -> Result<SetFacts, Error> {
    translate::set(set).map_err(|error| Error::Unreadable(error.to_string()))
}
