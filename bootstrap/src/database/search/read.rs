//! Parsing, validation and schemas of an `OpenSearchCluster` or `ElasticsearchCluster`.

use super::spec::{SearchCluster, Spec, Spread};
use super::{Product, check, declared, pools, rules, security, settings, status};
use crate::names::is_label;
use crate::profile::Profile;
use crate::resource::Resource;
use crate::resource::features;
use crate::resource::pool_pod::PoolPod;
use crate::resource::read::{ADD_MEMORY_LIMIT, all, parse};
use crate::resource::reader::{Found, Reader};
use crate::resource::{Cluster, Pool, PoolsError};
use policies::policy::fault::Faults;
use policies::policy::file::Node;
use schemars::generate::SchemaSettings;
use serde_json::Value;

const FIELDS: &[&str] = &[
    "members",
    "pools",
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
    "clusterSettings",
    "plugins",
    "keystore",
    "authentication",
    "tls",
    "grace",
    "spread",
    "policy",
    "keys",
    "network",
    "pod",
];

const ADD_STORAGE: &str = "add the line \"storage: { size: 100Gi }\"";

impl Resource for Product {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec) = parse(profile, root, source, |reader, found, name| self.read_spec(reader, found, name))?;
        Ok(SearchCluster { metadata, spec }.into_cluster(profile))
    }

    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String> {
        rules::drop_security_switch(spec)
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
        check::awareness(reader, spec);
        check::roles(reader, spec, version, warnings);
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
        pools::add_validations(spec, self.profile.roles);
    }

    fn add_status(&self, version: &mut Value) {
        status::add_to(version);
    }

    fn stored_pools(&self, cluster: &str, fields: &Value) -> Result<(Vec<Pool>, Vec<PoolPod>), PoolsError> {
        let mut fields = fields.clone();
        if let Some(fields) = fields.as_object_mut() {
            fields.remove(policies::world::ZONE_AWARENESS);
        }
        let node = policies::policy::file::read_object(&fields.to_string());
        let mut node = node.map_err(|fault| PoolsError::Invalid(vec![fault]))?;
        crate::resource::normalize::spellings(&mut node);
        let mut reader = Reader { profile: self.profile, faults: Vec::new() };
        let pools = self.read_stored_pools(&mut reader, &Found { path: "spec".to_owned(), node: &node }, cluster);
        match pools {
            Some(pools) if reader.faults.is_empty() => Ok(pools),
            Some(_) | None => Err(PoolsError::Invalid(reader.faults)),
        }
    }
}

impl Product {
    fn read_stored_pools(
        &self,
        reader: &mut Reader,
        found: &Found<'_>,
        cluster: &str,
    ) -> Option<(Vec<Pool>, Vec<PoolPod>)> {
        let s = reader.section(found, FIELDS)?;
        let pools = self.read_pools(reader, &s.get("pools")?, &s, cluster);
        let resources =
            reader.needed(&s, "resources", ADD_MEMORY_LIMIT).and_then(|found| reader.database_resources(&found));
        let storage = reader.needed(&s, "storage", ADD_STORAGE).and_then(|found| reader.storage(&found));
        let pools = pools?;
        Some((pools::shared(&pools, &resources?, &storage?), pools.iter().map(pools::Pool::pod).collect()))
    }

    fn read_spec(&self, reader: &mut Reader, found: &Found<'_>, cluster: &str) -> Option<Spec> {
        let s = reader.section(found, &[FIELDS, declared::DECLARATIONS.fields, features::FIELDS].concat())?;
        let pools = s.get("pools").map(|found| self.read_pools(reader, &found, &s, cluster));
        let listed = pools.as_ref().and_then(Option::as_deref);
        let members = pools.is_none().then(|| {
            let found = reader.needed(&s, "members", "add the line \"members: 3\", or list pools")?;
            reader.count(&found, 1, 1000)
        });
        let version = s.get("version").map(|found| self.read_version(reader, &found));
        let image = s.get("image").map(|found| reader.image(&found));
        let image_pull_policy = s.get("imagePullPolicy").map(|found| reader.pull_policy(&found));
        let image_pull_secrets = s.get("imagePullSecrets").map(|found| reader.texts(&found));
        let pilot = reader.needed(&s, "pilot", "add the line \"pilot: { image: registry.example/pilot:0.5.0 }\"");
        let pilot = pilot.and_then(|found| reader.pilot(&found));
        let storage = reader.needed(&s, "storage", ADD_STORAGE);
        let storage = storage.and_then(|found| reader.storage(&found));
        let resources = reader.needed(&s, "resources", ADD_MEMORY_LIMIT);
        let resources = resources.and_then(|found| reader.database_resources(&found));
        let heap = s.get("heap").map(|found| reader.heap(&found, resources.as_ref()));
        let jvm_options = s.get("jvmOptions").map(|found| read_jvm_options(reader, &found));
        let settings = s.get("settings").map(|found| settings::read(reader, &found));
        let cluster_settings = s.get("clusterSettings").map(|found| settings::read(reader, &found));
        let plugins = s.get("plugins").map(|found| read_plugins(reader, &found));
        let keystore = s.get("keystore").map(|found| read_keystore(reader, &found));
        let authentication = s.get("authentication").map(|found| security::read_authentication(reader, &found));
        let tls = s.get("tls").map(|found| security::read_tls(reader, &found));
        security::check_both_or_neither(reader, &s);
        let grace = s.get("grace").map(|found| reader.grace(&found));
        let spread = s.get("spread").map(|found| read_spread(reader, &found));
        let policy = s.get("policy").map(|found| reader.policy(&found));
        reader.bounds(&s, listed.map(pools::total).or(members.flatten()), &policy);
        let keys = s.get("keys").map(|found| reader.keys(&found));
        let network = s.get("network").map(|found| reader.network(&found));
        let pod = s.get("pod").map(|found| reader.pod(&found));
        pools::check_conflicts(reader, &s, listed.unwrap_or_default(), pod.as_ref().and_then(Option::as_ref));
        let mut features = reader.features(&s);
        features.schema = declared::read(reader, &s);
        Some(Spec {
            features,
            members: all(members)?,
            pools: all(pools)?,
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
            cluster_settings: all(cluster_settings)?,
            plugins: all(plugins)?,
            keystore: all(keystore)?,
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
        reader.version(found, is_supported, &rule, "write all three numbers of a supported version")
    }
}

fn read_jvm_options(reader: &mut Reader, found: &Found<'_>) -> Option<Vec<String>> {
    let rule = "contain no whitespace, because the server's start script splits options there";
    reader.texts_like(found, |option| !option.contains(char::is_whitespace), rule, "write one option per item")
}

/// A leading dash would make it an option of the plugin tool.
fn read_plugins(reader: &mut Reader, found: &Found<'_>) -> Option<Vec<String>> {
    let is_plugin =
        |text: &str| text.starts_with(|c: char| c.is_ascii_alphanumeric()) && !text.contains(char::is_whitespace);
    let rule = "be a plugin's name, Maven coordinates or URL";
    let plugins = reader.texts_like(found, is_plugin, rule, "write one plugin per item, such as analysis-icu")?;
    Some(without_repeats(reader, found, plugins))
}

fn read_keystore(reader: &mut Reader, found: &Found<'_>) -> Option<Vec<String>> {
    let remedy = "put the entries in a Secret, and list its name";
    let secrets = reader.texts_like(found, |name| name.split('.').all(is_label), "be the name of a Secret", remedy)?;
    Some(without_repeats(reader, found, secrets))
}

fn without_repeats(reader: &mut Reader, found: &Found<'_>, items: Vec<String>) -> Vec<String> {
    if let Some((_, item)) = items.iter().enumerate().find(|(at, item)| items[..*at].contains(item)) {
        reader.beyond(found, "not repeat an item", &format!("list {item} only once"));
    }
    items
}

fn read_spread(reader: &mut Reader, found: &Found<'_>) -> Option<Spread> {
    let s = reader.section(found, &["nodes", "zones"])?;
    let nodes = s.get("nodes").map(|found| reader.apart(&found));
    let zones = s.get("zones").map(|found| reader.apart(&found));
    Some(Spread { nodes: all(nodes)?, zones: all(zones)? })
}
