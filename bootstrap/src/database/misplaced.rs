//! Says where an unknown field belongs, because removing it would also remove what the user asked for.

use crate::database::{self, Profile};
use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::fields::Fields;
use crate::resource::foreign_fields;
use policies::policy::fault::{Fault, FaultKind, Position};
use policies::policy::file::{Entry, Node, path_of};
use schemars::generate::SchemaSettings;
use std::cell::LazyCell;

const MISSPELLED: &str = "did you mean";
const NOT_FOUND: &str = "look for its equivalent";

/// Whether [`advise`] has found no place for the field with this remedy.
pub(crate) fn is_guess(remedy: &str) -> bool {
    remedy.starts_with(MISSPELLED) || remedy.starts_with(NOT_FOUND)
}

/// Improves the remedy of each error about an unknown field of `spec`. `selector` is the field that chooses the database.
pub(crate) fn advise(profile: &Profile, root: &Node, selector: &str, faults: &mut [Fault]) {
    // Building a schema takes far longer than anything else here.
    let fields = LazyCell::new(|| fields_of(profile));
    let of_databases =
        LazyCell::new(|| database::ALL.iter().map(|other| (other.title, fields_of(other))).collect::<Vec<_>>());
    for fault in faults.iter_mut().filter(|fault| fault.kind == FaultKind::Unknown) {
        let Some(path) = fault.path.strip_prefix("spec.") else { continue };
        let Some(value) = value_of_key(root, &fault.path, fault.at) else { continue };
        // The server's settings have a catalog of their own.
        if path.rsplit('.').skip(1).any(|parent| matches("settings|clusterSettings", parent)) {
            continue;
        }
        let path = without_indexes(path);
        let is_misspelled = fault.remedy.starts_with(MISSPELLED);
        let advice = place(&fields, &path)
            .or_else(|| other_databases(profile, &of_databases, &path, selector))
            .or_else(|| places_below(&fields, &path, value).filter(|_| !is_misspelled));
        if let Some(advice) = advice {
            fault.remedy = advice;
        } else if fault.remedy == "remove it" {
            fault.remedy = format!(
                "{NOT_FOUND} in docs/reference/{}.md. The server's own options go under spec.settings",
                profile.kind.to_lowercase()
            );
        }
    }
}

fn fields_of(profile: &Profile) -> Fields {
    Fields::of(&database::of(profile).resource.definition().spec_schema(SchemaSettings::draft07()))
}

/// The value at this path, if the error is about its key.
fn value_of_key<'n>(root: &'n Node, path: &str, at: Position) -> Option<&'n Node> {
    let mut node = root;
    for step in path.split('.') {
        let is_key = |entry: &&Entry| entry.key.at == at && path.ends_with(&path_of("", &entry.name()));
        if let Some(entry) = node.entries().iter().find(is_key) {
            return Some(&entry.value);
        }
        node = node.find(step).or_else(|| node.items().get(step.parse::<usize>().ok()?))?;
    }
    None
}

fn without_indexes(path: &str) -> String {
    let steps: Vec<&str> = path.split('.').filter(|step| step.parse::<usize>().is_err()).collect();
    steps.join(".")
}

fn place(fields: &Fields, path: &str) -> Option<String> {
    let path = foreign_fields::unwrapped(path);
    foreign_fields::advice(fields, path).or_else(|| {
        let namesakes = fields.namesakes(path);
        (!namesakes.is_empty()).then(|| format!("move it to spec.{}", namesakes.join(" or spec.")))
    })
}

/// The advice for each field of a section that has no equivalent as a whole.
fn places_below(fields: &Fields, path: &str, section: &Node) -> Option<String> {
    let mut all = Vec::new();
    for entry in section.entries() {
        let path = path_of(path, &entry.name());
        match place(fields, &path) {
            Some(advice) => all.push(format!("for {path}, {advice}")),
            None => all.extend(places_below(fields, &path, &entry.value)),
        }
    }
    (!all.is_empty()).then(|| all.join("; "))
}

/// `all` has the title and the fields of each database.
fn other_databases(profile: &Profile, all: &[(&str, Fields)], path: &str, selector: &str) -> Option<String> {
    let titles: Vec<&str> = all.iter().filter(|(_, fields)| fields.has(path)).map(|(title, _)| *title).collect();
    if titles.is_empty() || titles.contains(&profile.title) {
        return None;
    }
    Some(format!(
        "it is only for {}. Set `{selector}` if you did not mean {}, and otherwise remove it",
        titles.join(", "),
        profile.title
    ))
}
