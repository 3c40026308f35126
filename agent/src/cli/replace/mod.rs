//! `pilot replace`: deletes a dead member's PVCs and pod, and approves its replacement.
//!
//! The pilots may not delete PVCs, so this runs with the user's credentials. Every step is derived from the cluster's current
//! state, so an interrupted run can be repeated.

mod free_node;
mod only_copies;
mod plan;
#[cfg(test)]
mod tests;
mod voters;

use super::approve;
use super::cluster::objects::{self, items, name_of};
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{self, Cluster, KubeArgs};
use super::operands::narrow_to_member;
use super::output::report::Report;
use super::output::text::quiet;
use super::output::{Done, Output, question};
use crate::driver::registry;
use anyhow::{Context, anyhow, bail};
use clap::Args;
use plan::{Observed, Plan};
use policies::assess::approval::is_isolated;
use protocol::id::PilotName;
use serde_json::{Value, json};
use std::time::Duration;
use voters::Risk;

const POLL: Duration = Duration::from_secs(2);
const PILOT_TIMEOUT: Duration = Duration::from_secs(10);

/// Arguments of `pilot replace`.
#[derive(Debug, Args)]
#[command(override_usage = "pilot replace [OPTIONS] [CLUSTER] <MEMBER>")]
#[command(after_help = "\
Example:
  pilot replace -n shop orders-2

Shows what it will delete and asks first. It refuses if the member is still up, if another member is down,
if no node is free for its new pod, or if it may have the only copy of data that you have not given up.
If it is interrupted, run it again.

For a database that the pilots can recover from one survivor, it also replaces a running member that a condition
names as damaged. If that database has lost its majority, it gives the member up and leaves the recovery to you.")]
pub(super) struct ReplaceArgs {
    /// The member's pod, such as `orders-2`.
    member: String,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true, value_name = "MEMBER")]
    second: Option<String>,
    /// Where the cluster is.
    #[command(flatten)]
    kube: KubeArgs,
    /// Do not ask. This confirms that the member's old process can never run again.
    #[arg(short, long)]
    yes: bool,
    /// Show the steps and check your permission to delete, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Force-delete the pod although you may not read its node. A node that you may read is checked instead.
    #[arg(long)]
    node_is_down: bool,
    /// Go on although no node is free for the new pod, because one is about to be added, as by a node autoscaler.
    #[arg(long)]
    expect_node: bool,
    /// Accept the loss of rows in these keyspaces, of which the member may have the only copy.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    give_up: Vec<String>,
    /// How long to wait for the new pod.
    #[arg(long, default_value = "15m", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

pub(super) async fn run(mut args: ReplaceArgs) -> Done {
    narrow_to_member(&mut args.kube, Some(&mut args.member), args.second.as_deref()).await?;
    let member = PilotName::parse(&args.member)?;
    let cluster = Cluster::connect(&args.kube, Some(&args.member)).await?;
    let output = args.output;
    let reply = |text: &str| Report::of(&cluster).reply(output, text);
    let follow = format!("Follow it with `pilot status -n {} {}`.\n", cluster.namespace, cluster.name);
    let Some(plan) = plan::plan(&observe(&cluster, &member, &args).await?)? else {
        return reply(&format!("{member} is already being replaced. {follow}"));
    };
    if !plan.deletions.is_empty() && !args.expect_node {
        free_node::check(&cluster, &member).await?;
    }
    output.progress(&plan.describe(&cluster.namespace))?;
    // A missing permission must show before anything is deleted.
    delete_planned(&cluster, &plan, true, output).await?;
    if args.dry_run {
        return reply("Dry run: nothing was changed.\n");
    }
    if args.yes && plan.isolation.is_some() {
        bail!(
            "--yes does not confirm a replacement without the topology lock, so nothing was changed: run the command \
             without it, or delete the PVCs and pod of {member} yourself and run `pilot approve`"
        );
    }
    if !args.yes {
        question::type_name(member.as_str(), output).await?;
        if plan::plan(&observe(&cluster, &member, &args).await?)?.as_ref() != Some(&plan) {
            bail!("the cluster has changed meanwhile, so nothing was deleted: run the command again");
        }
    }
    delete_planned(&cluster, &plan, false, output).await?;
    tokio::time::timeout(args.timeout, approve_when_lost(&cluster, &plan, output)).await.map_err(|_| {
        anyhow!(
            "{member} has not reported an empty volume within {}: check `kubectl -n {} describe pod {member}`. If it \
             is unschedulable, add a node, and restart no other member meanwhile. Then run this command again",
            humantime::format_duration(args.timeout),
            cluster.namespace
        )
    })??;
    if plan.risk == Risk::AcknowledgedWrites {
        return reply(&format!(
            "{member} has a new, empty volume. Give up each other member that cannot return. Then `pilot approve -n {}` \
             shows the recovery.\n",
            cluster.namespace
        ));
    }
    reply(&format!("The pilots now replace {member}. {follow}"))
}

async fn observe(cluster: &Cluster, member: &PilotName, args: &ReplaceArgs) -> anyhow::Result<Observed> {
    let record = cluster.record().await?.with_context(|| format!("cluster {} has no members yet", cluster.name))?;
    let source = Source::best(cluster, PILOT_TIMEOUT).await?;
    let PilotState { document: state, admin, .. } = source.get("/state").await?;
    // Most databases have no ring. The plan refuses if it needs these details.
    let ring = source.ring_details().await.ok();
    let pod = cluster.read(&format!("pods/{member}")).await?;
    let mut claims = Vec::new();
    for name in claim_names(cluster, member) {
        claims.extend(cluster.read(&format!("persistentvolumeclaims/{name}")).await?);
    }
    let node_is_down = match pod.as_ref().and_then(|pod| pod["spec"]["nodeName"].as_str()) {
        Some(node) => match objects::read(&cluster.client, &format!("/api/v1/nodes/{node}")).await {
            Ok(node) => !node.as_ref().is_some_and(cluster::is_ready),
            // A namespace's administrator may not read nodes.
            Err(_) => args.node_is_down,
        },
        None => false,
    };
    let can_recover = cluster.sets.iter().any(can_recover);
    let give_up = args.give_up.clone();
    Ok(Observed { member: member.clone(), record, state, admin, ring, pod, claims, node_is_down, can_recover, give_up })
}

/// Whether the pilots of this StatefulSet can recover their database from one survivor.
fn can_recover(set: &Value) -> bool {
    let agent = cluster::agent(&set["spec"]["template"]);
    let database = agent.and_then(|agent| cluster::flag(agent, "--database", "PILOT_DATABASE"));
    database.and_then(|name| registry::named(name).ok()).is_some_and(|entry| entry.traits().reseeds)
}

/// The PVCs that the StatefulSet creates for a member. A PVC that the pod merely mounts may be shared, and is never deleted.
fn claim_names(cluster: &Cluster, member: &PilotName) -> Vec<String> {
    let sets = cluster.sets.iter().filter(|set| cluster::owns(set, member.as_str()));
    let templates = sets.flat_map(|set| items(&set["spec"]["volumeClaimTemplates"]));
    templates.map(|template| format!("{}-{member}", name_of(template))).collect()
}

async fn delete_planned(cluster: &Cluster, plan: &Plan, dry_run: bool, output: Output) -> anyhow::Result<()> {
    for deletion in &plan.deletions {
        let mut options = json!({ "preconditions": { "uid": deletion.uid } });
        if deletion.force {
            options["gracePeriodSeconds"] = json!(0);
        }
        if dry_run {
            options["dryRun"] = json!(["All"]);
        }
        objects::delete(&cluster.client, &cluster.path(&deletion.resource), &options).await?;
        if !dry_run {
            output.progress(&format!("deleted {}\n", deletion.resource))?;
        }
    }
    Ok(())
}

/// Waits until the coordinator has seen the loss, and approves the replacement if it needs an approval.
///
/// Without a majority it waits only for the new volume, because a recovery needs the user's own approval.
async fn approve_when_lost(cluster: &Cluster, plan: &Plan, output: Output) -> anyhow::Result<()> {
    let needs_only_volume = plan.is_retired || plan.risk == Risk::AcknowledgedWrites;
    let mut reported = String::new();
    loop {
        if !needs_only_volume && let Some(record) = cluster.record().await? {
            if record.retired.contains_key(&plan.identity) {
                return Ok(());
            }
            if let Some(approval) = plan::pending_approval(&record, &plan.member)? {
                if is_isolated(&approval.operation) && plan.isolation.is_none() {
                    bail!("the topology lock has become unavailable: run this command again to see why");
                }
                approve::approve(&cluster.client, &cluster.namespace, approval.operation.as_str()).await?;
                return output.progress(&format!("approved {}\n", approval.operation));
            }
        }
        let waiting = match advance_pod(cluster, plan).await? {
            Some(obstacle) => obstacle,
            None if needs_only_volume => return Ok(()),
            None => "the new pilot to report its empty volume".to_owned(),
        };
        if waiting != reported {
            output.progress(&format!("waiting for {}\n", quiet(&waiting)))?;
            reported = waiting;
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Deletes a pod that was recreated too early to get new PVCs. Returns what the new pod still waits for, if anything.
async fn advance_pod(cluster: &Cluster, plan: &Plan) -> anyhow::Result<Option<String>> {
    let resource = format!("pods/{}", plan.member);
    let Some(pod) = cluster.read(&resource).await? else { return Ok(Some("the new pod".to_owned())) };
    let is_terminating = |object: &Value| object["metadata"]["deletionTimestamp"].is_string();
    if is_terminating(&pod) {
        return Ok(Some(
            "the old pod to exit; if its node is down, run this command again with --node-is-down".to_owned(),
        ));
    }
    for name in claim_names(cluster, &plan.member) {
        if cluster.read(&format!("persistentvolumeclaims/{name}")).await?.as_ref().is_none_or(is_terminating) {
            let options = json!({ "preconditions": { "uid": pod["metadata"]["uid"] } });
            objects::delete(&cluster.client, &cluster.path(&resource), &options).await?;
            return Ok(Some(format!("a new PVC {name}")));
        }
    }
    let unschedulable = items(&pod["status"]["conditions"]).find(|condition| condition["reason"] == "Unschedulable");
    let message = unschedulable.and_then(|condition| condition["message"].as_str());
    Ok(message.map(|message| format!("a node: {message}")))
}
