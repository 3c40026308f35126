//! Condenses a state document into an answer: is the cluster healthy, what is it doing, and does it need the user?
//!
//! `pilot status`, `pilot why`, `pilot doctor`, `/state`, the status page and the metrics all use it, so they agree.

pub(crate) mod admin;
pub(crate) mod backups;
mod bottlenecks;
mod clients;
mod coordinator;
mod copies;
mod findings;
mod forecast;
mod headline;
mod hold;
pub(crate) mod peers;
pub(crate) mod protection;
pub(crate) mod ring;
pub(crate) mod rules;
pub(crate) mod site;
mod site_lines;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;
pub(crate) mod words;
mod write_lines;
pub(crate) mod writes;

pub(crate) use findings::Finding;

use crate::clock::unix_now;
use admin::AdminView;
use backups::ProtectionSummary;
use policies::plan::condition::DATACENTER_REMOVED;
use protocol::database::DatabasePhase;
use protocol::id::{OperationId, PilotName};
use protocol::job::JobKind;
use protocol::overview::{Estimate, StatusOverview};
use protocol::record::rack_restart::split_step;
use protocol::view::Liveness;
use serde::Serialize;
use site::FencedSite;
use steps::pilot::state::{MemberState, StateDocument};

/// How the cluster is doing, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Level {
    /// All members serve, and nothing is under way.
    Healthy,
    /// Something is under way or waits, and needs no help.
    Working,
    /// The cluster needs you.
    Attention,
}

#[derive(Debug, Serialize)]
pub(crate) struct Summary {
    pub(crate) name: String,
    pub(crate) level: Level,
    pub(crate) headline: String,
    /// Whether the database commits no write, as far as this pilot can tell.
    pub(crate) outage: bool,
    pub(crate) ready: usize,
    /// Unknown without a coordinator, or until it has reported.
    pub(crate) desired: Option<usize>,
    /// The most urgent first.
    pub(crate) findings: Vec<Finding>,
    pub(crate) tasks: Vec<Task>,
    /// The primary and the last commit, or the state of a standby.
    pub(crate) writes: Vec<Line>,
    /// Backups, repairs, drills, and what is at risk.
    pub(crate) maintenance: Vec<Line>,
    pub(crate) protection: ProtectionSummary,
}

/// One line of `pilot status` and of the status page.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Line {
    pub(crate) label: &'static str,
    pub(crate) level: Level,
    pub(crate) text: String,
}

impl Line {
    fn new(label: &'static str, level: Level, text: impl Into<String>) -> Self {
        Self { label, level, text: text.into() }
    }
}

/// The running operation, or a job.
#[derive(Debug, Serialize)]
pub(crate) struct Task {
    pub(crate) title: String,
    pub(crate) step: String,
    pub(crate) progress: Option<Estimate>,
}

impl Summary {
    /// Summarizes a state. The namespace, if known, goes into suggested commands.
    pub(crate) fn of(state: &StateDocument, admin: &AdminView, namespace: Option<&str>) -> Self {
        let name = cluster_name(state).to_owned();
        let is_ready = |member: &&MemberState| {
            member.liveness == Liveness::Live
                && phase(member) == DatabasePhase::Serving
                && !admin.report(&member.name).is_some_and(admin::awaits_rebuild)
        };
        let ready = state.members.iter().filter(is_ready).count();
        let desired = overview(state).and_then(|overview| usize::try_from(overview.desired?).ok());
        let (findings, tasks) = (findings::all(state, admin, namespace), tasks(state));
        let expected = desired.unwrap_or(state.roster.len());
        let count = if ready > expected {
            format!("{ready} members ready, {expected} desired")
        } else {
            format!("{ready} of {expected} members ready")
        };
        let is_paused = state.maintenance.as_ref().is_some_and(|maintenance| maintenance.paused);
        let fenced = FencedSite::of(state, admin);
        let healthy = fenced.as_ref().map_or("is healthy", FencedSite::verdict);
        let worst = findings.first().filter(|finding| finding.level > Level::Healthy);
        let (level, verdict) = match (worst, tasks.first()) {
            (Some(finding), _) if finding.level == Level::Attention => {
                (Level::Attention, headline::needs_you(state, admin, finding, &findings, &tasks))
            }
            _ if is_paused => (Level::Working, format!("is paused: {count}")),
            (_, Some(task)) => (Level::Working, format!("is working: {}", task.title)),
            (Some(finding), None) => (Level::Working, format!("is waiting: {}", finding.first_sentence())),
            (None, None) if ready != expected || ready == 0 || admin.lacks_leader() => {
                (Level::Working, format!("is working: {count}"))
            }
            (None, None) if fenced.is_none() && protection::has_no_backup(state) => {
                (Level::Healthy, format!("{healthy}: {count}, no backups"))
            }
            (None, None) => (Level::Healthy, format!("{healthy}: {count}")),
        };
        let protected = ProtectionSummary::of(state, admin);
        Self {
            headline: format!("{name} {verdict}"),
            outage: findings::is_outage(state, admin),
            name,
            level,
            ready,
            desired,
            findings,
            tasks,
            writes: write_lines::lines(state, admin),
            maintenance: backups::lines(state, admin, &protected, unix_now()),
            protection: protected,
        }
    }
}

/// The cluster's name, which is that of its first StatefulSet. Further racks append `-RACK` to it.
fn cluster_name(state: &StateDocument) -> &str {
    let pods = state.roster.iter().map(|voter| &voter.name).chain(state.members.iter().map(|member| &member.name));
    let own = state.me.name.set();
    pods.map(PilotName::set).filter(|set| own.starts_with(set)).min_by_key(|set| set.len()).unwrap_or(own)
}

/// The coordinator's overview.
pub(crate) fn overview(state: &StateDocument) -> Option<&StatusOverview> {
    let coordinator = &state.coordinator.as_ref()?.pilot;
    Some(&state.members.iter().find(|member| member.name == *coordinator)?.report.as_ref()?.overview)
}

/// Whether the cluster's datacenter has left its ring. Its pods stay, and no database starts in them.
pub(crate) fn is_datacenter_removed(state: &StateDocument) -> bool {
    let mut notices = overview(state).into_iter().flat_map(|overview| &overview.notices);
    notices.any(|notice| notice.condition.as_deref() == Some(DATACENTER_REMOVED.name))
}

/// Whether a rebuild is running. One that is paused may need the user.
pub(crate) fn is_rebuilding(state: &StateDocument) -> bool {
    state.jobs.iter().any(|job| job.kind == JobKind::Rebuild && job.member.is_some())
}

/// The progress of the operation or job with this name.
pub(crate) fn progress<'a>(state: &'a StateDocument, name: &OperationId) -> Option<&'a Estimate> {
    overview(state)?.progress.iter().find(|estimate| estimate.name == *name)
}

/// A member's rack or pool. Its StatefulSet stands in if its pilot reports none.
pub(crate) fn group<'a>(member: &'a MemberState, admin: &AdminView) -> &'a str {
    let reported = member.report.as_ref().and_then(|report| report.overview.rack.as_deref());
    let has_pools = admin.ring.is_none() && admin.report(&member.name).is_some();
    match reported {
        // A pilot that was given no pool reports the default rack.
        Some(bootstrap::pod::DEFAULT_RACK) if has_pools => member.name.set(),
        Some(group) => group,
        None => member.name.set(),
    }
}

/// A member's last reported phase.
pub(crate) fn phase(member: &MemberState) -> DatabasePhase {
    member.database.as_ref().map_or(DatabasePhase::Unknown, |database| database.phase)
}

/// A phase as `/state` spells it.
fn phase_name(phase: DatabasePhase) -> String {
    serde_json::json!(phase).as_str().unwrap_or_default().to_owned()
}

/// How full a member's volume is, in percent.
pub(crate) fn disk_percent(member: &MemberState) -> Option<u64> {
    let disk = member.database.as_ref()?.disk?;
    disk.used.saturating_mul(100).checked_div(disk.total)
}

fn tasks(state: &StateDocument) -> Vec<Task> {
    let operation = state.operation.iter().map(|operation| {
        let verb = match operation.kind.as_str() {
            "form" => "initializing",
            "join" => "adding",
            "leave" => "decommissioning",
            "restart" => "restarting",
            "replace" => "replacing a lost member on",
            "regroup" => "group bootstrap of",
            other => other,
        };
        let of_rack = if operation.kind == "restart" { split_step(&operation.step) } else { None };
        let (subject, step) = of_rack.unwrap_or((operation.subject.as_str(), operation.step.as_str()));
        Task {
            title: format!("{verb} {subject}"),
            step: step.to_owned(),
            progress: progress(state, &operation.operation).cloned(),
        }
    });
    let jobs = state.jobs.iter().map(|job| Task {
        title: format!("{}, {} of {} members done", job.kind, job.members_done, job.members_total),
        step: job.step.clone(),
        progress: progress(state, &job.job).cloned(),
    });
    operation.chain(jobs).chain(backup_task(state)).collect()
}

/// The running backup, verification or restore.
pub(crate) fn backup_task(state: &StateDocument) -> Option<Task> {
    let task = state.backups.as_ref()?.task.as_ref()?;
    Some(Task {
        title: format!("{} {}", task.work.noun(), task.work.backup()),
        step: task.describe_step(),
        progress: progress(state, &task.id).cloned(),
    })
}
