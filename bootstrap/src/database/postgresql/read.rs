//! Parsing, validation and schemas of a `PostgreSQLCluster`.

use super::conf_file::{ConfFileError, numbered_settings};
use super::render::Driver;
use super::settings::is_name;
use super::spec::{PostgreSqlCluster, Spec};
use super::{MOST_MEMBERS, PROFILE, PostgreSql, Setting, check, hba, is_owned};
use crate::manifest::node::NodeExt;
use crate::manifest::read::syntax;
use crate::profile::Profile;
use crate::profile::image::Image;
use crate::profile::rules::{ImageKind, matches};
use crate::resource::read::all;
use crate::resource::reader::{Found, Reader, Section};
use crate::resource::transition;
use crate::resource::voters::{self, Validation, read_one_certificate};
use crate::resource::{Cluster, Resource, SharedSpec, accounts};
use policies::policy::fault::{Fault, FaultKind, Faults, Position, quiet};
use policies::policy::file::{Entry, Node, Written};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

const FIELDS: &[&str] = &["hba", "failoverTimeout", "upgradeFrom", "pooler"];

const VALIDATION: Validation = Validation {
    most_members: MOST_MEMBERS,
    namespace_rule: "be set, because it is part of the members' host names",
    memory_rule: "be set, because shared_buffers is derived from it",
    version_remedy: "write both numbers, in quotes",
};

impl Resource for PostgreSql {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec, mut driver) = VALIDATION.parse_with(FIELDS, profile, root, source, read_driver)?;
        driver.domain = voters::domain(&metadata);
        if driver.upgrade_from.is_none() {
            driver.major = major(&spec);
        }
        Ok(Cluster { profile, metadata, spec, database: Box::new(driver) })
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

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<PostgreSqlCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["x-kubernetes-validations"] = json!([transition::tls_validation(spec)]);
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
    }
}

/// The major version of the spec's image, unless that is the user's own and `version` is missing.
fn major(spec: &SharedSpec) -> Option<u32> {
    let image = spec.image.as_deref().map(Image::parse);
    let version = match image.as_ref().map(|image| PROFILE.image_kind(image)) {
        Some(ImageKind::Supported(version)) => version,
        Some(ImageKind::Foreign | ImageKind::Unsupported(_) | ImageKind::Unknown) => spec.version.as_deref()?,
        None => spec.version.as_deref().unwrap_or(PROFILE.versions.default),
    };
    version.split('.').next()?.parse().ok()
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

/// Reads everything but what depends on the metadata and the shared fields.
fn read_driver(reader: &mut Reader, spec: &Section<'_>) -> Option<Driver> {
    let settings = spec.get("settings").map(|found| read_settings(reader, &found));
    let rules = spec.get("hba").map(|found| read_hba(reader, &found));
    let failover_timeout = spec.get("failoverTimeout").map(|found| read_timeout(reader, &found));
    let upgrade_from = spec.get("upgradeFrom").map(|found| reader.image(&found));
    let authentication = accounts::read(reader, spec);
    let certificate = spec.get("tls").map(|found| read_one_certificate(reader, &found));
    Some(Driver {
        domain: String::new(),
        major: None,
        settings: all(settings)?.unwrap_or_default(),
        hba: all(rules)?.unwrap_or_default(),
        failover_timeout: all(failover_timeout)?,
        upgrade_from: all(upgrade_from)?,
        authentication: authentication?,
        tls: all(certificate)?,
    })
}

fn read_settings(reader: &mut Reader, found: &Found<'_>) -> Option<Vec<Setting>> {
    reader.map(found, "PostgreSQL settings")?;
    let mut settings = Vec::new();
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
        } else if let Some(text) = text_of(value) {
            settings.push(Setting::new(&name, &text));
        } else {
            let rule = "be one line of text, a number, a boolean or a list of them";
            let remedy = "write settings directly below `settings`, with a dot in the names of an extension";
            reader.beyond(&Found { path, node: value }, rule, remedy);
        }
    }
    settings.sort_by(|one, other| one.name.cmp(&other.name));
    Some(settings)
}

/// A value as the server reads it.
fn text_of(node: &Node) -> Option<String> {
    if !matches!(node.value, Written::List(_)) {
        return word_of(node);
    }
    let words: Vec<String> = node.items().iter().map(word_of).collect::<Option<_>>()?;
    Some(words.join(", "))
}

fn word_of(node: &Node) -> Option<String> {
    match &node.value {
        Written::Flag(true) => Some("on".to_owned()),
        Written::Flag(false) => Some("off".to_owned()),
        Written::Whole(number) => Some(number.to_string()),
        Written::Fraction(number) => Some(number.to_string()),
        Written::Text(text) if !text.contains(char::is_control) => Some(text.clone()),
        Written::Text(_) | Written::Nothing | Written::List(_) | Written::Map(_) => None,
    }
}

fn read_hba(reader: &mut Reader, found: &Found<'_>) -> Option<Vec<String>> {
    let rules = reader.texts(found)?;
    for item in found.items() {
        let Some(line) = item.node.scalar().filter(|line| rules.contains(line)) else { continue };
        if let Some(hba::Objection { rule, remedy }) = hba::objection(&line) {
            // An option of the rule may hold a password.
            reader.fault(item.node.at, &item.path, FaultKind::OutOfBounds, "not usable".into(), rule, remedy);
        }
    }
    Some(rules)
}

fn read_timeout(reader: &mut Reader, found: &Found<'_>) -> Option<String> {
    let is_valid = |text: &str| matches("([2-9]|[1-9][0-9]|[12][0-9][0-9]|300)s", text);
    reader.text_like(found, is_valid, "be whole seconds from 2s to 300s", "for example, 4s")
}
