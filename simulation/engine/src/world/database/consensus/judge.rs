//! The invariants of every database whose voters all hold the whole log.

use super::{Configuration, quorum};
use crate::world::World;
use crate::world::invariant::oracle::Rule;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::fmt::Display;

/// Whoever decides may not have noticed yet that a voter is away which is so for less than this.
const NOTICED: u64 = 15_000;

impl World {
    /// D-QUORUM: enough of the voters that this change leaves are well.
    pub(crate) fn judge_healthy_voters(&mut self, change: &dyn Display, after: &Configuration, needed: usize) {
        let well = |identity: &&DatabaseIdentity| {
            self.consensus.away.get(*identity).is_none_or(|since| self.now < since + NOTICED)
        };
        let healthy = after.voters().filter(well).count();
        if healthy < needed {
            let why = format!("{change} while {healthy} of {} voters are well and {needed} are needed", after.votes());
            self.oracle.broken(Rule::VoterQuorum, why);
        }
    }

    /// D-QUORUM: a member that serves is evicted while so many others have been away for longer than anybody may fail to
    /// notice. Of one or two voters none can be spared, and they are restarted all the same.
    pub(crate) fn judge_eviction_of_voter(&mut self, pod: &str, away: usize) {
        if self.leader(&self.peers()).is_some_and(|leader| leader.pod.as_str() == pod) {
            self.marks.mark("the leader is evicted");
        }
        let voters = self.consensus.committed_configuration().map_or(0, Configuration::votes);
        if voters > 2 && voters.saturating_sub(away + 1) < quorum(voters) {
            let why = format!("{pod} is evicted while {away} of {voters} voters were away");
            self.oracle.broken(Rule::VoterQuorum, why);
        }
    }

    /// D-NEW.
    pub(crate) fn judge_new_cluster(&mut self, pod: &PilotName) {
        if self.consensus.cluster.is_some() {
            self.oracle.broken(Rule::NewOnce, format!("{pod} begins a second cluster"));
        }
    }

    /// D-STOP: a voter's directory is never put aside, unless a recovery has retired it and has a copy beside it.
    pub(crate) fn judge_moving_aside(&mut self, pod: &PilotName, claim: &Uid, runs: bool) {
        let Some(data) = self.volumes.get(claim).and_then(|v| v.data.as_ref()) else { return };
        let is_copied = self.is_retired_by_recovery(&data.identity) && self.staged_recovery(claim).is_some();
        if !runs && data.log.is_some() && self.consensus.is_voter(&data.identity) && !is_copied {
            let why = format!("the directory of {} at {pod} is put aside, which is a voter", data.identity);
            self.oracle.broken(Rule::DataStays, why);
        }
    }
}
