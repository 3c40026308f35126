//! `pilot policy test`: evaluates a policy's rules on a recording, or on the last hour of a running cluster.

use super::replay::{self, Replay};
use super::{last_hour, recording};
use crate::cli::cluster::KubeArgs;
use crate::cli::output::{Done, Output};
use crate::cli::process::blocking;
use anyhow::{Context, bail};
use policies::policy::Policy;
use std::fs::File;
use std::path::Path;

pub(super) fn run(policy: &Policy, operand: Option<&str>, kube: &KubeArgs, output: Output) -> Done {
    if !policy.has_rules() {
        bail!("policy {} has no rules to test: set spec.scale.target or spec.scale.rules", policy.name);
    }
    let mut replay = Replay::new(policy);
    let is_recording = |operand: &str| operand == "-" || operand.contains(['/', '.']) || Path::new(operand).exists();
    match operand {
        Some(file) if is_recording(file) => read(&mut replay, file)?,
        name => blocking(last_hour::feed(&mut replay, kube, name.filter(|name| !name.is_empty())))?,
    }
    output.reply(&replay.results, || replay::render(&replay.results))
}

fn read(replay: &mut Replay<'_>, file: &str) -> anyhow::Result<()> {
    let fed = match file {
        "-" => recording::feed(replay, std::io::stdin()),
        _ => recording::feed(replay, File::open(file).with_context(|| format!("cannot read {file}"))?),
    };
    fed.context(file.to_owned())
}
