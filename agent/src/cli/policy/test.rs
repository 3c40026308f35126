//! `pilot policy test`: evaluates a policy's rules on a recording, or on the last hour of a running cluster.

use super::replay::{self, Replay};
use super::{last_hour, recording};
use crate::cli::cluster::KubeArgs;
use crate::cli::{Done, Output, blocking, document, say};
use anyhow::{Context, bail};
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use policies::policy::Policy;
use policies::policy::automation::short_forms::has_rules;
use std::fs::File;
use std::path::Path;

/// What the released, required operand holds if the command line leaves it out.
const NO_OPERAND: &str = "";

/// The flags that select a cluster. The command's released type has no field for them.
pub(in crate::cli) fn cluster_flags() -> Vec<Arg> {
    KubeArgs::augment_args(Command::new("test")).get_arguments().cloned().collect()
}

pub(super) fn run(policy: &Policy, operand: &str, output: Output, matches: &ArgMatches) -> Done {
    if !has_rules(policy) {
        bail!("policy {} has no rules to test: set spec.scale.target or spec.scale.rules", policy.name);
    }
    let kube = KubeArgs::from_arg_matches(matches)?;
    let mut replay = Replay::new(policy);
    let is_recording = operand == "-" || operand.contains(['/', '.']) || Path::new(operand).exists();
    if is_recording {
        read(&mut replay, operand)?;
    } else {
        let name = (operand != NO_OPERAND).then_some(operand);
        blocking(async { last_hour::feed(&mut replay, &kube, name).await.map(|()| 0) })?;
    }
    match output {
        Output::Text | Output::Wide => say(&replay::render(&replay.results)),
        Output::Json | Output::Yaml => say(&document(&replay.results, output)?),
    }
}

fn read(replay: &mut Replay<'_>, file: &str) -> anyhow::Result<()> {
    let fed = match file {
        "-" => recording::feed(replay, std::io::stdin()),
        _ => recording::feed(replay, File::open(file).with_context(|| format!("cannot read {file}"))?),
    };
    fed.context(file.to_owned())
}
