//! Reads a resource: checks it against its schema and its rules, and then deserializes it.

use super::reader::{Found, Reader};
use super::{Cluster, Resource, shape, validate};
use crate::api::API_VERSION;
use crate::profile::Profile;
use policies::policy::fault::{FaultKind, Faults, Position};
use policies::policy::file::{Node, Written};

/// Reads a resource of this database, and reports every error.
pub(crate) fn parse(
    profile: &'static Profile,
    resource: &dyn Resource,
    root: &Node,
    source: &str,
) -> Result<Cluster, Faults> {
    let mut reader = Reader { profile, faults: Vec::new() };
    check(&mut reader, resource, &Found { path: String::new(), node: root });
    if let Some(faults) = Faults::collect(source, std::mem::take(&mut reader.faults)) {
        return Err(faults);
    }
    let Some((metadata, database)) = (resource.definition().deserialize)(root) else {
        let rule = format!("be a {}", profile.kind);
        let remedy = "please report this bug, with the file";
        reader.fault(Position::START, "", FaultKind::Missing, "not understood".into(), &rule, remedy);
        return Err(Faults { source: source.to_owned(), faults: reader.faults, omitted: 0 });
    };
    Ok(Cluster { profile, metadata, spec: database.shared(), database })
}

fn check(reader: &mut Reader, resource: &dyn Resource, root: &Found<'_>) {
    reader.section(root, &["apiVersion", "kind", "metadata", "spec"]);
    let kind = reader.profile.kind;
    let mut others: Vec<&str> = reader.profile.registry.all.iter().map(|profile| profile.kind).collect();
    others.retain(|other| *other != kind);
    constant(reader, root, "apiVersion", API_VERSION, "");
    constant(reader, root, "kind", kind, &format!(" (other databases: {})", others.join(", ")));

    let definition = resource.definition();
    let schema = definition.with_checks();
    let mut name = "";
    if let Some(metadata) = reader.needed(root, "metadata", "add the line \"metadata: { name: orders }\"") {
        shape::check(reader, &metadata, &schema["properties"]["metadata"], schema);
        name = metadata.get("name").filter(|name| reader.accepts(name)).and_then(|name| name.text()).unwrap_or("");
        if let (Some(rule), None) = (definition.namespace_rule, metadata.get("namespace")) {
            let remedy = "add the namespace that you install into";
            reader.fault(metadata.node.at, "metadata.namespace", FaultKind::Missing, "missing".into(), rule, remedy);
        }
    }

    let remedy = "add the section \"spec:\" with members, pilot, storage and resources";
    let Some(spec) = reader.needed(root, "spec", remedy) else { return };
    shape::check(reader, &spec, &schema["properties"]["spec"], schema);
    if matches!(spec.node.value, Written::Map(_)) {
        validate::shared(reader, &spec);
        resource.validate(reader, &spec, name);
    }
}

fn constant(reader: &mut Reader, root: &Found<'_>, name: &str, only: &str, hint: &str) {
    let Some(found) = reader.needed(root, name, &format!("add the line \"{name}: {only}\"")) else { return };
    reader.line(&found);
    reader.require(&found, |text| text == only, &format!("be {only}{hint}"), &format!("write \"{name}: {only}\""));
}
