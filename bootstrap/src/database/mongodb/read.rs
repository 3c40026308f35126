//! Parsing, validation and schemas of a `MongoDBCluster`.

use super::settings::PARAMETERS;
use super::spec::{Authentication, MongoDbCluster, Spec, Tls};
use super::{MongoDb, PROFILE, check, is_owned};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::rules::matches;
use crate::resource::read::{all, parse};
use crate::resource::reader::{Found, Reader};
use crate::resource::voters::{read_certificate, read_spread, require_namespace};
use crate::resource::{Cluster, Resource, Resources, features};
use policies::fault::{FaultKind, Faults, quiet};
use policies::file::{Node, Written};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

const FIELDS: &[&str] = &[
    "members",
    "version",
    "image",
    "imagePullPolicy",
    "imagePullSecrets",
    "pilot",
    "storage",
    "resources",
    "settings",
    "authentication",
    "tls",
    "grace",
    "spread",
    "policy",
    "keys",
    "network",
    "pod",
];

/// The limit of a replica set.
const MOST_MEMBERS: u32 = 50;

const ADD_MEMORY_LIMIT: &str = "add the line \"resources: { limits: { memory: 2Gi } }\"";

impl Resource for MongoDb {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec) = parse(profile, root, source, |reader, found, _| {
            require_namespace(reader, root, "be set, because it is part of the members' host names");
            read_spec(reader, found)
        })?;
        Ok(MongoDbCluster { metadata, spec }.into_cluster())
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
        let fixed = |field: &str| {
            json!({
                "rule": format!("has(self.{field}) == has(oldSelf.{field})"),
                "message": format!(
                    "{field} cannot be added or removed, because members with and without it cannot communicate: restore a \
                     backup into a new cluster"
                ),
            })
        };
        spec["x-kubernetes-validations"] = json!([fixed("authentication"), fixed("tls")]);
    }
}

fn read_spec(reader: &mut Reader, found: &Found<'_>) -> Option<Spec> {
    let s = reader.section(found, &[FIELDS, features::FIELDS].concat())?;
    let members = reader.needed(&s, "members", "add the line \"members: 3\"");
    let members = members.and_then(|found| reader.count(&found, 1, MOST_MEMBERS));
    let version = s.get("version").map(|found| read_version(reader, &found));
    let image = s.get("image").map(|found| reader.image(&found));
    let image_pull_policy = s.get("imagePullPolicy").map(|found| reader.pull_policy(&found));
    let image_pull_secrets = s.get("imagePullSecrets").map(|found| reader.texts(&found));
    let pilot = reader.needed(&s, "pilot", "add the line \"pilot: { image: registry.example/pilot:0.2.0 }\"");
    let pilot = pilot.and_then(|found| reader.pilot(&found));
    let storage = reader.needed(&s, "storage", "add the line \"storage: { size: 20Gi }\"");
    let storage = storage.and_then(|found| reader.storage(&found));
    let resources = reader.needed(&s, "resources", ADD_MEMORY_LIMIT);
    let resources = resources.and_then(|found| read_resources(reader, &found));
    let settings = s.get("settings").map(|found| read_settings(reader, &found));
    let authentication = s.get("authentication").map(|found| read_authentication(reader, &found));
    let tls = s.get("tls").map(|found| read_tls(reader, &found));
    let grace = s.get("grace").map(|found| reader.grace(&found));
    let spread = s.get("spread").map(|found| read_spread(reader, &found));
    let policy = s.get("policy").map(|found| reader.policy(&found));
    reader.bounds(&s, members, &policy);
    let keys = s.get("keys").map(|found| reader.keys(&found));
    let network = s.get("network").map(|found| reader.network(&found));
    let pod = s.get("pod").map(|found| reader.pod(&found));
    Some(Spec {
        features: reader.features(&s),
        members: members?,
        version: all(version)?,
        image: all(image)?,
        image_pull_policy: all(image_pull_policy)?,
        image_pull_secrets: all(image_pull_secrets)?,
        pilot: pilot?,
        storage: storage?,
        resources: resources?,
        settings: all(settings)?,
        authentication: all(authentication)?,
        tls: all(tls)?,
        grace: all(grace)?,
        spread: all(spread)?,
        policy: all(policy)?.map(|(map, _)| map),
        keys: all(keys)?,
        network: all(network)?,
        pod: all(pod)?,
    })
}

fn read_version(reader: &mut Reader, found: &Found<'_>) -> Option<String> {
    let rule = format!("be {}", PROFILE.versions.description);
    let remedy = "write all three numbers";
    reader.text_like(found, |version| matches(PROFILE.versions.pattern, version), &rule, remedy)
}

fn read_resources(reader: &mut Reader, found: &Found<'_>) -> Option<Resources> {
    let resources = reader.resources(found)?;
    if resources.limits.as_ref().is_none_or(|limits| limits.memory.is_none()) {
        let path = format!("{}.limits.memory", found.path);
        let rule = "be set, because the size of MongoDB's cache is derived from it";
        reader.fault(found.node.at, &path, FaultKind::Missing, "missing".into(), rule, ADD_MEMORY_LIMIT);
    }
    Some(resources)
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
    let s = reader.section(found, &["secret", "superuser", "keyFile"])?;
    let secret = reader.secret_of(&s);
    let superuser = reader.needed(&s, "superuser", "name the Secret with your administrator's username and password");
    let superuser = superuser.and_then(|found| reader.name_of_secret(&found));
    let key_file = reader.needed(&s, "keyFile", "name a Secret whose entry `key` is the replica set's key file");
    let key_file = key_file.and_then(|found| reader.name_of_secret(&found));
    Some(Authentication { secret: secret?, superuser: superuser?, key_file: key_file? })
}

fn read_tls(reader: &mut Reader, found: &Found<'_>) -> Option<Tls> {
    let s = reader.section(found, &["client"])?;
    let client =
        reader.needed(&s, "client", "add the line \"client: { secret: orders-tls }\", which members use too")?;
    Some(Tls { client: read_certificate(reader, &client)? })
}
