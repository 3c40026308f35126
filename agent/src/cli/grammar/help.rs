//! The list of commands, grouped by task.

use crate::cli::USAGE;
use clap::Command;
use clap::error::ErrorKind;
use std::ffi::OsString;
use std::process::ExitCode;

pub(in crate::cli) const GROUPS: [(&str, &[&str]); 7] = [
    ("Inspect", &["list", "status", "why", "top", "dashboard", "doctor", "logs", "connect"]),
    (
        "Operate",
        &[
            "plan",
            "restart",
            "switchover",
            "wait",
            "pause",
            "resume",
            "approve",
            "replace",
            "expand",
            "job",
            "certificate",
            "old-data",
        ],
    ),
    ("Back up and restore", &["backup", "restore"]),
    ("Move data and sites", &["follow", "promote", "demote", "datacenter"]),
    ("Install", &["render", "adopt", "inject", "policy", "crd", "rbac", "image"]),
    ("This program", &["completions", "version"]),
    ("Internal, run by pods and Jobs", &["agent", "launch", "install", "setup", "first-size"]),
];
/// How the names of the databases' own clients end.
const CLIENT_ENDINGS: [&str; 4] = ["sql", "sh", "shell", "ctl"];

/// The list stays one indented block under `Commands:`, which is what scripts that read the help expect.
pub(super) fn grouped(pilot: Command) -> Command {
    let header = *pilot.get_styles().get_header();
    let literal = *pilot.get_styles().get_literal();
    let mut groups = Vec::new();
    for (title, names) in GROUPS {
        let mut group = format!(" {header}{title}{header:#}\n");
        for command in names.iter().filter_map(|name| pilot.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            group.push_str(&format!("  {literal}{:<11}{literal:#}  {about}\n", command.get_name()));
        }
        groups.push(group);
    }
    pilot.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Commands:{header:#}\n{}\n\
         {header}Options:{header:#}\n{{options}}{{after-help}}",
        groups.join(" \n")
    ))
}

/// `pilot` without its hidden commands, which clap would suggest and complete.
pub(in crate::cli) fn visible(pilot: &Command) -> Command {
    let commands = pilot.get_subcommands().filter(|command| !command.is_hide_set()).cloned();
    let root = Command::new("pilot").version(env!("CARGO_PKG_VERSION")).subcommand_required(true);
    root.args(pilot.get_arguments()).subcommands(commands)
}

/// Prints the error for a word that is no command.
pub(super) fn refuse_unknown(pilot: &Command, words: &[OsString]) -> Result<(), ExitCode> {
    let Some(word) = words.get(1).map(|word| word.to_string_lossy()).filter(|word| word != "help") else {
        return Ok(());
    };
    match visible(pilot).try_get_matches_from(words) {
        Err(error) if error.kind() == ErrorKind::InvalidSubcommand => {
            eprint!("{error}");
            if CLIENT_ENDINGS.iter().any(|ending| word.ends_with(ending)) {
                eprintln!("`pilot connect` opens the database's own client.");
            }
            Err(ExitCode::from(USAGE))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}
