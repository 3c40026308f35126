//! The invariants of Group Replication.

use super::{State, server_uuid};
use crate::world::World;
use crate::world::invariant::oracle::Rule;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::record::ClusterState;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;

impl World {
    /// D-NEW: no name is bootstrapped twice. D-REG: a group lacks an acknowledged write only after an approval.
    pub(super) fn judge_mysql_bootstrap(&mut self, pod: &PilotName, name: GroupName, executed: &GtidSet) {
        if !self.states.mysql.names.insert(name) {
            self.oracle.broken(Rule::NewOnce, format!("{pod} bootstraps {name} a second time"));
        }
        let lost = self.states.mysql.acknowledged.subtract(executed);
        if lost.is_empty() {
            return;
        }
        if !self.has_approved_regroup() {
            self.oracle.broken(Rule::Register, format!("{pod} bootstraps a group without {lost}"));
        }
        self.marks.mark("a regroup loses a write");
        let state = &mut self.states.mysql;
        state.acknowledged = state.acknowledged.subtract(&lost);
        for (row, (source, number)) in std::mem::take(&mut state.rows) {
            if lost.has(&source, number) {
                self.rows.delete(row);
            } else {
                state.rows.insert(row, (source, number));
            }
        }
    }

    /// D-NEW: a group commits after a later one was bootstrapped only if an approval gave its members up.
    pub(super) fn is_abandoned_group(&mut self, pod: &PilotName, name: GroupName) -> bool {
        let is_superseded = self.states.mysql.names.last().is_some_and(|latest| *latest != name);
        if is_superseded && !self.has_approved_regroup() {
            self.oracle.broken(Rule::NewOnce, format!("{pod} commits in {name}, which a later group has replaced"));
        }
        is_superseded
    }

    fn has_approved_regroup(&self) -> bool {
        self.oracle.approved.iter().any(|operation| operation.contains("regroup"))
    }

    /// D-REG: the primary of the latest group has every acknowledged write, at least in its relay log.
    pub(super) fn judge_mysql_primary(&mut self) {
        let Some((name, pod)) = self.writable_mysql_group() else { return };
        let Some((_, disk)) = self.answering_mysqld(pod) else { return };
        let lost = self.states.mysql.acknowledged.subtract(&disk.executed).subtract(&disk.received);
        if !lost.is_empty() && self.states.mysql.names.last() == Some(&name) {
            let why = format!("{pod} is the primary, and lacks {lost}");
            self.oracle.broken(Rule::Register, why);
        }
    }

    /// D-QUORUM: an eviction leaves a majority of the recorded members, however far the group has shrunk.
    pub(super) fn judge_mysql_eviction(&mut self, pod: &PilotName, away: usize) {
        if self.writable_mysql_group().is_some_and(|(_, primary)| primary == pod) {
            self.marks.mark("the leader is evicted");
        }
        let size = self.cluster.record().map_or(0, |record| record.members.len());
        if size > 2 && size.saturating_sub(away + 1) * 2 <= size {
            self.oracle.broken(Rule::VoterQuorum, format!("{pod} is evicted while {away} of {size} members are down"));
        }
    }

    /// D-STOP: the last copy of an acknowledged write is never moved aside.
    pub(super) fn judge_mysql_move_aside(&mut self, pod: &PilotName, claim: &Uid) {
        let Some(disk) = self.mysql_disk(claim) else { return };
        let mut only_here = self.states.mysql.acknowledged.clone();
        for other in self.volumes.keys().filter(|other| *other != claim).filter_map(|other| self.mysql_disk(other)) {
            only_here = only_here.subtract(&other.executed).subtract(&other.received);
        }
        if only_here.subtract(&disk.executed) != only_here {
            self.oracle.broken(Rule::DataStays, format!("the data of {pod} is moved aside, with {only_here}"));
        }
    }

    /// The first member's volume is lost before the cluster has a member, so the cluster is formed again.
    pub(super) fn lose_mysql_volume(&mut self, claim: &Uid) {
        let is_forming = self.cluster.record().is_none_or(|record| record.members.is_empty());
        let with_data = self.volumes.keys().filter(|claim| self.mysql_disk(claim).is_some());
        if is_forming && with_data.eq([claim]) {
            self.rows.forget(|_| true);
            self.states.mysql = State::default();
        }
    }

    /// Whether a group still counts this member.
    pub(super) fn is_in_mysql_group(&self, identity: &DatabaseIdentity) -> bool {
        let id = server_uuid(identity);
        let has_left = self.states.mysql.disks.get(&id).is_some_and(|disk| disk.has_left);
        !has_left && self.writable_mysql_group().is_some_and(|(name, _)| self.is_seated(name, identity))
    }

    fn is_seated(&self, name: GroupName, identity: &DatabaseIdentity) -> bool {
        self.states.mysql.groups.get(&name).is_some_and(|group| group.seats.contains_key(&server_uuid(identity)))
    }

    /// Whether a lost volume or errant transactions have led to a request that the user has not approved.
    pub(super) fn mysql_awaits_approval(&self, record: &ClusterState) -> bool {
        let is_damaged = |claim: &Uid| self.mysql_disk(claim).is_none_or(|disk| disk.is_errant);
        record.members.values().any(|member| is_damaged(&member.claim))
            && record.awaited().any(|(_, approval)| !self.oracle.approved.contains(approval.operation.as_str()))
    }

    /// Why the group is not that of the cluster state, if it is not.
    pub(super) fn mysql_unrest(&self, record: &ClusterState) -> Option<String> {
        let Some((name, _)) = self.writable_mysql_group() else { return Some("no group takes writes".to_owned()) };
        if let Some(member) = record.members.values().find(|member| !self.is_seated(name, &member.identity)) {
            return Some(format!("{} is not in the group", member.identity));
        }
        let seats: usize = self.states.mysql.groups.values().map(|group| group.seats.len()).sum();
        if seats != record.members.len() {
            return Some(format!("{seats} servers are in groups, and {} are recorded", record.members.len()));
        }
        None
    }
}
