//! Parsing, validation and schemas of an `EtcdCluster`.

use super::spec::{Authentication, EtcdCluster, Spec, Tls};
use super::{Etcd, PROFILE, check, is_flag_name, is_owned};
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

const ADD_MEMORY_LIMIT: &str = "add the line \"resources: { limits: { memory: 2Gi } }\"";

impl Resource for Etcd {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec) = parse(profile, root, source, |reader, found, _| {
            require_namespace(reader, root, "be set, because it is part of the members' URLs");
            read_spec(reader, found)
        })?;
        Ok(EtcdCluster { metadata, spec }.into_cluster())
    }

    fn drop_stock_settings(&self, _: &mut Node) -> Vec<String> {
        Vec::new()
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
        check::size(spec, warnings);
        check::version(reader, spec, version, warnings);
        check::client_certificates(reader, spec);
        check::variables(spec, warnings);
    }

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<EtcdCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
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

fn read_spec(reader: &mut Reader, found: &Found<'_>) -> Option<Spec> {
    let s = reader.section(found, &[FIELDS, features::FIELDS].concat())?;
    let members = reader.needed(&s, "members", "add the line \"members: 3\"");
    let members = members.and_then(|found| reader.count(&found, 1, 1000));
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
    let remedy = "write all three numbers, without a leading v";
    reader.text_like(found, |version| matches(PROFILE.versions.pattern, version), &rule, remedy)
}

fn read_resources(reader: &mut Reader, found: &Found<'_>) -> Option<Resources> {
    let resources = reader.resources(found)?;
    if resources.limits.as_ref().is_none_or(|limits| limits.memory.is_none()) {
        let path = format!("{}.limits.memory", found.path);
        let rule = "be set, because etcd's memory use grows with its keys and watchers";
        reader.fault(found.node.at, &path, FaultKind::Missing, "missing".into(), rule, ADD_MEMORY_LIMIT);
    }
    Some(resources)
}

fn read_settings(reader: &mut Reader, found: &Found<'_>) -> Option<Map> {
    let map = reader.map(found, "etcd flags")?;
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
    Some(map)
}

fn is_flag_value(node: &Node) -> bool {
    if let Written::List(items) = &node.value {
        return items.iter().all(|item| item.scalar().is_some());
    }
    node.scalar().is_some()
}

fn read_authentication(reader: &mut Reader, found: &Found<'_>) -> Option<Authentication> {
    let s = reader.section(found, &["secret", "superuser"])?;
    let secret = reader.secret_of(&s);
    let superuser = reader.needed(&s, "superuser", "name the Secret with your administrator's username and password");
    let superuser = superuser.and_then(|found| reader.name_of_secret(&found));
    Some(Authentication { secret: secret?, superuser: superuser? })
}

fn read_tls(reader: &mut Reader, found: &Found<'_>) -> Option<Tls> {
    let s = reader.section(found, &["client", "internode"])?;
    if found.node.entries().is_empty() {
        reader.beyond(found, "have `client`, `internode` or both", "add the line \"client: { secret: orders-tls }\"");
    }
    let client = s.get("client").map(|found| read_certificate(reader, &found));
    let internode = s.get("internode").map(|found| read_certificate(reader, &found));
    Some(Tls { client: all(client)?, internode: all(internode)? })
}
