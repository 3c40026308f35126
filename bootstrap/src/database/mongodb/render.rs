//! What a `MongoDBCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::spec::{Authentication, MongoDbCluster, Tls};
use super::{KEY_FILE_AT, PROFILE};
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, map};
use crate::names;
use crate::pod::{self, PilotParts};
use crate::resource::{Cluster, DatabaseSpec, SharedSpec};

impl MongoDbCluster {
    pub(super) fn into_cluster(self) -> Cluster {
        let Self { metadata, spec } = self;
        let database = Box::new(Driver {
            domain: names::service_host(&names::members(&metadata.name), metadata.namespace.as_deref()),
            replica_set: spec.features.cluster_name.clone().unwrap_or_else(|| metadata.name.clone()),
            settings: spec.settings.filter(|settings| !settings.is_empty()),
            authentication: spec.authentication,
            tls: spec.tls,
        });
        let spread = spec.spread.unwrap_or_default();
        let spec = SharedSpec {
            members: spec.members,
            version: spec.version,
            image: spec.image,
            image_pull_policy: spec.image_pull_policy,
            image_pull_secrets: spec.image_pull_secrets,
            pilot: spec.pilot,
            storage: spec.storage,
            resources: spec.resources,
            pools: Vec::new(),
            grace: spec.grace,
            spread_nodes: spread.nodes,
            spread_zones: spread.zones,
            policy: spec.policy,
            keys: spec.keys,
            network: spec.network,
            pod: spec.pod,
            features: spec.features,
        };
        Cluster { profile: &PROFILE, metadata, spec, database }
    }
}

/// The input of `driver.yaml`.
#[derive(Debug)]
struct Driver {
    /// The DNS name of the headless Service.
    domain: String,
    replica_set: String,
    settings: Option<Map>,
    authentication: Option<Authentication>,
    tls: Option<Tls>,
}

impl DatabaseSpec for Driver {
    fn driver_settings(&self) -> Result<Map, PrintError> {
        let has_users = self.authentication.is_some();
        Ok(mounts(PROFILE.data_dir, has_users, has_users, self.tls.is_some())
            .with("domain", Some(&self.domain))
            .with("replica_set", Some(&self.replica_set))
            .with("overrides", self.settings.as_ref().map(print::document).transpose()?))
    }

    fn driver_comment(&self) -> &'static str {
        "How MongoDB is run. `overrides` holds your own mongod.conf settings. A change takes effect in a new pod."
    }

    fn restart_on(&self) -> Map {
        Map::default().with("settings", self.settings.clone())
    }

    fn configure(&self, parts: &mut PilotParts) {
        if let Some(users) = &self.authentication {
            parts.credentials = Some(users.secret.clone());
            parts.superuser = Some(users.superuser.clone());
        }
        parts.client_tls = self.tls.as_ref().map(|tls| tls.client.secret.clone());
    }

    fn key_file(&self) -> Option<&str> {
        self.authentication.as_ref().map(|users| users.key_file.as_str())
    }
}

/// The part of `driver.yaml` that says where the data volume and the Secrets are mounted.
pub(super) fn mounts(volume: &str, has_passwords: bool, has_superuser: bool, has_tls: bool) -> Map {
    let (certificate, _) = PilotParts::tls_paths(&PROFILE);
    map! { "volume": volume, "config": format!("{}/config", pod::RUN_AT) }
        .with("credentials", has_passwords.then_some(pod::CREDENTIALS_AT))
        .with("superuser", has_superuser.then_some(pod::SUPERUSER_AT))
        .with("key_file", has_passwords.then_some(KEY_FILE_AT))
        .with("tls", has_tls.then(|| map! { "client": map! { "secret": certificate } }))
}
