//! `pilot job`: lists, starts and cancels repairs, cleanups, SSTable upgrades and rebuilds.

use super::cluster::request::RequestArgs;
use super::cluster::{Cluster, KubeArgs};
use super::operands::missing;
use super::output::paint::Paint;
use super::output::table::{self, Cell};
use super::output::text::quiet;
use super::output::{Done, Output};
use anyhow::{Context, Error, anyhow, bail};
use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::{Arg, Args, Command, Subcommand};
use policies::job::{JOB_FAILING, cleanup};
use policies::plan::condition::{PAUSED, REBUILD_NEEDED, REPAIR_AFTER_REBUILD, REPAIR_DELEGATED, REPAIR_OVERDUE};
use policies::policy::schedule::rfc3339;
use protocol::coverage::is_scheduled;
use protocol::id::OperationId;
use protocol::job::JobKind;
use protocol::maintenance::{RunRecord, RunState};
use protocol::rebuild::{REBUILD, RebuildRequest, Target};
use protocol::record::{ClusterState, Condition};
use protocol::request::{JOBS, JobRequest, parse_scope};
use serde::Serialize;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::time::SystemTime;

/// The subcommands of `pilot job`.
#[derive(Debug, Subcommand)]
pub(super) enum JobCommand {
    /// Show the last job of each kind. `-o wide` adds the last successful repair of each table.
    List {
        /// The cluster's name. Optional if the namespace has only one.
        cluster: Option<String>,
        /// Where the cluster is.
        #[command(flatten)]
        kube: KubeArgs,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Start a job. It runs on one member at a time, and `pilot status` shows its progress.
    #[command(override_usage = "pilot job start [OPTIONS] [CLUSTER] <KIND>")]
    Start {
        #[command(flatten)]
        target: JobTarget,
        /// Repair only this keyspace or table, or rebuild only this keyspace.
        #[arg(long, value_name = "KEYSPACE[.TABLE]", value_parser = parse_scope)]
        only: Option<String>,
        /// The datacenter that a rebuild streams from.
        #[arg(long, value_name = "DATACENTER")]
        from: Option<String>,
        /// Do not wait for a maintenance window. This also releases a job that is already waiting for one.
        #[arg(long)]
        now: bool,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Cancel a job. A cancelled cleanup resumes if a decommission or replacement needs it.
    #[command(override_usage = "pilot job cancel [OPTIONS] [CLUSTER] <KIND>")]
    Cancel {
        #[command(flatten)]
        target: JobTarget,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
}

impl JobCommand {
    pub(super) fn resolve(&mut self) -> Result<(), clap::Error> {
        match self {
            Self::List { .. } => Ok(()),
            Self::Cancel { target, .. } => target.resolve(),
            Self::Start { target, from, .. } => {
                target.resolve()?;
                if target.kind == REBUILD && from.is_none() {
                    return Err(missing("--from <DATACENTER>"));
                }
                Ok(())
            }
        }
    }
}

/// The kind of job and its cluster, in either order.
#[derive(Debug, Args)]
pub(super) struct JobTarget {
    /// The job.
    #[arg(value_parser = KindOrCluster)]
    kind: String,
    #[command(flatten)]
    request: RequestArgs,
}

impl JobTarget {
    /// If both operands are kinds, the second is the cluster.
    fn resolve(&mut self) -> Result<(), clap::Error> {
        let is_kind = |word: &str| kinds().any(|kind| kind == word);
        if is_kind(&self.kind) {
            return Ok(());
        }
        let Some(second) = self.request.cluster.as_mut().filter(|second| is_kind(second)) else {
            let kinds = Vec::from_iter(kinds()).join(", ");
            let message = format!("invalid value '{}' for '<KIND>'\n  [possible values: {kinds}]", quiet(&self.kind));
            return Err(clap::Error::raw(ErrorKind::InvalidValue, message));
        };
        std::mem::swap(&mut self.kind, second);
        Ok(())
    }
}

/// Accepts any word, but offers the kinds in the help and in completions.
#[derive(Clone)]
struct KindOrCluster;

impl TypedValueParser for KindOrCluster {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        StringValueParser::new().parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(kinds().map(PossibleValue::new)))
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Listing<'a> {
    jobs: Vec<Listed>,
    last_repair: Option<String>,
    /// What that repair did not cover.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    left_out: Vec<String>,
    /// The reason for a repair that has yet to start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pending_repair: Option<String>,
    tables: BTreeMap<&'a str, String>,
    conditions: Vec<&'a Condition>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Listed {
    kind: &'static str,
    job: OperationId,
    state: RunState,
    members_done: usize,
    members_total: usize,
    started: Option<String>,
    scope: Option<String>,
    /// The source of a rebuild.
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    left_out: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

pub(super) async fn run(command: JobCommand) -> Done {
    let id = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    match command {
        JobCommand::Start { target, only, from, now, output } => {
            send(&target, JobRequest { id, cancel: false, now, scope: only }, from, output).await
        }
        JobCommand::Cancel { target, output } => {
            send(&target, JobRequest { id, cancel: true, ..JobRequest::default() }, None, output).await
        }
        JobCommand::List { cluster, kube, output } => {
            let cluster = Cluster::connect(&kube, cluster.as_deref()).await?;
            let record =
                cluster.record().await?.with_context(|| format!("cluster {} is not initialized yet", cluster.name))?;
            output.reply(&listing(&record), || render(&listing(&record), output == Output::Wide))
        }
    }
}

fn kinds() -> impl Iterator<Item = &'static str> {
    JOBS.into_iter().map(|(name, _)| name).chain([REBUILD])
}

/// The value of the request annotation.
fn annotation(kind: &str, request: JobRequest, from: Option<String>) -> anyhow::Result<String> {
    if kind == REBUILD {
        let value = RebuildRequest::new(request, from).to_string();
        RebuildRequest::parse(&value).map_err(Error::msg)?;
        return Ok(value);
    }
    if from.is_some() {
        bail!("--from applies only to a rebuild, not to {kind}: leave it out");
    }
    let value = request.to_string();
    JobRequest::parse(&value).map_err(|_| anyhow!("the value of --only is too long"))?;
    Ok(value)
}

async fn send(target: &JobTarget, request: JobRequest, from: Option<String>, output: Output) -> Done {
    let kind = target.kind.as_str();
    let cancel = request.cancel;
    let value = annotation(kind, request, from)?;
    let requests = target.request.connect().await?;
    let text = match requests.submit(kind, &value).await? {
        None => "requested\n".to_owned(),
        Some(_) if cancel => format!("{kind} cancelled\n"),
        Some(_) => format!("{kind} accepted: `pilot status` shows its progress, or what it waits for\n"),
    };
    requests.report().reply(output, &text)
}

fn listing(record: &ClusterState) -> Listing<'_> {
    let conditions = [
        PAUSED.name,
        JOB_FAILING,
        REPAIR_OVERDUE.name,
        REPAIR_DELEGATED.name,
        REBUILD_NEEDED.name,
        REPAIR_AFTER_REBUILD.name,
    ];
    let jobs = JOBS.into_iter().filter_map(|(name, kind)| listed(record, name, kind));
    Listing {
        jobs: jobs.chain(listed_rebuild(record)).collect(),
        last_repair: record.jobs.repaired.all.map(rfc3339),
        left_out: record.jobs.left_out.by_last_complete.names().map(str::to_owned).collect(),
        pending_repair: record.jobs.recovery.owed.clone(),
        tables: record.jobs.repaired.tables.iter().map(|(table, time)| (table.as_str(), rfc3339(*time))).collect(),
        conditions: conditions.into_iter().filter_map(|name| record.condition(name)).collect(),
    }
}

fn listed(record: &ClusterState, name: &'static str, kind: JobKind) -> Option<Listed> {
    let members_total = record.members.len();
    if kind == JobKind::Cleanup {
        let (job, left) = (&record.jobs.cleanup.as_ref()?.job, cleanup::outstanding(record).count());
        let state = match left {
            0 => RunState::Finished,
            _ if record.jobs.cleanup_is_cancelled() => RunState::Cancelled,
            _ => RunState::Active,
        };
        return Some(Listed {
            kind: name,
            job: job.clone(),
            state,
            members_done: members_total - left,
            members_total,
            started: None,
            scope: None,
            from: None,
            left_out: Vec::new(),
            reason: None,
        });
    }
    let run = record.jobs.run(kind)?;
    let left_out = &record.jobs.left_out.by_scheduled_run;
    Some(Listed {
        left_out: if is_scheduled(&run.job) { left_out.names().map(str::to_owned).collect() } else { Vec::new() },
        reason: if kind == JobKind::FullRepair { record.jobs.repair_reason() } else { None },
        ..listed_run(record, name, run)
    })
}

fn listed_rebuild(record: &ClusterState) -> Option<Listed> {
    let run = record.jobs.rebuild.run.as_ref()?;
    let target = Target::of_scope(run.scope.as_deref())?;
    Some(Listed { scope: target.only, from: Some(target.source), ..listed_run(record, REBUILD, run) })
}

fn listed_run(record: &ClusterState, name: &'static str, run: &RunRecord) -> Listed {
    let present = record.members.values().filter(|member| run.done.contains(&member.identity)).count();
    let is_finished = run.state == RunState::Finished;
    Listed {
        kind: name,
        job: run.job.clone(),
        state: run.state,
        members_done: if is_finished { run.done.len() } else { present },
        members_total: if is_finished { run.done.len() } else { record.members.len() },
        started: Some(rfc3339(run.started)),
        scope: run.scope.clone(),
        from: None,
        left_out: Vec::new(),
        reason: None,
    }
}

/// Names the first few. `-o json` has all of them.
fn except(names: &[String]) -> String {
    match names.split_at(names.len().min(3)) {
        ([], _) => String::new(),
        (first, []) => format!(" except {}", first.join(", ")),
        (first, rest) => format!(" except {} and {} more", first.join(", "), rest.len()),
    }
}

fn render(listing: &Listing<'_>, wide: bool) -> String {
    let cells = |texts: &[&str]| texts.iter().map(|text| Cell::plain(quiet(text))).collect::<Vec<_>>();
    let row = |job: &Listed| {
        let state = match job.state {
            RunState::Active => "active",
            RunState::Finished => "finished",
            RunState::Cancelled => "cancelled",
        };
        let members = format!("{}/{}", job.members_done, job.members_total);
        let from = job.from.as_ref().map(|source| format!(" from {source}")).unwrap_or_default();
        let tables = format!("{}{}{from}", job.scope.as_deref().unwrap_or("all"), except(&job.left_out));
        cells(&[job.kind, state, &members, job.started.as_deref().unwrap_or("-"), &tables])
    };
    let rows: Vec<_> = listing.jobs.iter().map(row).collect();
    let mut text = table::render(Paint::for_stdout(), &["JOB", "STATE", "MEMBERS", "STARTED", "TABLES"], &rows);
    let last = listing.last_repair.as_deref().unwrap_or("none");
    text.push_str(&format!("\nlast complete repair: {last}{}\n", quiet(&except(&listing.left_out))));
    for reason in listing.jobs.iter().filter_map(|job| job.reason.as_ref()) {
        text.push_str(&format!("reason for the repair: {}\n", quiet(reason)));
    }
    if let Some(reason) = &listing.pending_repair {
        text.push_str(&format!("another repair follows: {}\n", quiet(reason)));
    }
    text.extend(
        listing.conditions.iter().map(|condition| format!("{}: {}\n", condition.kind, quiet(&condition.message))),
    );
    if wide && !listing.tables.is_empty() {
        let rows: Vec<_> = listing.tables.iter().map(|(table, time)| cells(&[table, time])).collect();
        text.push('\n');
        text.push_str(&table::render(Paint::for_stdout(), &["TABLE", "REPAIRED"], &rows));
    }
    text
}
