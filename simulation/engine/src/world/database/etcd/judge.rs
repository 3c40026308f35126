//! What must always hold of etcd's members, besides what holds of every database.

use super::Call;
use crate::world::World;
use crate::world::database::Stage;
use crate::world::database::consensus::{Configuration, quorum};
use crate::world::invariant::oracle::Rule;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;

/// A process whose member was removed may be started by its launcher until somebody has heard of that.
const HEARD: u64 = 60_000;

impl World {
    /// D-QUORUM and D-ONE, before a change of the members is carried out.
    pub(super) fn judge_change(&mut self, call: &Call, before: &Configuration, after: &Configuration) {
        // What takes place for a learner changes no quorum, until it is promoted: that is when one more is needed.
        let needed = match call {
            Call::Add(_) if before.votes() > 1 => quorum(before.votes() + 1),
            Call::Add(_) => 1,
            Call::Promote(_) | Call::Remove(_) => quorum(after.votes()),
        };
        self.judge_healthy_voters(call, after, needed);
        let joins = before.learner().filter(|(identity, _)| self.is_heard(identity));
        let another = match call {
            Call::Add(pod) => {
                if after.at(pod).is_some_and(|(_, member)| member.votes) {
                    self.oracle.broken(Rule::LearnerFirst, format!("{pod} is added as a voter"));
                }
                joins.is_some()
            }
            // A voter that has lost its data only adds to the size of the majority, so it may go at any time.
            Call::Remove(identity) => {
                before.is_voter(identity) && joins.is_some() && !self.lost_identities.contains(identity)
            }
            Call::Promote(_) => false,
        };
        if let (Some((learner, _)), true) = (joins, another) {
            self.oracle.broken(Rule::LearnerFirst, format!("{call} while {learner} is a learner"));
        }
    }

    /// D-ID: a process that has no directory takes a member for its own.
    pub(super) fn judge_adoption(&mut self, pod: &PilotName, identity: &DatabaseIdentity) {
        if self.states.etcd.started.contains(identity) {
            let why = format!("{pod} starts with an empty directory as {identity}, which has been started before");
            self.oracle.broken(Rule::MemberIdentity, why);
        }
    }

    /// D-ID: a process is started on a directory.
    pub(super) fn judge_directory(&mut self, pod: &PilotName, claim: &Uid) {
        let Some(data) = self.volumes.get(claim).and_then(|v| v.data.as_ref()) else { return };
        let in_record = |record: &ClusterState| record.members.values().any(|m| m.identity == data.identity);
        let long = self.states.etcd.removed.get(&data.identity).filter(|since| self.now > **since + HEARD);
        if let Some(since) = long
            && self.consensus.led.iter().any(|peer| self.reaches(pod, peer))
            && self.cluster.record().is_none_or(|record| !in_record(&record) && !vacancies(&record).contains_key(pod))
        {
            let why = format!("{pod} starts on the directory of {}, removed at {since} ms", data.identity);
            self.oracle.broken(Rule::MemberIdentity, why);
        }
    }

    /// What keeps the members of etcd from being those of the record, if anything.
    pub(crate) fn etcd_unrest(&self, record: &ClusterState) -> Option<String> {
        let configuration = self.consensus.committed_configuration()?;
        let lacking = record.members.values().find(|m| !configuration.is_voter(&m.identity));
        if let Some(member) = lacking {
            return Some(format!("{} is no voter", member.identity));
        }
        let strange = configuration.voters().find(|i| !record.members.values().any(|m| m.identity == **i));
        if let Some(identity) = strange {
            return Some(format!("{identity} is a voter and in no record"));
        }
        if let Some((identity, _)) = configuration.learner() {
            return Some(format!("{identity} is still listed as a learner"));
        }
        let learns = self.databases.processes.iter().find(|(_, p)| matches!(p.stage, Stage::Joining(_)));
        learns.map(|(pod, _)| format!("{pod} is a learner"))
    }

    /// The members of etcd as they are, each with its pod and whether it counts.
    pub fn members_of_etcd(&self) -> Vec<(String, String, bool)> {
        self.listed_members()
    }
}
