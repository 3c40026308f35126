//! Every documented subcommand and flag of the release still exists, with its variable, default and values.

use crate::released::{Release, run};
use crate::{Pilot, accepted, assert_compatible};
use std::collections::BTreeSet;

/// The commands that pods and Jobs run, which the list in the help leaves out.
const UNLISTED: [&str; 6] = ["agent", "launch", "install", "setup", "first-size", "repair-pods"];

/// What the help texts say, as one sentence for each fact.
#[derive(Default)]
struct Interface {
    commands: BTreeSet<String>,
    /// What users may rely on.
    offers: BTreeSet<String>,
    /// The mandatory arguments, each with its command.
    demands: BTreeSet<(String, String)>,
}

impl Interface {
    fn of(pilot: &Pilot) -> Self {
        let mut interface = Self::default();
        let mut pending = vec!["pilot".to_owned()];
        if matches!(pilot, Pilot::Current) {
            pending.extend(UNLISTED.map(|name| format!("pilot {name}")));
        }
        while let Some(command) = pending.pop() {
            let help = run(pilot.command().args(command.split(' ').skip(1)).arg("-h"));
            pending.extend(interface.add(&command, &help));
        }
        interface
    }

    /// Reads one command's short help, and returns its subcommands.
    fn add(&mut self, command: &str, help: &str) -> Vec<String> {
        self.commands.insert(command.to_owned());
        let mut subcommands = Vec::new();
        let mut heading = "";
        let mut argument = String::new();
        let mut positionals = 0;
        for line in help.lines() {
            let text = line.trim_start();
            let indent = line.len() - text.len();
            if let Some(usage) = line.strip_prefix("Usage: ") {
                self.add_usage(command, usage);
            }
            if indent == 0 {
                heading = line;
                argument.clear();
                continue;
            }
            // Two spaces separate an entry from its description.
            let entry = text.split("  ").next().unwrap_or_default();
            if heading == "Commands:" && indent == 2 && entry != "help" {
                subcommands.push(format!("{command} {entry}"));
            } else if heading == "Arguments:" && indent == 2 {
                positionals += 1;
                argument = format!("{command} argument {positionals}");
                self.offers.insert(argument.clone());
            } else if indent <= 6 && text.starts_with('-') {
                argument = self.add_flag(command, entry);
            }
            if !argument.is_empty() {
                self.add_notes(&argument, text);
            }
        }
        subcommands
    }

    /// Reads an entry such as `-f, --file <FILE>`, and returns the command with the long flag.
    fn add_flag(&mut self, command: &str, entry: &str) -> String {
        let (names, value) = entry.split_at(entry.find(['<', '[', '=']).unwrap_or(entry.len()));
        let arity = match value.chars().next() {
            None => "without a value",
            Some('[') => "with an optional value",
            Some(_) => "with a value",
        };
        let mut flag = String::new();
        for name in names.split(',') {
            flag = format!("{command} {}", name.trim().trim_end_matches('.'));
            self.offers.insert(format!("{flag} {arity}"));
            // A value that needs `=` never takes the next word, so the bare flag means what it did.
            if value.starts_with("[=") {
                self.offers.insert(format!("{flag} without a value"));
            }
        }
        flag
    }

    /// Reads the notes in brackets at the end of a description.
    fn add_notes(&mut self, argument: &str, description: &str) {
        for label in ["env", "default", "possible values", "alias", "aliases"] {
            let Some((_, rest)) = description.split_once(&format!("[{label}: ")) else { continue };
            let values = rest.split(']').next().unwrap_or_default();
            let label = if label == "aliases" { "alias" } else { label };
            for value in values.split(", ") {
                self.offers.insert(format!("{argument} [{label}: {value}]"));
            }
        }
    }

    fn add_usage(&mut self, command: &str, usage: &str) {
        let mut positionals = 0;
        let mut follows_flag = false;
        for word in usage.split(' ') {
            if word.starts_with("--") && word != "--" {
                self.demands.insert((command.to_owned(), word.to_owned()));
            } else if word.starts_with('<') && !follows_flag {
                positionals += 1;
                self.demands.insert((command.to_owned(), format!("argument {positionals}")));
            }
            follows_flag = word.starts_with("--") && word != "--";
        }
    }

    fn breaks(&self, old: &Self) -> Vec<String> {
        let mut breaks = Vec::new();
        for gone in old.commands.difference(&self.commands).chain(old.offers.difference(&self.offers)) {
            breaks.push(format!("removed: {gone}"));
        }
        for (command, argument) in self.demands.difference(&old.demands) {
            if old.commands.contains(command) {
                breaks.push(format!("now required: {command} {argument}"));
            }
        }
        breaks
    }
}

#[test]
#[ignore = "builds the releases: `cargo e2e --shard compatibility`"]
fn every_released_command_and_flag_remains() {
    assert_compatible(accepted::FLAGS, interface_breaks);
}

fn interface_breaks(release: Release) -> Option<Vec<String>> {
    let released = Pilot::Released(release.pilot()?);
    let old = Interface::of(&released);
    for expected in ["pilot agent --set [env: PILOT_SET=]", "pilot backup show argument 2 [default: latest]"] {
        assert!(old.offers.contains(expected), "the help was misread: {:#?}", old.offers);
    }
    Some(Interface::of(&Pilot::Current).breaks(&old))
}

#[test]
fn removed_and_newly_required_flags_are_found() {
    let read = |help: &str| {
        let mut interface = Interface::default();
        interface.add("pilot crd", help);
        interface
    };
    let old = read(
        "Usage: pilot crd [OPTIONS]\n\nOptions:\n  -o, --output <OUTPUT>  Format [default: yaml] [possible values: yaml, json]\n      \
         --all\n          Everything [env: ALL=]\n",
    );
    let new = read(
        "Usage: pilot crd [OPTIONS] --file <FILE>\n\nOptions:\n      --output <FORMAT>  Format [default: json] [possible values: json, \
         yaml, text]\n      --all  Everything\n      --file <FILE>  A file\n",
    );
    assert_eq!(
        new.breaks(&old),
        [
            "removed: pilot crd --all [env: ALL=]",
            "removed: pilot crd --output [default: yaml]",
            "removed: pilot crd -o with a value",
            "now required: pilot crd --file",
        ]
    );
}

#[test]
fn switch_may_gain_an_optional_value_after_an_equals_sign() {
    let read = |entry: &str| {
        let mut interface = Interface::default();
        interface.add("pilot crd", &format!("Options:\n      {entry}  Everything\n"));
        interface
    };
    assert_eq!(read("--all[=<BOOL>]").breaks(&read("--all")), [""; 0]);
    assert_eq!(read("--all [<BOOL>]").breaks(&read("--all")), ["removed: pilot crd --all without a value"]);
}
