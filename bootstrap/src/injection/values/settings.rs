//! The `driver.yaml` for the values and the container together. It is in a ConfigMap, so the pilots can reload it.

use super::Values;
use crate::injection::edit::{Editor, keys};
use crate::injection::facts::{Facts, Judge, in_container};
use crate::injection::{Injection, unwritable};
use crate::manifest::node::NodeExt;
use crate::manifest::{Map, Value};
use crate::pod::PilotParts;
use crate::resource::defaults::set_default;
use crate::resource::read::parse;
use crate::resource::render::Render;
use policies::policy::fault::{Fault, quiet};
use policies::policy::file::{Entry, Node, Written, read_object};

/// The key of `driver.yaml` with the server's own settings.
const OVERRIDES: &str = "overrides";

/// The keys that rendering derives from the chart's own pod and Services, unless a value of the same name sets them.
const DERIVED: [&str; 2] = ["heap", "seed_hosts"];

/// The server's configuration.
pub(in crate::injection) struct Settings {
    /// `driver.yaml` as it is rendered, with the container's settings among the values'.
    rendered: Map,
    /// The pod annotations that change if a setting needs a restart.
    restart_on: Map,
}

impl Values {
    /// Joins the container's settings with the values', and refuses those that have two values.
    pub(in crate::injection) fn settings(&self, judge: &mut Judge<'_>, facts: &Facts) -> Option<Settings> {
        match self.joined_settings(judge, facts) {
            Ok(settings) => Some(settings),
            Err(faults) => {
                judge.faults.extend(faults);
                None
            }
        }
    }

    fn joined_settings(&self, judge: &mut Judge<'_>, facts: &Facts) -> Result<Settings, Vec<Fault>> {
        let translated = facts.translation.as_ref().map(|translation| &translation.settings);
        let mut root = self.root.clone();
        let mut contested = Vec::new();
        if let Some(text) = translated.and_then(|settings| settings.get(OVERRIDES)?.text()) {
            let own = self.resource.read_configuration_file(text).unwrap_or_else(|| read_object(text));
            let own = own.map_err(|fault| vec![fault])?;
            set_default(&mut root, "spec.settings", Written::Map(Vec::new()));
            if let Some(settings) = root.find_mut("spec.settings") {
                join(settings, &own, "", &mut contested);
            }
        }
        if translated.is_some_and(|settings| settings.get("hba").is_some()) && self.written.at(&["hba"]).is_some() {
            contested.push("hba".to_owned());
        }
        for name in contested {
            let found = format!("setting {}", quiet(&name));
            let rule = "not contradict the values, which set that too";
            judge.conflict(&in_container(&facts.container, &[]), &found, rule, "keep it in one of the two");
        }

        let cluster = parse(self.cluster.profile, self.resource, &root, "").map_err(|all| all.faults)?;
        let render = Render::of(&cluster);
        let mut rendered = render.driver().map_err(|error| vec![unwritable(&error)])?;
        for key in DERIVED.into_iter().filter(|key| self.written.at(&[key]).is_none()) {
            rendered.remove(key);
        }
        let restart_on = render.pod_annotations().map_err(|error| vec![unwritable(&error)])?;
        Ok(Settings { rendered, restart_on })
    }
}

impl Settings {
    pub(in crate::injection) fn annotate(&self, editor: &mut Editor) {
        for entry in self.restart_on.entries() {
            editor.set(&keys(&["spec", "template", "metadata", "annotations", &entry.key]), entry.value.clone());
        }
    }

    /// The file, with the paths and names of the user's StatefulSet in place of the chart's.
    pub(super) fn driver(&self, injection: &dyn Injection, facts: &Facts, parts: &PilotParts) -> Map {
        let mut driver = self.rendered.clone();
        driver.set("volume", &parts.data);
        if let Some(translation) = &facts.translation {
            let mounts = injection.driver_settings(parts);
            let own = mounts.entries().iter().chain(translation.settings.entries());
            for entry in own.filter(|entry| entry.key != OVERRIDES) {
                driver.set(&entry.key, entry.value.clone());
            }
        }
        driver
    }
}

/// Adds the container's `own` settings to those of the values, and lists the names that have another value there.
fn join(settings: &mut Node, own: &Node, prefix: &str, contested: &mut Vec<String>) {
    let Written::Map(entries) = &mut settings.value else { return };
    for entry in own.entries() {
        let name = format!("{prefix}{}", entry.name());
        match entries.iter_mut().find(|other| spelling(other) == spelling(entry)) {
            None => entries.push(entry.clone()),
            Some(other) if !other.value.entries().is_empty() && !entry.value.entries().is_empty() => {
                join(&mut other.value, &entry.value, &format!("{name}."), contested);
            }
            Some(other) if !is_same(&other.value, &entry.value) => contested.push(name),
            Some(_) => {}
        }
    }
}

/// Servers take a name in several spellings.
fn spelling(entry: &Entry) -> String {
    entry.name().to_ascii_lowercase().replace('-', "_")
}

/// A configuration file has text where the values have a number.
fn is_same(one: &Node, other: &Node) -> bool {
    Value::from(one) == Value::from(other) || (one.scalar().is_some() && one.scalar() == other.scalar())
}
