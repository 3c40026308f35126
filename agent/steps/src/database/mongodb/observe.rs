//! Turns what a probe has seen of one member into the pilot's reports.

use super::maintenance::{self, Task};
use super::member::{self, Member, Standing, State, Votes};
use super::membership::is_abandoned;
use super::upgrade::{Compatibility, Line};
use policies::database::mongodb::ARBITER_PRESENT;
use protocol::admin::{AdminReport, ClusterHealth, Column, Goal, HealthLevel, Lag, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::id::DatabaseIdentity;
use std::time::Duration;

/// How long a member stays ready without a primary. An election after a silent failure takes about 12 seconds.
pub const ELECTION: Duration = Duration::from_secs(15);
/// The time that the oplog window must leave for a restart, unless the observation names another.
const RESTART_TAKES: Duration = Duration::from_secs(300);

const ARBITER: &str = "the replica set has an arbiter, which has no pilot. While a member with data is down, majority \
    writes may block, and the default write concern may be w:1. Scale to three members, choose a default write \
    concern with `setDefaultRWConcern`, then remove the arbiter with `rs.remove()`";

/// One probe of a member whose process answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The member's `_id`.
    pub id: DatabaseIdentity,
    /// Its own state.
    pub own_state: State,
    /// Its configuration, with each member's state as it sees it, including its own. Empty if it has none, or does not tell.
    pub members: Vec<Member>,
    /// Its election term.
    pub term: Option<u64>,
    /// The version of its binary.
    pub version: Option<String>,
    /// Its feature compatibility version.
    pub compatibility: Option<Compatibility>,
    /// Whether [`Self::has_quorum`] held for this process within the last [`ELECTION`].
    pub had_quorum: bool,
    /// Whether its initial sync is unfinished.
    pub is_syncing: bool,
    /// Whether the primary's oplog no longer has the entries that it needs.
    pub is_stale: bool,
    /// Whether it is locked for a backup, and so does not replicate.
    pub is_locked: bool,
    /// Whether its entry has `buildIndexes: false`, so that its files have no index but that on `_id`.
    pub lacks_indexes: bool,
    /// The time between the first and the last entry of its oplog.
    pub oplog_window: Option<Duration>,
    /// Whether the oplog has reached its size, and drops old entries. Until then, a short window only means that it is young.
    pub is_oplog_full: bool,
    /// The time that a restart may take.
    pub restart_takes: Duration,
    /// Whether the pilot's user is missing or has another password, so that the probe logged in with the key instead.
    pub lacks_user: bool,
    /// Why it refuses every login of the pilot, if it does.
    pub denied: Option<String>,
}

impl Observation {
    /// A member of which nothing else is known. Assign the fields that are.
    pub fn new(id: DatabaseIdentity, own_state: State, members: Vec<Member>) -> Self {
        Self {
            id,
            own_state,
            members,
            term: None,
            version: None,
            compatibility: None,
            had_quorum: false,
            is_syncing: false,
            is_stale: false,
            is_locked: false,
            lacks_indexes: false,
            oplog_window: None,
            is_oplog_full: false,
            restart_takes: RESTART_TAKES,
            lacks_user: false,
            denied: None,
        }
    }

    /// Whether it sees a primary and a healthy majority. A primary that only a stale member's vote keeps in place commits nothing.
    pub fn has_quorum(&self) -> bool {
        self.primary().is_some() && Votes::of(&self.members).have_majority()
    }

    /// The member's phase, identity and view of the others.
    pub fn state(&self) -> DatabaseState {
        let mut state = DatabaseState::bare(self.phase());
        state.identity = Some(self.id.clone());
        state.version = self.version.clone();
        if self.has_joined() {
            state.ring = Some(RingMember::in_order(self.members.iter().filter_map(ring_member).collect()));
        }
        if state.phase == DatabasePhase::Serving {
            state.dispensable = Some(!self.is_window_too_short());
        }
        state
    }

    /// The member's role, lag, health and due calls.
    pub fn report(&self) -> AdminReport {
        let mut report =
            AdminReport { columns: self.columns(), partial_copy: self.lacks_indexes, ..AdminReport::default() };
        let phase = self.phase();
        if phase == DatabasePhase::Joining {
            report.role = Some(MemberRole::Learner);
            report.lag = self.lag();
            if report.lag.is_some_and(|lag| lag.caught_up) {
                report.due.push(Goal::Admit);
            }
            if self.is_stale {
                report
                    .notes
                    .push("out of the oplog window: enlarge the oplogs, then delete its PVC and pod".to_owned());
            }
            return report;
        }
        if phase == DatabasePhase::Serving
            && let Some(why) = &self.denied
        {
            if self.own_state == State::Primary {
                report.role = Some(MemberRole::Primary);
                report.voter = true;
            }
            let remedy = "give the user in the pilot's credentials Secret that password";
            let problem = format!("the pilot cannot log in: {why}");
            report.health = Some(ClusterHealth::new(HealthLevel::Degraded, problem, remedy));
            return report;
        }
        let Some(own) = self.own() else {
            if phase == DatabasePhase::Serving {
                self.add_other_id(&mut report);
            }
            return report;
        };
        report.voter = own.standing.votes();
        let is_recovering = self.own_state == State::Recovering;
        // Without a primary there is nothing to copy, and its data may be the best that is left.
        let has_source = self.primary().is_some();
        report.stale = is_recovering && self.is_stale && has_source;
        if !report.voter {
            // A member without a role is counted as a voter.
            report.role = Some(MemberRole::Secondary);
            report.notes.push("does not vote".to_owned());
        }
        if phase == DatabasePhase::Serving {
            self.add_service(&mut report);
        } else if self.own_state.is_readable() || (is_recovering && !has_source) {
            report.position = own.applied.map(|applied| applied.position());
        }
        report
    }

    /// The maintenance that is due.
    pub fn tasks(&self) -> Vec<Task> {
        let mut tasks = Vec::new();
        if self.own_state == State::Primary {
            tasks.extend(self.lacks_user.then_some(Task::SetUpUsers));
            tasks.extend(maintenance::of_members(&self.members));
        }
        if let Some(binary) = self.version.as_deref().and_then(Line::parse)
            && self.compatibility.is_some_and(|fcv| fcv.is_behind(binary))
        {
            tasks.push(Task::Finalize(binary));
        }
        tasks
    }

    fn add_service(&self, report: &mut AdminReport) {
        report.term = self.term;
        report.health = Some(self.health());
        if self.own_state == State::Primary {
            report.role = Some(MemberRole::Primary);
            report.cannot_hand_over = !self.others().any(|member| member.standing.is_electable());
        } else {
            report.role = Some(MemberRole::Secondary);
            report.lag = self.lag();
        }
        if self.is_locked {
            report.notes.push("locked for a backup".to_owned());
        }
        if self.is_window_too_short() {
            report.notes.push("its oplog window is too short for a restart".to_owned());
        }
        if self.members.iter().any(|member| member.standing == Standing::Arbiter) {
            report.conditions.insert(ARBITER_PRESENT.to_owned(), ARBITER.to_owned());
        }
        if self.has_quorum() {
            report.available = Some(true);
            report.maintenance = self.tasks().iter().map(Task::maintenance).collect();
        }
    }

    /// MongoDB finds its entry by the host alone, so it serves on after a user has removed that host and added it again.
    fn add_other_id(&self, report: &mut AdminReport) {
        if self.own_state == State::Primary {
            report.role = Some(MemberRole::Primary);
            report.voter = true;
            report.term = self.term;
        }
        let id = &self.id;
        let problem = format!("the member {id} is listed under another `_id`");
        let remedy =
            format!("while it is a secondary, run `rs.remove(HOST)`, then `rs.add({{_id: {id}, host: HOST}})`");
        report.health = Some(ClusterHealth::new(HealthLevel::Degraded, problem, remedy));
    }

    fn own(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.id == self.id)
    }

    fn others(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.id != self.id)
    }

    fn primary(&self) -> Option<&Member> {
        member::primary(&self.members)
    }

    fn has_joined(&self) -> bool {
        self.own().is_some_and(|own| own.standing != Standing::Joining) && self.own_state != State::Removed
    }

    fn phase(&self) -> DatabasePhase {
        if self.own_state == State::Removed {
            // A member that cannot resolve its own host has the same state, but is still listed.
            let is_unlisted = !self.members.is_empty() && self.own().is_none();
            return if is_unlisted { DatabasePhase::Left } else { DatabasePhase::Starting };
        }
        if self.is_syncing || self.own().is_some_and(|own| own.standing == Standing::Joining) {
            return DatabasePhase::Joining;
        }
        // A wrong password in the pilot's Secret must not take the members out of their Services.
        let is_in_service = self.denied.is_some() || self.has_quorum() || self.had_quorum;
        if self.own_state.is_readable() && is_in_service { DatabasePhase::Serving } else { DatabasePhase::Starting }
    }

    fn lag(&self) -> Option<Lag> {
        let own = self.own()?;
        let primary = self.primary()?;
        let seconds = u64::from(own.seconds_behind(primary)?);
        let mut lag = Lag::new(seconds, own.has_caught_up(primary) && !self.is_locked);
        lag.millis = Some(seconds * 1000);
        Some(lag)
    }

    /// Whether the others would drop entries that it needs during a restart. Their oplogs fill as fast as its own.
    fn is_window_too_short(&self) -> bool {
        let lag = Duration::from_secs(self.lag().map_or(0, |lag| lag.behind));
        let others_write = self.others().any(|member| member.standing.is_electable());
        let is_short = self.oplog_window.is_some_and(|window| window < self.restart_takes.saturating_add(lag));
        others_write && self.is_oplog_full && is_short
    }

    fn health(&self) -> ClusterHealth {
        if !self.has_quorum() {
            let problem = "the replica set has no primary with a healthy majority";
            let remedy = "wait for the election, or bring the other members back";
            return ClusterHealth::new(HealthLevel::Unavailable, problem, remedy);
        }
        let members = || self.members.iter().filter(|member| member.standing != Standing::Joining);
        let all = members().count();
        let healthy = members().filter(|member| member.is_healthy()).count();
        let summary = format!("{healthy} of {all} members are healthy");
        if healthy < all {
            return ClusterHealth::new(HealthLevel::Degraded, summary, "bring the others back, or replace them");
        }
        ClusterHealth::new(HealthLevel::Healthy, summary, "")
    }

    fn columns(&self) -> Vec<Column> {
        let mut columns = vec![Column::new("STATE", self.own_state.name())];
        if let Some(fcv) = self.compatibility {
            columns.push(Column::new("FCV", fcv.version.to_string()));
        }
        if let Some(window) = self.oplog_window {
            let minutes = window.as_secs() / 60;
            let text = if minutes < 120 { format!("{minutes}m") } else { format!("{}h", minutes / 60) };
            columns.push(Column::new("OPLOG", text));
        }
        columns
    }
}

/// An arbiter has no pilot, and a joining member that is down has neither data nor a vote. Neither holds up an operation.
fn ring_member(member: &Member) -> Option<RingMember> {
    if member.standing == Standing::Arbiter || is_abandoned(member) {
        return None;
    }
    let identity = member.id.clone();
    let is_known = member.state != State::Unknown;
    if member.standing == Standing::Joining {
        return is_known.then_some(RingMember { identity, status: RingStatus::Joining, up: Some(true) });
    }
    // A member that answers but does not replicate acknowledges no write, so it counts as down.
    Some(RingMember { identity, status: RingStatus::Normal, up: is_known.then_some(member.state.is_readable()) })
}

#[cfg(test)]
mod tests;
