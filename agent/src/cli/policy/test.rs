//! `pilot policy test`: runs a policy's rules on a recording, or on the last hour of a running cluster.

use super::recorded_world::Deployment;
use super::replay::Replay;
use super::{last_hour, recording};
use crate::cli::cluster::KubeArgs;
use crate::cli::output::{Done, Output};
use crate::cli::process::blocking;
use anyhow::{Context, bail};
use bootstrap::values::DeclaredPolicy;
use policies::policy::automation::rule::Step;
use std::fs::File;
use std::path::Path;

/// The chart's default.
const ASSUMED_MILLICORES: u64 = 100;

pub(super) fn run(declared: DeclaredPolicy, operand: Option<&str>, kube: &KubeArgs, output: Output) -> Done {
    let DeclaredPolicy { policy, members, cpu_request, .. } = declared;
    if !policy.has_rules() {
        bail!("the policy has no rules to test: set `scale.target` or `scale.rules`");
    }
    let changes_cpu = policy.all_rules().iter().any(|rule| matches!(rule.step, Step::AddCpu(_) | Step::RemoveCpu(_)));
    let mut replay = Replay::new(policy);
    let is_recording = |operand: &str| operand == "-" || operand.contains(['/', '.']) || Path::new(operand).exists();
    match operand {
        Some(file) if is_recording(file) => {
            if changes_cpu && cpu_request.is_none() {
                replay.results.note(format!(
                    "a recording lacks the CPU request, so the test assumes {ASSUMED_MILLICORES}m: pass values that have \
                     `resources.requests.cpu`"
                ));
            }
            let deployment = Deployment { members, cpu_request: cpu_request.unwrap_or(ASSUMED_MILLICORES) };
            read(&mut replay, file, deployment)?;
        }
        name => blocking(last_hour::feed(&mut replay, kube, name.filter(|name| !name.is_empty())))?,
    }
    output.reply(&replay.results, || replay.results.render())
}

fn read(replay: &mut Replay, file: &str, deployment: Deployment) -> anyhow::Result<()> {
    let fed = match file {
        "-" => recording::feed(replay, std::io::stdin(), deployment),
        _ => recording::feed(replay, File::open(file).with_context(|| format!("cannot read {file}"))?, deployment),
    };
    fed.context(file.to_owned())
}
