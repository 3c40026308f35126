//! The list of commands, grouped by task.

use crate::cli::output::text::quiet;
use clap::error::ErrorKind;
use clap::{Arg, Command};

/// The commands by task, under the headings of the help.
pub const GROUPS: [(&str, &[&str]); 6] = [
    ("Inspect", &["list", "status", "why", "top", "dashboard", "doctor", "logs", "errors", "connect"]),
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
];
/// The commands that other tools have, with what takes their place.
const ELSEWHERE: [(&[&str], &str); 5] = [
    (&["scale", "resize"], "To scale, change `members` or `resources`, and deploy again (docs/tasks/scale.md)."),
    (
        &["upgrade", "update"],
        "To upgrade the database, change `version`, and deploy again. For the pilots, change `pilot.image` \
         (docs/tasks/upgrade-pilots.md).",
    ),
    (
        &["init", "create", "new", "deploy"],
        "To create a cluster, install the Helm chart, or apply the output of `pilot render` (docs/tasks/install.md).",
    ),
    (
        &["uninstall", "delete", "destroy", "remove"],
        "To remove a cluster, use the tool that installed it, such as `helm uninstall` (docs/tasks/uninstall.md).",
    ),
    (&["failover"], "`pilot switchover` moves the primary to another member."),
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

/// The commands as their help describes them. In `[CLUSTER] <SIZE>`, the parser takes both operands as optional, because only
/// the command can tell which one is left out. Here the second is required, so that it is not shown in brackets.
pub(super) fn with_required_operands(command: Command) -> Command {
    let usage = command.get_overridden_usage().map(ToString::to_string).unwrap_or_default();
    let is_required = |operand: &&Arg| usage.ends_with(&format!("<{}>", operand.get_id().as_str().to_uppercase()));
    let last = command.get_positionals().last().filter(is_required).map(|operand| operand.get_id().clone());
    let Some(last) = last else { return command.mut_subcommands(with_required_operands) };
    command.allow_missing_positional(true).mut_args(|arg| if *arg.get_id() == last { arg.required(true) } else { arg })
}

/// `pilot` without its hidden commands, which clap would suggest and complete.
pub(in crate::cli) fn visible(pilot: &Command) -> Command {
    let commands = pilot.get_subcommands().filter(|command| !command.is_hide_set()).cloned();
    let root = Command::new("pilot").version(env!("CARGO_PKG_VERSION")).subcommand_required(true);
    root.args(pilot.get_arguments()).subcommands(commands)
}

/// The error for a word that is no command.
pub(super) fn unknown_command(pilot: &Command, word: &str) -> clap::Error {
    let message = format!("unrecognized subcommand '{}'\n", quiet(word));
    // A similar name would only distract from the hint.
    if let Some(hint) = hint(word) {
        return clap::Error::raw(ErrorKind::InvalidSubcommand, format!("{message}\n{hint}\n"));
    }
    let with_suggestions = visible(pilot).try_get_matches_from(["pilot", word]).err();
    with_suggestions.unwrap_or_else(|| clap::Error::raw(ErrorKind::InvalidSubcommand, message))
}

fn hint(word: &str) -> Option<&'static str> {
    if CLIENT_ENDINGS.iter().any(|ending| word.ends_with(ending)) {
        return Some("`pilot connect` opens the database's own client.");
    }
    ELSEWHERE.iter().find(|(words, _)| words.contains(&word)).map(|(_, hint)| *hint)
}
