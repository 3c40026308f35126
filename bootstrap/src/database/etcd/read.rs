//! The validation of an `EtcdCluster`.

use super::spec::Spec;
use super::{Etcd, PROFILE, check, is_flag_name, is_owned};
use crate::manifest::node::NodeExt;
use crate::resource::definition::Definition;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Resource, voters};
use policies::policy::fault::{FaultKind, quiet};
use policies::policy::file::{Node, Written};
use serde_json::{Value, json};

static DEFINITION: Definition = Definition::of::<Spec>(
    "An etcd cluster managed by pilots, in one namespace.",
    "The cluster's name and namespace. Both are part of the members' URLs.",
    Some("be set, because it is part of the members' URLs"),
);

impl Resource for Etcd {
    fn definition(&self) -> &'static Definition {
        &DEFINITION
    }

    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, _: &str) {
        voters::validate(reader, spec, "write all three numbers, without a leading v");
        if let Some(settings) = spec.get("settings") {
            validate_settings(reader, &settings);
        }
        if let Some(tls) = spec.get("tls").filter(|tls| tls.node.value == Written::Map(Vec::new())) {
            let remedy = "add the line \"client: { secret: orders-tls }\"";
            reader.beyond(&tls, "have `client`, `internode` or both", remedy);
        }
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
        check::size(spec, warnings);
        check::version(reader, spec, version, warnings);
        check::client_certificates(reader, spec);
        check::variables(spec, warnings);
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
        spec["x-kubernetes-validations"] = json!([{
            "rule": "(has(self.tls) && has(self.tls.internode)) == (has(oldSelf.tls) && has(oldSelf.tls.internode))",
            "message": "tls.internode cannot be added or removed, because it is part of the members' URLs: restore a backup \
                        into a new cluster",
        }]);
    }
}

fn validate_settings(reader: &mut Reader, found: &Found<'_>) {
    for entry in found.node.entries() {
        let name = entry.name();
        let path = format!("{}.{}", found.path, quiet(&name));
        if !is_flag_name(&name) {
            let remedy = "write it in lower case and without leading dashes, such as snapshot-count";
            reader.fault(entry.key.at, &path, FaultKind::Unknown, "unknown".into(), "be the name of a flag", remedy);
        } else if is_owned(&name) {
            let remedy = "remove it; the pilot sets names, URLs and directories, and spec.tls the certificates";
            let kind = FaultKind::Unsupported;
            reader.fault(entry.key.at, &path, kind, "managed by the pilot".into(), "be omitted", remedy);
        } else if !is_flag_value(&entry.value) {
            let value = Found { path, node: &entry.value };
            let remedy = "write the value as on etcd's command line; for TLS, use spec.tls";
            reader.beyond(&value, "be a string, a number, a boolean or a list of them", remedy);
        }
    }
}

fn is_flag_value(node: &Node) -> bool {
    if let Written::List(items) = &node.value {
        return items.iter().all(|item| item.scalar().is_some());
    }
    node.scalar().is_some()
}
