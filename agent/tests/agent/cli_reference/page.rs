//! Generates `docs/reference/cli.md` from the clap definitions.

use agent::cli::{GROUPS, described_commands};
use clap::builder::StyledStr;
use clap::{Arg, Command};

const INTRODUCTION: &str = "\
# The `pilot` command

Generated from the command line definitions by `agent/tests/agent/cli_reference/page.rs`. `pilot COMMAND --help` prints the same text,
also for the commands that only pods run, such as `pilot agent`.
";

const ARGUMENTS: &str = "\n| Argument | Description |\n| --- | --- |\n";

/// An argument that at least this many commands have in the same form is described once.
const SHARED_FROM: usize = 4;

/// The reference page: one section for each command, without hidden flags.
pub(super) fn markdown() -> String {
    let mut root = described_commands().disable_help_subcommand(true);
    root.build();
    let mut page = INTRODUCTION.to_owned();
    let shared = shared_rows(&root);
    describe(&mut page, &root, "pilot", &shared);
    page
}

/// The table rows that many commands have, in the order of their first use.
fn shared_rows(root: &Command) -> Vec<String> {
    let mut all = Vec::new();
    let mut pending = vec![root];
    while let Some(command) = pending.pop() {
        let flags = arguments(command).filter(|arg| arg.get_long().is_some());
        all.extend(flags.map(|arg| (arg.get_long(), row(arg))));
        pending.extend(subcommands(command));
    }
    let mut shared = Vec::new();
    for (flag, row) in &all {
        let same_text = all.iter().filter(|(_, other)| other == row).count();
        let same_flag = all.iter().filter(|(other, _)| other == flag).count();
        // Commands refer to a shared row by the flag's name, so only its usual text is shared.
        let is_usual = same_text * 2 > same_flag;
        if same_text >= SHARED_FROM && is_usual && !shared.contains(row) {
            shared.push(row.clone());
        }
    }
    shared
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|sub| !sub.is_hide_set())
}

/// Links to the sections of these subcommands.
fn links(path: &str, subcommands: &[&Command]) -> String {
    let prefix = path.replace(' ', "-");
    let names = subcommands.iter().map(|sub| sub.get_name());
    let links: Vec<String> = names.map(|name| format!("[`{name}`](#{prefix}-{name})")).collect();
    links.join(", ")
}

/// The top-level commands by task, as `pilot --help` groups them.
fn index(commands: &[&Command]) -> String {
    let mut table = "\n| Task | Commands |\n| --- | --- |\n".to_owned();
    for (task, names) in GROUPS {
        let group: Vec<&Command> = commands.iter().copied().filter(|sub| names.contains(&sub.get_name())).collect();
        if !group.is_empty() {
            table.push_str(&format!("| {task} | {} |\n", links("pilot", &group)));
        }
    }
    table
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set() && !["help", "version"].contains(&arg.get_id().as_str()))
}

/// Appends a command's description, then a section for each of its subcommands.
fn describe(page: &mut String, command: &Command, path: &str, shared: &[String]) {
    if let Some(about) = command.get_long_about().or(command.get_about()) {
        page.push_str(&format!("\n{}\n", sentence(about)));
    }
    let usage = command.clone().render_usage().to_string();
    page.push_str(&format!("\n```text\n{}\n```\n", usage.trim_start_matches("Usage: ")));

    let mut subcommands: Vec<&Command> = subcommands(command).collect();
    if path == "pilot" {
        let by_task = || GROUPS.iter().flat_map(|(_, names)| names.iter());
        subcommands.sort_by_key(|sub| by_task().position(|name| *name == sub.get_name()));
        page.push_str(&index(&subcommands));
    } else if !subcommands.is_empty() {
        page.push_str(&format!("\nCommands: {}.\n", links(path, &subcommands)));
    }

    let (common, own): (Vec<&Arg>, Vec<&Arg>) = arguments(command).partition(|arg| shared.contains(&row(arg)));
    if !own.is_empty() {
        page.push_str(ARGUMENTS);
        page.extend(own.into_iter().map(row));
    }
    if !common.is_empty() {
        let flags: Vec<String> =
            common.iter().filter_map(|arg| arg.get_long()).map(|long| format!("`--{long}`")).collect();
        page.push_str(&format!("\n[Shared flags](#shared-flags): {}.\n", flags.join(", ")));
    }
    if let Some(after) = command.get_after_help() {
        page.push_str(&format!("\n```text\n{after}\n```\n"));
    }
    if path == "pilot" {
        page.push_str(&format!("\n## Shared flags\n{ARGUMENTS}{}", shared.concat()));
    }
    for sub in subcommands {
        let name = format!("{path} {}", sub.get_name());
        page.push_str(&format!("\n## {name}\n"));
        describe(page, sub, &name, shared);
    }
}

fn row(arg: &Arg) -> String {
    let name = match (arg.get_short(), arg.get_long()) {
        (Some(short), Some(_)) => format!("`-{short}`, `{arg}`"),
        (Some(_), None) | (None, _) => format!("`{arg}`"),
    };
    let mut text = arg.get_long_help().or(arg.get_help()).map(sentence).unwrap_or_default();
    let mut add = |label: &str, values: Vec<String>| {
        if !values.is_empty() {
            text.push_str(&format!(" {label}: `{}`.", values.join("`, `")));
        }
    };
    if arg.get_action().takes_values() {
        add("Values", arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect());
        add("Default", arg.get_default_values().iter().map(|value| value.display().to_string()).collect());
    }
    add("Alias", arg.get_visible_aliases().into_iter().flatten().map(|alias| format!("--{alias}")).collect());
    add("Environment", arg.get_env().iter().map(|name| name.display().to_string()).collect());
    format!("| {} | {} |\n", cell(&name), cell(&text))
}

/// Help text with the final full stop that clap removes.
fn sentence(help: &StyledStr) -> String {
    format!("{}.", help.to_string().trim_end_matches('.'))
}

fn cell(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|")
}
