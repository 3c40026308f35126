//! `pilot plan`: what the coordinator would do after a change.
//!
//! The command copies the cluster's state, makes the change in the copy, and runs the coordinator's decision code on it until
//! nothing is left to do. Every action is assumed to succeed.

mod change;
mod snapshot;
#[cfg(test)]
mod tests;

use super::cluster::fetch::AskArgs;
use super::cluster::source::Source;
use super::cluster::{Cluster, KubeArgs};
use super::output::text::quiet;
use super::output::{Done, FAILED, Output, Reply};
use super::{deploy, policy};
use crate::forecast::{self, Action, Forecast, Snapshot};
use anyhow::Context;
use clap::Args;
use policies::policy::Policy;
use std::io::IsTerminal;
use std::time::Duration;

/// `pilot plan`.
#[derive(Debug, Args)]
#[command(after_help = "\
Exits with 1 if something would block.

Examples:
  pilot plan -n shop orders --members 3
  pilot plan -n shop orders -f values.yaml
  pilot plan -n shop orders --restart --policy policy.yaml")]
pub(super) struct PlanArgs {
    /// The cluster's name. Optional if the namespace has only one.
    cluster: Option<String>,
    /// Plan for this number of members.
    #[arg(long, visible_alias = "replicas", value_name = "N", value_parser = clap::value_parser!(u32).range(..=1000))]
    members: Option<u32>,
    /// Plan for deploying these Helm values, or this cluster resource or manifest; `-` reads standard input. The API server
    /// checks the StatefulSet in a dry run, which needs permission to update it.
    #[arg(short, long, value_name = "FILE")]
    file: Option<String>,
    /// Plan for `kubectl rollout restart`.
    #[arg(long)]
    restart: bool,
    /// Plan with only the policy of this file, or with `preset:NAME`. Default: the policy in --file, or else the one in effect.
    #[arg(long, value_name = "FILE")]
    policy: Option<String>,
    /// Where the cluster is.
    #[command(flatten)]
    kube: KubeArgs,
    /// Read the members' reports from the pilot at this HTTP address, and not through the API server.
    #[arg(long, global = true)]
    url: Option<String>,
    /// How long to wait for a pilot's response.
    #[arg(long, default_value = "5s", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

pub(super) async fn run(args: PlanArgs) -> Done {
    let mut policy = args.policy.as_deref().map(policy::valid).transpose()?;
    let file = args.file.as_deref().map(deploy::read).transpose()?;
    let cluster = Cluster::connect(&args.kube, args.cluster.as_deref()).await?;
    let source = match args.url {
        Some(url) => Source::Url(AskArgs { url, timeout: args.timeout }),
        None => Source::best(&cluster, args.timeout).await?,
    };
    let mut snapshot = Snapshot::read(&cluster, source.get("/state").await?).await?;
    if let Some((text, name)) = file {
        policy = policy.or(snapshot.apply_file(&cluster, &text, &name).await?);
    }
    if let Some(members) = args.members {
        snapshot.scale(members)?;
    }
    if args.restart {
        snapshot.restart()?;
    }
    let policy = match policy {
        Some(policy) => policy,
        None => policy_in_effect(&source).await.context("cannot read the policy in effect, so pass --policy")?,
    };
    let forecast = forecast::run(snapshot, policy, show_progress)?;
    let code = if forecast.blocked.is_empty() { 0 } else { FAILED };
    Ok(Reply { code, ..args.output.reply(&forecast, || render(&forecast))? })
}

fn show_progress(steps: usize) {
    if std::io::stderr().is_terminal() {
        eprintln!("planned {steps} steps so far");
    }
}

async fn policy_in_effect(source: &Source) -> anyhow::Result<Policy> {
    let text = source.text("/policy").await?;
    Ok(Policy::parse(&text, "/policy")?)
}

fn render(forecast: &Forecast) -> String {
    let Forecast { cluster, members_before, members_after, steps, blocked, notes } = forecast;
    let count = |number: usize, noun: &str| format!("{number} {noun}{}", if number == 1 { "" } else { "s" });
    let restarts = steps.iter().filter(|step| step.action == Action::Restart).count();
    let mut lines = vec![format!(
        "{cluster}: {}, {}{}. Members: {members_before} now, {members_after} afterwards.",
        count(steps.len(), "step"),
        count(restarts, "database restart"),
        if blocked.is_empty() { "" } else { ", then blocked" },
    )];
    lines.extend((1..).zip(steps).map(|(number, step)| format!("{number:>4}. {}", step.description)));
    lines.extend(
        blocked.iter().map(|reason| format!("blocked: {}: {} ({})", reason.subject, reason.fact, reason.rule.word())),
    );
    lines.extend(notes.iter().map(|note| format!("note: {note}")));
    lines.push("Nothing was changed. The plan assumes that every step succeeds.".to_owned());
    lines.iter().map(|line| quiet(line) + "\n").collect()
}
