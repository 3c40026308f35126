//! `pilot policy`: what a policy says, before a pilot runs it.

mod last_hour;
mod recorded_world;
mod recording;
mod replay;
mod report;
mod test;
#[cfg(test)]
mod tests;

use super::cluster::KubeArgs;
use super::output::paint::{Paint, Tone};
use super::output::table::{self, Cell};
use super::output::{Done, FAILED, Output, Reply, document, say};
use anyhow::{Context, bail};
use bootstrap::values::DeclaredPolicy;
use clap::Subcommand;
use policies::policy::fault::Faults;
use policies::policy::setting::{Applies, Value};
use policies::policy::{Change, Explained, Limits, Policy, Preset, automation};
use serde_json::json;

/// `pilot policy`. A FILE may be `-` for the standard input, or `preset:cautious`, `preset:balanced`, `preset:swift`.
#[derive(Debug, Subcommand)]
pub(super) enum PolicyCommand {
    /// Report every error in the policy of each file. Exits with 1 if there are any.
    Check {
        /// Helm values, cluster resources or policy files. `-` reads standard input; `preset:cautious`, `preset:balanced` and `preset:swift` name the
        /// presets.
        #[arg(required = true)]
        files: Vec<String>,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Show the effective value of every setting, or describe one setting.
    Explain {
        /// Helm values, a cluster resource, a policy file, `-` or `preset:NAME`.
        file: String,
        /// A setting to describe, such as `election.lease`.
        setting: Option<String>,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Show which rules of a policy would have fired in a running cluster's last hour, or in a recording, and when.
    Test {
        /// Helm values, a cluster resource, a policy file or `-`.
        file: String,
        /// A cluster, or a file with a saved `/state` or a recording of `/state/watch` or `pilot status --watch -o json`. `-` reads
        /// standard input. Default: the only cluster in the namespace.
        #[arg(value_name = "CLUSTER|RECORDING")]
        states: Option<String>,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
        #[command(flatten)]
        kube: KubeArgs,
    },
    /// Show which settings differ between two policies.
    Diff {
        /// The current policy: a file, `-` or `preset:NAME`.
        from: String,
        /// The new policy: a file, `-` or `preset:NAME`.
        to: String,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
}

pub(super) fn run(command: PolicyCommand) -> Done {
    match command {
        PolicyCommand::Check { files, output } => check(&files, output),
        PolicyCommand::Explain { file, setting, output } => explain(&file, setting.as_deref(), output),
        PolicyCommand::Test { file, states, output, kube } => {
            test::run(parse(&file)??, states.as_deref(), &kube, output)
        }
        PolicyCommand::Diff { from, to, output } => diff(&from, &to, output),
    }
}

/// A file, the standard input or a preset; the text and what to call it.
fn text(file: &str) -> anyhow::Result<(String, String)> {
    if let Some(name) = file.strip_prefix("preset:") {
        let preset = Preset::ALL.into_iter().find(|preset| preset.name() == name).with_context(|| {
            let known: Vec<&str> = Preset::ALL.into_iter().map(Preset::name).collect();
            format!("unknown preset `{name}`: choose one of {}", known.join(", "))
        })?;
        return Ok((preset.text().to_owned(), file.to_owned()));
    }
    super::deploy::read(file)
}

/// The outer error is for a file that cannot be read.
fn parse(file: &str) -> anyhow::Result<Result<DeclaredPolicy, Faults>> {
    let (text, source) = text(file)?;
    Ok(DeclaredPolicy::read(&text, &source))
}

pub(super) fn valid(file: &str) -> anyhow::Result<Policy> {
    Ok(parse(file)??.policy)
}

fn check(files: &[String], output: Output) -> Done {
    let mut found = Vec::new();
    for file in files {
        found.push((file, parse(file)?.map(|declared| (declared.policy, declared.warnings))));
    }
    let code = if found.iter().any(|(_, result)| result.is_err()) { FAILED } else { 0 };
    let told = match output {
        Output::Text | Output::Wide => found
            .iter()
            .map(|(file, result)| match result {
                Ok((policy, _)) => format!("{file}: valid, policy {} {}\n", policy.name, policy.hash()),
                Err(faults) => format!("{faults}\n"),
            })
            .collect(),
        Output::Json | Output::Yaml => {
            let all: Vec<_> = found
                .iter()
                .map(|(file, result)| match result {
                    Ok((policy, warnings)) => {
                        let hash = policy.hash();
                        json!({ "file": file, "valid": true, "name": policy.name, "hash": hash, "warnings": warnings })
                    }
                    Err(faults) => {
                        json!({ "file": file, "valid": false, "faults": faults.faults, "omitted": faults.omitted })
                    }
                })
                .collect();
            document(&all, output)?
        }
    };
    say(&told)?;
    for (file, result) in &found {
        for warning in result.iter().flat_map(|(_, warnings)| warnings) {
            eprintln!("warning: {file}: {warning}");
        }
    }
    Ok(Reply::exit(code))
}

fn explain(file: &str, setting: Option<&str>, output: Output) -> Done {
    let policy = valid(file)?;
    let mut explained = policy.explain();
    if let Some(setting) = setting {
        let wanted = setting.trim_start_matches("spec.");
        let mut exclusions = policy.json_settings().into_iter();
        if let Some((path, value)) = exclusions.find(|(path, _)| path.trim_start_matches("spec.") == wanted) {
            return output.reply(&[json!({ "path": path, "value": value })], || format!("{path}: {value}\n"));
        }
        explained.retain(|e| e.path.trim_start_matches("spec.") == wanted);
        if explained.is_empty() {
            bail!("unknown setting `{setting}`: `pilot policy explain {file}` lists all settings");
        }
    }
    match output {
        Output::Json | Output::Yaml => Ok(Reply::text(document(&explained, output)?)),
        Output::Text | Output::Wide => {
            let rules = if setting.is_some() {
                String::new()
            } else {
                exclusion_lines(&policy) + &rule_lines(&policy, "") + &cooldown_lines(&policy)
            };
            Ok(Reply::text(explanation(&explained, setting.is_some(), Paint::for_stdout()) + &rules))
        }
    }
}

fn exclusion_lines(policy: &Policy) -> String {
    policy.changed_json_settings().iter().map(|(path, value)| format!("{path}: {value}\n")).collect()
}

/// The cooldown in effect for each rule that has one.
fn cooldown_lines(policy: &Policy) -> String {
    let mut lines = String::new();
    for rule in policy.all_rules() {
        let (duration, setting) = policy.scale.cooldown_of(&rule.step);
        if !duration.is_zero() {
            lines += &format!("cooldown of {}: {} ({setting})\n", rule.name, humantime::format_duration(duration));
        }
    }
    lines
}

fn rule_lines(policy: &Policy, prefix: &str) -> String {
    policy.all_rules().iter().map(|rule| format!("{prefix}rule {}: {rule}\n", rule.name)).collect()
}

/// All settings as a table, or one with what it means.
pub(super) fn explanation(explained: &[Explained], meaning: bool, paint: Paint) -> String {
    let rows: Vec<Vec<Cell>> = explained
        .iter()
        .map(|e| {
            vec![
                Cell::plain(e.path),
                Cell::plain(e.value.to_string()),
                Cell::new(Tone::Dim, if e.written { "the file" } else { "the default" }),
                Cell::new(Tone::Dim, e.default.to_string()),
                Cell::new(Tone::Dim, e.applies.to_string()),
            ]
        })
        .collect();
    let mut out = table::render(paint, &["SETTING", "VALUE", "FROM", "DEFAULT", "A CHANGE APPLIES"], &rows);
    if meaning {
        for e in explained {
            out.push_str(&format!("\n{}\n", e.doc.trim()));
        }
    }
    out
}

/// Writing out the default of `scale.bounds.min` changes no value and no hash, but lets a cluster fall below three members.
fn written_minimum(old: &Policy, new: &Policy) -> Option<Change> {
    let old = Limits::from(old);
    let new = Limits::from(new);
    if old.min != new.min || old.keeps_three == new.keeps_three {
        return None;
    }
    let least = |limits: Limits| Value::Count(if limits.keeps_three { 3 } else { limits.min });
    Some(Change { path: "spec.scale.bounds.min", from: least(old), to: least(new), applies: Applies::AtOnce })
}

fn diff(from: &str, to: &str, output: Output) -> Done {
    // Both are read before either is judged, so that the faults of both are told.
    let (old, new) = match (valid(from), valid(to)) {
        (Ok(old), Ok(new)) => (old, new),
        (Err(one), Err(other)) => bail!("{one:#}\n{other:#}"),
        (Err(faults), Ok(_)) | (Ok(_), Err(faults)) => return Err(faults),
    };
    let mut changes = old.diff(&new);
    changes.extend(written_minimum(&old, &new));
    let exclusions = old.json_settings().into_iter().zip(new.json_settings());
    let exclusions = exclusions.filter(|(from, to)| from != to);
    match output {
        Output::Json | Output::Yaml => {
            let text = |policy: &Policy| json!(policy.scale.rules).to_string();
            let rules =
                json!({ "path": automation::PATH, "from": text(&old), "to": text(&new), "applies": Applies::AtOnce });
            let all = changes.iter().map(|change| json!(change)).chain((text(&old) != text(&new)).then_some(rules));
            let all = all.chain(exclusions.map(|((path, from), (_, to))| {
                json!({ "path": path, "from": from.to_string(), "to": to.to_string(), "applies": Applies::AtOnce })
            }));
            Ok(Reply::text(document(&all.collect::<Vec<_>>(), output)?))
        }
        Output::Text | Output::Wide
            if changes.is_empty()
                && old.all_rules() == new.all_rules()
                && old.json_settings() == new.json_settings() =>
        {
            Ok(Reply::text(format!("no differences: both are policy {}\n", old.hash())))
        }
        Output::Text | Output::Wide => {
            let mut lines: String = changes.iter().map(|change| format!("{change}\n")).collect();
            for ((path, from), (_, to)) in exclusions {
                lines += &format!("{path} from {from} to {to}, {}\n", Applies::AtOnce);
            }
            if old.all_rules() != new.all_rules() {
                lines += &(rule_lines(&old, "- ") + &rule_lines(&new, "+ "));
            }
            Ok(Reply::text(format!("{lines}policy {} becomes {}\n", old.hash(), new.hash())))
        }
    }
}
