//! The settings with which a container starts `mongod`, from its variables, its configuration file and its flags.

use super::bitnami;
use super::command::{Command, Starter};
use super::flags::Flags;
use crate::database::mongodb::is_owned;
use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container};
use crate::injection::start::{POD, is_known, is_provided, mounted_file};
use crate::manifest::{Map, Value};
use crate::profile::rules::matches;
use policies::policy::fault::{quiet, quoted};
use policies::policy::file::MAX_OBJECT_DEPTH;
use policies::policy::yaml::{self, Budget, Dialect};
use std::collections::BTreeMap;

/// The setting with the replica set's name.
pub(super) const REPLICA_SET: &str = "replication.replSetName";

/// How a container starts `mongod`.
pub(super) struct Launch<'a> {
    pub(super) name: String,
    pub(super) container: &'a Value,
    pub(super) command: Command,
    /// The settings by their dotted names.
    pub(super) settings: BTreeMap<String, Value>,
}

impl<'a> Launch<'a> {
    pub(super) fn read(judge: &Judge<'a>, name: &str) -> Self {
        let container = find(judge.set, &in_container(name, &[])).unwrap_or(&Value::Nothing);
        let command = Command::read(judge, container);
        let mut launch = Self { name: name.to_owned(), container, command, settings: BTreeMap::new() };
        let mut words = launch.command.arguments.clone().unwrap_or_default();
        if launch.command.starter == Starter::Bitnami {
            launch.read_bitnami(judge);
            words.extend(launch.variable(bitnami::FLAGS).unwrap_or_default().split_whitespace().map(str::to_owned));
        } else if launch.variable(bitnami::FLAGS).is_some() {
            launch.command.problems.push(format!("a start that ignores {}", bitnami::FLAGS));
        }
        let flags = Flags::read(&words);
        if let Some(file) = &flags.file {
            launch.read_file(judge, file);
        }
        launch.set_all(flags.settings);
        for word in flags.untranslated {
            launch.command.problems.push(format!("a call of mongod with the argument {}", quoted(&word)));
        }
        launch
    }

    /// The value of a setting as text, unless it is empty.
    pub(super) fn get(&self, setting: &str) -> Option<String> {
        Some(text(self.settings.get(setting)?)).filter(|value| !value.is_empty())
    }

    /// The value of a variable, unless it is empty.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.command.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The replica set's name, without the list of seeds that may follow it.
    pub(super) fn replica_set(&self) -> Option<String> {
        let value = self.get(REPLICA_SET).or_else(|| self.get("replication.replSet"))?;
        value.split('/').next().map(str::to_owned)
    }

    pub(super) fn is_arbiter(&self) -> bool {
        self.variable(bitnami::MODE) == Some("arbiter")
    }

    /// Reports an error about a setting, whose value is not secret.
    pub(super) fn refuse(&self, judge: &mut Judge<'_>, setting: &str, rule: &str, remedy: &str) {
        let found = match self.get(setting) {
            Some(value) => format!("setting {} to {}", quiet(setting), quoted(&value)),
            None => format!("without {setting}"),
        };
        judge.conflict(&in_container(&self.name, &[]), &found, rule, remedy);
    }

    fn read_bitnami(&mut self, judge: &Judge<'_>) {
        if is_provided(judge, &self.name, bitnami::CONFIGURATION) {
            self.read_file(judge, bitnami::CONFIGURATION);
        } else {
            let settings = bitnami::settings(&self.command.variables);
            self.set_all(settings);
        }
        for name in self.command.variables.keys().filter(|name| matches(bitnami::INDIRECT, name)) {
            self.command.problems.push(format!("a start with settings from {name}"));
        }
    }

    fn read_file(&mut self, judge: &Judge<'_>, path: &str) {
        let content =
            mounted_file(judge, &self.name, path).and_then(|(mount, key)| judge.config_map_entry(mount, &key));
        let Some(content) = content else {
            self.command.problems.push(format!("a start with {}, which is in no ConfigMap of the input", quoted(path)));
            return;
        };
        let file = yaml::parse(content, Dialect::Literal, &mut Budget::new(20_000, MAX_OBJECT_DEPTH));
        match file.map(|node| Value::from(&node)) {
            Ok(Value::Map(map)) => self.flatten("", &map),
            Ok(Value::Nothing) => {}
            Ok(_) | Err(_) => {
                self.command.problems.push(format!("a start with {}, which is not a YAML mapping", quoted(path)));
            }
        }
    }

    fn flatten(&mut self, prefix: &str, section: &Map) {
        for entry in section.entries().iter().filter(|entry| entry.value != Value::Nothing) {
            let name = format!("{prefix}{}", entry.key);
            if let Some(inner) = entry.value.map() {
                self.flatten(&format!("{name}."), inner);
            } else if matches(r"[^.]*|net\.(tls|ssl)", &name) {
                self.command.problems.push(format!("a start with a file in which {} is not a section", quiet(&name)));
            } else {
                self.settings.insert(name, entry.value.clone());
            }
        }
    }

    fn set_all(&mut self, settings: Vec<(String, String)>) {
        for (name, value) in settings {
            if !is_owned(&name) && (!is_known(&value) || value.contains(POD)) {
                self.command.problems.push(format!("a start with a value of {} that only the pod knows", quiet(&name)));
            }
            self.settings.insert(name, typed(value));
        }
    }
}

/// A value as it would be written on a command line.
pub(super) fn text(value: &Value) -> String {
    value.text().map_or_else(|| serde_json::json!(value).to_string(), str::to_owned)
}

/// A flag's value as the configuration file has it.
fn typed(value: String) -> Value {
    if let Ok(flag) = value.parse::<bool>() {
        return Value::Flag(flag);
    }
    if let Some(whole) = value.parse::<i64>().ok().filter(|whole| whole.to_string() == value) {
        return Value::Whole(whole.into());
    }
    match value.parse::<f64>() {
        Ok(fraction) if fraction.is_finite() && fraction.to_string() == value && value.contains('.') => {
            Value::Fraction(fraction)
        }
        Ok(_) | Err(_) => Value::Text(value),
    }
}
