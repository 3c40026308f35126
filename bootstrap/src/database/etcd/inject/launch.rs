//! The flags and variables with which a container starts etcd.

use crate::database::etcd::flags::{flag_of, is_off, is_owned};
use crate::injection::edit::Step;
use crate::injection::facts::{Judge, in_container, in_env};
use crate::injection::shell;
use crate::injection::start::{is_provided, script, variables};
use crate::manifest::Value;
use crate::profile::rules::matches;
use policies::policy::fault::{quiet, quoted};
use std::collections::{BTreeMap, BTreeSet};

/// The words that can precede a program's name.
const PREFIXES: &str = r"exec|env|export|if|then|else|do|\{|/opt/bitnami/scripts/etcd/entrypoint\.sh";
/// The programs that pass their arguments on to etcd.
const SERVER: &str = r"(.*/)?etcd|/opt/bitnami/scripts/etcd/run\.sh";
/// Bitnami's image passes this file to etcd if it exists.
const BITNAMI_CONFIGURATION: &str = "/opt/bitnami/etcd/conf/etcd.yaml";

/// How a container starts etcd. A value that the input does not show contains a `$`.
pub(super) struct Launch {
    pub(super) container: String,
    /// The flags of the command line, without their dashes.
    pub(super) flags: BTreeMap<String, String>,
    /// The container's variables, and those that its script sets.
    pub(super) variables: BTreeMap<String, String>,
    /// The start script, if there is one.
    pub(super) script: String,
    /// What keeps the command from being understood.
    pub(super) problems: Vec<String>,
    assigned: BTreeSet<String>,
    starts_server: bool,
}

impl Launch {
    pub(super) fn read(judge: &Judge<'_>, container: &str) -> Self {
        let mut launch = Self {
            container: container.to_owned(),
            flags: BTreeMap::new(),
            variables: variables(judge, container),
            script: String::new(),
            problems: Vec::new(),
            assigned: BTreeSet::new(),
            starts_server: false,
        };
        let words = judge.in_database(container, "command").iter().chain(judge.in_database(container, "args"));
        let words: Vec<String> = words.filter_map(Value::text).map(str::to_owned).collect();
        if words.first().is_none_or(|first| first.starts_with('-')) {
            launch.read_flags(&words);
        } else if let Some(script) = script(judge, container, &words) {
            for command in shell::commands(&script) {
                launch.read_command(&command);
            }
            launch.script = script;
        } else {
            launch.read_command(&words);
        }
        if !launch.starts_server {
            launch.problems.push("a program or script whose call of etcd is not in the input".to_owned());
        }
        if launch.get("config-file").is_some() || is_provided(judge, container, BITNAMI_CONFIGURATION) {
            launch.problems.push("a start with a configuration file".to_owned());
        }
        if let Some(name) = launch.variables.keys().find(|name| name.starts_with("ETCD_CFG_")) {
            launch.problems.push(format!("a start with the configuration file that Bitnami makes of {}", quiet(name)));
        }
        launch
    }

    /// The value of a flag, from the command line or from its variable, unless it is empty.
    pub(super) fn get(&self, flag: &str) -> Option<&str> {
        let value = self.flags.get(flag).or_else(|| self.variables.get(&variable_of(flag)))?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }

    /// Whether a flag is set to anything but false.
    pub(super) fn is_on(&self, flag: &str) -> bool {
        self.get(flag).is_some_and(|value| !is_off(value))
    }

    /// Reports an error at the place where a flag is set, or should be.
    pub(super) fn refuse(&self, judge: &mut Judge<'_>, flag: &str, rule: &str, remedy: &str) {
        let found = match self.get(flag) {
            Some(value) => format!("setting {} to {}", quiet(flag), quoted(value)),
            None => format!("without {flag}"),
        };
        judge.conflict(&self.place(flag), &found, rule, remedy);
    }

    fn place(&self, flag: &str) -> Vec<Step> {
        let variable = variable_of(flag);
        if !self.flags.contains_key(flag) && self.variables.contains_key(&variable) {
            return in_env(&self.container, &variable);
        }
        in_container(&self.container, &[])
    }

    fn read_command(&mut self, words: &[String]) {
        let mut is_exported = false;
        for (place, word) in words.iter().enumerate() {
            if matches(PREFIXES, word) {
                is_exported |= word == "export" || word == "env";
                continue;
            }
            if let Some((name, value)) = word.split_once('=').filter(|(name, _)| matches(r"\w+", name)) {
                let precedes_server = words[place..].iter().any(|later| !later.contains('=') && matches(SERVER, later));
                self.assign(name, value, is_exported || precedes_server);
                continue;
            }
            let arguments = &words[place + 1..];
            if matches(SERVER, &shell::expand(word, &self.variables)) {
                self.read_flags(arguments);
            } else if word == "." || word == "source" {
                self.problems.push(format!("a script that reads {}", quoted(&arguments.join(" "))));
            }
            return;
        }
    }

    fn assign(&mut self, name: &str, value: &str, is_exported: bool) {
        // etcd ignores an unknown variable but stops at an unknown flag, so one cannot stand in for the other.
        if is_exported && flag_of(name).is_some_and(|flag| !is_owned(&flag)) {
            self.problems.push(format!("a script that exports {}", quiet(name)));
        }
        let mut value = shell::expand(value, &self.variables);
        let is_repeated = !self.assigned.insert(name.to_owned());
        if is_repeated && self.variables.get(name) != Some(&value) {
            value = format!("${name}");
        }
        self.variables.insert(name.to_owned(), value);
    }

    fn read_flags(&mut self, arguments: &[String]) {
        self.starts_server = true;
        let mut words = Vec::new();
        for argument in arguments.iter().take_while(|argument| !matches("[0-9]?[<>].*", argument)) {
            let expanded = shell::expand(argument, &self.variables);
            // One variable may hold several flags.
            if argument.starts_with('$') && expanded.trim_start().starts_with('-') {
                words.extend(expanded.split_whitespace().map(str::to_owned));
            } else if !expanded.is_empty() {
                words.push(expanded);
            }
        }
        let mut words = words.into_iter().peekable();
        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                self.problems.push(format!("a call of etcd with the argument {}", quoted(&word)));
                continue;
            }
            let flag = word.trim_start_matches('-');
            let (name, value) = match flag.split_once('=') {
                Some((name, value)) => (name, value.to_owned()),
                None => (flag, words.next_if(|next| !next.starts_with('-')).unwrap_or_else(|| "true".to_owned())),
            };
            // A script has one call for a new cluster and another for an existing one, and either may run.
            let differs = self.flags.get(name).is_some_and(|earlier| *earlier != value);
            let value = if differs { "$(one of several values)".to_owned() } else { value };
            self.flags.insert(name.to_owned(), value);
        }
    }
}

fn variable_of(flag: &str) -> String {
    format!("ETCD_{}", flag.to_ascii_uppercase().replace('-', "_"))
}
