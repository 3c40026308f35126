//! Walks a resource's tree, and collects every error.

use super::Quantity;
use crate::manifest::Value;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::rules::matches;
use policies::policy::fault::{Fault, FaultKind, Position, quoted};
use policies::policy::file::{Entry, Node, Written, path_of};
use policies::policy::nearest;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};

/// Collects faults.
pub(crate) struct Reader {
    /// The database whose resource is read.
    pub(crate) profile: &'static Profile,
    pub(crate) faults: Vec<Fault>,
}

/// A value of the document with its name.
pub(crate) struct Found<'n> {
    pub(crate) path: String,
    pub(crate) node: &'n Node,
}

impl<'n> Found<'n> {
    /// The value below this one, by keys that are separated by dots.
    pub(crate) fn find(&self, path: &str) -> Option<Found<'n>> {
        let node = self.node.find(path)?;
        Some(Found { path: path.split('.').fold(self.path.clone(), |above, key| path_of(&above, key)), node })
    }

    /// The items of a list; none for any other value.
    pub(crate) fn items(&self) -> Vec<Found<'n>> {
        let item = |(number, node)| Found { path: format!("{}.{number}", self.path), node };
        self.node.items().iter().enumerate().map(item).collect()
    }

    /// A field of a mapping. If it is set twice, this is the first.
    pub(crate) fn get(&self, name: &str) -> Option<Found<'n>> {
        let entry = self.node.entries().iter().find(|entry| entry.name() == name)?;
        Some(Found { path: path_of(&self.path, name), node: &entry.value })
    }

    /// The string that this is, if it is one line of printable characters.
    pub(crate) fn text(&self) -> Option<&'n str> {
        let Written::Text(text) = &self.node.value else { return None };
        let is_line = !text.is_empty() && text.trim() == text && !text.contains(char::is_control);
        is_line.then_some(text)
    }

    /// The quantity that this is, if it is above 0.
    pub(crate) fn quantity(&self) -> Option<Quantity> {
        Quantity::parse(&self.node.scalar()?).filter(|quantity| !quantity.is_zero())
    }
}

/// The remedy for an unknown field of the mapping at this path.
fn instead_of(path: &str, name: &str) -> &'static str {
    if path == "spec" && matches("(?i).*(auth|cert|encrypt|passw|secur|ssl|tls|user).*", name) {
        "passwords and TLS are set with spec.authentication and spec.tls: use those in its place"
    } else if path.ends_with("storage") && matches("labels|annotations", name) {
        "move it to spec.volumeClaims"
    } else {
        "remove it"
    }
}

impl Reader {
    pub(crate) fn fault(&mut self, at: Position, path: &str, kind: FaultKind, found: String, rule: &str, remedy: &str) {
        self.faults.push(Fault { at, path: path.into(), kind, found, rule: rule.into(), remedy: remedy.into() });
    }

    pub(super) fn wrong_type(&mut self, found: &Found<'_>, rule: &str, remedy: &str) {
        self.fault(found.node.at, &found.path, FaultKind::WrongType, found.node.value.describe(), rule, remedy);
    }

    /// A value beyond its bounds.
    pub(crate) fn beyond(&mut self, found: &Found<'_>, rule: &str, remedy: &str) {
        self.fault(found.node.at, &found.path, FaultKind::OutOfBounds, found.node.value.describe(), rule, remedy);
    }

    /// A value that contradicts another.
    pub(crate) fn conflict(&mut self, found: &Found<'_>, what: &str, rule: &str, remedy: &str) {
        self.fault(found.node.at, &found.path, FaultKind::Conflict, what.to_owned(), rule, remedy);
    }

    /// Reports each field that a mapping may not have, or has twice. Returns whether it is a mapping.
    pub(crate) fn section(&mut self, found: &Found<'_>, names: &[&str]) -> bool {
        let Written::Map(entries) = &found.node.value else {
            let list = names.join(", ");
            self.wrong_type(found, &format!("be a mapping of {list}"), "write its fields below it, one per line");
            return false;
        };
        let mut seen = BTreeMap::new();
        for entry in entries {
            if names.contains(&entry.name().as_str()) {
                self.once(found, entry, &mut seen);
            } else {
                self.unknown(found, entry, names);
            }
        }
        true
    }

    /// Reports an entry of a mapping that may only have these names.
    pub(super) fn unknown(&mut self, section: &Found<'_>, entry: &Entry, names: &[&str]) {
        let name = entry.name();
        let remedy = match nearest(&name, names) {
            Some(near) => format!("did you mean {near}?"),
            None => instead_of(&section.path, &name).to_owned(),
        };
        let rule = format!("be one of {}", names.join(", "));
        self.fault(entry.key.at, &path_of(&section.path, &name), FaultKind::Unknown, "unknown".into(), &rule, &remedy);
    }

    /// Reports an entry whose name was seen before.
    pub(super) fn once(&mut self, section: &Found<'_>, entry: &Entry, seen: &mut BTreeMap<String, Position>) {
        let Some(first) = seen.get(&entry.name()) else {
            seen.insert(entry.name(), entry.key.at);
            return;
        };
        let path = path_of(&section.path, &entry.name());
        let again = format!("set again (first at line {})", first.line);
        self.fault(entry.key.at, &path, FaultKind::Duplicate, again, "be set only once", "remove one of the two");
    }

    /// A field of a mapping, which is reported if it is missing.
    pub(crate) fn needed<'n>(&mut self, section: &Found<'n>, name: &str, remedy: &str) -> Option<Found<'n>> {
        let found = section.get(name);
        if found.is_none() && matches!(section.node.value, Written::Map(_)) {
            let path = path_of(&section.path, name);
            self.fault(section.node.at, &path, FaultKind::Missing, "missing".into(), "be set", remedy);
        }
        found
    }

    /// Reports a value that is not one line of text.
    pub(crate) fn line(&mut self, found: &Found<'_>) {
        if !matches!(found.node.value, Written::Text(_)) {
            self.wrong_type(found, "be a string", "put it in quotes if it looks like a number");
        } else if found.text().is_none() {
            let remedy = "remove control characters and surrounding spaces";
            self.beyond(found, "be one line of printable characters", remedy);
        }
    }

    /// Reports a text that breaks a rule. Any other value is left to [`Self::line`].
    pub(crate) fn require(&mut self, found: &Found<'_>, keeps: impl Fn(&str) -> bool, rule: &str, remedy: &str) {
        if found.text().is_some_and(|text| !keeps(text)) {
            self.beyond(found, rule, remedy);
        }
    }

    /// Reports a value that is none of these words.
    pub(crate) fn one_of(&mut self, found: &Found<'_>, words: &[&str]) {
        let rule = format!("be one of {}", words.join(", "));
        let Written::Text(text) = &found.node.value else {
            // `off` and `no` are texts here, but people who know YAML 1.1 may well have met them as false.
            return self.wrong_type(found, &rule, "choose one of these values");
        };
        if !words.contains(&text.as_str()) {
            let remedy = match nearest(text, words) {
                Some(near) => format!("did you mean {near}?"),
                None => "choose one of these values".to_owned(),
            };
            self.fault(found.node.at, &found.path, FaultKind::Unknown, quoted(text), &rule, &remedy);
        }
    }

    /// Whether no error is about this value itself.
    pub(crate) fn accepts(&self, found: &Found<'_>) -> bool {
        self.faults.iter().all(|fault| fault.path != found.path)
    }

    /// Deserializes a mapping without the fields that have errors, so that the others can still be checked.
    pub(crate) fn read<T: DeserializeOwned>(&self, found: &Found<'_>) -> Option<T> {
        let prefix = format!("{}.", found.path);
        let invalid: BTreeSet<&str> =
            self.faults.iter().filter_map(|fault| fault.path.strip_prefix(&prefix)?.split('.').next()).collect();
        let mut node = found.node.clone();
        node.retain(|name, _| !invalid.contains(name));
        T::deserialize(&Value::from(&node)).ok()
    }
}
