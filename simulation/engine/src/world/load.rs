//! The clients' load and the size of the data, as the policy's rules read them, and the changes of size that rules make.

use super::World;
use super::agents::Life;
use super::cluster::{claim_name, pod_name};
use super::fault::volumes::claims_primary;
use crate::kubernetes::KindId;
use policies::policy::automation::measure::{Measure, NOT_FILLING_HOURS};
use policies::policy::{Limits, Policy};
use policies::world::{SCALED_BY_RULE, Scaled};
use protocol::database::Disk;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::scaling::{Reading, Readings};
use serde_json::Value;
use steps::pilot::Measurement;

/// Between two samples of a member's vital signs, in milliseconds.
const SAMPLE_EVERY: u64 = 5_000;
/// The requests per second of a primary, which gets none of the reads.
const WRITES: f64 = 10.0;

#[derive(Debug, Clone, Default)]
pub(crate) struct Load {
    /// The reads per second. Until it is set, pilots get no facts.
    reads: Option<u32>,
    /// The bytes on each volume.
    data: u64,
    resizes: Vec<Resize>,
}

/// A change of size that a rule has written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Resize {
    /// The true time in milliseconds.
    pub at: u64,
    /// The size before.
    pub from: u32,
    /// The size that the rule chose.
    pub to: u32,
    /// Whether a restore, a promotion or an import was under way.
    pub is_beside_bulk_work: bool,
}

impl World {
    /// Clients send so many reads per second from now on, which the serving replicas share.
    pub fn set_load(&mut self, reads: u32) {
        self.tell(format!("clients send {reads} reads per second"));
        self.load.reads = Some(reads);
    }

    /// As [`Self::set_policy`], and the policy's bounds apply too.
    pub fn set_policy_with_bounds(&mut self, policy: Policy) {
        self.options.rules.limits = Limits::from(&policy);
        self.set_policy(policy);
    }

    /// Each volume holds so many bytes from now on.
    pub fn set_data_size(&mut self, bytes: u64) {
        self.load.data = bytes;
    }

    /// Every change of size that a rule has made, oldest first.
    pub fn resizes(&self) -> &[Resize] {
        &self.load.resizes
    }

    /// The capacity of this pod's PVC in bytes.
    pub fn volume_capacity(&self, ordinal: u32) -> Option<u64> {
        self.capacity_of(&pod_name(ordinal)?)
    }

    /// The claim template and the rules both use whole gibibytes.
    fn capacity_of(&self, pod: &PilotName) -> Option<u64> {
        let claim = self.cluster.object(KindId::CLAIMS, &claim_name(pod))?;
        let gibibytes: u64 = claim["status"]["capacity"]["storage"].as_str()?.strip_suffix("Gi")?.parse().ok()?;
        Some(gibibytes << 30)
    }

    /// What a probe says about this pod's volume.
    pub(super) fn disk_of(&self, pod: &PilotName) -> Option<Disk> {
        self.load.reads?;
        let total = self.capacity_of(pod)?;
        Some(Disk { used: self.load.data.min(total), total })
    }

    /// Gives a pilot its member's facts, if a sample is due.
    pub(super) fn sample_load(&mut self, life: Life) {
        let Some(reads) = self.load.reads else { return };
        let Some(agent) = self.agents.get(&life).filter(|agent| self.now >= agent.next_sample) else { return };
        let pod = agent.place().clone();
        let values =
            [(Measure::Requests, self.requests_of(&pod, reads)), (Measure::HoursUntilFull, Some(NOT_FILLING_HOURS))];
        let reading = |(fact, value): (Measure, Option<f64>)| Some((fact.name().to_owned(), Reading::rounded(value?)?));
        let facts: Readings = values.into_iter().filter_map(reading).collect();
        let local = self.reads(&pod);
        let Some(agent) = self.agents.get_mut(&life) else { return };
        agent.next_sample = self.now + SAMPLE_EVERY;
        agent.pilot.measure(local, Measurement::Facts(facts));
    }

    /// The requests per second that this member answers. `None` unless it serves.
    fn requests_of(&self, pod: &PilotName, reads: u32) -> Option<f64> {
        self.serving_process(pod)?;
        let is_primary = |pod: &PilotName| {
            self.model.traits().has_primary
                && self.agents.values().any(|agent| agent.place() == pod && claims_primary(agent))
        };
        if is_primary(pod) {
            return Some(WRITES);
        }
        let replicas = self.pods.keys().filter(|pod| self.serving_process(pod).is_some() && !is_primary(pod));
        Some(f64::from(reads) / replicas.count() as f64)
    }

    /// Records a patch of the StatefulSet, if a rule scales with it.
    pub(crate) fn note_resize(&mut self, record: &ClusterState, patch: &Value) {
        let annotation = patch["metadata"]["annotations"][SCALED_BY_RULE].as_str();
        let Some(Scaled { from, to }) = annotation.and_then(Scaled::parse) else {
            // A request that is taken back whole has changed nothing.
            let removes_request = patch["metadata"]["annotations"].get(SCALED_BY_RULE).is_some();
            if removes_request && patch["spec"]["replicas"].is_number() {
                self.load.resizes.pop();
            }
            return;
        };
        let is_beside_bulk_work = self.moves_data_in_bulk(record);
        self.load.resizes.push(Resize { at: self.now, from, to, is_beside_bulk_work });
    }
}
