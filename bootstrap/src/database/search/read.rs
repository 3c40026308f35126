//! Parsing, validation and schemas of an `OpenSearchCluster` or `ElasticsearchCluster`.

use super::spec::{SearchCluster, Spec, Spread};
use super::{Product, security, settings};
use crate::cluster::Cluster;
use crate::cluster::read::{ADD_MEMORY_LIMIT, all, parse};
use crate::cluster::reader::{Found, Reader};
use crate::database::{Profile, Resource};
use policies::fault::Faults;
use schemars::generate::SchemaSettings;
use serde_json::Value;

const FIELDS: &[&str] = &[
    "members",
    "version",
    "image",
    "imagePullPolicy",
    "imagePullSecrets",
    "pilot",
    "storage",
    "resources",
    "heap",
    "jvmOptions",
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

/// Fields that users of other operators expect, with what to do instead.
const UNSUPPORTED: [(&str, &str); 4] = [
    ("spec.pools", "set members, storage and resources directly under spec; every member has all roles"),
    ("spec.roles", "remove it; every member has all roles"),
    ("spec.plugins", "install the plugins in your own image, and set spec.image"),
    ("spec.keystore", "use `pilot inject` on a StatefulSet that mounts its own keystore"),
];

impl Resource for Product {
    fn parse(&self, profile: &'static Profile, text: &str, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec) = parse(profile, text, source, |reader, found, _| self.read_spec(reader, found))?;
        Ok(SearchCluster { metadata, spec }.into_cluster(profile))
    }

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<SearchCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = self.profile.versions.pattern.into();
        spec["x-kubernetes-validations"] = security::validations();
    }
}

impl Product {
    fn read_spec(&self, reader: &mut Reader, found: &Found<'_>) -> Option<Spec> {
        let s = reader.section(found, FIELDS)?;
        for (path, remedy) in UNSUPPORTED {
            reader.explain_unsupported(path, remedy);
        }
        let members = reader.needed(&s, "members", "add the line \"members: 3\"");
        let members = members.and_then(|found| reader.count(&found, 1, 1000));
        let version = s.get("version").map(|found| self.read_version(reader, &found));
        let image = s.get("image").map(|found| reader.image(&found));
        let image_pull_policy = s.get("imagePullPolicy").map(|found| reader.pull_policy(&found));
        let image_pull_secrets = s.get("imagePullSecrets").map(|found| reader.texts(&found));
        let pilot = reader.needed(&s, "pilot", "add the line \"pilot: { image: registry.example/pilot:0.1.0 }\"");
        let pilot = pilot.and_then(|found| reader.pilot(&found));
        let storage = reader.needed(&s, "storage", "add the line \"storage: { size: 100Gi }\"");
        let storage = storage.and_then(|found| reader.storage(&found));
        let resources = reader.needed(&s, "resources", ADD_MEMORY_LIMIT);
        let resources = resources.and_then(|found| reader.database_resources(&found));
        let heap = s.get("heap").map(|found| reader.heap(&found, resources.as_ref()));
        let jvm_options = s.get("jvmOptions").map(|found| read_jvm_options(reader, &found));
        let settings = s.get("settings").map(|found| settings::read(reader, &found));
        let authentication = s.get("authentication").map(|found| security::read_authentication(reader, &found));
        let tls = s.get("tls").map(|found| security::read_tls(reader, &found));
        security::check_both_or_neither(reader, &s);
        let grace = s.get("grace").map(|found| reader.grace(&found));
        let spread = s.get("spread").map(|found| read_spread(reader, &found));
        let policy = s.get("policy").map(|found| reader.policy(&found));
        reader.bounds(&s, members, &policy);
        let keys = s.get("keys").map(|found| reader.keys(&found));
        let network = s.get("network").map(|found| reader.network(&found));
        let pod = s.get("pod").map(|found| reader.pod(&found));
        Some(Spec {
            members: members?,
            version: all(version)?,
            image: all(image)?,
            image_pull_policy: all(image_pull_policy)?,
            image_pull_secrets: all(image_pull_secrets)?,
            pilot: pilot?,
            storage: storage?,
            resources: resources?,
            heap: all(heap)?,
            jvm_options: all(jvm_options)?,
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

    /// A whole version: the image tags of shorter ones either do not exist or move.
    fn read_version(&self, reader: &mut Reader, found: &Found<'_>) -> Option<String> {
        let number = |part: &str| part.parse().ok().filter(|_| part.len() <= 3 && !part.starts_with('+'));
        let is_supported = |version: &str| match version.split('.').map(number).collect::<Vec<Option<u32>>>()[..] {
            [Some(major), Some(minor), Some(_)] => self.supports(major, minor),
            _ => false,
        };
        let rule = format!("be {}", self.profile.versions.description);
        reader.text_like(found, is_supported, &rule, "write all three numbers of a supported version")
    }
}

fn read_jvm_options(reader: &mut Reader, found: &Found<'_>) -> Option<Vec<String>> {
    let rule = "contain no whitespace, because the server's start script splits options there";
    reader.texts_like(found, |option| !option.contains(char::is_whitespace), rule, "write one option per item")
}

fn read_spread(reader: &mut Reader, found: &Found<'_>) -> Option<Spread> {
    let s = reader.section(found, &["nodes", "zones"])?;
    let nodes = s.get("nodes").map(|found| reader.apart(&found));
    let zones = s.get("zones").map(|found| reader.apart(&found));
    Some(Spread { nodes: all(nodes)?, zones: all(zones)? })
}
