//! What a `MySQLCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::settings::JOINED;
use super::spec::Spec;
use super::{PROFILE, Setting, option_file};
use crate::manifest::node::NodeExt;
use crate::manifest::print::PrintError;
use crate::manifest::{Map, Value};
use crate::pod::{self, PilotParts};
use crate::profile::rules::matches;
use crate::resource::transition::Transition;
use crate::resource::voters::domain;
use crate::resource::{Cluster, DatabaseSpec, SharedSpec, accounts};
use policies::policy::file::{Entry, Node};

/// The options that are turned on by their name alone. Some of them reject a value.
const SWITCHES: &str = "(loose_)?(skip_.*|ansi)";

/// The column of an option that comes from the text of a `my.cnf`. No item of a list in YAML starts there.
pub(super) const FILE_COLUMN: u64 = 1;

impl Spec {
    fn settings(&self) -> Option<&Map> {
        self.settings.as_ref().filter(|settings| !settings.is_empty())
    }
}

impl DatabaseSpec for Spec {
    fn shared(&self) -> SharedSpec {
        SharedSpec {
            members: self.members,
            version: self.version.clone(),
            image: self.image.clone(),
            resources: self.resources.clone(),
            grace: self.grace,
            spread: self.spread.unwrap_or_default(),
            clients: self.clients.clone(),
            transition: Transition::new(self.tls.as_ref().and_then(|tls| tls.mode), None),
            ..self.shared.clone()
        }
    }

    fn read_layout(&mut self, spec: &Node) {
        self.joined = spec.find("settings").map(joined_lists).unwrap_or_default();
    }

    fn driver_settings(&self, cluster: &Cluster) -> Result<Map, PrintError> {
        Ok(accounts::mounts(&PROFILE, PROFILE.data_dir, true, self.tls.is_some())
            .with("application", self.application().map(|_| pod::APPLICATION_AT))
            .with("domain", Some(domain(&cluster.metadata)))
            .with("overrides", self.settings().map(|settings| overrides(settings, &self.joined))))
    }

    fn driver_comment(&self) -> &'static str {
        "How MySQL is run. `overrides` holds your own my.cnf options. A change takes effect in a new pod."
    }

    fn restart_on(&self) -> Map {
        Map::default().with("settings", self.settings().cloned())
    }

    fn configure(&self, parts: &mut PilotParts) {
        self.authentication.configure(parts);
        parts.client_tls = self.tls.as_ref().map(|tls| tls.client.secret.clone());
    }

    fn application(&self) -> Option<&str> {
        self.authentication.application.as_deref()
    }
}

/// The options that are written as a list and take it as one value. In a `my.cnf`, a repeated line replaces the earlier one.
fn joined_lists(settings: &Node) -> Vec<String> {
    let is_list = |entry: &&Entry| entry.value.items().iter().any(|item| item.at.column != FILE_COLUMN);
    settings.entries().iter().filter(is_list).map(Entry::name).filter(|name| matches(JOINED, name)).collect()
}

/// The option file for `settings`, sorted by name as in the chart.
fn overrides(settings: &Map, joined: &[String]) -> String {
    let mut all = Vec::new();
    for entry in settings.entries() {
        let Value::List(items) = &entry.value else {
            all.push(setting(&entry.key, &entry.value));
            continue;
        };
        let lines: Vec<Setting> = items.iter().map(|item| setting(&entry.key, item)).collect();
        if joined.contains(&entry.key) {
            let values: Vec<&str> = lines.iter().map(Setting::text).collect();
            all.push(Setting::new(&entry.key, Some(&values.join(","))));
        } else {
            all.extend(lines);
        }
    }
    all.sort_by(|one, other| one.name.cmp(&other.name));
    option_file::write(&all)
}

fn setting(name: &str, value: &Value) -> Setting {
    let text = match value {
        Value::Flag(true) if matches(SWITCHES, name) => None,
        Value::Flag(true) => Some("ON".to_owned()),
        Value::Flag(false) => Some("OFF".to_owned()),
        Value::Whole(number) => Some(number.to_string()),
        Value::Fraction(number) => Some(number.to_string()),
        Value::Text(text) => Some(text.clone()),
        Value::Nothing | Value::List(_) | Value::Map(_) => None,
    };
    Setting::new(name, text.as_deref())
}
