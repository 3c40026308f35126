//! Whether clients can write: the primary, commits and the members' volumes.
//!
//! These findings come from the members' own reports and not from conditions, because the coordinator may be the sick member.

use super::admin::AdminView;
use super::{Finding, Level, overview};
use protocol::admin::MemberRole;
use protocol::health::{CommitState, HealthReports, MemberHealth, VolumeCondition};
use protocol::id::PilotName;
use protocol::overview::Notice;
use protocol::primary::ROLE_LABEL;
use protocol::scaling::RuleStatus;
use protocol::tolerance::SettingsCheck;
use protocol::view::Liveness;
use std::time::Duration;
use steps::pilot::primary::status::{PrimaryChange, PrimaryStatus};
use steps::pilot::state::StateDocument;

/// A peer whose commits are `Ok` has seen one within so many seconds.
const RECENT_COMMIT_SECONDS: u64 = 10;
/// An election that takes longer than this needs the user.
const ELECTION_TIME: Duration = Duration::from_secs(30);
/// The most settings that one message names.
const NAMED_SETTINGS: usize = 5;

/// The parts of `/state` that show whether clients can write.
#[derive(Debug, Clone, Default)]
pub(crate) struct Writes {
    /// The reports of the answering pilot and its reachable peers.
    pub(crate) members: HealthReports,
    /// `None` for a database without a primary.
    pub(crate) primary: Option<PrimaryStatus>,
    /// The last end of the log archive that the answering pilot has heard of, in Unix seconds.
    pub(crate) archive_end: Option<u64>,
    /// The coordinator's report on the policy's rules.
    pub(crate) rules: Vec<RuleStatus>,
}

/// The age of the newest commit that a member has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastCommit {
    pub(crate) seconds: u64,
    /// False if `seconds` is an upper bound.
    pub(crate) exact: bool,
}

impl Writes {
    pub(crate) fn last_commit(&self) -> Option<LastCommit> {
        let age = |health: &MemberHealth| match (health.commit_age_seconds, health.commits) {
            (Some(seconds), _) => Some(LastCommit { seconds, exact: true }),
            (None, CommitState::Ok) => Some(LastCommit { seconds: RECENT_COMMIT_SECONDS, exact: false }),
            (None, CommitState::Stalled | CommitState::Unknown) => None,
        };
        self.members.values().filter_map(age).min_by_key(|commit| commit.seconds)
    }

    pub(crate) fn primary_name(&self) -> Option<&PilotName> {
        self.primary.as_ref()?.name.as_ref()
    }

    /// The recent failovers and switchovers, oldest first.
    pub(crate) fn changes(&self) -> &[PrimaryChange] {
        self.primary.as_ref().map_or(&[], |primary| &primary.changes)
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.stalled_members().next().is_some()
    }

    /// The members whose commits are stalled. None counts while the primary commits, as beside a former primary that is cut off.
    fn stalled_members(&self) -> impl Iterator<Item = (&PilotName, &MemberHealth)> {
        let of_primary = self.primary_name().and_then(|primary| self.members.get(primary));
        let commits = of_primary.is_some_and(|health| health.commits == CommitState::Ok);
        self.members.iter().filter(move |(_, health)| !commits && health.commits == CommitState::Stalled)
    }

    pub(crate) fn lacks_primary(&self) -> bool {
        self.primary.is_some() && self.primary_name().is_none()
    }

    pub(crate) fn has_sick_volume(&self, member: &PilotName) -> bool {
        self.members.get(member).is_some_and(|health| health.volume.is_sick())
    }

    /// What is wrong with a member, in a few words each.
    pub(crate) fn problems(&self, member: &PilotName) -> Vec<String> {
        let mut problems = Vec::new();
        let Some(health) = self.members.get(member) else { return problems };
        if health.volume.is_sick() {
            problems.push(format!("volume {}", health.volume));
        }
        if health.commits == CommitState::Stalled {
            problems.push("commits stalled".to_owned());
        }
        if health.login_error.is_some() {
            problems.push("fails new clients".to_owned());
        }
        problems
    }

    /// Whether the two are equal apart from the times that change with every probe.
    pub(crate) fn differs_in_times_only(&self, other: &Self) -> bool {
        let without_times =
            |health: &MemberHealth| MemberHealth { flush_millis: None, commit_age_seconds: None, ..health.clone() };
        self.primary == other.primary
            && self.rules == other.rules
            && self.members.keys().eq(other.members.keys())
            && self.members.values().map(without_times).eq(other.members.values().map(without_times))
    }

    /// Whether the members' reports say what this condition of the coordinator says.
    pub(super) fn repeats(&self, notice: &Notice) -> bool {
        !self.members.is_empty() && matches!(notice.condition.as_deref(), Some("VolumeUnhealthy" | "CommitsStalled"))
    }

    /// One finding for each sick volume.
    pub(crate) fn sick_volumes(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (name, health) in &self.members {
            let Some(remedy) = health.volume.remedy() else { continue };
            let mut message = format!("the volume of {name} is {}", health.volume);
            if let Some(error) = &health.volume_error {
                message.push_str(&format!(": {error}"));
            } else if health.volume == VolumeCondition::Slow
                && let Some(millis) = health.flush_millis
            {
                message.push_str(&format!(": a flush takes about {millis} ms"));
            }
            if let Some(response) = &health.response {
                message.push_str(&format!(". In response, {response}"));
            }
            findings.push(Finding::new(Level::Attention, message, remedy));
        }
        findings
    }

    /// A note if UDP does not connect all pilots.
    pub(super) fn gossip_over_tcp(&self) -> Option<Finding> {
        let (name, _) = self.members.iter().find(|(_, health)| health.pilot.gossip_over_tcp)?;
        let message = format!("gossip uses TCP, because UDP from other pilots does not reach {name}");
        let action =
            "open port 7302/UDP between the nodes when you can: over TCP, packet loss can make a pilot seem down";
        Some(Finding::new(Level::Healthy, message, action))
    }

    /// The members that have compared their servers' settings with the declared ones.
    pub(crate) fn settings_checks(&self) -> impl Iterator<Item = (&PilotName, &SettingsCheck)> {
        self.members.iter().filter_map(|(name, health)| Some((name, health.tolerance.as_ref()?.settings.as_ref()?)))
    }

    /// One note for all members that do not run with the declared settings. A rollout or an operator's tuning is no fault.
    pub(crate) fn differing_settings(&self) -> Option<Finding> {
        let mut differing = self.settings_checks().filter(|(_, check)| !check.differing.is_empty());
        let (name, check) = differing.next()?;
        let names: Vec<String> = check.differing.iter().take(NAMED_SETTINGS).map(|name| format!("`{name}`")).collect();
        let mut message = format!("{name} does not run with the declared value of {}", names.join(", "));
        if check.differing.len() > NAMED_SETTINGS {
            message.push_str(" and others");
        }
        let others = differing.count();
        if others > 0 {
            message.push_str(&format!(", and the settings differ on {others} more"));
        }
        Some(Finding::new(Level::Healthy, message, check.remedy.clone()))
    }

    /// One finding for all members whose commits are stalled.
    pub(crate) fn stalled_commits(&self) -> Option<Finding> {
        let mut stalled = self.stalled_members();
        let (name, health) = stalled.next()?;
        let mut message = match stalled.count() {
            0 => format!("commits are stalled on {name}"),
            others => format!("commits are stalled on {name} and {others} more"),
        };
        if let Some(error) = &health.commit_error {
            message.push_str(&format!(": {error}"));
        }
        let action = format!(
            "follow the database's reason. If it names no remedy, check that most members serve, reach each other and \
             have healthy volumes, then read the log of {name}"
        );
        Some(Finding::new(Level::Attention, message, action))
    }
}

/// Whether a member follows a primary whose own pilot does not report.
pub(super) fn has_unreported_primary(state: &StateDocument, admin: &AdminView) -> bool {
    let reachable = state.members.iter().filter(|member| member.liveness == Liveness::Live);
    let mut reports = reachable.filter_map(|member| admin.report(&member.name));
    admin.writes.lacks_primary() && reports.any(|report| report.available == Some(true))
}

/// The last known primary, if its pilot is unreachable and no other member has taken over. Its database may still commit.
pub(crate) fn silent_primary<'a>(state: &'a StateDocument, admin: &AdminView) -> Option<&'a PilotName> {
    if !admin.writes.lacks_primary() {
        return None;
    }
    let mut claims = Vec::new();
    for member in state.members.iter().filter(|member| member.liveness != Liveness::Live) {
        if let Some(report) = admin.report(&member.name).filter(|report| report.role == Some(MemberRole::Primary)) {
            claims.push((report.term, &member.name));
        }
    }
    claims.into_iter().max().map(|(_, name)| name)
}

/// The finding for an initialized cluster without a primary.
pub(super) fn missing_primary(state: &StateDocument, admin: &AdminView) -> Option<Finding> {
    let since = admin.writes.primary.as_ref()?.absent_since?;
    if state.roster.is_empty() {
        return None;
    }
    let reachable = state.members.iter().filter(|member| member.liveness == Liveness::Live);
    let mut reports = reachable.filter_map(|member| admin.report(&member.name));
    // A database that is available has a primary whose pilot cannot report it.
    let is_explained = reports.any(|report| report.busy || report.available == Some(true));
    let is_planned = state.operation.as_ref().is_some_and(|operation| match operation.kind.as_str() {
        "form" | "regroup" => true,
        "restart" => state.roster.len() < 3,
        _ => false,
    });
    let is_overdue = state.me.now.since(since) >= ELECTION_TIME && !is_explained && !is_planned;
    let level = if is_overdue { Level::Attention } else { Level::Working };
    let action = if has_unreported_primary(state, admin) {
        "the other members still follow a primary: if this lasts, check the container `pilot` in its pod"
    } else if state.operation.as_ref().is_some_and(|operation| operation.kind == "form") {
        "the first member is starting, and becomes the primary: wait, and follow the progress with `pilot status --watch`"
    } else {
        "an election needs a majority of the members: bring back those that are down, with their volumes"
    };
    Some(Finding::new(level, "no reachable member is the primary", action))
}

/// The finding for a primary that new clients do not reach.
///
/// Each pilot compares the labels with the primary that it sees itself, because the coordinator may not know of an election yet.
pub(super) fn unrouted_primary(state: &StateDocument, admin: &AdminView) -> Option<Finding> {
    let primary = admin.writes.primary_name()?;
    let endpoints = overview(state)?.write_endpoints.as_ref()?;
    let message = match endpoints.iter().find(|name| *name != primary) {
        Some(other) => format!("the write Service leads to {other}, and the primary is {primary}"),
        None if endpoints.is_empty() => format!("the write Service does not lead to the primary {primary} yet"),
        None => return None,
    };
    let action = format!(
        "wait; if this lasts, check that the pod {primary} is ready, and that only it has the label {ROLE_LABEL}=primary"
    );
    Some(Finding::new(Level::Working, message, action))
}

/// The primary's failed hand-over, while it is recent or the coordinator has work that may wait for it.
pub(super) fn failed_hand_over(state: &StateDocument, admin: &AdminView) -> Option<Finding> {
    let primary = admin.writes.primary_name()?;
    let failure = admin.writes.primary.as_ref()?.failed_hand_over.as_ref()?;
    let is_recent = admin.report(primary).is_some_and(|report| report.hand_over.is_some());
    let message = format!("the switchover from {primary} to {} failed: {}", failure.to, failure.error);
    if !failure.retried {
        let action = "remove the cause, then run `pilot switchover` again";
        return is_recent.then(|| Finding::new(Level::Healthy, message, action));
    }
    let is_subject = state.operation.as_ref().is_some_and(|operation| operation.subject == primary.as_str());
    let mut notices = overview(state).into_iter().flat_map(|overview| &overview.notices);
    let is_awaited = notices.any(|notice| notice.subject.as_deref() == Some(primary.as_str()));
    let action =
        format!("remove the cause: the switchover is retried, and the work on {primary} waits until it succeeds");
    (is_recent || is_subject || is_awaited).then(|| Finding::new(Level::Attention, message, action))
}
