//! `pilot restart`: starts a rolling restart, or evicts one member.

use super::cluster::objects::{self, name_of};
use super::cluster::{self, Cluster, KubeArgs, request};
use super::operands::narrow_to_member;
use super::output::report::Report;
use super::output::{Done, Output, question};
use super::wait;
use anyhow::{Context, anyhow, bail};
use bootstrap::owned::racks::RACK_OF;
use bootstrap::pod::RESTARTED;
use clap::Args;
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};

const POLL_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  pilot restart -n shop orders     all members, one at a time or, with the policy's `rollout.by`, by rack
  pilot restart -n shop orders-1   one member, if the others are ready and the PodDisruptionBudget allows it

The restart continues if you interrupt the command. `pilot plan --restart` shows the steps beforehand.")]
pub(super) struct RestartArgs {
    /// The cluster, or one of its racks, pools or pods. Default: the only cluster in the namespace.
    cluster: Option<String>,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true)]
    member: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// How long to wait until the members serve again.
    #[arg(long, default_value = "1h", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Return once the request is written.
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    /// Do not ask for confirmation. Without a terminal, the command never asks.
    #[arg(short, long)]
    yes: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

pub(super) async fn run(mut args: RestartArgs) -> Done {
    if args.no_wait {
        args.timeout = Duration::ZERO;
    }
    narrow_to_member(&mut args.kube, args.cluster.as_mut(), args.member.as_deref()).await?;
    let cluster = Cluster::connect(&args.kube, args.cluster.as_deref()).await?;
    let name = args.cluster.as_deref().unwrap_or(&cluster.name);
    if !args.yes {
        question::ask_on_terminal(&format!("Restart {name} in namespace {}?", cluster.namespace))?;
    }
    let text = restart(&cluster, name, &args).await?;
    Report::of(&cluster).with("target", name).reply(args.output, &text)
}

/// Returns the line that says how far it has come.
async fn restart(cluster: &Cluster, name: &str, args: &RestartArgs) -> anyhow::Result<String> {
    // The coordinator passes a restart on to the StatefulSets that it has created, but not to adopted ones.
    let is_meant =
        |set: &&Value| name_of(set) == name || (name == cluster.name && set["metadata"]["labels"][RACK_OF].is_null());
    let sets: Vec<&Value> = cluster.sets.iter().filter(is_meant).collect();
    if sets.is_empty() {
        return restart_member(cluster, name, args.timeout).await;
    }
    let now = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let patch = json!({ "spec": { "template": { "metadata": { "annotations": { RESTARTED: now } } } } });
    for set in sets {
        let path = format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", cluster.namespace, name_of(set));
        request::merge(&cluster.client, &path, &patch).await?;
    }
    if args.timeout.is_zero() {
        return Ok("restart requested: `pilot wait` follows it\n".to_owned());
    }
    wait::for_rollout(cluster.name.clone(), args.kube.clone(), args.timeout).await
}

async fn restart_member(cluster: &Cluster, name: &str, timeout: Duration) -> anyhow::Result<String> {
    let pods = cluster.pods().await?;
    let pod = pods.iter().find(|pod| name_of(pod) == name).with_context(|| format!("pod {name} does not exist"))?;
    let is_up = |pod: &Value| cluster::is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null();
    let why = format!("see `pilot why -n {} {}`", cluster.namespace, cluster.name);
    if let Some(other) = pods.iter().find(|other| name_of(other) != name && !is_up(other)) {
        bail!("{name} was not restarted, because {} is not ready: {why}", name_of(other));
    }
    if let Some(intent) = cluster.unchecked_record().await?.and_then(|record| record.intent) {
        bail!("{name} was not restarted, because operation {} is running: {why}", intent.operation);
    }
    let uid = &pod["metadata"]["uid"];
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name, "namespace": cluster.namespace },
        "deleteOptions": { "preconditions": { "uid": uid } },
    });
    let evicted = objects::create(&cluster.client, &cluster.path(&format!("pods/{name}/eviction")), &eviction).await;
    evicted.map_err(|error| anyhow!("cannot evict {name} ({error:#}): {why}"))?;
    if timeout.is_zero() {
        return Ok(format!("{name} is restarting\n"));
    }
    eprintln!("waiting for {name}");
    let returned = async {
        let is_back = |pod: Value| pod["metadata"]["uid"] != *uid && is_up(&pod);
        while !cluster.read(&format!("pods/{name}")).await?.is_some_and(is_back) {
            tokio::time::sleep(POLL_EVERY).await;
        }
        anyhow::Ok(format!("{name} has restarted, and is ready\n"))
    };
    tokio::time::timeout(timeout, returned).await.map_err(|_| anyhow!("{name} is not ready yet: {why}"))?
}
