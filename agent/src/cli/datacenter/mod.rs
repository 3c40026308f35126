//! `pilot datacenter`: lists the datacenters of a ring, checks whether one can be removed, and removes this cluster's own.

mod check;
mod list;

use super::cluster::fetch::AskArgs;
use super::cluster::request::RequestArgs;
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{Cluster, KubeArgs};
use super::operands::fallback::Fallback;
use super::output::paint::Paint;
use super::output::text::quiet;
use super::output::{Done, FAILED, Output, Reply};
use crate::http::summary::overview;
use anyhow::anyhow;
use check::{Check, Conditions};
use clap::{Args, Subcommand};
use policies::plan::condition::DATACENTER_REMOVED;
use protocol::datacenter::RingDetails;
use protocol::removal::REQUEST;
use protocol::request::JobRequest;
use std::time::SystemTime;

/// What `pilot datacenter` can do.
#[derive(Debug, Subcommand)]
pub(super) enum DatacenterCommand {
    /// List the datacenters of the ring, with their nodes and replicas.
    List(ViewArgs),
    /// Show what still depends on a datacenter, and the steps that remove it. Changes nothing.
    #[command(after_help = "Exits with 0 if its nodes can be decommissioned, and with 1 otherwise.")]
    #[command(override_usage = "pilot datacenter check [OPTIONS] [CLUSTER] <DATACENTER>")]
    Check {
        /// Any datacenter of the ring, with or without pilots.
        datacenter: String,
        #[command(flatten)]
        view: ViewArgs,
    },
    /// Remove this cluster's datacenter from the ring. No member leaves before `pilot approve`.
    #[command(after_help = "\
Move the clients to another datacenter first. Then:
  1. The pilots repair this datacenter against the others.
  2. You run the statements that `pilot datacenter check NAME` prints.
  3. You approve the removal with `pilot approve`.
  4. The members are decommissioned, one at a time.
`pilot status` shows the current step.")]
    Remove(RemoveArgs),
}

/// The cluster whose view of the ring is read.
#[derive(Debug, Args)]
pub(super) struct ViewArgs {
    /// The cluster to find through the kubeconfig. Default: the only one in the namespace.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    #[command(flatten)]
    fallback: Fallback,
    #[command(flatten)]
    ask: AskArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// The arguments of `pilot datacenter remove`.
#[derive(Debug, Args)]
pub(super) struct RemoveArgs {
    #[command(flatten)]
    request: RequestArgs,
    /// Cancel the removal. Members that have left join again. This is refused once the last member is leaving.
    #[arg(long)]
    cancel: bool,
    /// Start the repair without waiting for a maintenance window.
    #[arg(long, conflicts_with = "cancel")]
    now: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

pub(super) async fn run(command: DatacenterCommand) -> Done {
    match command {
        DatacenterCommand::List(view) => list(view).await,
        DatacenterCommand::Check { datacenter, view } => check(datacenter, view).await,
        DatacenterCommand::Remove(args) => remove(args).await,
    }
}

async fn list(mut view: ViewArgs) -> Done {
    let source = connect(&mut view).await?;
    let rows = list::rows(&details(&source).await?);
    view.output.reply(&rows, || list::render(&rows, Paint::for_stdout()))
}

async fn check(mut datacenter: String, mut view: ViewArgs) -> Done {
    // The cluster may come first or second. If both operands name one, it is the second.
    if let Some(second) = &mut view.cluster
        && Cluster::connect(&view.kube, Some(second.as_str())).await.is_err()
        && Cluster::connect(&view.kube, Some(&datacenter)).await.is_ok()
    {
        std::mem::swap(&mut datacenter, second);
    }
    let source = connect(&mut view).await?;
    let found = Check::of(&datacenter, &details(&source).await?, conditions(&source).await?.as_ref())?;
    let code = if found.removable { 0 } else { FAILED };
    Ok(Reply { code, ..view.output.reply(&found, || found.render())? })
}

async fn remove(args: RemoveArgs) -> Done {
    let id = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let value = JobRequest { id, cancel: args.cancel, now: args.now, scope: None }.to_string();
    let requests = args.request.connect().await?;
    let reply = |text: &str| requests.report().reply(args.output, text);
    let Some(record) = requests.submit(REQUEST, &value).await? else {
        return reply(if args.cancel { "cancellation requested\n" } else { "removal requested\n" });
    };
    match &record.jobs.removal {
        Some(removal) => reply(&format!(
            "the removal of datacenter {} is requested: `pilot status` shows each step, and no member leaves before \
             `pilot approve`\n",
            quiet(&removal.datacenter)
        )),
        None => reply(
            "the removal is cancelled, and members that have left join again. If you have taken replicas away from this \
             datacenter, run the statements that `pilot doctor` prints and rebuild it before clients return\n",
        ),
    }
}

async fn connect(view: &mut ViewArgs) -> anyhow::Result<Source> {
    view.fallback.apply(&mut view.kube, view.cluster.as_deref()).await;
    Source::of(&view.kube, view.cluster.as_deref(), &view.ask).await
}

/// The ring as a member sees it. A removed datacenter has no member left, and its condition says what remains to do.
async fn details(source: &Source) -> anyhow::Result<RingDetails> {
    let error = match source.ring_details().await {
        Ok(details) if details.datacenter.is_empty() => anyhow!("no member is serving: see `pilot why`"),
        Ok(details) => return Ok(details),
        Err(error) => error,
    };
    let conditions = conditions(source).await.ok().flatten().unwrap_or_default();
    match conditions.get(DATACENTER_REMOVED.name) {
        Some(message) => Err(anyhow!(quiet(message))),
        None => Err(error),
    }
}

/// The conditions that hold, or `None` if they are not known. Gossip may shorten their list, so the cluster state comes first.
async fn conditions(source: &Source) -> anyhow::Result<Option<Conditions>> {
    if let Some(cluster) = source.cluster() {
        return recorded_conditions(cluster).await;
    }
    let state: PilotState = source.get("/state").await?;
    let Some(overview) = overview(&state.document) else { return Ok(None) };
    let named = overview.notices.iter().filter_map(|notice| Some((notice.condition.clone()?, notice.message.clone())));
    Ok(Some(named.collect()))
}

async fn recorded_conditions(cluster: &Cluster) -> anyhow::Result<Option<Conditions>> {
    let Some(record) = cluster.record().await? else { return Ok(None) };
    let holding = record.conditions.into_iter().filter(|condition| condition.status);
    Ok(Some(holding.map(|condition| (condition.kind, condition.message)).collect()))
}
