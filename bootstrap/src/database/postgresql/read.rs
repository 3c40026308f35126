//! The validation of a `PostgreSQLCluster`.

use super::conf_file::{ConfFileError, numbered_settings};
use super::render::text_of;
use super::settings::is_name;
use super::spec::Spec;
use super::{PROFILE, PostgreSql, check, hba, is_owned};
use crate::manifest::node::NodeExt;
use crate::manifest::read::syntax;
use crate::resource::definition::Definition;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Resource, accounts, pooler, transition, voters};
use policies::policy::fault::{Fault, FaultKind, Position, quiet};
use policies::policy::file::{Entry, Node, Written};
use serde_json::{Value, json};

static DEFINITION: Definition = Definition::of::<Spec>(
    "A PostgreSQL primary with quorum-synchronous standbys, managed by pilots, in one namespace.",
    "The name and namespace, which are both part of the members' host names.",
    Some(voters::NAMESPACE_RULE),
);

impl Resource for PostgreSql {
    fn definition(&self) -> &'static Definition {
        &DEFINITION
    }

    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, _: &str) {
        voters::validate(reader, spec, "write both numbers, in quotes");
        pooler::validate(reader, spec);
        if let Some(settings) = spec.get("settings") {
            validate_settings(reader, &settings);
        }
        for item in spec.get("hba").iter().flat_map(Found::items) {
            if let Some(hba::Objection { rule, remedy }) = item.text().and_then(hba::objection) {
                // An option of the rule may hold a password.
                reader.fault(item.node.at, &item.path, FaultKind::OutOfBounds, "not usable".into(), rule, remedy);
            }
        }
    }

    fn read_configuration_file(&self, text: &str) -> Option<Result<Node, Fault>> {
        Some(mapping_of(text).map_err(|ConfFileError { line, found, remedy }| {
            let found = format!("a postgresql.conf in which this line is {found}");
            syntax(line, found, "list the server's settings".to_owned(), remedy)
        }))
    }

    /// Drops nothing, but writes each name in lower case, as the catalogs do.
    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String> {
        if let Some(Node { value: Written::Map(entries), .. }) = spec.find_mut("settings") {
            for entry in entries {
                entry.key.value = Written::Text(entry.name().to_ascii_lowercase());
            }
        }
        Vec::new()
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
        voters::warn_of_even_size(spec, warnings);
        accounts::check(reader, spec);
        check::version(reader, spec);
        check::previous_image(reader, spec, version, warnings);
        check::rules_without_tls(reader, spec);
        check::durability(spec, warnings);
        check::variables(spec, warnings);
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["x-kubernetes-validations"] = json!([transition::tls_validation(spec)]);
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
    }
}

/// The settings of a `postgresql.conf` as `settings` has them. The last of several with one name counts.
fn mapping_of(text: &str) -> Result<Node, ConfFileError> {
    let mut entries: Vec<Entry> = Vec::new();
    for (line, setting) in numbered_settings(text)? {
        let node = |text: String| Node { at: Position { line, column: 1 }, value: Written::Text(text) };
        entries.retain(|entry| entry.name() != setting.name);
        entries.push(Entry { key: node(setting.name), value: node(setting.value) });
    }
    Ok(Node { at: Position::START, value: Written::Map(entries) })
}

fn validate_settings(reader: &mut Reader, found: &Found<'_>) {
    for entry in found.node.entries() {
        let Entry { key, value } = entry;
        let name = entry.name();
        let path = format!("{}.{}", found.path, quiet(&name));
        if !is_name(&name) {
            let remedy = "write it with underscores, such as max_connections";
            reader.fault(key.at, &path, FaultKind::Unknown, "unknown".into(), "be the name of a setting", remedy);
        } else if is_owned(&name) {
            let remedy = "remove it; for access rules use `hba`, for certificates `tls`, and for archiving `backup`";
            reader.fault(key.at, &path, FaultKind::Unsupported, "managed by the pilot".into(), "be omitted", remedy);
        } else if text_of(&value.into()).is_none() {
            let rule = "be one line of text, a number, a boolean or a list of them";
            let remedy = "write settings directly below `settings`, with a dot in the names of an extension";
            reader.beyond(&Found { path, node: value }, rule, remedy);
        }
    }
}
