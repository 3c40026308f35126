//! `pilot status`: one screen.

#[cfg(test)]
mod health_tests;
#[cfg(test)]
mod large_tests;
#[cfg(test)]
mod ring_tests;
#[cfg(test)]
mod site_tests;
mod watch;

use super::cluster::KubeArgs;
use super::cluster::fetch::{self, AskArgs};
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::operands::fallback::Fallback;
use super::output::paint::{Paint, Tone};
use super::output::table::{self, Cell};
use super::output::text::{bytes, duration, quiet};
use super::output::{Done, Output, Reply, document, say};
use crate::http::summary::admin::AdminView;
use crate::http::summary::ring::RingOverview;
use crate::http::summary::{self, Level, Line, Summary, peers};
use clap::Args;
use protocol::admin::HealthLevel;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::overview::Estimate;
use protocol::report::{ApiReach, OperationReport, Role};
use protocol::view::Liveness;
use std::collections::BTreeSet;
use std::fmt::Write;
use steps::pilot::state::{MemberState, StateDocument};

/// A pilot answered, but nobody coordinates or the coordinator decides nothing.
const DEGRADED: u8 = 3;
const UNHEALTHY: u8 = 4;
/// The table of more members pushes the headline off the screen.
const MEMBERS_ON_SCREEN: usize = 30;
/// A list of members is cut off after this many.
const MOST_NAMES: usize = 5;

/// `pilot status`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  pilot status -n shop orders   find the coordinator through the kubeconfig
  pilot status                  query the local pilot, as inside a pod, or else use the kubeconfig")]
pub(super) struct StatusArgs {
    /// The cluster to find through the kubeconfig. Default: the only one in the namespace.
    pub(super) cluster: Option<String>,
    /// Refresh every two seconds until interrupted. With `-o json`, print one document per line.
    #[arg(short, long)]
    pub(super) watch: bool,
    /// Where the cluster is.
    #[command(flatten)]
    pub(super) kube: KubeArgs,
    #[command(flatten)]
    fallback: Fallback,
    /// Which pilot.
    #[command(flatten)]
    pub(super) ask: AskArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    pub(super) output: Output,
    /// Exit with 4 unless the cluster is healthy.
    #[arg(long, conflicts_with = "watch")]
    check: bool,
}

pub(super) async fn connect(args: &StatusArgs) -> anyhow::Result<Source> {
    Source::of(&args.kube, args.cluster.as_deref(), &args.ask).await
}

pub(super) async fn run(mut args: StatusArgs) -> Done {
    args.fallback.apply(&mut args.kube, args.cluster.as_deref()).await;
    let source = connect(&args).await?;
    if args.watch {
        return watch::run(&args, source).await;
    }
    let (state, out) = match args.output {
        // Whatever a newer pilot says is passed on, before its health is read.
        Output::Json | Output::Yaml => {
            let found = source.get("/state").await?;
            say(&document(&found, args.output)?)?;
            (fetch::read(&found)?, String::new())
        }
        Output::Text | Output::Wide => {
            let state: PilotState = source.get("/state").await?;
            let out = render(&state, source.namespace().as_deref(), Paint::for_stdout(), args.output == Output::Wide);
            (state, out)
        }
    };
    Ok(Reply { code: exit_code(&state, args.check), ..Reply::text(out) })
}

fn exit_code(state: &PilotState, is_check: bool) -> u8 {
    if is_check && Summary::of(&state.document, &state.admin_view(), None).level != Level::Healthy {
        return UNHEALTHY;
    }
    code(&state.document)
}

/// Zero where somebody coordinates and decides.
pub(super) fn code(state: &StateDocument) -> u8 {
    match &state.coordinator {
        Some(coordinator) if coordinator.degraded.is_none() => 0,
        Some(_) | None => DEGRADED,
    }
}

/// The whole screen.
pub(super) fn render(state: &PilotState, namespace: Option<&str>, paint: Paint, wide: bool) -> String {
    let admin = &state.admin_view();
    let state = &state.document;
    let summary = Summary::of(state, admin, namespace);
    let header = header(state, admin, &summary, namespace, paint, wide);
    let mut parts = vec![headline(&summary, paint), header, members(state, admin, paint, wide)];
    if state.members.len() > MEMBERS_ON_SCREEN {
        parts.push(headline(&summary, paint) + &unhealthy_members(state, admin, paint));
    }
    parts.join("\n")
}

/// A line that names the members that do not serve or have a problem. It is empty if there are none.
fn unhealthy_members(state: &StateDocument, admin: &AdminView, paint: Paint) -> String {
    let mut unhealthy = Vec::new();
    for member in &state.members {
        let serves = member.liveness == Liveness::Live && summary::phase(member) == DatabasePhase::Serving;
        let is_healthy = serves && admin.writes.problems(&member.name).is_empty();
        if !is_healthy && !peers::is_removed(state, member) {
            unhealthy.push(&member.name);
        }
    }
    if unhealthy.is_empty() {
        return String::new();
    }
    paint.tone(Tone::Busy, &format!("not healthy: {}", names(unhealthy))) + "\n"
}

pub(super) fn headline(summary: &Summary, paint: Paint) -> String {
    paint.tone(tone(summary.level), &quiet(&summary.headline)) + "\n"
}

pub(super) fn tone(level: Level) -> Tone {
    match level {
        Level::Healthy => Tone::Good,
        Level::Working => Tone::Busy,
        Level::Attention => Tone::Bad,
    }
}

fn line_tone(line: &Line) -> Tone {
    if line.level == Level::Healthy { Tone::Plain } else { tone(line.level) }
}

fn progress_bar(estimate: &Estimate) -> String {
    let filled = "#".repeat(usize::from(estimate.percent.min(100) / 5));
    let left = estimate.seconds_left.filter(|seconds| *seconds > 0);
    let left = left.map(|seconds| format!(", about {} left", duration(seconds))).unwrap_or_default();
    format!("[{filled:-<20}] {}%{left}", estimate.percent)
}

fn header(
    state: &StateDocument,
    admin: &AdminView,
    summary: &Summary,
    namespace: Option<&str>,
    paint: Paint,
    wide: bool,
) -> String {
    let mut out = String::new();
    let mut line = |name: &str, tone: Tone, text: String| {
        // Writing into a text cannot fail.
        let _ = writeln!(out, "{}{}", paint.tone(Tone::Dim, &format!("{name:<13}")), paint.tone(tone, &quiet(&text)));
    };
    let name = &summary.name;
    match &state.cluster {
        Some(id) if wide => line("cluster", Tone::Plain, format!("{name} (ID {id})")),
        Some(_) => line("cluster", Tone::Plain, name.to_owned()),
        None => line("cluster", Tone::Busy, format!("{name} (not initialized yet, as far as this pilot knows)")),
    }
    let desired = summary.desired.map(|desired| format!(", {desired} desired")).unwrap_or_default();
    line("members", Tone::Plain, format!("{} ready{desired}", summary.ready));
    for fact in &summary.writes {
        line(fact.label, line_tone(fact), fact.text.clone());
    }
    for (label, tone, text) in problem_lines(state, admin, namespace) {
        line(label, tone, text);
    }
    for fact in admin.ring.iter().flat_map(RingOverview::lines) {
        line(fact.label, line_tone(&fact), fact.text);
    }
    match &state.coordinator {
        None => line("coordinator", Tone::Bad, "none known".to_owned()),
        Some(coordinator) => {
            let votes = coordinator.promises.map(|(fresh, of)| format!(", {fresh} of {of} votes")).unwrap_or_default();
            let election = if wide { format!(" at epoch {}{votes}", coordinator.epoch) } else { String::new() };
            line("coordinator", Tone::Plain, format!("{}{election}", coordinator.pilot));
            if let Some(reason) = &coordinator.degraded {
                line("degraded", Tone::Bad, reason.clone());
            }
        }
    }
    // A database may call itself healthy on a hung volume.
    let is_sick = admin.writes.is_stalled() || admin.writes.lacks_primary() || !admin.writes.sick_volumes().is_empty();
    if let Some((tone, text)) = health(admin).filter(|(tone, _)| !(is_sick && matches!(tone, Tone::Good))) {
        line("health", tone, text);
    }
    match &state.operation {
        None => line("operation", Tone::Plain, "none".to_owned()),
        Some(o) => line("operation", Tone::Busy, format!("{} {}: {} ({})", o.kind, o.subject, step(o), o.operation)),
    }
    if let Some(estimate) = state.operation.as_ref().and_then(|o| summary::progress(state, &o.operation)) {
        line("", Tone::Busy, progress_bar(estimate));
    }
    for job in &state.jobs {
        line("job", Tone::Busy, format!("{}; {} of {} members done", job.step, job.members_done, job.members_total));
        if let Some(estimate) = summary::progress(state, &job.job) {
            line("", Tone::Busy, progress_bar(estimate));
        }
    }
    if let Some(task) = summary::backup_task(state) {
        line("job", Tone::Busy, format!("{}: {}", task.title, task.step));
        if let Some(estimate) = &task.progress {
            line("", Tone::Busy, progress_bar(estimate));
        }
    }
    for fact in &summary.maintenance {
        line(fact.label, line_tone(fact), fact.text.clone());
    }
    for finding in &summary.findings {
        if let Some(condition) = finding.notice.as_ref().and_then(|notice| notice.condition.as_ref()) {
            line("condition", tone(finding.level.max(Level::Working)), format!("{condition}: {}", finding.message));
        }
        if finding.awaits_approval() {
            line("approval", Tone::Bad, finding.action.clone());
        }
    }
    let differing = names(peers::with_other_policy(state));
    let hash = &state.policy.hash;
    match (differing.is_empty(), wide) {
        (true, false) => {}
        (true, true) => line("policy", Tone::Plain, hash.clone()),
        (false, false) => line("policy", Tone::Busy, format!("differs on {differing}")),
        (false, true) => line("policy", Tone::Busy, format!("{hash}, differs on {differing}")),
    }
    let me = &state.me;
    let role = match me.role {
        Role::Coordinator { epoch, .. } if wide => format!(", coordinator at epoch {epoch}"),
        Role::Coordinator { .. } | Role::Follower => String::new(),
    };
    let (api, tone) = match me.api {
        ApiReach::Untried => ("not tried yet", Tone::Busy),
        ApiReach::Reachable => ("reachable", Tone::Plain),
        ApiReach::Unreachable => ("unreachable", Tone::Bad),
    };
    line("reported by", tone, format!("{}{role}, version {}, Kubernetes API {api}", me.name, me.version));
    if let Some(trouble) = &me.trouble {
        line("trouble", Tone::Bad, trouble.clone());
    }
    // Gossip remembers a member for a while after it has left.
    let expected_pilots = if state.roster.is_empty() { state.members.len() } else { state.roster.len() };
    if state.gossip.lonely && expected_pilots > 1 {
        line(
            "gossip",
            Tone::Bad,
            format!("{} cannot reach any other pilot: check its network and its mesh keys", me.name),
        );
    }
    if state.gossip.woken {
        line("gossip", Tone::Busy, format!("{} was suspended: its view of the other pilots may be stale", me.name));
    }
    out
}

/// The lines about stalled commits, sick volumes and bottlenecks.
fn problem_lines(
    state: &StateDocument,
    admin: &AdminView,
    namespace: Option<&str>,
) -> Vec<(&'static str, Tone, String)> {
    let writes = &admin.writes;
    let mut lines = Vec::new();
    let namespace = namespace.map(|name| format!(" -n {name}")).unwrap_or_default();
    let problems = writes.sick_volumes().into_iter().chain(writes.stalled_commits());
    for finding in problems.chain(writes.failed_logins(&namespace)).chain(writes.crashing_pilots()) {
        lines.push(("problem", Tone::Bad, finding.message));
        lines.push(("  to do", Tone::Plain, finding.action));
    }
    for finding in admin.bottlenecks(state, &namespace) {
        lines.push(("bottleneck", tone(finding.level.max(Level::Working)), finding.message));
        lines.push(("  to do", Tone::Plain, finding.action));
    }
    lines
}

/// The operation's step, for a line that has named its subject already.
pub(super) fn step(operation: &OperationReport) -> &str {
    operation.step.strip_prefix(&format!("{} is ", operation.subject)).unwrap_or(&operation.step)
}

/// The worst health that a reachable member reports. `None` for a database that reports none.
fn health(admin: &AdminView) -> Option<(Tone, String)> {
    if !admin.has_reports() || (admin.health.is_none() && admin.has_leader) {
        return None;
    }
    let Some(health) = &admin.health else {
        return Some((Tone::Bad, format!("unknown: no member reports an elected {}", admin.traits.terms.leader)));
    };
    let tone = match health.level {
        HealthLevel::Healthy => Tone::Good,
        HealthLevel::Degraded => Tone::Busy,
        HealthLevel::Unavailable => Tone::Bad,
    };
    Some((tone, health.summary.clone()))
}

fn members(state: &StateDocument, admin: &AdminView, paint: Paint, wide: bool) -> String {
    let columns = admin.headings();
    let column_headings: Vec<String> = columns.iter().map(|heading| quiet(heading)).collect();
    let group_heading = admin.traits.terms.pool.to_uppercase();
    let mut heading = vec!["NAME", "PILOT", "PHASE", "VERSION", "DATA", "STARTS", "CRASHES"];
    heading.extend(column_headings.iter().map(String::as_str));
    heading.push("DISK");
    let groups: BTreeSet<&str> = state.members.iter().map(|member| summary::group(member, admin)).collect();
    let shows_groups = wide || groups.len() > 1;
    if shows_groups {
        heading.push(&group_heading);
    }
    if wide {
        heading.extend([
            "HOST-ID",
            "VOTE",
            "GENERATION",
            "PHI",
            "TIMEOUT",
            "SPACE",
            "STREAMED",
            "CLIENTS",
            "API",
            "POLICY",
        ]);
    }
    heading.push("NOTES");
    let mut members: Vec<&MemberState> = state.members.iter().collect();
    members.sort_by_key(|member| summary::group(member, admin));
    let rows: Vec<Vec<Cell>> = members
        .into_iter()
        .map(|member| {
            let mut row = narrow(state, admin, member);
            row.extend(columns.iter().map(|heading| known(admin.shown_cell(member, heading), |cell| cell)));
            row.push(known(summary::disk_percent(member), |used| format!("{used}%")));
            if shows_groups {
                row.push(Cell::plain(quiet(summary::group(member, admin))));
            }
            if wide {
                row.extend(further(member));
            }
            row.push(Cell::new(Tone::Dim, quiet(&notes(state, admin, member).join("; "))));
            row
        })
        .collect();
    if rows.is_empty() {
        return "no members are known\n".to_owned();
    }
    table::render(paint, &heading, &rows)
}

/// Unknown is a state of its own: neither none nor zero.
const UNKNOWN: &str = "unknown";

fn unknown() -> Cell {
    Cell::new(Tone::Busy, UNKNOWN)
}

fn known<T>(value: Option<T>, show: impl FnOnce(T) -> String) -> Cell {
    value.map_or_else(unknown, |value| Cell::plain(quiet(&show(value))))
}

fn narrow(state: &StateDocument, admin: &AdminView, member: &MemberState) -> Vec<Cell> {
    let database = member.database.as_ref();
    let (liveness, tone) = match member.liveness {
        Liveness::Live => ("live", Tone::Good),
        Liveness::Silent if peers::is_removed(state, member) => ("silent", Tone::Dim),
        Liveness::Silent => ("silent", Tone::Bad),
        Liveness::Departed => ("departed", Tone::Dim),
    };
    let supervised =
        admin.writes.members.get(&member.name).and_then(|health| health.server_crashes).map_or(0, u64::from);
    let (phase, phase_tone) = shown_phase(state, member);
    vec![
        Cell::plain(member.name.to_string()),
        Cell::new(tone, liveness),
        Cell::new(phase_tone, phase),
        known(database.and_then(|d| d.version.clone()), |version| version),
        known(database.and_then(|d| d.load), bytes),
        known(database, |d| (d.starts + supervised).to_string()),
        match database.map(|d| d.unintended_ends + supervised) {
            None => unknown(),
            Some(0) => Cell::plain("0"),
            Some(ends) => Cell::new(Tone::Busy, ends.to_string()),
        },
    ]
}

fn further(member: &MemberState) -> Vec<Cell> {
    let database = member.database.as_ref();
    let about = member.report.as_ref().map(|r| &r.about);
    let own = member.phi.is_none() && member.timeout.is_none();
    let figure = |text: Option<String>| match text {
        Some(text) => Cell::plain(text),
        None => Cell::new(Tone::Dim, if own { "-" } else { UNKNOWN }),
    };
    vec![
        match database.map(|d| &d.identity) {
            None => unknown(),
            Some(None) => Cell::new(Tone::Dim, "none yet"),
            Some(Some(identity)) => Cell::plain(quiet(identity.as_str())),
        },
        match member.report.as_ref().map(|r| &r.mesh.promise) {
            None => unknown(),
            Some(None) => Cell::new(Tone::Dim, "none yet"),
            Some(Some(promise)) => Cell::plain(format!("{} {}", promise.epoch, promise.holder.name)),
        },
        Cell::plain(member.generation.0.to_string()),
        figure(member.phi.map(|phi| format!("{phi:.1}"))),
        figure(member.timeout.map(|timeout| format!("{} ms", timeout.0))),
        known(database.and_then(|d| d.disk), |disk| format!("{} of {}", bytes(disk.used), bytes(disk.total))),
        match database.and_then(|d| d.streaming) {
            Some(progress) => Cell::plain(format!("{} of {}", bytes(progress.done), bytes(progress.total))),
            None => Cell::new(Tone::Dim, "-"),
        },
        known(about, |about| std::net::SocketAddr::new(about.database, about.client_port).to_string()),
        known(member.report.as_ref(), |report| {
            match report.mesh.api {
                ApiReach::Untried => "untried",
                ApiReach::Reachable => "reachable",
                ApiReach::Unreachable => "unreachable",
            }
            .to_owned()
        }),
        known(about, |about| about.policy.clone()),
    ]
}

fn phase(phase: DatabasePhase) -> (&'static str, Tone) {
    match phase {
        DatabasePhase::Unknown => (UNKNOWN, Tone::Busy),
        DatabasePhase::Held => ("held", Tone::Busy),
        DatabasePhase::Starting => ("starting", Tone::Busy),
        DatabasePhase::Joining => ("joining", Tone::Busy),
        DatabasePhase::Serving => ("serving", Tone::Good),
        DatabasePhase::Leaving => ("leaving", Tone::Busy),
        DatabasePhase::Left => ("left", Tone::Dim),
        DatabasePhase::Draining => ("draining", Tone::Busy),
        DatabasePhase::Unresponsive => ("unresponsive", Tone::Bad),
        DatabasePhase::Restarting => ("restarting", Tone::Busy),
        DatabasePhase::CrashLooping => ("crash-looping", Tone::Bad),
        DatabasePhase::Stopped => ("stopped", Tone::Dim),
        DatabasePhase::JoinFailed => ("join-failed", Tone::Bad),
    }
}

/// The word and the color for a member's phase.
pub(super) fn shown_phase(state: &StateDocument, member: &MemberState) -> (&'static str, Tone) {
    if peers::is_removed(state, member) { ("removed", Tone::Dim) } else { phase(summary::phase(member)) }
}

/// What is to be said of a member beyond its figures.
pub(super) fn notes(state: &StateDocument, admin: &AdminView, member: &MemberState) -> Vec<String> {
    if peers::is_removed(state, member) {
        return vec!["not a member, and its pod is gone".to_owned()];
    }
    let mut notes = Vec::new();
    let coordinator = state.coordinator.as_ref();
    let coordinates = coordinator.is_some_and(|c| c.pilot == member.name);
    if coordinates {
        notes.push("coordinator".to_owned());
    }
    match member.liveness {
        Liveness::Silent if peers::is_restarting(state, member) => {
            return vec!["being restarted, and its new pilot has not reported yet".to_owned()];
        }
        Liveness::Silent if member.report.is_some() => notes.push("unreachable, showing its last report".to_owned()),
        Liveness::Departed => return vec!["shut down, showing its last report".to_owned()],
        Liveness::Silent | Liveness::Live => {}
    }
    notes.extend(admin.writes.problems(&member.name));
    if let Some(report) = admin.report(&member.name) {
        notes.extend(report.notes.iter().cloned());
    }
    if let Some(database) = &member.database {
        if database.terminating {
            notes.push("terminating".to_owned());
        }
        if database.wants_start {
            notes.push("waiting for the coordinator's permission to start".to_owned());
        }
        match &database.leave {
            Some((operation, false)) => notes.push(format!("decommissioning (operation {operation})")),
            Some((operation, true)) => notes.push(format!("has ended its membership (operation {operation})")),
            None => {}
        }
        if let Some(progress) = &database.streaming {
            let verb = if database.phase.is_down() { "preloading the restored data:" } else { "streamed" };
            notes.push(format!("{verb} {} of {}", bytes(progress.done), bytes(progress.total)));
        }
        if database.schema_agreed == Some(false) {
            notes.push("schema not yet agreed".to_owned());
        }
    }
    let is_member = state.roster.iter().any(|voter| voter.name == member.name);
    if !is_member && !state.roster.is_empty() {
        notes.push("not a member".to_owned());
    }
    let Some(report) = &member.report else {
        notes.push("no readable report yet".to_owned());
        return notes;
    };
    if matches!(report.mesh.role, Role::Coordinator { .. }) && !coordinates {
        notes.push("still claims to be the coordinator".to_owned());
    }
    if report.mesh.api == ApiReach::Unreachable {
        notes.push("Kubernetes API unreachable".to_owned());
    }
    if state.policy.differing.contains(&member.name) {
        notes.push("has another policy".to_owned());
    }
    let (unreachable, exited) = (peers::unreachable(state, member), peers::exited(state, member));
    if !unreachable.is_empty() {
        notes.push(format!("cannot reach {}", names(unreachable)));
    }
    if !exited.is_empty() {
        notes.push(format!("saw the pilot exit on {}", names(exited)));
    }
    notes
}

fn names<'a>(names: impl IntoIterator<Item = &'a PilotName>) -> String {
    let names: Vec<&str> = names.into_iter().map(PilotName::as_str).collect();
    if names.len() <= MOST_NAMES {
        return names.join(", ");
    }
    format!("{} and {} more", names[..MOST_NAMES].join(", "), names.len() - MOST_NAMES)
}
