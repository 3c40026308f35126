//! `pilot doctor`: checks a cluster for common mistakes, and writes a support bundle.

mod bundle;
mod certificates;
mod database;
pub(super) mod datacenters;
mod deployment;
mod load;
mod safeguards;
mod sizing;
mod spares;
#[cfg(test)]
mod tests;

use super::cluster::objects::name_of;
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{self, Cluster, KubeArgs};
use super::output::paint::{Paint, Tone};
use super::output::table::{self, Cell};
use super::output::text::{quiet, since_unix};
use super::output::{Done, FAILED, Output, Reply, say};
use crate::http::summary::writes::Writes;
use crate::http::summary::{Finding, Level, Summary, protection, site};
use anyhow::{Context, Error, anyhow};
use clap::Args;
use protocol::datacenter::Statement;
use protocol::health::CommitState;
use serde::Serialize;
use serde_json::Value;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use steps::pilot::state::StateDocument;

/// Arguments of `pilot doctor`.
#[derive(Debug, Args)]
#[command(after_help = "Exits with 1 if a check fails. A check that lacks a permission or a running pilot is skipped.")]
pub(super) struct DoctorArgs {
    /// The cluster. Default: the only one in the namespace.
    cluster: Option<String>,
    /// Where the cluster is.
    #[command(flatten)]
    kube: KubeArgs,
    /// Also write a support bundle to this new tar file.
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    /// How long to wait for each pilot.
    #[arg(long, default_value = "5s", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// The result of a check. A warning or failure includes its remedy.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "result", content = "message", rename_all = "kebab-case")]
enum Outcome {
    Ok(String),
    Warning(String),
    Failed(String),
    Skipped(String),
}

#[derive(Debug, Serialize)]
struct Check {
    check: String,
    #[serde(flatten)]
    outcome: Outcome,
    /// What the user should run in the database.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    statements: Vec<Statement>,
}

impl Check {
    fn new(check: &str, outcome: Outcome) -> Self {
        Self { check: check.to_owned(), outcome, statements: Vec::new() }
    }
}

/// The first StatefulSet's pod template, which further racks copy.
#[derive(Clone, Copy)]
struct Template<'a>(&'a Value);

impl<'a> Template<'a> {
    fn flag(self, flag: &str, variable: &str) -> Option<&'a str> {
        cluster::flag(cluster::agent(self.0)?, flag, variable)
    }
}

pub(super) async fn run(args: DoctorArgs) -> Done {
    let cluster = super::cluster::obstacles::connect(&args.kube, args.cluster.as_deref()).await?;
    let checks = examine(&cluster, args.timeout).await?;
    say(&args.output.reply(&checks, || render(&checks, Paint::for_stdout()))?.out)?;
    if let Some(path) = &args.bundle {
        let written = bundle::write(path, &cluster, render(&checks, Paint::Plain), args.timeout).await;
        written.map_err(|error| anyhow!("cannot write {}: {error}; choose another file", path.display()))?;
        eprintln!("wrote {}. It names your pods, nodes, tables and indices: review it before sharing.", path.display());
    }
    let has_failed = checks.iter().any(|check| matches!(check.outcome, Outcome::Failed(_)));
    Ok(Reply::exit(if has_failed { FAILED } else { 0 }))
}

async fn examine(cluster: &Cluster, timeout: Duration) -> anyhow::Result<Vec<Check>> {
    let first = cluster.sets.iter().find(|set| name_of(set) == cluster.name);
    let first =
        first.with_context(|| format!("StatefulSet {} is missing: apply your manifests again", cluster.name))?;
    let template = Template(&first["spec"]["template"]);
    let source = Source::best(cluster, timeout).await;
    let state = match &source {
        Ok(source) => source.get::<PilotState>("/state").await,
        Err(error) => Err(anyhow!("{error:#}")),
    };
    let health = match &state {
        Ok(state) => health(state, &cluster.namespace),
        Err(error) => Outcome::Failed(format!("{error:#}")),
    };
    let only_first = state.as_ref().is_ok_and(|state| {
        protection::report(&state.document, &state.writes).is_some_and(|report| report.only_first_backup)
    });
    let is_fenced = state.as_ref().is_ok_and(|state| site::is_fenced(&state.document, &state.admin_view()));
    let mut reported = state.as_ref().map(database::checks).unwrap_or_default();
    if let (Ok(source), Ok(state)) = (&source, &state) {
        reported.extend(write_checks(&state.writes, &cluster.namespace, is_fenced));
        reported.extend(load::checks(cluster, state, timeout).await);
        reported.extend(datacenters::checks(source, state).await);
        reported.extend(spares::check(source, state).await);
    }
    let obstacles = super::cluster::obstacles::find(cluster, &cluster.pods().await.unwrap_or_default()).await;
    if source.is_ok() && !obstacles.is_empty() {
        reported.push(Check::new("pods", Outcome::Warning(obstacles.join("; "))));
    }
    let replication = state.as_ref().ok().map(sizing::replication).context("no pilot answered");
    let state = || state.as_ref().ok().map(|state| &state.document).context("no pilot answered");
    let outcomes = [
        ("health", Ok(health)),
        ("permissions", deployment::permissions(cluster, template).await),
        ("discovery", deployment::discovery(cluster, template).await),
        ("budget", safeguards::budget(cluster, template).await),
        ("login", Ok(safeguards::login(state().ok(), template))),
        ("placement", cluster.pods().await.map(|pods| sizing::placement(&pods))),
        ("replication", replication),
        ("grace-period", state().map(|state| sizing::grace_period(state, template))),
        ("certificates", certificates::check(cluster, template, SystemTime::now()).await),
        ("backup", Ok(if is_fenced { skipped_while_fenced() } else { backup(state().ok(), only_first, template) })),
    ];
    let skipped = |error: Error| Outcome::Skipped(format!("{error:#}"));
    let checks = outcomes.map(|(check, outcome)| Check::new(check, outcome.unwrap_or_else(skipped)));
    Ok(checks.into_iter().chain(reported).collect())
}

fn health(state: &PilotState, namespace: &str) -> Outcome {
    let Summary { level, headline, name, .. } = Summary::of(&state.document, &state.admin_view(), None);
    match level {
        Level::Working if state.writes.lacks_primary() => {
            Outcome::Warning(format!("{headline}. If it gets no primary, run `pilot why -n {namespace} {name}`"))
        }
        Level::Healthy | Level::Working => Outcome::Ok(headline),
        Level::Attention => Outcome::Failed(format!("{headline}. Run `pilot why -n {namespace} {name}`")),
    }
}

/// The checks of the members' volumes and commits, as far as the pilots report them.
fn write_checks(writes: &Writes, namespace: &str, is_fenced: bool) -> Vec<Check> {
    let describe = |finding: &Finding| format!("{}. To do: {}", finding.message, finding.action);
    let mut checks = Vec::new();
    let sick: Vec<String> = writes.sick_volumes().iter().map(describe).collect();
    if !sick.is_empty() {
        checks.push(Check::new("volumes", Outcome::Failed(sick.join("; "))));
    } else if !writes.members.is_empty() {
        checks.push(Check::new("volumes", Outcome::Ok("no member reports a problem".to_owned())));
    }
    let logins: Vec<String> = writes.failed_logins(&format!(" -n {namespace}")).iter().map(describe).collect();
    if !logins.is_empty() {
        checks.push(Check::new("new clients", Outcome::Failed(logins.join("; "))));
    }
    let mut crashes: Vec<String> = writes.crashing_pilots().iter().map(describe).collect();
    for (name, health) in &writes.members {
        if let Some(count @ 1..) = health.server_crashes {
            crashes.push(format!("the server of {name} has crashed ({count} in all): read its log"));
        }
    }
    if !crashes.is_empty() {
        checks.push(Check::new("crashes", Outcome::Warning(crashes.join("; "))));
    }
    if let Some(finding) = writes.differing_settings() {
        checks.push(Check::new("settings", Outcome::Warning(describe(&finding))));
    } else if writes.settings_checks().next().is_some() {
        checks.push(Check::new("settings", Outcome::Ok("no member differs from the declared settings".to_owned())));
    }
    if let Some(finding) = writes.stalled_commits() {
        checks.push(Check::new("commits", Outcome::Failed(describe(&finding))));
    } else if is_fenced {
        checks.push(Check::new("commits", skipped_while_fenced()));
    } else if writes.members.values().any(|health| health.commits == CommitState::Ok) {
        checks.push(Check::new("commits", Outcome::Ok("a write was committed in the last 10 seconds".to_owned())));
    }
    checks
}

fn skipped_while_fenced() -> Outcome {
    Outcome::Skipped("the cluster is a standby or demoted, and takes no writes".to_owned())
}

fn backup(state: Option<&StateDocument>, only_first: bool, template: Template<'_>) -> Outcome {
    // The pilots' report comes first: a destination from `envFrom` or `valueFrom` is not in the template.
    let Some(state) = state else {
        return Outcome::Skipped("no pilot answered".to_owned());
    };
    let Some(backups) = &state.backups else {
        let is_in_template = template.flag("--backup-destination", "PILOT_BACKUP_DESTINATION").is_some();
        if state.coordinator.is_some() && !is_in_template {
            return Outcome::Warning("pilotmesh takes no backups of this cluster: set `backup.destination`".to_owned());
        }
        return Outcome::Skipped("no coordinator reports on the backups".to_owned());
    };
    if only_first {
        let why =
            "the only backup is from the creation of the cluster, and may hold no data: run `pilot backup create`";
        return Outcome::Warning(why.to_owned());
    }
    let week_ago = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().saturating_sub(7 * 86_400);
    match backups.newest.filter(|started| *started >= week_ago) {
        Some(started) => Outcome::Ok(format!("the newest backup was taken {}", since_unix(started))),
        None => Outcome::Warning(
            "there is no backup from the last 7 days: run `pilot backup create`, and check `backup.schedule`"
                .to_owned(),
        ),
    }
}

fn render(checks: &[Check], paint: Paint) -> String {
    let row = |check: &Check| {
        let (tone, word, message) = match &check.outcome {
            Outcome::Ok(message) => (Tone::Good, "ok", message),
            Outcome::Warning(message) => (Tone::Busy, "warning", message),
            Outcome::Failed(message) => (Tone::Bad, "failed", message),
            Outcome::Skipped(message) => (Tone::Dim, "skipped", message),
        };
        vec![Cell::plain(quiet(&check.check)), Cell::new(tone, word), Cell::plain(quiet(message))]
    };
    let mut text = table::render(paint, &["CHECK", "RESULT", "DETAILS"], &checks.iter().map(row).collect::<Vec<_>>());
    for check in checks.iter().filter(|check| !check.statements.is_empty()) {
        text.push('\n');
        text.push_str(&datacenters::script(&check.statements));
    }
    text
}
