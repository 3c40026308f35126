//! The invariants of a replica set, besides those of every database of voters.

use super::calls::Reconfiguration;
use crate::world::World;
use crate::world::database::consensus::quorum;
use crate::world::invariant::oracle::Rule;
use policies::database::mongodb::MOST_VOTERS;
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::ClusterState;

impl World {
    /// D-ONE: only a member that has copied the data gets a vote. D-QUORUM: a change of the voters leaves a majority.
    pub(super) fn judge_reconfiguration(&mut self, change: &Reconfiguration) {
        let Reconfiguration { before, after, .. } = change;
        for identity in after.voters().filter(|identity| !before.is_voter(identity)) {
            // A volume that is lost while the call is on its way is not the caller's fault.
            let mut data = self.volumes.values().filter_map(|volume| volume.data.as_ref());
            let log = data.find(|data| data.identity == *identity).and_then(|data| data.log.as_ref());
            if !before.has(identity) || log.is_some_and(|log| log.entries == 0) {
                self.oracle.broken(Rule::LearnerFirst, format!("{identity} gets a vote before it has the data"));
            }
        }
        if after.votes() != before.votes() {
            self.judge_healthy_voters(change, after, quorum(after.votes()));
        }
    }

    /// D-ID: in a pod with a pilot, an empty process becomes only a member that has not joined yet.
    pub(super) fn judge_empty_member(&mut self, pod: &PilotName, identity: &DatabaseIdentity) {
        let has_pilot = self.pods.get(pod).is_some_and(|pod| !pod.plain);
        if has_pilot && self.has_joined_replica_set(identity) {
            self.oracle.broken(Rule::MemberIdentity, format!("{pod} runs without data as the member {identity}"));
        }
    }

    /// S-APPROVE and S-VERSION: the feature compatibility version rises after an approval, and above no member's binary.
    pub(super) fn judge_compatibility(&mut self, release: u32) {
        if !self.oracle.approved.iter().any(|operation| operation.contains("finish-upgrade")) {
            self.oracle.broken(Rule::Approve, "the feature compatibility version is raised without an approval");
        }
        let releases = self.releases();
        for (pod, identity, _) in self.listed_members() {
            if releases.get(&pod).is_none_or(|running| *running < release) {
                self.oracle
                    .broken(Rule::Version, format!("release {release} is final, but {identity} does not run it"));
            }
        }
    }

    /// Why the configuration is not that of the cluster state, if it is not.
    pub(super) fn replica_set_unrest(&self, record: &ClusterState) -> Option<String> {
        let configuration = self.consensus.committed_configuration()?;
        if let Some(member) = record.members.values().find(|member| !configuration.is_full(&member.identity)) {
            return Some(format!("{} has not joined the replica set", member.identity));
        }
        for (identity, _) in configuration.members() {
            if record.members.values().all(|member| member.identity != *identity) {
                return Some(format!("{identity} is listed, but not recorded"));
            }
        }
        if configuration.votes() < record.members.len().min(MOST_VOTERS) {
            return Some(format!("only {} of {} members vote", configuration.votes(), record.members.len()));
        }
        self.leading_pod().is_none().then(|| "the replica set has no primary".to_owned())
    }
}
