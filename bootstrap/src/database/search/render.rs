//! What an `OpenSearchCluster` or `ElasticsearchCluster` adds to the rendered objects.
//!
//! The driver computes the heap and the server's configuration at each start, so `driver.yaml` only passes the user's input on.

use super::spec::Spec;
use super::{pools, security};
use crate::access::schema::DeclaredSchema;
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, list, map};
use crate::names;
use crate::pod::{self, PilotParts, Rack};
use crate::resource::access::ClientFields;
use crate::resource::pool_pod::PoolPod;
use crate::resource::{self, Cluster, DatabaseSpec, Quantity, SharedSpec};

impl Spec {
    fn heap(&self) -> Option<&str> {
        self.heap.as_ref().map(Quantity::as_str)
    }

    fn jvm_options(&self) -> Option<Vec<String>> {
        self.jvm_options.clone().filter(|options| !options.is_empty())
    }

    fn plugins(&self) -> Option<Vec<String>> {
        self.plugins.clone().filter(|plugins| !plugins.is_empty())
    }

    fn settings(&self) -> Option<&Map> {
        self.settings.as_ref().filter(|settings| !settings.is_empty())
    }
}

impl DatabaseSpec for Spec {
    fn shared(&self) -> SharedSpec {
        let spread = self.spread.unwrap_or_default();
        let listed = self.pools.as_deref().unwrap_or_default();
        SharedSpec {
            members: self.members.unwrap_or_else(|| pools::total(listed)),
            version: self.version.clone(),
            image: self.image.clone(),
            resources: self.resources.clone(),
            grace: self.grace,
            pools: pools::shared(listed, &self.resources, &self.shared.storage),
            spread: resource::Spread { nodes: spread.nodes, zones: spread.zones },
            clients: ClientFields { users: self.users.clone(), ..ClientFields::default() },
            schema: DeclaredSchema {
                keyspaces: Vec::new(),
                ingest_pipelines: self.ingest_pipelines.clone().unwrap_or_default(),
                component_templates: self.component_templates.clone().unwrap_or_default(),
                index_templates: self.index_templates.clone().unwrap_or_default(),
            },
            ..self.shared.clone()
        }
    }

    fn driver_settings(&self, cluster: &Cluster) -> Result<Map, PrintError> {
        let mut driver = map! {
            "volume": cluster.profile.data_dir,
            "config": format!("{}/config", pod::RUN_AT),
            "seed_hosts": list![names::members(&cluster.metadata.name)],
        };
        if let Some(tls) = &self.tls {
            for entry in security::driver_settings(cluster.profile, tls.client.is_some()).entries() {
                driver.set(&entry.key, entry.value.clone());
            }
        }
        let keystore: Vec<String> = self.keystore().iter().map(|name| format!("{}/{name}", pod::KEYSTORE_AT)).collect();
        let dynamic = self.cluster_settings.as_ref().filter(|settings| !settings.is_empty());
        Ok(driver
            .with("heap", self.heap())
            .with("jvm_options", self.jvm_options())
            .with("plugins", self.plugins())
            .with("keystore", Some(keystore).filter(|directories| !directories.is_empty()))
            .with("overrides", self.settings().map(print::document).transpose()?)
            .with("cluster_settings", dynamic.map(print::document).transpose()?))
    }

    fn driver_comment(&self) -> &'static str {
        "How the server is run. `overrides` holds your own server settings. A change takes effect in a new pod, except\n\
         for `cluster_settings`, which the pilots apply at once."
    }

    fn restart_on(&self) -> Map {
        Map::default()
            .with("heap", self.heap())
            .with("jvmOptions", self.jvm_options())
            .with("plugins", self.plugins())
            .with("settings", self.settings().cloned())
    }

    fn first_pool_pod(&self) -> PoolPod {
        self.pools.iter().flatten().next().map(pools::Pool::pod).unwrap_or_default()
    }

    fn keystore(&self) -> &[String] {
        self.keystore.as_deref().unwrap_or_default()
    }

    fn configure(&self, parts: &mut PilotParts) {
        parts.rack = self.pools.iter().flatten().next().map(|pool| Rack::Named(pool.name.clone()));
        if let (Some(users), Some(tls)) = (&self.authentication, &self.tls) {
            parts.credentials = Some(users.secret.clone());
            parts.superuser = Some(users.superuser.clone());
            parts.internode_tls = Some(tls.internode.secret.clone());
            parts.client_tls = tls.client.as_ref().map(|client| client.secret.clone());
        }
    }
}
