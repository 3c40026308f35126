//! The database container's variables, in every form that Kubernetes resolves.

use super::facts::{Judge, in_env};
use crate::manifest::tree::{Map, Value};
use crate::pod::{INHERITED, PilotParts, Rack};
use crate::profile::rules::matches;
use crate::resource::features::CLUSTER_NAME;
use policies::policy::fault::{quiet, quoted};
use std::collections::{BTreeMap, BTreeSet};

/// A longer value is not expanded, which limits the growth of nested references.
const LONGEST: usize = 16 * 1024;

/// The variables as far as the input shows them.
#[derive(Default)]
pub(crate) struct Environment {
    /// A value is `None` if only the running pod knows it.
    pub(crate) variables: BTreeMap<String, Option<String>>,
    /// The sources of `envFrom` that are not in the input.
    pub(crate) unseen: Vec<String>,
}

impl Judge<'_> {
    pub(crate) fn environment(&self, container: &str) -> Environment {
        let Environment { mut variables, mut unseen } = Environment::default();
        for source in self.in_database(container, "envFrom") {
            let (kind, field) = if source.at(&["secretRef"]).is_some() {
                ("Secret", "secretRef")
            } else {
                ("ConfigMap", "configMapRef")
            };
            let (name, prefix) = (source.text_at(&[field, "name"]).unwrap_or_default(), source.text_at(&["prefix"]));
            let Some(object) = self.other(kind, name) else {
                unseen.push(format!("{kind} {}", quiet(name)));
                continue;
            };
            for entry in
                ["data", "stringData"].iter().filter_map(|field| object.get(field)?.map()).flat_map(Map::entries)
            {
                let value = entry.value.text().filter(|_| kind == "ConfigMap").map(str::to_owned);
                variables.insert(format!("{}{}", prefix.unwrap_or_default(), entry.key), value);
            }
        }
        for variable in self.in_database(container, "env") {
            let value = match variable.at(&["valueFrom"]) {
                Some(from) => from.at(&["configMapKeyRef"]).and_then(|key| {
                    let data = self.other("ConfigMap", key.name()?)?.get("data")?;
                    data.text_at(&[key.text_at(&["key"])?]).map(str::to_owned)
                }),
                None => {
                    Some(expand(variable.text_at(&["value"]).unwrap_or_default(), |name| variables.get(name)?.clone()))
                }
            };
            variables.insert(variable.name().unwrap_or_default().to_owned(), value);
        }
        Environment { variables, unseen }
    }

    /// The value of a variable, if the input shows it.
    pub(crate) fn variable(&self, container: &str, name: &str) -> Option<String> {
        self.environment(container).variables.remove(name)?
    }

    /// Rejects a cluster name with which the pilots could not start the database.
    pub(crate) fn check_cluster_name(&mut self, container: &str, variable: &str) {
        let name = self.variable(container, variable).filter(|name| !name.is_empty() && !name.contains("$("));
        if let Some(name) = name.filter(|name| !matches(CLUSTER_NAME, name)) {
            let rule = "be up to 53 letters, digits, spaces and `-_.`";
            self.conflict(&in_env(container, variable), &quoted(&name), rule, "choose another name");
        }
    }
}

/// Replaces each `$(NAME)` for which there is a value. `$$` escapes a reference.
fn expand(text: &str, mut value_of: impl FnMut(&str) -> Option<String>) -> String {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some(start) = rest.find('$').filter(|_| expanded.len() < LONGEST) {
        expanded.push_str(&rest[..start]);
        rest = &rest[start..];
        let name = rest.strip_prefix("$(").and_then(|inside| inside.split_once(')')).map(|(name, _)| name);
        let (written, after) =
            rest.split_at(name.map_or(1 + usize::from(rest.starts_with("$$")), |name| name.len() + 3));
        expanded.push_str(name.and_then(&mut value_of).as_deref().unwrap_or(written));
        rest = after;
    }
    expanded + rest
}

/// How the pilot learns the cluster name, datacenter and rack that the database container would have seen.
pub(super) struct Names {
    /// The names that are plain values, and so become arguments.
    literal: [Option<String>; 3],
    /// For the others, copies of the container's `env` and `envFrom` with the prefix [`INHERITED`], for Kubernetes to resolve.
    env: Vec<Map>,
    env_from: Vec<Map>,
}

impl Names {
    pub(super) fn of(container: &Value, variables: [&[&str]; 3]) -> Self {
        let (env, sources) = (container.list_at(&["env"]), container.list_at(&["envFrom"]));
        let (mut literal, mut is_dynamic) = ([None, None, None], false);
        for (names, literal) in variables.iter().zip(&mut literal) {
            match env.iter().rfind(|variable| variable.name().is_some_and(|name| names.contains(&name))) {
                Some(variable) => {
                    let value = variable.text_at(&["value"]).unwrap_or_default();
                    is_dynamic |= variable.at(&["valueFrom"]).is_some() || value.contains("$(");
                    *literal = Some(value.to_owned()).filter(|value| !value.is_empty() && !value.contains("$("));
                }
                None => is_dynamic |= !names.is_empty() && !sources.is_empty(),
            }
        }
        if !is_dynamic {
            return Self { literal, env: Vec::new(), env_from: Vec::new() };
        }
        let prefixed = |source: &Value| {
            let prefix = format!("{INHERITED}{}", source.text_at(&["prefix"]).unwrap_or_default());
            Some(source.map()?.clone().with("prefix", Some(prefix)))
        };
        Self { literal, env: copies(env, &variables.concat()), env_from: sources.iter().filter_map(prefixed).collect() }
    }

    pub(super) fn is_dynamic(&self) -> bool {
        !self.env.is_empty() || !self.env_from.is_empty()
    }

    pub(super) fn add_arguments(&self, parts: &mut PilotParts) {
        let [cluster, data_center, rack] = self.literal.clone();
        (parts.cluster_name, parts.data_center, parts.rack) = (cluster, data_center, rack.map(Rack::Named));
    }

    pub(super) fn add_variables(self, pilot: &mut Map) {
        pilot.append("env", self.env);
        pilot.append("envFrom", self.env_from);
    }
}

/// Renamed copies of these variables and of those that they refer to. A reference only reaches backwards.
fn copies(env: &[Value], names: &[&str]) -> Vec<Map> {
    let mut needed: BTreeSet<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut copies = Vec::new();
    for variable in env.iter().rev() {
        let Some(name) = variable.name().filter(|name| needed.remove(*name)) else { continue };
        let rename = |other: &str| {
            needed.insert(other.to_owned());
            Some(format!("$({INHERITED}{other})"))
        };
        let value = variable.text_at(&["value"]).map(|value| expand(value, rename));
        copies.extend(
            variable.map().map(|own| own.clone().with("name", Some(format!("{INHERITED}{name}"))).with("value", value)),
        );
    }
    copies.reverse();
    copies
}
