//! Checks a file of Helm values: the chart's own by its schema, and the others as the `spec` of a cluster resource.

mod checked;
mod combinations;
pub(crate) mod injected;
mod policy;
mod schema;

pub use checked::CheckedValues;
pub use policy::DeclaredPolicy;

use crate::api::API_VERSION;
use crate::chart::{SchemaFault, values_schema};
use crate::cluster::schema::spec_schema;
use crate::database::input::Input;
use crate::database::{self, Profile, misplaced};
use crate::manifest::node::NodeExt;
use crate::manifest::read;
use crate::names::{MAX_SET_CHARS, is_label, is_service};
use crate::resource::defaults::Omitted;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{Fault, FaultKind, Faults, Position};
use policies::policy::file::{Entry, Node, Written};
use policies::policy::nearest;
use policies::policy::yaml::Dialect;
use schemars::generate::SchemaSettings;
use serde_json::Value;
use std::sync::LazyLock;

/// Building it takes longer than any check.
static SCHEMA: LazyLock<Result<Value, SchemaFault>> = LazyLock::new(values_schema);

/// Stands for the release's name and namespace, which only Helm knows.
const RELEASE: &str = "release";

/// A file of Helm values that is not checked yet.
#[derive(Debug)]
pub struct ChartValues {
    root: Node,
    source: String,
}

/// Why values did not pass.
#[derive(Debug, thiserror::Error)]
pub enum ValuesError {
    /// Every error in the file.
    #[error(transparent)]
    Invalid(#[from] Faults),
    /// The name for the cluster is none that Kubernetes takes.
    #[error(
        "the cluster's name is {0:?} but must be 1 to {MAX_SET_CHARS} lower-case letters, digits and dashes, starting with a \
         letter and not ending with a dash"
    )]
    Name(String),
    /// The same for its namespace.
    #[error(
        "the namespace is {0:?} but must be 1 to 63 lower-case letters, digits and dashes, with no dash at either end"
    )]
    Namespace(String),
    /// A bug.
    #[error(transparent)]
    Schema(#[from] SchemaFault),
}

impl ChartValues {
    /// Reads a file as Helm does. `None` unless it is one mapping without the fields of a Kubernetes object.
    pub fn read(text: &str, source: &str) -> Option<Self> {
        let mut nodes = read::trees(text, source, Dialect::Kubectl).ok()?.into_iter().filter_map(|tree| tree.node);
        let root = nodes.next()?;
        let is_object = ["apiVersion", "kind", "metadata", "spec"].iter().any(|field| root.find(field).is_some());
        (!is_object && nodes.next().is_none()).then(|| Self { root, source: source.to_owned() })
    }

    /// The value `name`, which takes the place of the release's.
    pub fn name(&self) -> Option<String> {
        self.root.scalar_at("name")
    }

    /// Makes the checks that need no cluster.
    ///
    /// # Errors
    /// With every validation error, each with its position, the rule and the remedy.
    pub fn check(self) -> Result<CheckedValues, ValuesError> {
        self.check_release(RELEASE, RELEASE)
    }

    /// Makes the same checks for a release with this name and namespace.
    ///
    /// # Errors
    /// As [`Self::check`], and if Kubernetes would not take one of the two.
    pub fn check_release(mut self, name: &str, namespace: &str) -> Result<CheckedValues, ValuesError> {
        let is_named = self.name().is_some();
        if !is_named && (!is_service(name) || name.len() > MAX_SET_CHARS) {
            return Err(ValuesError::Name(name.to_owned()));
        }
        if !is_label(namespace) {
            return Err(ValuesError::Namespace(namespace.to_owned()));
        }
        let written = self.root.clone();
        as_the_chart_reads(&mut self.root);
        let (profile, mut faults) = self.database()?;
        faults.extend(removed_defaults(profile, &written));
        let schema = SCHEMA.as_ref().map_err(SchemaFault::clone)?;
        let own = chart_only(profile, schema);
        faults.extend(self.check_chart_only(profile, schema, &own));

        let mut resource = self.resource(profile, &own);
        if !is_named {
            set_text(&mut resource, "metadata.name", name);
        }
        set_text(&mut resource, "metadata.namespace", namespace);
        let mut input = Input::of(profile, resource, &self.source);
        if let (Ok(input), None) = (&mut input, self.root.find("database")) {
            input.omitted.fields.insert(0, Omitted::Database(profile.name));
        }
        let loaded = match input.and_then(|input| input.load(&self.source, "database")) {
            Ok(loaded) => loaded,
            Err(of_spec) => {
                faults.extend(of_spec.faults.iter().map(|fault| for_values(fault.clone(), &own)));
                let omitted = of_spec.omitted;
                let all =
                    Faults::collect(&self.source, faults).map(|all| Faults { omitted: all.omitted + omitted, ..all });
                return Err(all.unwrap_or(of_spec).into());
            }
        };
        if let Some(all) = Faults::collect(&self.source, faults) {
            return Err(all.into());
        }
        let mut warnings: Vec<String> = loaded.warnings.iter().map(|warning| without_spec(warning)).collect();
        warnings.extend(combinations::unlinked_alerts(&self.root));
        Ok(CheckedValues { profile, warnings, loaded, root: self.root })
    }

    /// A misspelled database is an error, but the other values are still checked for the one that was meant.
    fn database(&self) -> Result<(&'static Profile, Vec<Fault>), Faults> {
        let Some(node) = self.root.find("database") else { return Ok((database::DEFAULT, Vec::new())) };
        let names: Vec<&str> = database::ALL.iter().map(|profile| profile.name).collect();
        let mut reader = Reader { profile: database::DEFAULT, faults: Vec::new() };
        reader.one_of(&Found { path: "database".to_owned(), node }, &names);
        match nearest(&node.scalar().unwrap_or_default(), &names).and_then(database::named) {
            Some(profile) => Ok((profile, reader.faults)),
            None => Err(Faults { source: self.source.clone(), faults: reader.faults, omitted: 0 }),
        }
    }

    fn check_chart_only(&self, profile: &'static Profile, root: &Value, own: &[&str]) -> Vec<Fault> {
        let mut reader = Reader { profile, faults: Vec::new() };
        let values = Found { path: String::new(), node: &self.root };
        for found in own.iter().filter(|name| **name != "database").filter_map(|name| values.find(name)) {
            schema::check(&mut reader, &found, &root["definitions"][profile.name]["properties"][&found.path], root);
        }
        combinations::check(&mut reader, &values);
        reader.faults
    }

    /// The resource that has these values as its spec, with their positions.
    fn resource(&self, profile: &Profile, own: &[&str]) -> Node {
        let text = |text: &str| Written::Text(text.to_owned());
        let name = self.root.scalar_at("name").filter(|name| is_service(name) && name.len() <= MAX_SET_CHARS);
        let metadata = vec![entry("name", text(name.as_deref().unwrap_or(RELEASE))), entry("namespace", text(RELEASE))];
        let mut spec = self.root.clone();
        spec.retain(|name, _| !own.contains(&name));
        let fields = vec![
            entry("apiVersion", text(API_VERSION)),
            entry("kind", text(profile.kind)),
            entry("metadata", Written::Map(metadata)),
            entry("spec", spec.value),
        ];
        Node { at: Position::START, value: Written::Map(fields) }
    }
}

fn set_text(root: &mut Node, path: &str, text: &str) {
    if let Some(node) = root.find_mut(path) {
        node.value = Written::Text(text.to_owned());
    }
}

fn entry(name: &str, value: Written) -> Entry {
    let at = Position::START;
    Entry { key: Node { at, value: Written::Text(name.to_owned()) }, value: Node { at, value } }
}

/// The values that are no fields of the spec. `replicas` is a spelling of one.
fn chart_only<'s>(profile: &Profile, schema: &'s Value) -> Vec<&'s str> {
    let spec = spec_schema(profile, SchemaSettings::draft07());
    let all = schema["definitions"][profile.name]["properties"].as_object().into_iter().flat_map(|all| all.keys());
    all.map(String::as_str).filter(|name| *name != "replicas" && spec["properties"].get(name).is_none()).collect()
}

/// The chart's schema refuses `monitoring` without a value.
fn removed_defaults(profile: &'static Profile, values: &Node) -> Vec<Fault> {
    let mut reader = Reader { profile, faults: Vec::new() };
    let Written::Map(entries) = &values.value else { return reader.faults };
    for entry in entries.iter().filter(|entry| entry.value.value == Written::Nothing) {
        let path = entry.key.scalar().unwrap_or_default();
        if path == "monitoring" {
            reader.beyond(&Found { path, node: &entry.value }, "have a value", "give it one, or delete the line");
        }
    }
    reader.faults
}

/// Applies the chart's reading of null, `off` and a `members` that says nothing.
fn as_the_chart_reads(values: &mut Node) {
    drop_nulls(values);
    let is_repeated = values.find("replicas").is_some() && values.scalar_at("replicas") == values.scalar_at("members");
    if is_repeated || values.find("pools").is_some() {
        values.retain(|name, _| name != "members");
    }
    for path in ["spread.nodes", "spread.zones"] {
        if let Some(node) = values.find_mut(path).filter(|node| node.value == Written::Flag(false)) {
            node.value = Written::Text("off".to_owned());
        }
    }
}

fn drop_nulls(node: &mut Node) {
    node.retain(|name, value| {
        // In these, null is a value or removes one of ours.
        if !["settings", "clusterSettings", "pod", "podTemplate", "policy"].contains(&name) {
            drop_nulls(value);
        }
        value.value != Written::Nothing
    });
}

/// Rewrites an error about the resource as one about the values.
fn for_values(mut fault: Fault, own: &[&str]) -> Fault {
    fault.path = if fault.path == "spec" { String::new() } else { without_spec(&fault.path) };
    fault.rule = without_spec(&fault.rule);
    fault.remedy = without_spec(&fault.remedy);
    if fault.kind == FaultKind::Unknown && fault.found == "unknown" && !fault.path.contains('.') {
        "be one of the values in the chart's values.yaml".clone_into(&mut fault.rule);
        if let Some(near) = nearest(&fault.path, own).filter(|_| misplaced::is_guess(&fault.remedy)) {
            fault.remedy = format!("did you mean {near}?");
        }
    }
    if fault.path == "policy.spec" {
        "put its fields directly under policy".clone_into(&mut fault.remedy);
    }
    // Other sections have a `name`, a `database` or an `enabled` of their own in other charts.
    let is_distinct = |name: &str| own.contains(&name) && !["name", "database", "enabled"].contains(&name);
    let is_nested_own_value = fault.path.rsplit_once('.').is_some_and(|(_, name)| is_distinct(name));
    if fault.kind == FaultKind::Unknown && is_nested_own_value && misplaced::is_guess(&fault.remedy) {
        "move it to the top level".clone_into(&mut fault.remedy);
    }
    fault
}

/// Removes `spec.` from the start of each path in a message.
fn without_spec(message: &str) -> String {
    let words = message.split_inclusive([' ', '`', '(', '"']);
    words.map(|word| word.strip_prefix("spec.").unwrap_or(word)).collect()
}
