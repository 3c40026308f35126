//! Parsing, validation and schemas of a `MySQLCluster`.

use super::option_file::{OptionFileError, numbered_settings};
use super::render::Driver;
use super::settings::{JOINED, is_name};
use super::spec::{MySqlCluster, Spec};
use super::{MOST_MEMBERS, MySql, PROFILE, check, is_owned};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::manifest::read::syntax;
use crate::profile::Profile;
use crate::profile::rules::matches;
use crate::resource::read::all;
use crate::resource::reader::{Found, Reader, Section};
use crate::resource::transition;
use crate::resource::voters::{self, Validation, read_one_certificate};
use crate::resource::{Cluster, Resource, accounts};
use policies::policy::fault::{Fault, FaultKind, Faults, Position, quiet};
use policies::policy::file::{Entry, Node, Written};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

const VALIDATION: Validation = Validation {
    most_members: MOST_MEMBERS,
    namespace_rule: "be set, because it is part of the members' host names",
    memory_rule: "be set, because the size of InnoDB's buffer pool is derived from it",
    version_remedy: "write all three numbers",
};

/// The column of an option that comes from the text of a `my.cnf`. No item of a list in YAML starts there.
const FILE_COLUMN: u64 = 1;

impl Resource for MySql {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec, mut driver) = VALIDATION.parse(profile, root, source, read_driver)?;
        driver.domain = voters::domain(&metadata);
        Ok(Cluster { profile, metadata, spec, database: Box::new(driver) })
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

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<MySqlCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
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

/// Reads everything but the domain, which depends on the metadata.
fn read_driver(reader: &mut Reader, spec: &Section<'_>) -> Option<Driver> {
    let settings = spec.get("settings").map(|found| read_settings(reader, &found));
    let accounts = accounts::read(reader, spec);
    let certificate = spec.get("tls").map(|found| read_one_certificate(reader, &found));
    Some(Driver {
        domain: String::new(),
        settings: all(settings)?.filter(|settings| !settings.is_empty()),
        joined: spec.get("settings").map(|found| joined_lists(found.node)).unwrap_or_default(),
        authentication: accounts?,
        tls: all(certificate)?,
    })
}

/// The options that are written as a list and take it as one value. In a `my.cnf`, a repeated line replaces the earlier one.
fn joined_lists(settings: &Node) -> Vec<String> {
    let is_list = |entry: &&Entry| entry.value.items().iter().any(|item| item.at.column != FILE_COLUMN);
    settings.entries().iter().filter(is_list).map(Entry::name).filter(|name| matches(JOINED, name)).collect()
}

fn read_settings(reader: &mut Reader, found: &Found<'_>) -> Option<Map> {
    let map = reader.map(found, "mysqld options")?;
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
    Some(map)
}

fn is_value(node: &Node) -> bool {
    let is_line = |node: &Node| node.scalar().is_some_and(|text| !text.contains(char::is_control));
    is_line(node) || (matches!(node.value, Written::List(_)) && node.items().iter().all(is_line))
}
