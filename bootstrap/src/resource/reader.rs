//! Typed reading of a document's tree that collects every fault and goes on.

use super::Quantity;
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::rules::matches;
use policies::policy::fault::{Fault, FaultKind, Position, quoted};
use policies::policy::file::{Entry, Node, Written, path_of};
use policies::policy::nearest;
use std::collections::BTreeMap;

/// Collects faults.
pub(crate) struct Reader {
    /// The database whose resource is read.
    pub(crate) profile: &'static Profile,
    pub(crate) faults: Vec<Fault>,
}

/// A mapping of the document with the names it may have, each read at most once.
pub(crate) struct Section<'n> {
    at: Position,
    path: String,
    entries: BTreeMap<String, &'n Entry>,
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
}

impl<'n> Section<'n> {
    /// What a name is given; none where it is not there.
    pub(crate) fn get(&self, name: &str) -> Option<Found<'n>> {
        let entry = self.entries.get(name)?;
        Some(Found { path: path_of(&self.path, name), node: &entry.value })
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

    fn wrong_type(&mut self, found: &Found<'_>, rule: &str, remedy: &str) {
        self.fault(found.node.at, &found.path, FaultKind::WrongType, found.node.value.describe(), rule, remedy);
    }

    /// A value beyond its bounds.
    pub(crate) fn beyond(&mut self, found: &Found<'_>, rule: &str, remedy: &str) {
        self.fault(found.node.at, &found.path, FaultKind::OutOfBounds, found.node.value.describe(), rule, remedy);
    }

    /// A mapping; every name that it may not have, and every name given twice, is a fault.
    pub(crate) fn section<'n>(&mut self, found: &Found<'n>, names: &[&str]) -> Option<Section<'n>> {
        let Written::Map(entries) = &found.node.value else {
            let list = names.join(", ");
            self.wrong_type(found, &format!("be a mapping of {list}"), "write its fields below it, one per line");
            return None;
        };
        let mut distinct: BTreeMap<String, &Entry> = BTreeMap::new();
        for entry in entries {
            let name = entry.name();
            let path = path_of(&found.path, &name);
            if !names.contains(&name.as_str()) {
                let remedy = match nearest(&name, names) {
                    Some(near) => format!("did you mean {near}?"),
                    None => instead_of(&found.path, &name).to_owned(),
                };
                let rule = format!("be one of {}", names.join(", "));
                self.fault(entry.key.at, &path, FaultKind::Unknown, "unknown".into(), &rule, &remedy);
            } else if let Some(first) = distinct.get(&name) {
                let said = format!("set again (first at line {})", first.key.at.line);
                self.fault(
                    entry.key.at,
                    &path,
                    FaultKind::Duplicate,
                    said,
                    "be set only once",
                    "remove one of the two",
                );
            } else {
                distinct.insert(name, entry);
            }
        }
        Some(Section { at: found.node.at, path: found.path.clone(), entries: distinct })
    }

    /// What a name is given; that it is not there is a fault.
    pub(crate) fn needed<'n>(&mut self, section: &Section<'n>, name: &str, remedy: &str) -> Option<Found<'n>> {
        let found = section.get(name);
        if found.is_none() {
            let path = path_of(&section.path, name);
            self.fault(section.at, &path, FaultKind::Missing, "missing".into(), "be set", remedy);
        }
        found
    }

    pub(crate) fn text(&mut self, found: &Found<'_>) -> Option<String> {
        match &found.node.value {
            Written::Text(text) if text.chars().any(char::is_control) || text.trim() != text || text.is_empty() => {
                self.beyond(
                    found,
                    "be one line of printable characters",
                    "remove control characters and surrounding spaces",
                );
                None
            }
            Written::Text(text) => Some(text.clone()),
            Written::Nothing
            | Written::Flag(_)
            | Written::Whole(_)
            | Written::Fraction(_)
            | Written::List(_)
            | Written::Map(_) => {
                self.wrong_type(found, "be a string", "put it in quotes if it looks like a number");
                None
            }
        }
    }

    /// A text that keeps a rule.
    pub(crate) fn text_like(
        &mut self,
        found: &Found<'_>,
        keeps: impl Fn(&str) -> bool,
        rule: &str,
        remedy: &str,
    ) -> Option<String> {
        let text = self.text(found)?;
        if keeps(&text) {
            return Some(text);
        }
        self.beyond(found, rule, remedy);
        None
    }

    /// A version that `is_release` accepts. The abbreviation of a supported one gets an error of its own.
    pub(crate) fn version(
        &mut self,
        found: &Found<'_>,
        is_release: impl Fn(&str) -> bool,
        rule: &str,
        remedy: &str,
    ) -> Option<String> {
        let (written, default) = (self.text(found)?, self.profile.versions.default);
        let is_short = written.split('.').count() < default.split('.').count();
        if !is_short || !matches(self.profile.rules.tags, &written) {
            return self.text_like(found, is_release, rule, remedy);
        }
        // Another series than the user's could mean an upgrade of the data.
        let remedy = if default.starts_with(&format!("{written}.")) {
            format!("write \"{default}\"")
        } else {
            format!("write a release of {written} in the form of \"{default}\"")
        };
        self.beyond(found, "name a whole release", &remedy);
        None
    }

    pub(crate) fn texts(&mut self, found: &Found<'_>) -> Option<Vec<String>> {
        self.texts_like(found, |_| true, "", "")
    }

    /// A list of strings that each keep a rule.
    pub(crate) fn texts_like(
        &mut self,
        found: &Found<'_>,
        keeps: impl Fn(&str) -> bool,
        rule: &str,
        remedy: &str,
    ) -> Option<Vec<String>> {
        let Written::List(items) = &found.node.value else {
            self.wrong_type(found, "be a list of strings", "write one per line, starting with a dash");
            return None;
        };
        let read = |(number, node): (usize, &Node)| {
            self.text_like(&Found { path: format!("{}.{number}", found.path), node }, &keeps, rule, remedy)
        };
        Some(items.iter().enumerate().filter_map(read).collect())
    }

    pub(crate) fn count(&mut self, found: &Found<'_>, least: u32, most: u32) -> Option<u32> {
        let rule = format!("be a whole number from {least} to {most}");
        match &found.node.value {
            Written::Whole(number) => {
                let fits = u32::try_from(*number).ok().filter(|number| (least..=most).contains(number));
                if fits.is_none() {
                    self.beyond(found, &rule, "choose a value in that range");
                }
                fits
            }
            Written::Nothing
            | Written::Flag(_)
            | Written::Fraction(_)
            | Written::Text(_)
            | Written::List(_)
            | Written::Map(_) => {
                self.wrong_type(found, &rule, "write digits only, without unit or quotes");
                None
            }
        }
    }

    pub(crate) fn quantity(&mut self, found: &Found<'_>, example: &str) -> Option<Quantity> {
        let text = match &found.node.value {
            Written::Text(text) => text.clone(),
            Written::Whole(number) => number.to_string(),
            Written::Fraction(number) => number.to_string(),
            Written::Nothing | Written::Flag(_) | Written::List(_) | Written::Map(_) => String::new(),
        };
        let read = Quantity::parse(&text).filter(|quantity| !quantity.is_zero());
        if read.is_none() {
            self.wrong_type(found, "be a Kubernetes quantity above 0", &format!("for example, {example}"));
        }
        read
    }

    pub(crate) fn flag(&mut self, found: &Found<'_>) -> Option<bool> {
        if let Written::Flag(flag) = found.node.value {
            return Some(flag);
        }
        self.wrong_type(found, "be true or false", "write it without quotes");
        None
    }

    /// One of some words.
    pub(crate) fn one_of<T: Copy>(&mut self, found: &Found<'_>, words: &[(&str, T)]) -> Option<T> {
        let known: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
        let rule = format!("be one of {}", known.join(", "));
        let Written::Text(text) = &found.node.value else {
            // `off` and `no` are texts here, but people who know YAML 1.1 may well have met them as false.
            self.wrong_type(found, &rule, "choose one of these values");
            return None;
        };
        match words.iter().find(|(word, _)| word == text) {
            Some((_, value)) => Some(*value),
            None => {
                let remedy = match nearest(text, &known) {
                    Some(near) => format!("did you mean {near}?"),
                    None => "choose one of these values".to_owned(),
                };
                self.fault(found.node.at, &found.path, FaultKind::Unknown, quoted(text), &rule, &remedy);
                None
            }
        }
    }

    /// Any mapping: its names are judged by whoever it is for.
    pub(crate) fn map(&mut self, found: &Found<'_>, what: &str) -> Option<Map> {
        let crate::manifest::Value::Map(map) = crate::manifest::Value::from(found.node) else {
            self.wrong_type(found, &format!("be a mapping of {what}"), "write one \"name: value\" per line");
            return None;
        };
        self.duplicates(found);
        Some(map)
    }

    /// An optional list of any mappings.
    pub(crate) fn maps(&mut self, section: &Section<'_>, name: &str) -> Option<Vec<Map>> {
        let found = section.get(name)?;
        if !matches!(found.node.value, Written::List(_)) {
            self.wrong_type(&found, "be a list", "start each item with a dash");
        }
        Some(found.items().iter().filter_map(|item| self.map(item, "Kubernetes fields")).collect())
    }

    fn duplicates(&mut self, found: &Found<'_>) {
        let Written::Map(entries) = &found.node.value else { return };
        let mut first: BTreeMap<String, Position> = BTreeMap::new();
        for entry in entries {
            let name = entry.name();
            let path = path_of(&found.path, &name);
            match first.get(&name) {
                Some(at) => {
                    let said = format!("set again (first at line {})", at.line);
                    self.fault(
                        entry.key.at,
                        &path,
                        FaultKind::Duplicate,
                        said,
                        "be set only once",
                        "remove one of the two",
                    );
                }
                None => {
                    first.insert(name, entry.key.at);
                }
            }
            self.duplicates(&Found { path, node: &entry.value });
        }
    }
}
