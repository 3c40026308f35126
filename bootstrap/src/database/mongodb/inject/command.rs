//! The call of `mongod` in a container's command or start script.

use crate::injection::facts::Judge;
use crate::injection::{shell, start};
use crate::manifest::Value;
use crate::profile::rules::matches;
use policies::policy::fault::quoted;
use std::collections::BTreeMap;

/// The words that can precede a program's name.
const PREFIXES: &str =
    r"exec|env|export|if|then|else|do|\{|numactl|--interleave=all|/opt/bitnami/scripts/mongodb/entrypoint\.sh";
const OFFICIAL_ENTRY_POINT: &str = r"(.*/)?docker-entrypoint\.sh";
const BITNAMI_SCRIPTS: &str = "/opt/bitnami/scripts/";
const BITNAMI_RUN: &str = "/opt/bitnami/scripts/mongodb/run.sh";

/// What starts `mongod`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Starter {
    /// The container's own command, as the container's user.
    Command,
    /// The official entry point, which switches from root to the image's user and listens on all addresses.
    EntryPoint,
    /// Bitnami's scripts, which write the configuration file from variables.
    Bitnami,
}

/// How a container starts the server. A value that the input does not show contains a `$`.
pub(super) struct Command {
    pub(super) starter: Starter,
    /// The server's arguments, if the input shows its call.
    pub(super) arguments: Option<Vec<String>>,
    /// The container's variables, and those that its script sets.
    pub(super) variables: BTreeMap<String, String>,
    /// Whether it runs a start script.
    pub(super) has_script: bool,
    /// Whether it runs the router of a sharded cluster.
    pub(super) is_router: bool,
    /// What keeps the command from being understood.
    pub(super) problems: Vec<String>,
}

/// A container's `command` and `args`.
pub(super) fn words(container: &Value) -> Vec<String> {
    let words = container.list_at(&["command"]).iter().chain(container.list_at(&["args"]));
    words.map(|word| word.text().map_or_else(|| serde_json::json!(word).to_string(), str::to_owned)).collect()
}

impl Command {
    pub(super) fn read(judge: &Judge<'_>, container: &Value) -> Self {
        let name = container.name().unwrap_or_default();
        let mut command = Self {
            starter: Starter::Command,
            arguments: None,
            variables: start::variables(judge, name),
            has_script: false,
            is_router: false,
            problems: Vec::new(),
        };
        let mut words = words(container);
        if let Some(script) = start::script(judge, name, &words) {
            command.has_script = true;
            for line in shell::commands(&script) {
                command.read_line(&line);
            }
        } else {
            if container.list_at(&["command"]).is_empty() {
                let is_bitnami = container.text_at(&["image"]).is_some_and(|image| image.contains("bitnami"));
                if !is_bitnami {
                    words.insert(0, "docker-entrypoint.sh".to_owned());
                } else if words.is_empty() {
                    words.push(BITNAMI_RUN.to_owned());
                }
            }
            command.read_line(&words);
        }
        if command.arguments.is_none() {
            command.problems.push("a program or script whose call of mongod is not in the input".to_owned());
        }
        command
    }

    fn read_line(&mut self, words: &[String]) {
        let mut starter = Starter::Command;
        let mut rest = words;
        while let Some((word, after)) = rest.split_first() {
            rest = after;
            let word = shell::expand(word, &self.variables);
            if matches(PREFIXES, &word) {
                continue;
            }
            if let Some((name, value)) = word.split_once('=').filter(|(name, _)| matches(r"\w+", name)) {
                self.assign(name, value);
                continue;
            }
            if word == "gosu" && rest.first().is_some_and(|user| user == "mongodb") {
                starter = Starter::EntryPoint;
                rest = &rest[1..];
                continue;
            }
            if matches(OFFICIAL_ENTRY_POINT, &word) {
                starter = Starter::EntryPoint;
                if rest.first().is_some_and(|next| !next.starts_with('-')) {
                    continue;
                }
                self.call(starter, rest);
            } else if word == BITNAMI_RUN {
                self.call(Starter::Bitnami, rest);
            } else if matches("(.*/)?mongod", &word) {
                self.call(starter, rest);
            } else if matches("(.*/)?mongos", &word) {
                self.is_router = true;
            } else if word == "." || word == "source" {
                let file = rest.join(" ");
                if !file.starts_with(BITNAMI_SCRIPTS) {
                    self.problems.push(format!("a script that reads {}", quoted(&file)));
                }
            }
            return;
        }
    }

    /// A script may or may not reach an assignment, so a variable with two values has no known one.
    fn assign(&mut self, name: &str, value: &str) {
        // Bitnami's chart only copies other variables into these, whether or not those are set.
        if name.starts_with("MONGODB_INITIAL_PRIMARY_") {
            return;
        }
        let differs = self.variables.get(name).is_some_and(|earlier| earlier != value);
        let value = if differs { format!("${name}") } else { value.to_owned() };
        self.variables.insert(name.to_owned(), value);
    }

    fn call(&mut self, starter: Starter, arguments: &[String]) {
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
        if self.arguments.as_ref().is_some_and(|earlier| *earlier != words) {
            self.problems.push("a script that calls mongod with different flags".to_owned());
        }
        self.starter = starter;
        self.arguments = Some(words);
    }
}
