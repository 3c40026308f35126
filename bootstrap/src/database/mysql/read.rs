//! The validation of a `MySQLCluster`.

use super::option_file::{OptionFileError, numbered_settings};
use super::render::FILE_COLUMN;
use super::settings::is_name;
use super::spec::Spec;
use super::{MySql, PROFILE, check, is_owned};
use crate::manifest::node::NodeExt;
use crate::manifest::read::syntax;
use crate::resource::definition::Definition;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Resource, accounts, transition, voters};
use policies::policy::fault::{Fault, FaultKind, Position, quiet};
use policies::policy::file::{Entry, Node, Written};
use serde_json::{Value, json};

static DEFINITION: Definition = Definition::of::<Spec>(
    "A MySQL group with a single primary, managed by pilots, in one namespace.",
    "The cluster's name and namespace. Both are part of the members' host names.",
    Some(voters::NAMESPACE_RULE),
);

impl Resource for MySql {
    fn definition(&self) -> &'static Definition {
        &DEFINITION
    }

    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, _: &str) {
        voters::validate(reader, spec, "write all three numbers");
        if let Some(settings) = spec.get("settings") {
            validate_settings(reader, &settings);
        }
    }

    fn read_configuration_file(&self, text: &str) -> Option<Result<Node, Fault>> {
        let fault = |error: OptionFileError| {
            let found = format!("a my.cnf in which this line is {}", error.found);
            syntax(error.line, found, "list the server's options".to_owned(), error.remedy)
        };
        Some(mapping_of(text).map_err(fault))
    }

    /// Drops nothing, but gives each name the spelling of the catalogs.
    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String> {
        if let Some(Node { value: Written::Map(entries), .. }) = spec.find_mut("settings") {
            for entry in entries {
                entry.key.value = Written::Text(entry.name().replace('-', "_"));
            }
        }
        Vec::new()
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, _: &str, warnings: &mut Vec<String>) {
        voters::warn_of_even_size(spec, warnings);
        accounts::check(reader, spec);
        check::option_files(reader, spec);
        check::variables(spec, warnings);
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
        spec["x-kubernetes-validations"] = json!([transition::tls_validation(spec)]);
    }
}

/// The options of a `my.cnf` as `settings` has them. One that stands alone is `true`, and a repeated one is a list.
fn mapping_of(text: &str) -> Result<Node, OptionFileError> {
    let mut entries: Vec<Entry> = Vec::new();
    for (line, setting) in numbered_settings(text)? {
        let at = Position { line, column: FILE_COLUMN };
        let value = Node { at, value: setting.value.map_or(Written::Flag(true), Written::Text) };
        let Some(earlier) = entries.iter_mut().find(|entry| entry.name() == setting.name) else {
            entries.push(Entry { key: Node { at, value: Written::Text(setting.name) }, value });
            continue;
        };
        if let Written::List(items) = &mut earlier.value.value {
            items.push(value);
        } else {
            earlier.value.value = Written::List(vec![earlier.value.clone(), value]);
        }
    }
    Ok(Node { at: Position::START, value: Written::Map(entries) })
}

fn validate_settings(reader: &mut Reader, found: &Found<'_>) {
    for entry in found.node.entries() {
        let name = entry.name();
        let value = Found { path: format!("{}.{}", found.path, quiet(&name)), node: &entry.value };
        if !is_name(&name) {
            let remedy = "write it in lower case and without leading dashes, such as max_connections";
            let rule = "be the name of an option";
            reader.fault(entry.key.at, &value.path, FaultKind::Unknown, "unknown".into(), rule, remedy);
        } else if is_owned(&name) {
            let remedy = "remove it; for accounts use `authentication`, and for certificates `tls`";
            let kind = FaultKind::Unsupported;
            reader.fault(entry.key.at, &value.path, kind, "managed by the pilot".into(), "be omitted", remedy);
        } else if !is_value(&entry.value) {
            let remedy = "write options directly below `settings`, and `true` for one that has no value";
            reader.beyond(&value, "be one line of text, a number, a boolean or a list of them", remedy);
        }
    }
}

fn is_value(node: &Node) -> bool {
    let is_line = |node: &Node| node.scalar().is_some_and(|text| !text.contains(char::is_control));
    is_line(node) || (matches!(node.value, Written::List(_)) && node.items().iter().all(is_line))
}
