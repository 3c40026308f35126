//! Turns what a probe has seen of one member into the pilot's reports.

use super::group::GroupName;
use super::join::{self, Obstacle};
use super::regroup::Ledger;
use super::uuid::Uuid;
use super::view::{self, Member, Peer, State, View};
use policies::database::mysql::{NO_GROUP, UNSUPPORTED_TABLES};
use protocol::admin::{AdminReport, ClusterHealth, Column, HealthLevel, Lag, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::regroup::{GroupReport, Holdings, Standing};
use std::time::Duration;

/// A secondary has caught up if it applies transactions within this time of their commit.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(5);
/// If that time is unknown, a secondary has caught up with a backlog of at most so many transactions.
pub const CAUGHT_UP_BACKLOG: u64 = 1000;
/// How many bytes of table names a condition has, so that the report stays below its limit.
const LONGEST_LIST: usize = 240;

/// One probe of a member whose server answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The member's `server_uuid`.
    pub id: Uuid,
    /// Its own view.
    pub view: View,
    /// The recent answers of other members. A primary needs them to have its role confirmed.
    pub peers: Vec<Peer>,
    /// The version of its server.
    pub version: Option<String>,
    /// Whether it accepts clients: `offline_mode` is off.
    pub is_open: bool,
    /// Whether `read_only` is on.
    pub is_read_only: bool,
    /// Whether `super_read_only` is off, so that at least administrators can write.
    pub is_unprotected: bool,
    /// Whether its data was cloned for a join, and it has never been `ONLINE` as a member that the cluster state records.
    pub is_new: bool,
    /// Whether it has left the group permanently.
    pub has_left: bool,
    /// Whether it is an adopted server that takes writes outside any group.
    pub is_standalone: bool,
    /// The number of transactions that it has received and not applied.
    pub backlog: u64,
    /// The age of the oldest transaction that it is applying.
    pub delay: Option<Duration>,
    /// Why it was last refused admission, until it is admitted.
    pub obstacle: Option<Obstacle>,
    /// Why it is in no group, such as the server's last error.
    pub waiting: Option<String>,
    /// The tables that Group Replication cannot take, each with its reason, as in `shop.log (no primary key)`.
    pub unsupported_tables: Vec<String>,
    /// Its promise and its last group.
    pub ledger: Ledger,
    /// Whether the pilot was starting or stopping its replication at any time during the probe.
    pub is_changing: bool,
    /// What it holds, from the end of its preparation for a regroup until it starts replication.
    pub holdings: Option<Holdings>,
    /// Why that preparation has failed, or the bootstrap after it.
    pub failure: Option<String>,
    /// The name of a voting member that its messages do not reach.
    pub stalled_link: Option<String>,
}

impl Observation {
    /// A member that is closed to clients, and of which nothing else is known. Assign the fields that are.
    pub fn new(id: Uuid, view: View) -> Self {
        Self {
            id,
            view,
            peers: Vec::new(),
            version: None,
            is_open: false,
            is_read_only: false,
            is_unprotected: false,
            is_new: false,
            has_left: false,
            is_standalone: false,
            backlog: 0,
            delay: None,
            obstacle: None,
            waiting: None,
            unsupported_tables: Vec::new(),
            ledger: Ledger::default(),
            is_changing: false,
            holdings: None,
            failure: None,
            stalled_link: None,
        }
    }

    /// Whether it votes in a group that has a majority, and no peer knows better.
    pub fn has_majority(&self) -> bool {
        self.view.state_of(self.id).votes() && self.view.has_majority() && !self.is_outvoted()
    }

    /// Whether it may accept clients. If that differs from [`Self::is_open`], the pilot changes `offline_mode`.
    ///
    /// A new member may be elected at any moment, and no regroup would wait for the writes that it has acknowledged.
    pub fn may_serve(&self) -> bool {
        let is_online = self.view.state_of(self.id) == State::Online && self.has_majority();
        let keeps_promise = self.view.group.is_some_and(|group| group.generation() >= self.ledger.floor());
        !self.has_left && !self.is_new && (self.is_standalone || (is_online && keeps_promise))
    }

    /// Whether it calls itself the primary, which may be out of date.
    pub fn claims_primary(&self) -> bool {
        self.view.primary().is_some_and(|primary| primary.id == self.id)
    }

    /// Whether more than half of its group, including itself, call it the primary.
    pub fn is_confirmed_primary(&self) -> bool {
        let agrees = |member: &&Member| member.id == self.id || self.is_backed_by(member.id);
        let votes = self.view.members.iter().filter(agrees).count();
        self.claims_primary() && self.has_majority() && votes * 2 > self.view.members.len()
    }

    /// Whether it is the primary and refuses writes, as it does for a moment after an election.
    pub fn is_read_only_primary(&self) -> bool {
        self.claims_primary() && self.is_read_only
    }

    /// Whether it takes writes beside the primary. The group would apply them without checking for conflicts.
    pub fn is_writable_secondary(&self) -> bool {
        self.view.is_secondary(self.id) && self.is_unprotected
    }

    /// The member's phase, identity and view of the others.
    pub fn state(&self) -> DatabaseState {
        let mut state = DatabaseState::bare(self.phase());
        state.identity = Some(self.id.identity());
        state.version = self.version.clone();
        if self.is_standalone {
            let own = RingMember { identity: self.id.identity(), status: RingStatus::Normal, up: Some(true) };
            state.ring = Some(RingMember::in_order(vec![own]));
        } else if self.view.state_of(self.id) == State::Online && self.has_majority() {
            state.ring = Some(RingMember::in_order(self.view.members.iter().map(ring_member).collect()));
        }
        if state.phase == DatabasePhase::Serving {
            state.dispensable = Some(self.stalled_link.is_none());
        }
        state
    }

    /// The member's role, lag and health.
    pub fn report(&self) -> AdminReport {
        let mut report =
            AdminReport { columns: self.columns(), group: Some(self.group_report()), ..AdminReport::default() };
        let phase = self.phase();
        if phase == DatabasePhase::Serving {
            self.add_service(&mut report);
        } else if phase != DatabasePhase::Left {
            self.add_absence(&mut report);
        }
        report
    }

    fn group_report(&self) -> GroupReport {
        let mut report = GroupReport {
            standing: self.standing(),
            promised: self.ledger.promised,
            last: self.ledger.last,
            holdings: self.holdings.clone(),
            failure: self.failure.clone(),
            ..GroupReport::default()
        };
        if report.standing == Standing::Active {
            report.last = self.view.group.map(GroupName::group);
        }
        report
    }

    fn standing(&self) -> Standing {
        if self.is_standalone && !self.unsupported_tables.is_empty() {
            Standing::Standalone
        } else if self.has_majority() && self.view.group.is_some() {
            Standing::Active
        } else if self.is_changing || self.view.state_of(self.id).votes() {
            Standing::Changing
        } else {
            Standing::Outside
        }
    }

    fn add_service(&self, report: &mut AdminReport) {
        report.voter = true;
        report.available = Some(true);
        report.health = Some(self.health());
        if self.is_standalone {
            report.role = Some(MemberRole::Primary);
            report.cannot_hand_over = true;
            if !self.unsupported_tables.is_empty() {
                report.conditions.insert(UNSUPPORTED_TABLES.to_owned(), self.name_unsupported_tables());
            }
            return;
        }
        report.term = self.view.term();
        if self.is_confirmed_primary() {
            report.role = Some(MemberRole::Primary);
            report.cannot_hand_over = self.view.successors().next().is_none();
        } else if self.claims_primary() {
            report.notes.push("no majority has confirmed that it is the primary".to_owned());
        } else {
            report.role = Some(MemberRole::Secondary);
            report.lag = Some(self.lag());
        }
        if self.view.primary().is_none() {
            report.available = None;
        }
    }

    fn add_absence(&self, report: &mut AdminReport) {
        if self.is_new {
            report.role = Some(MemberRole::Learner);
        }
        match &self.obstacle {
            Some(Obstacle::Stale) => {
                report.stale = true;
                report.notes.push("the group has purged binary logs that it needs".to_owned());
            }
            Some(Obstacle::Errant(extra)) => {
                let count = extra.count();
                let noun = if count == 1 { "transaction" } else { "transactions" };
                report.diverged = Some(format!("{count} {noun} that the group lacks ({})", extra.abbreviated()));
                report.notes.push("has errant transactions".to_owned());
            }
            Some(Obstacle::Conflict(code)) => {
                let cause = if join::conflict(&[*code]).is_some() { "changes" } else { "data or settings" };
                report.diverged = Some(format!("{cause} that conflict with the group's transactions (error {code})"));
                report.notes.push("cannot apply the group's transactions".to_owned());
            }
            None if self.is_new && self.view.state_of(self.id) == State::Online => {
                report.notes.push("admits no clients until the cluster state records it".to_owned());
            }
            None => report.notes.extend(self.waiting.clone()),
        }
    }

    fn is_backed_by(&self, id: Uuid) -> bool {
        let Some(peer) = self.peers.iter().find(|peer| peer.id == id) else { return false };
        peer.view.group == self.view.group && peer.view.primary().is_some_and(|primary| primary.id == self.id)
    }

    /// Whether the others have gone on without it. A server that was frozen does not know that for some seconds.
    fn is_outvoted(&self) -> bool {
        let is_expelled = view::latest(&self.peers)
            .is_some_and(|latest| latest.term() > self.view.term() && latest.member(self.id).is_none());
        is_expelled || join::is_superseded(&self.view, &self.peers)
    }

    fn phase(&self) -> DatabasePhase {
        if self.has_left {
            DatabasePhase::Left
        } else if self.may_serve() && self.is_open {
            DatabasePhase::Serving
        } else if self.is_new {
            DatabasePhase::Joining
        } else {
            DatabasePhase::Starting
        }
    }

    fn lag(&self) -> Lag {
        let is_close = self.delay.map_or(self.backlog <= CAUGHT_UP_BACKLOG, |delay| delay <= CAUGHT_UP_WITHIN);
        let mut lag = Lag::new(self.backlog, is_close);
        // The server has no delay to report while it applies nothing, as it does most of the time when it has caught up.
        let delay = self.delay.or(is_close.then_some(Duration::ZERO));
        lag.millis = delay.map(|delay| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX));
        lag
    }

    fn health(&self) -> ClusterHealth {
        if self.is_standalone {
            let remedy = "run `pilot doctor` to list the tables that keep it from becoming one";
            return ClusterHealth::new(HealthLevel::Degraded, "the server is not a group yet", remedy);
        }
        if self.view.primary().is_none() {
            return ClusterHealth::new(HealthLevel::Unavailable, NO_GROUP, "wait for the election");
        }
        if self.is_read_only_primary() {
            let remedy = "if this lasts, run `SET GLOBAL read_only = OFF` on it";
            return ClusterHealth::new(HealthLevel::Degraded, "the primary is read-only", remedy);
        }
        let online = self.view.online().count();
        let all = self.view.members.len();
        let summary = format!("{online} of {all} members in the group are ONLINE");
        if self.view.members.iter().any(|member| !member.state.votes()) {
            return ClusterHealth::new(HealthLevel::Degraded, summary, "bring the others back, or replace them");
        }
        if let Some(member) = &self.stalled_link {
            let problem = format!("the group's messages do not reach {member}, so commits may need all other members");
            let remedy = "check the network to that member. This ends within two minutes of its repair";
            return ClusterHealth::new(HealthLevel::Degraded, problem, remedy);
        }
        ClusterHealth::new(HealthLevel::Healthy, summary, "")
    }

    fn name_unsupported_tables(&self) -> String {
        let mut named: Vec<&str> = Vec::new();
        let mut length = 0;
        for table in &self.unsupported_tables {
            length += table.len() + 2;
            if length > LONGEST_LIST && !named.is_empty() {
                break;
            }
            named.push(table);
        }
        let mut list = named.join(", ");
        if named.len() < self.unsupported_tables.len() {
            list = format!("{list} and {} more", self.unsupported_tables.len() - named.len());
        }
        format!(
            "Group Replication cannot take {list}. The server serves alone until every table uses InnoDB and has a \
             primary key. `pilot doctor` lists them"
        )
    }

    fn columns(&self) -> Vec<Column> {
        let state = if self.is_standalone {
            "STANDALONE"
        } else if self.view.state_of(self.id).votes() && self.is_outvoted() {
            "EXPELLED"
        } else {
            self.view.state_of(self.id).name()
        };
        vec![Column::new("STATE", state)]
    }
}

fn ring_member(member: &Member) -> RingMember {
    let status = if member.state == State::Recovering { RingStatus::Joining } else { RingStatus::Normal };
    RingMember { identity: member.id.identity(), status, up: Some(member.state.votes()) }
}

#[cfg(test)]
mod tests;
