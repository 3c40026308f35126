//! What a test may ask of the world.

use super::agents::Life;
use super::cluster::Cluster;
use super::racks::OnMachine;
use super::{World, database};
use std::collections::BTreeMap;

impl World {
    /// Every agent that believes that it coordinates, by epoch.
    pub fn coordinators(&self) -> Vec<(Life, u64)> {
        let mut found: Vec<(Life, u64)> = self
            .agents
            .values()
            .filter(|a| !a.paused)
            .filter_map(|a| Some((a.life, a.pilot.believes_it_coordinates(self.reads(a.place()))?.0)))
            .collect();
        found.sort_by_key(|(_, epoch)| *epoch);
        found
    }

    /// The ordinal of the pod whose agent coordinates at the highest epoch.
    pub fn coordinator_ordinal(&self) -> Option<u32> {
        let (life, _) = self.coordinators().pop()?;
        self.agents.get(&life)?.place().machine()
    }

    /// How many databases have been started so far by this pod's launcher, kept on its volume.
    pub fn database_starts(&self) -> BTreeMap<String, u64> {
        self.pods
            .iter()
            .filter_map(|(name, pod)| Some((name.to_string(), self.volumes.get(&pod.claim)?.starts())))
            .collect()
    }

    /// The identity of each pod's data, as it lies on its volume.
    pub fn identities(&self) -> BTreeMap<String, String> {
        self.pods
            .iter()
            .filter_map(|(name, pod)| {
                let data = self.volumes.get(&pod.claim)?.data.as_ref()?;
                Some((name.to_string(), data.identity.to_string()))
            })
            .collect()
    }

    /// Rows whose writing was acknowledged.
    pub fn rows(&self) -> usize {
        self.rows.acknowledged()
    }

    /// Whether a database of this pod takes its part over just now, or was cut off from that.
    pub fn joins(&self, pod: &str) -> bool {
        let stage =
            |p: &database::Process| matches!(p.stage, database::Stage::Joining(_) | database::Stage::JoinFailed);
        self.databases.processes.iter().any(|(name, p)| name.as_str() == pod && stage(p))
    }

    /// Whether a database of this pod hands its part over just now.
    pub fn leaves(&self, pod: &str) -> bool {
        let stage = |p: &database::Process| matches!(p.stage, database::Stage::Leaving(_));
        self.databases.processes.iter().any(|(name, p)| name.as_str() == pod && stage(p))
    }

    /// How many pods have a pilot.
    pub fn pilots(&self) -> usize {
        self.pods.values().filter(|pod| !pod.plain).count()
    }

    /// Whether a database runs in this pod.
    pub fn database_runs(&self, pod: &str) -> bool {
        self.databases.processes.keys().any(|name| name.as_str() == pod)
    }

    /// What waits for a person, if anything.
    pub fn waits_for_a_person(&self) -> Option<String> {
        self.left_to_a_person()
    }

    /// Whether a person had to give something back for the cluster to go on.
    pub fn rescued(&self) -> bool {
        self.rescued
    }

    /// How many requests were sent to the API so far.
    pub fn requests(&self) -> u64 {
        self.requests
    }

    /// How many writes of anything but the Lease were committed so far.
    pub fn writes(&self) -> u64 {
        self.oracle.writes
    }

    /// How many writes have been held on purpose so far.
    pub fn writes_held(&self) -> usize {
        self.writes_held
    }

    /// What the API answered those of them that have reached it since.
    pub fn held_answers(&self) -> &[u16] {
        &self.held_answers
    }

    /// The Kubernetes of this run, as the oracle reads it.
    pub fn kubernetes(&self) -> &Cluster {
        &self.cluster
    }
}
