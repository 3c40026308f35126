//! Turns what a probe has seen of one member into the pilot's reports.

use super::maintenance::{self, ENABLE_AUTHENTICATION, REMOVE_LEARNER, Storage};
use super::membership::Member;
use policies::database::etcd::QUOTA_EXCEEDED;
use protocol::admin::{AdminReport, ClusterHealth, Column, Goal, HealthLevel, Lag, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::id::DatabaseIdentity;
use protocol::named_call::{Maintenance, MaintenanceScope};

/// What a running member answers to a linearizable read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Read {
    /// No answer, as from a learner or a member without a leader.
    #[default]
    Failed,
    /// No answer, but the last one is only as old as an election may take.
    Interrupted,
    /// It has applied everything that was committed before.
    Succeeded,
    /// It serves, but refuses the pilot for this reason.
    Denied(String),
}

/// One probe of a member whose process answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The member's ID.
    pub id: DatabaseIdentity,
    /// Its member list. A member that is catching up has an old or a provisional one.
    pub members: Vec<Member>,
    /// Whether it knows a leader.
    pub has_leader: bool,
    /// Whether that is itself.
    pub is_leader: bool,
    /// The election term, if it tells.
    pub term: Option<u64>,
    /// The number of log entries that it knows to be committed.
    pub committed: u64,
    /// The number that it has applied.
    pub applied: u64,
    /// Whether that number has just changed. After a start without a leader, `committed` stays zero while the log is replayed.
    pub is_replaying: bool,
    /// The result of a read.
    pub read: Read,
    /// Its database file.
    pub storage: Storage,
    /// Whether the pilot has credentials, but the cluster asks for none.
    pub lacks_authentication: bool,
}

impl Observation {
    /// A member that has no leader and has applied nothing. Assign the fields that differ.
    pub fn new(id: DatabaseIdentity, members: Vec<Member>) -> Self {
        Self {
            id,
            members,
            has_leader: false,
            is_leader: false,
            term: None,
            committed: 0,
            applied: 0,
            is_replaying: false,
            read: Read::Failed,
            storage: Storage::default(),
            lacks_authentication: false,
        }
    }

    /// The member's phase, identity and view of the others.
    pub fn state(&self) -> DatabaseState {
        let mut state = DatabaseState::bare(self.phase());
        state.identity = Some(self.id.clone());
        state.load = Some(self.storage.size);
        // Without a leader, only this list shows that a member which was never recorded may start again.
        if self.serves() || self.is_voter() {
            state.ring = Some(RingMember::in_order(self.members.iter().filter_map(ring_member).collect()));
        }
        state.dispensable = self.serves().then_some(true);
        state
    }

    /// The member's role, lag, health and due calls.
    pub fn report(&self) -> AdminReport {
        let mut report = AdminReport::default();
        report.columns.push(Column::new("REVISION", self.storage.revision.to_string()));
        if let Some(percent) = self.storage.size.saturating_mul(100).checked_div(self.storage.quota) {
            report.columns.push(Column::new("QUOTA", format!("{percent}%")));
        }
        if self.is_learner() {
            report.role = Some(MemberRole::Learner);
            report.due.extend(self.has_leader.then_some(Goal::Admit));
            return report;
        }
        report.voter = self.is_voter();
        if !self.has_leader {
            report.position =
                (report.voter && !self.is_replaying && self.applied >= self.committed).then_some(self.applied);
            return report;
        }
        if !self.serves() {
            return report;
        }
        let is_current = self.read != Read::Interrupted;
        report.term = self.term;
        report.role = Some(if self.is_leader { MemberRole::Primary } else { MemberRole::Secondary });
        if !self.is_leader {
            report.lag = Some(Lag::new(self.committed.saturating_sub(self.applied), is_current));
        }
        report.health = Some(self.health());
        if self.storage.is_full {
            report.conditions.insert(QUOTA_EXCEEDED.to_owned(), format!("{FULL}. {FULL_REMEDY}"));
        }
        if self.read == Read::Succeeded {
            report.available = Some(true);
            report.maintenance = self.maintenance();
        }
        report
    }

    /// The maintenance that is due.
    pub fn maintenance(&self) -> Vec<Maintenance> {
        let mut due = maintenance::of_storage(&self.storage);
        if let Some(learner) = self.abandoned_learner().filter(|_| self.is_leader) {
            let reason = "removing a learner that is down and has no join";
            // With the ID, a late command cannot remove the next joiner.
            due.push(Maintenance::new(format!("{REMOVE_LEARNER}-{}", learner.id), MaintenanceScope::Cluster, reason));
        }
        if self.lacks_authentication {
            let reason = "all pilots have credentials: creating the users and enabling authentication";
            due.push(Maintenance::new(ENABLE_AUTHENTICATION, MaintenanceScope::Unanimous, reason));
        }
        due
    }

    /// A learner that is down. It is abandoned if no join is open.
    pub fn abandoned_learner(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.is_learner && !member.is_up)
    }

    fn is_learner(&self) -> bool {
        self.members.iter().any(|member| member.id == self.id && member.is_learner)
    }

    /// A new member lists itself as a voter until it has applied its own entry.
    fn is_voter(&self) -> bool {
        self.applied > 0 && self.members.iter().any(|member| member.id == self.id && !member.is_learner)
    }

    fn serves(&self) -> bool {
        self.read != Read::Failed && !self.is_learner()
    }

    fn phase(&self) -> DatabasePhase {
        if self.is_learner() {
            DatabasePhase::Joining
        } else if self.serves() {
            DatabasePhase::Serving
        } else {
            DatabasePhase::Starting
        }
    }

    fn health(&self) -> ClusterHealth {
        let voters = self.members.iter().filter(|member| !member.is_learner);
        let (up, all) = (voters.clone().filter(|member| member.is_up).count(), voters.count());
        if self.storage.is_full {
            return ClusterHealth::new(HealthLevel::Unavailable, FULL, FULL_REMEDY);
        }
        if let Read::Denied(why) = &self.read {
            let remedy = "give the user in the pilot's credentials Secret that password and the role root";
            return ClusterHealth::new(HealthLevel::Degraded, format!("the pilot cannot log in: {why}"), remedy);
        }
        if self.lacks_authentication {
            let remedy = "let the rollout finish, so that the pilots enable it";
            return ClusterHealth::new(HealthLevel::Degraded, "authentication is not enabled yet", remedy);
        }
        let summary = format!("{up} of {all} voters are up");
        if up < all {
            return ClusterHealth::new(HealthLevel::Degraded, summary, "bring the others back, or replace them");
        }
        ClusterHealth::new(HealthLevel::Healthy, summary, "")
    }
}

const FULL: &str = "the database has reached its quota and refuses writes";
const FULL_REMEDY: &str =
    "The pilots compact and defragment it. If that is not enough, delete keys or raise `quota-backend-bytes`";

/// A learner that is down has neither data nor a vote that matter, so it holds up nothing.
fn ring_member(member: &Member) -> Option<RingMember> {
    let status = match (member.is_learner, member.is_up) {
        (false, _) => RingStatus::Normal,
        (true, true) => RingStatus::Joining,
        (true, false) => return None,
    };
    Some(RingMember { identity: member.id.clone(), status, up: Some(member.is_up) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str) -> Member {
        Member::new(DatabaseIdentity::new(name), format!("http://{name}"))
    }

    fn follower() -> Observation {
        let seen = Observation::new(DatabaseIdentity::new("a"), vec![member("a"), member("b")]);
        Observation { has_leader: true, committed: 9, applied: 9, read: Read::Succeeded, ..seen }
    }

    #[test]
    fn new_member_that_lists_itself_as_a_voter_does_not_serve() {
        let seen = Observation { applied: 0, read: Read::Failed, ..follower() };
        assert_eq!((seen.state().phase, seen.state().ring), (DatabasePhase::Starting, None));
        assert_eq!((seen.report().voter, seen.report().available), (false, None));
    }

    #[test]
    fn survivor_reports_its_position_once_it_has_replayed_its_log() {
        let survivor = Observation { has_leader: false, read: Read::Failed, ..follower() };
        assert_eq!((survivor.report().position, survivor.report().available), (Some(9), None));
        assert_eq!(Observation { applied: 4, ..survivor }.report().position, None);
        assert_eq!(follower().report().position, None);
    }

    #[test]
    fn full_quota_is_never_healthy() {
        let mut seen = follower();
        assert_eq!(seen.report().health.map(|health| health.level), Some(HealthLevel::Healthy));
        seen.storage.is_full = true;
        assert_eq!(seen.report().health.map(|health| health.level), Some(HealthLevel::Unavailable));
        assert!(seen.report().conditions.contains_key(QUOTA_EXCEEDED));
    }
}
