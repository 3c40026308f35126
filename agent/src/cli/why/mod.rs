//! `pilot why`: what the cluster is waiting for, then what it has decided.

mod locks;
mod new_primary;

use super::cluster::KubeArgs;
use super::cluster::fetch::AskArgs;
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::operands::fallback::Fallback;
use super::operands::narrow_to_member;
use super::output::paint::{Paint, Tone};
use super::output::table::{self, Cell};
use super::output::text::{ago, duration, quiet};
use super::output::{Done, Output, Reply, document, say};
use super::status;
use crate::clock::unix_now;
use crate::http::summary::admin::AdminView;
use crate::http::summary::rules::{self, RuleLine};
use crate::http::summary::timeline::{self, Event, mentions};
use crate::http::summary::{Finding, Level, Summary};
use clap::Args;
use policies::plan::Rule;
use serde_json::{Value, json};
use std::time::Duration;
use steps::pilot::state::{DecisionsDocument, StateDocument};

/// `pilot why`.
#[derive(Debug, Args)]
#[command(override_usage = "pilot why [OPTIONS] [CLUSTER] [SUBJECT]")]
#[command(mut_arg("namespace", |arg| arg.short(None)), after_help = "\
Examples:
  pilot why -n shop orders     find the coordinator through the kubeconfig
  pilot why -n shop orders-2   the same, for one member
  pilot why -n 5               the last five decisions of the pilot at --url, as inside a pod")]
pub(super) struct WhyArgs {
    /// Show only decisions about this pod or StatefulSet (text output only). With the kubeconfig it also selects the
    /// cluster, and the cluster's name shows all decisions.
    pub(super) subject: Option<String>,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true)]
    member: Option<String>,
    /// Short for --last if the value is a number, otherwise for --namespace.
    #[arg(short = 'n', value_name = "NAME|NUMBER")]
    pub(super) namespace_or_last: Vec<String>,
    /// Where the cluster is.
    #[command(flatten)]
    pub(super) kube: KubeArgs,
    #[command(flatten)]
    fallback: Fallback,
    /// Which pilot; the coordinator remembers most.
    #[command(flatten)]
    pub(super) ask: AskArgs,
    /// The maximum number of decisions to show (text output only).
    #[arg(long, default_value_t = 10)]
    pub(super) last: usize,
    /// Also show internal steps, and list repeats separately (text output only).
    #[arg(long)]
    pub(super) all: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    pub(super) output: Output,
}

/// Moves each `-n` to the flag that it stands for.
pub(super) fn resolve(mut args: WhyArgs) -> WhyArgs {
    for value in std::mem::take(&mut args.namespace_or_last) {
        match value.parse() {
            Ok(last) => args.last = last,
            Err(_) => args.kube.namespace = Some(value),
        }
    }
    args
}

pub(super) async fn run(args: WhyArgs) -> Done {
    let mut args = resolve(args);
    narrow_to_member(&mut args.kube, args.subject.as_mut(), args.member.as_deref()).await?;
    args.fallback.apply(&mut args.kube, None).await;
    let source = if args.kube.is_given() {
        Source::connect(&args.kube, args.subject.as_deref(), args.ask.timeout).await?
    } else {
        Source::Url(args.ask.clone())
    };
    args.kube.namespace = source.namespace();
    args.subject.take_if(|subject| source.cluster().is_some_and(|cluster| cluster.name == *subject));
    match args.output {
        Output::Json | Output::Yaml => {
            let mut decisions: Value = source.get("/decisions").await?;
            // The decisions are passed on even if this release cannot read the state.
            if let (Some(fields), Ok(mut state)) = (decisions.as_object_mut(), source.get::<PilotState>("/state").await)
            {
                new_primary::add_slowdown(&source, &mut state).await;
                let summary = Summary::of(&state.document, &state.admin_view(), args.kube.namespace.as_deref());
                let brief = |it: &Finding| json!({ "level": it.level, "message": it.message, "action": it.action });
                fields.insert("findings".to_owned(), summary.findings.iter().map(brief).collect());
                if !state.writes.rules.is_empty() {
                    fields.insert("rules".to_owned(), json!(state.writes.rules));
                }
            }
            Ok(Reply::text(document(&decisions, args.output)?))
        }
        Output::Text | Output::Wide => {
            let decisions: DecisionsDocument = source.get("/decisions").await?;
            let mut state: PilotState = source.get("/state").await?;
            new_primary::add_slowdown(&source, &mut state).await;
            say(&render(&state, &decisions, &args, Paint::for_stdout()))?;
            if let Some(cluster) = source.cluster() {
                say(&locks::lines(&args.kube, &state).await)?;
                let pods = cluster.pods().await.unwrap_or_default();
                for obstacle in super::cluster::obstacles::find(cluster, &pods).await {
                    say(&format!("\nKubernetes reports: {obstacle}\n"))?;
                }
                // A slow statement, or clients that give up on a lock at once, raise no bottleneck.
                if Summary::of(&state.document, &state.admin_view(), None).level == Level::Healthy {
                    let top = format!("pilot top -n {} {}", cluster.namespace, quiet(&cluster.name));
                    say(&format!(
                        "\nIf clients wait or time out, `{top}` shows where the time goes, and what blocks it.\n"
                    ))?;
                }
            }
            Ok(Reply::exit(status::code(&state.document)))
        }
    }
}

/// The answer, then the history. Both are limited to the subject, if one is given.
pub(super) fn render(state: &PilotState, decisions: &DecisionsDocument, args: &WhyArgs, paint: Paint) -> String {
    let admin = &state.admin_view();
    let meaning: fn(Rule) -> &'static str =
        if state.admin.is_empty() || state.ring.is_some() { meaning } else { neutral_meaning };
    let state = &state.document;
    let subject = args.subject.as_deref();
    let concerns = |text: &str| subject.is_none_or(|subject| text == subject || mentions(text, subject));
    let mut summary = Summary::of(state, admin, args.kube.namespace.as_deref());
    summary.findings.splice(0..0, failed_discovery(state, decisions));
    let now = subject.map(|subject| present(state, admin, subject)).unwrap_or_default();
    let mut parts = vec![status::headline(&summary, paint) + &now];
    // Whatever needs the user may be what holds this member up, and so may a bottleneck of another member.
    let bottlenecks = admin.bottleneck_messages();
    let may_be_cause = |finding: &Finding| finding.level == Level::Attention || bottlenecks.contains(&finding.message);
    let findings = summary.findings.iter().filter(|finding| may_be_cause(finding) || concerns(&finding.message));
    parts.extend(findings.map(|finding| answer(finding, meaning, paint)));
    let jobs = state.jobs.iter().filter(|job| concerns(&job.step));
    parts.extend(jobs.map(|job| format!("{}{}\n", paint.tone(Tone::Busy, "job       "), quiet(&job.step))));
    // The label changes after a failover soon push it out of the table.
    let failover = admin.writes.changes().last().filter(|change| change.is_failover());
    if let Some(change) = failover.filter(|change| concerns(&change.to_string())) {
        let age = ago(state.me.now.since(change.at));
        parts.push(format!("{}{change} ({age})\n", paint.tone(Tone::Busy, "primary   ")));
    }

    let lines = rules::lines(&admin.writes.rules, unix_now());
    parts.extend(lines.iter().filter(|line| concerns(&line.name)).map(|line| of_rule(line, paint)));

    let mut events = timeline::decisions(decisions);
    timeline::add_primary_changes(&mut events, admin.writes.primary.as_ref(), state.me.now, unix_now());
    events.retain(|event| (concerns(&event.subject) || concerns(&event.message)) && (args.all || !event.is_internal()));
    if !args.all {
        events = timeline::fold(events);
    }
    let rows: Vec<Vec<Cell>> = events.iter().take(args.last).map(|event| row(state, event)).collect();
    if events.is_empty() {
        parts.push(nothing(state, subject));
    } else if !rows.is_empty() {
        parts.push(table::render(paint, &["WHEN", "RULE", "VERDICT", "DECISION"], &rows));
    }
    parts.join("\n")
}

/// Why this pilot knows no other. No coordinator can report that, so it comes from the pilot's own history.
fn failed_discovery(state: &StateDocument, decisions: &DecisionsDocument) -> Option<Finding> {
    let mut reasons = decisions.own.iter().flat_map(|entry| &entry.reasons);
    let reason = reasons.rfind(|reason| reason.rule == Rule::PeerDiscovery).filter(|_| state.members.len() == 1)?;
    let action = "`pilot doctor` checks the Service".to_owned();
    Some(Finding { level: Level::Attention, message: reason.fact.clone(), action, notice: None })
}

fn answer(finding: &Finding, meaning: fn(Rule) -> &'static str, paint: Paint) -> String {
    let line =
        |tone, label: &str, text: &str| format!("{}{}\n", paint.tone(tone, &format!("{label:<10}")), quiet(text));
    let label = match finding.level {
        Level::Healthy => "note",
        Level::Working => "waiting",
        Level::Attention => "problem",
    };
    let mut out = line(status::tone(finding.level), label, &finding.message);
    if let Some(notice) = &finding.notice {
        if let Some(seconds) = notice.seconds {
            let since = if seconds == 0 { "just now".to_owned() } else { format!("{} ago", duration(seconds)) };
            out += &line(Tone::Dim, "  since", &since);
        }
        let rule = Rule::ALL.into_iter().find(|rule| rule.word() == notice.rule);
        let meaning = rule.map(|rule| format!(": {}", meaning(rule))).unwrap_or_default();
        out += &line(Tone::Dim, "  rule", &format!("{}{meaning}", notice.rule));
    }
    out + &line(Tone::Dim, "  to do", &finding.action)
}

fn of_rule(rule: &RuleLine, paint: Paint) -> String {
    let line = |label: &str, text: &str| format!("{}{}\n", paint.tone(Tone::Dim, &format!("{label:<10}")), quiet(text));
    let mut out = line("policy", &format!("rule {} is {}", rule.name, rule.state.as_str()));
    let RuleLine { rule: does, values, progress, last_action, .. } = rule;
    for (label, text) in [("  does", does), ("  facts", values), ("  timer", progress), ("  acted", last_action)] {
        if !text.is_empty() {
            out += &line(label, text);
        }
    }
    out
}

fn row(state: &StateDocument, event: &Event) -> Vec<Cell> {
    let Event { at, time, earlier, verdict, rule, count, .. } = event;
    let tone = match verdict.as_str() {
        "acts" => Tone::Good,
        "waits" => Tone::Busy,
        "refuses" => Tone::Bad,
        _ => Tone::Plain,
    };
    let repeats = if *count > 1 { format!(" ({count} times)") } else { String::new() };
    let bound = if *earlier { "over " } else { "" };
    let reported_age = time.map(|time| Duration::from_secs(unix_now().saturating_sub(time)));
    let age = at.map(|at| state.me.now.since(at)).or(reported_age);
    let when = age.map(|age| format!("{bound}{}", ago(age)));
    vec![
        Cell::new(Tone::Dim, when.unwrap_or_else(|| "unknown".to_owned())),
        Cell::plain(quiet(rule)),
        Cell::new(tone, quiet(verdict)),
        Cell::plain(quiet(&format!("{}{repeats}", event.sentence()))),
    ]
}

/// How a member stands now, before what was decided about it.
fn present(state: &StateDocument, admin: &AdminView, subject: &str) -> String {
    let Some(member) = state.members.iter().find(|m| m.name.as_str() == subject) else { return String::new() };
    let mut line = format!("{subject} now: {}", status::shown_phase(state, member).0);
    for note in status::notes(state, admin, member) {
        line.push_str("; ");
        line.push_str(&quiet(&note));
    }
    if let Some(operation) = state.operation.as_ref().filter(|o| o.subject == subject) {
        line.push_str(&quiet(&format!("; {}: {}", operation.kind, status::step(operation))));
    }
    line.push('\n');
    line
}

fn nothing(state: &StateDocument, subject: Option<&str>) -> String {
    let what = subject.map_or_else(String::new, |subject| format!(" about {}", quiet(subject)));
    let whom = match &state.coordinator {
        Some(c) if c.pilot == state.me.name => {
            "it is the coordinator, and keeps only recent decisions since its last restart".to_owned()
        }
        Some(c) => {
            let report = state.members.iter().find(|m| m.name == c.pilot).and_then(|m| m.report.as_ref());
            let place = report.map_or_else(String::new, |r| format!(" at http://{}", r.about.http));
            format!("query the coordinator, {}{place}, which keeps a longer history", c.pilot)
        }
        None => "there is no coordinator, so no decisions are being made; run `pilot status`".to_owned(),
    };
    format!("{} has no recorded decision{what}: {whom}\n", state.me.name)
}

/// The rules whose usual description is about one family, for a database whose pilots send admin reports.
const NEUTRAL_MEANINGS: [(Rule, &str); 8] = [
    (Rule::Bounds, "the replica count must stay within the policy's bounds, and should suit the database"),
    (
        Rule::ClusterHealth,
        "the database's problems are reported as conditions, and its maintenance runs between operations",
    ),
    (Rule::DocumentSize, "the StatefulSet follows the desired size, which a cluster resource sets if there is one"),
    (Rule::PeersDecide, "whether a member belongs to the database is taken from its peers, not from the member itself"),
    (Rule::ReplaceByApproval, "a replacement or recovery that may lose data waits for an approval"),
    (Rule::ReplaceFromCopies, "a lost member is replaced without approval if the others have all data"),
    (Rule::RetiredStaysOut, "a retired member is removed from the database, and its data is moved aside"),
    (Rule::UpgradeInSteps, "the step of an upgrade that cannot be undone waits for an approval"),
];

fn neutral_meaning(rule: Rule) -> &'static str {
    let found = NEUTRAL_MEANINGS.into_iter().find(|(described, _)| *described == rule);
    found.map_or_else(|| meaning(rule), |(_, text)| text)
}

/// What a rule says.
fn meaning(rule: Rule) -> &'static str {
    match rule {
        Rule::FoundOnce => {
            "a cluster is initialized once, when every member reports an empty volume and no PVC records a host ID"
        }
        Rule::AdoptWhole => {
            "an existing cluster is adopted when every member has a pilot, is serving, and sees no other members"
        }
        Rule::Backup => "one backup task runs at a time, and joins and decommissions wait for its snapshots",
        Rule::Restore => "a restore is checked before it changes data, and needs an approval to replace any",
        Rule::OneAtATime => "only one operation runs at a time",
        Rule::AllServing => "operations wait until all members see each other up and serving",
        Rule::SchemaAgreed => "joins and decommissions wait for schema agreement",
        Rule::ReplicasKeepHomes => "a decommission must leave at least as many members as the replication factor",
        Rule::Settle => "the cluster gets time to settle between operations",
        Rule::RollInBudget => "outdated pods restart in turn, within the limit on unavailable members, or by rack",
        Rule::RollStops => "a rollout stops if restarted members do not come back",
        Rule::Bounds => "the replica count must stay within the policy's bounds",
        Rule::LeaveByGrant => "a member decommissions only if it is being scaled in and the coordinator permits it",
        Rule::ReturnOnClaim => "a terminating pod that is not being scaled in drains, then restarts on its PVC",
        Rule::UnfinishedLeave => "a member keeps its pod until its decommission has finished",
        Rule::JoinByGrant => "new members bootstrap one at a time, with the coordinator's permission",
        Rule::RetiredStaysOut => "the data of a retired host ID is moved aside, never started",
        Rule::UnknownDataStays => "data that may still be needed is never overwritten or discarded",
        Rule::PeersDecide => "a member's status is taken from its peers, not from the member itself",
        Rule::OneOldLease => {
            "a new coordinator waits one Lease duration, as its predecessor's commands may still be running"
        }
        Rule::StampFirst => "a coordinator first writes its epoch to the objects it manages, to fence its predecessors",
        Rule::UnknownHolds => "nothing is changed while the state of a member or Kubernetes object is uncertain",
        Rule::ReplaceByApproval => {
            "a member is replaced after an approval (or an out-of-service node taint) and, on Cassandra, a repair"
        }
        Rule::TombstonesGone => {
            "a member that was down for longer than tombstones are kept stays stopped, or deleted rows would reappear"
        }
        Rule::VersionFits => {
            "a database starts only on data that its version can read, and never skips a major version"
        }
        Rule::OneVersion => "joins and decommissions wait while members run different release lines",
        Rule::DocumentSize => {
            "the StatefulSet follows the desired size, which a CassandraCluster resource sets if there is one"
        }
        Rule::OneSetPerRack => "each rack has its own StatefulSet, kept in sync with the first",
        Rule::RacksBalanced => "members are spread evenly over racks, and joins come before decommissions",
        Rule::DriftCorrected => "Services and the PodDisruptionBudget are kept as rendered, and role labels current",
        Rule::PodReplaced => "the database in a pod is stopped if a newer pod has taken the pod's name",
        Rule::PilotsInPlace => "a new pilot image is rolled out in place, one pod at a time",
        Rule::CleanupFirst => "members are cleaned up after a join, and before a decommission or replacement",
        Rule::RepairInTime => "every table is repaired within its `gc_grace_seconds`, and when its replicas change",
        Rule::JobRequested => "a job is started or cancelled once for each request",
        Rule::MaintenanceWindow => "jobs and restarts of serving members start only in a maintenance window",
        Rule::UpgradeInSteps => {
            "a major upgrade leaves the old storage format only after approval, and then rewrites the SSTables"
        }
        Rule::Paused => "while the cluster is paused, the coordinator starts and continues nothing",
        Rule::Stopped => "scaling to zero drains all members and decommissions none",
        Rule::PolicyRule => "the policy's rules act within its bounds and cooldowns",
        Rule::VolumesGrow => "data volumes are expanded to the requested size, and never shrunk",
        Rule::PeerDiscovery => {
            "pilots find each other through a headless Service that lists pods before they are ready"
        }
        Rule::DrainFirst => "a member's shards move away before its decommission is granted",
        Rule::AllocationHeld => "replica allocation is held while a member restarts, and resumes before the next does",
        Rule::ExclusionsCleared => "the server's member list and exclusions follow the recorded members",
        Rule::ClusterHealth => "red indices, a missing cluster manager and full disks are reported as conditions",
        Rule::RolesKept => "a quorum of managers and a member for each role that writes need always remain",
        Rule::ReplaceFromCopies => "a lost member is replaced without approval if every shard has another copy",
        Rule::DefaultsKept => "an omitted value, or a first declared size, does not change an existing cluster",
        Rule::SettingsApplied => "dynamic cluster settings are applied without a restart",
    }
}
