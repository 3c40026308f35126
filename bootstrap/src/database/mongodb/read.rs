//! The validation of a `MongoDBCluster`.

use super::settings::PARAMETERS;
use super::spec::Spec;
use super::{MongoDb, PROFILE, check, is_owned};
use crate::manifest::node::NodeExt;
use crate::resource::definition::Definition;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Resource, transition, voters};
use policies::policy::fault::{FaultKind, quiet};
use policies::policy::file::Written;
use serde_json::{Value, json};

static DEFINITION: Definition = Definition::of::<Spec>(
    "A MongoDB replica set managed by pilots, in one namespace.",
    "The cluster's name and namespace. Both are part of the members' host names.",
    Some(voters::NAMESPACE_RULE),
);

impl Resource for MongoDb {
    fn definition(&self) -> &'static Definition {
        &DEFINITION
    }

    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, _: &str) {
        voters::validate(reader, spec, "write all three numbers");
        if let Some(settings) = spec.get("settings") {
            check_names(reader, &settings, "");
        }
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, _: &str, warnings: &mut Vec<String>) {
        check::size(spec, warnings);
        check::name(reader, spec);
        check::variables(reader, spec, warnings);
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
        spec["x-kubernetes-validations"] = json!([transition::password_validation(), transition::tls_validation(spec)]);
    }
}

fn check_names(reader: &mut Reader, section: &Found<'_>, prefix: &str) {
    for entry in section.node.entries() {
        let name = format!("{prefix}{}", entry.name());
        let path = format!("{}.{}", section.path, quiet(&entry.name()));
        let (found, rule, remedy) = if entry.name().contains('.') && prefix != PARAMETERS {
            ("a name with dots", "be nested", "write each section as a mapping, as in mongod.conf")
        } else if name == "sharding" {
            ("a part of a sharded cluster", "be omitted, because only replica sets are supported", "remove it")
        } else if matches!(entry.value.value, Written::Map(_)) {
            check_names(reader, &Found { path, node: &entry.value }, &format!("{name}."));
            continue;
        } else if is_owned(&name) {
            let remedy = "remove it; for passwords use `authentication`, and for encryption `tls`";
            ("managed by the pilot", "be omitted", remedy)
        } else {
            continue;
        };
        reader.fault(entry.key.at, &path, FaultKind::Unsupported, found.into(), rule, remedy);
    }
}
