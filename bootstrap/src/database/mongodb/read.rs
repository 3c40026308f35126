//! Parsing, validation and schemas of a `MongoDBCluster`.

use super::render::Driver;
use super::settings::PARAMETERS;
use super::spec::{Authentication, MongoDbCluster, Spec};
use super::{MongoDb, PROFILE, check, is_owned};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::resource::read::all;
use crate::resource::reader::{Found, Reader};
use crate::resource::transition;
use crate::resource::voters::{self, Validation, read_one_certificate, read_superuser};
use crate::resource::{Cluster, Resource};
use policies::policy::fault::{FaultKind, Faults, quiet};
use policies::policy::file::{Node, Written};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

const VALIDATION: Validation = Validation {
    most_members: 50,
    namespace_rule: "be set, because it is part of the members' host names",
    memory_rule: "be set, because the size of MongoDB's cache is derived from it",
    version_remedy: "write all three numbers",
};

impl Resource for MongoDb {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec, (settings, authentication, tls)) =
            VALIDATION.parse(profile, root, source, |reader, s| {
                let settings = s.get("settings").map(|found| read_settings(reader, &found));
                let authentication = s.get("authentication").map(|found| read_authentication(reader, &found));
                let tls = s.get("tls").map(|found| read_one_certificate(reader, &found));
                Some((all(settings)?, all(authentication)?, all(tls)?))
            })?;
        let database = Box::new(Driver {
            domain: voters::domain(&metadata),
            replica_set: spec.features.cluster_name.clone().unwrap_or_else(|| metadata.name.clone()),
            settings: settings.filter(|settings| !settings.is_empty()),
            authentication,
            tls,
        });
        Ok(Cluster { profile, metadata, spec, database })
    }

    fn drop_stock_settings(&self, _: &mut Node) -> Vec<String> {
        Vec::new()
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, _: &str, warnings: &mut Vec<String>) {
        check::size(spec, warnings);
        check::name(reader, spec);
        check::variables(reader, spec, warnings);
    }

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<MongoDbCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
        spec["x-kubernetes-validations"] = json!([transition::password_validation(), transition::tls_validation(spec)]);
    }
}

fn read_settings(reader: &mut Reader, found: &Found<'_>) -> Option<Map> {
    let map = reader.map(found, "mongod.conf settings")?;
    check_names(reader, found, "");
    Some(map)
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

fn read_authentication(reader: &mut Reader, found: &Found<'_>) -> Option<Authentication> {
    let s = reader.section(found, &["secret", "superuser", "keyFile", "optional"])?;
    let secret = reader.secret_of(&s);
    let superuser = read_superuser(reader, &s);
    let key_file = reader.needed(&s, "keyFile", "name a Secret whose entry `key` is the replica set's key file");
    let key_file = key_file.and_then(|found| reader.name_of_secret(&found));
    Some(Authentication { secret: secret?, superuser: superuser?, key_file: key_file?, optional: None })
}
