//! The members' admin reports, prepared for display: roles, lag, drains and the cluster's health.

use super::ring::RingOverview;
use super::writes::Writes;
use policies::database::DatabaseTraits;
use protocol::admin::{AdminReport, AdminReports, ClusterHealth, Column, Drain, HealthLevel, Lag, MemberRole};
use protocol::health::CommitState;
use protocol::id::PilotName;
use protocol::rebuild::RebuildStage;
use protocol::view::Liveness;
use std::collections::BTreeMap;
use steps::pilot::state::{MemberState, StateDocument};

/// `/state` does not name the database, so one whose pilots send admin reports gets the neutral words.
static ANY_DATABASE: DatabaseTraits = DatabaseTraits::neutral("any");

/// What is displayed about the database of a cluster.
pub(crate) struct AdminView {
    pub(crate) traits: &'static DatabaseTraits,
    /// The last report of each member that has one.
    reports: BTreeMap<PilotName, AdminReport>,
    /// The worst health that a reachable member reports.
    pub(crate) health: Option<ClusterHealth>,
    /// The member that reports it.
    health_from: Option<PilotName>,
    /// Whether a reachable member has sent a report in which it is the elected one.
    pub(crate) has_leader: bool,
    /// Whether the status page shows the columns of the reports.
    pub(crate) has_columns: bool,
    /// Set if the members form a token ring. They then have no roles or lag, even if they send reports.
    pub(crate) ring: Option<RingOverview>,
    pub(crate) writes: Writes,
    /// Why each member's database keeps exiting.
    pub(super) crashes: BTreeMap<PilotName, String>,
}

impl AdminView {
    pub(crate) fn of(state: &StateDocument, sent: &AdminReports) -> Self {
        Self::with_ring(state, sent, RingOverview::of(state, sent, None))
    }

    /// As [`Self::of`], with the ring that the answering pilot has published.
    pub(crate) fn with_ring(state: &StateDocument, sent: &AdminReports, ring: Option<RingOverview>) -> Self {
        let crash =
            |report: &AdminReport| report.conditions.get(policies::reconcile::conditions::DATABASE_CRASHING).cloned();
        let crashes = sent.iter().filter_map(|(name, report)| Some((name.clone(), crash(report)?))).collect();
        // A pilot whose report is derived sends one only to raise conditions.
        let mut databases = state.members.iter().filter_map(|member| member.database.as_ref());
        let is_derived = databases.any(|database| AdminReport::derived_facts(database).is_some());
        let sent = if is_derived { &AdminReports::new() } else { sent };
        let traits = if sent.is_empty() || ring.is_some() {
            DatabaseTraits::of_reports(state.members.iter().filter_map(|member| member.database.as_ref()))
        } else {
            &ANY_DATABASE
        };
        let mut reports = BTreeMap::new();
        for member in &state.members {
            let report = match sent.get(&member.name) {
                Some(sent) if ring.is_some() => Some(of_ring_member(sent)),
                Some(sent) => Some(spelled_out(sent, traits)),
                None => member.database.as_ref().and_then(AdminReport::derived),
            };
            if let Some(report) = report {
                reports.insert(member.name.clone(), report);
            }
        }
        let reachable = state.members.iter().filter(|member| member.liveness == Liveness::Live);
        let mut roles = reachable.clone().filter_map(|member| sent.get(&member.name)?.role);
        let has_leader = roles.any(|role| role == MemberRole::Primary);
        let healths = reachable.filter_map(|member| Some((&member.name, reports.get(&member.name)?.health.as_ref()?)));
        let worst = healths.max_by_key(|(_, health)| health.level);
        let (health_from, health) = worst.map(|(name, health)| (name.clone(), health.clone())).unzip();
        Self {
            traits,
            reports,
            health,
            health_from,
            has_leader,
            has_columns: !sent.is_empty(),
            ring,
            writes: Writes::default(),
            crashes,
        }
    }

    pub(crate) fn with_writes(mut self, writes: Writes) -> Self {
        self.writes = writes;
        if let Some(link) = self.broken_link() {
            self.health = Some(link);
        }
        self
    }

    /// A fresh commit on a majority outranks the view of a member that sees no working primary.
    fn broken_link(&self) -> Option<ClusterHealth> {
        let is_outage =
            |report: &AdminReport| report.health.as_ref().is_some_and(|it| it.level == HealthLevel::Unavailable);
        let member = self.health_from.as_ref()?;
        let primary = self.writes.primary_name()?;
        let of_member = self.report(member)?;
        let of_primary = self.report(primary)?;
        let commits = self.writes.members.get(primary)?.commits == CommitState::Ok;
        let works = commits && of_primary.available == Some(true) && !is_outage(of_primary);
        (works && is_outage(of_member) && of_member.available != Some(true)).then(|| {
            let problem = format!("{member} cannot reach the primary {primary}, which commits without it");
            ClusterHealth::new(HealthLevel::Degraded, problem, "if this lasts, check the network between their nodes")
        })
    }

    /// Whether any member has a report from which the cluster's health should follow.
    pub(crate) fn has_reports(&self) -> bool {
        self.ring.is_none() && !self.reports.is_empty()
    }

    /// Whether no reachable member is the elected one, or knows of it.
    pub(crate) fn lacks_leader(&self) -> bool {
        self.writes.lacks_primary() || (self.has_reports() && self.health.is_none() && !self.has_leader)
    }

    pub(crate) fn report(&self, member: &PilotName) -> Option<&AdminReport> {
        self.reports.get(member)
    }

    /// The headings of all members' columns, in the order in which they first occur.
    pub(crate) fn headings(&self) -> Vec<&str> {
        let mut headings = Vec::new();
        for column in self.reports.values().flat_map(|report| &report.columns) {
            if !headings.contains(&column.name.as_str()) {
                headings.push(column.name.as_str());
            }
        }
        headings
    }

    /// A member's value under this heading, if it is known.
    pub(crate) fn cell(&self, member: &PilotName, heading: &str) -> Option<&str> {
        let column = self.report(member)?.columns.iter().find(|column| column.name == heading)?;
        if column.value.is_empty() { None } else { Some(&column.value) }
    }

    /// As [`Self::cell`], but marked as old if the member's pilot is gone. Two primaries would look like a split brain.
    pub(crate) fn shown_cell(&self, member: &MemberState, heading: &str) -> Option<String> {
        let value = self.cell(&member.name, heading)?;
        let is_old = member.liveness != Liveness::Live && !matches!(value, "-" | "unknown");
        Some(if is_old { format!("was {value}") } else { value.to_owned() })
    }
}

/// Whether the member's datacenter has joined a ring and lacks its data.
pub(super) fn awaits_rebuild(report: &AdminReport) -> bool {
    report.rebuild == Some(RebuildStage::Awaited)
}

/// A sent report with a note for the rebuild.
fn of_ring_member(sent: &AdminReport) -> AdminReport {
    let mut report = sent.clone();
    if awaits_rebuild(sent) {
        report.notes.push("not ready until the rebuild has finished".to_owned());
    }
    report
}

/// A sent report with columns, notes and a health for its typed fields.
fn spelled_out(sent: &AdminReport, traits: &DatabaseTraits) -> AdminReport {
    let mut report = sent.clone();
    report.columns = vec![Column::new("ROLE", role(sent)), Column::new("LAG", lag(sent))];
    report.columns.extend(sent.columns.iter().cloned());
    report.notes.extend(drain(&sent.drain));
    if report.health.is_none() {
        report.health = match sent.available {
            Some(true) => Some(ClusterHealth::new(HealthLevel::Healthy, "all data is available", "")),
            Some(false) => {
                let remedy = "if this lasts, check the members' pods and logs";
                Some(ClusterHealth::new(HealthLevel::Unavailable, traits.terms.unavailable, remedy))
            }
            None => None,
        };
    }
    report
}

fn role(report: &AdminReport) -> &'static str {
    match report.role {
        Some(MemberRole::Primary) => "primary",
        Some(MemberRole::Secondary) => "replica",
        Some(MemberRole::Learner) => "learner",
        _ => "",
    }
}

fn lag(report: &AdminReport) -> String {
    // A replica measures its lag against the last position that it has heard of.
    let sees_no_primary = report.health.as_ref().is_some_and(|health| health.level == HealthLevel::Unavailable);
    match report.lag {
        Some(_) if sees_no_primary => "unknown".to_owned(),
        Some(Lag { millis: Some(millis), .. }) => format!("{millis} ms"),
        Some(lag) => lag.behind.to_string(),
        None if report.role == Some(MemberRole::Primary) => "-".to_owned(),
        None => String::new(),
    }
}

fn drain(drain: &Drain) -> Option<String> {
    match drain {
        Drain::Running { remaining: Some(remaining) } => Some(format!("being drained, {remaining} remaining")),
        Drain::Running { remaining: None } => Some("being drained".to_owned()),
        Drain::Blocked { reason } => Some(format!("the drain cannot finish: {reason}")),
        Drain::Done => Some("drained".to_owned()),
        Drain::None | Drain::Unknown => None,
    }
}
