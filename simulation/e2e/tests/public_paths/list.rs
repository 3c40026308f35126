//! A library's public paths. Each line has a path and its properties, as in `shop::Order exhaustive struct`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Users can write out all its fields or variants: it has neither `#[non_exhaustive]` nor a private field.
pub(super) const EXHAUSTIVE: &str = "exhaustive";
/// A trait item that an implementation may leave out.
pub(super) const DEFAULT: &str = "default";

/// Every property is a promise to users, so losing one is a break.
#[derive(Default)]
pub(super) struct List(BTreeMap<String, BTreeSet<String>>);

impl List {
    pub(super) fn parse(text: &str) -> Self {
        let mut list = Self::default();
        for line in text.lines() {
            let mut words = line.split_whitespace();
            let Some(path) = words.next() else { continue };
            for property in words {
                list.add(path, property);
            }
        }
        list
    }

    pub(super) fn add(&mut self, path: &str, property: &str) {
        self.0.entry(path.to_owned()).or_default().insert(property.to_owned());
    }

    fn has(&self, path: &str, property: &str) -> bool {
        self.0.get(path).is_some_and(|properties| properties.contains(property))
    }

    /// One line for each property that `other` lacks.
    pub(super) fn missing_from(&self, other: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        for (path, properties) in &self.0 {
            for property in properties {
                if !other.has(path, property) {
                    lines.push(format!("{path} {property}"));
                }
            }
        }
        lines
    }

    /// The changes that break code written against `old`.
    pub(super) fn breaks(&self, old: &Self) -> Vec<String> {
        let mut breaks: Vec<String> = old.missing_from(self).iter().map(|line| format!("removed: {line}")).collect();
        for path in self.0.keys() {
            let Some((parent, _)) = path.rsplit_once("::") else { continue };
            let is_new = |property: &str| self.has(path, property) && !old.has(path, property);
            if old.has(parent, EXHAUSTIVE) && (is_new("field") || is_new("variant")) {
                breaks.push(format!("added to an exhaustive type: {path}"));
            }
            if old.has(parent, "trait") && !old.0.contains_key(path) && !self.has(path, DEFAULT) {
                breaks.push(format!("added without a default: {path}"));
            }
        }
        breaks
    }
}

impl fmt::Display for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (path, properties) in &self.0 {
            f.write_str(path)?;
            for property in properties {
                write!(f, " {property}")?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}
