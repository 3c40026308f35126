//! What a `MongoDBCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::spec::Spec;
use super::{KEY_FILE_AT, PROFILE};
use crate::manifest::Map;
use crate::manifest::print::{self, PrintError};
use crate::pod::{self, PilotParts};
use crate::resource::transition::Transition;
use crate::resource::voters::{directories, domain, one_certificate};
use crate::resource::{Cluster, DatabaseSpec, SharedSpec};

impl Spec {
    fn settings(&self) -> Option<&Map> {
        self.settings.as_ref().filter(|settings| !settings.is_empty())
    }
}

impl DatabaseSpec for Spec {
    fn shared(&self) -> SharedSpec {
        SharedSpec {
            members: self.members,
            version: self.version.clone(),
            image: self.image.clone(),
            resources: self.resources.clone(),
            grace: self.grace,
            spread: self.spread.unwrap_or_default(),
            clients: self.clients.clone(),
            transition: Transition::new(
                self.tls.as_ref().and_then(|tls| tls.mode),
                self.authentication.as_ref().and_then(|users| users.optional),
            ),
            ..self.shared.clone()
        }
    }

    fn driver_settings(&self, cluster: &Cluster) -> Result<Map, PrintError> {
        let has_users = self.authentication.is_some();
        Ok(mounts(PROFILE.data_dir, has_users, has_users, self.tls.is_some())
            .with("domain", Some(domain(&cluster.metadata)))
            .with("replica_set", Some(cluster.spec.features.cluster_name.as_ref().unwrap_or(&cluster.metadata.name)))
            .with("overrides", self.settings().map(print::document).transpose()?))
    }

    fn driver_comment(&self) -> &'static str {
        "How MongoDB is run. `overrides` holds your own mongod.conf settings. A change takes effect in a new pod."
    }

    fn restart_on(&self) -> Map {
        Map::default().with("settings", self.settings().cloned())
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
    directories(volume)
        .with("credentials", has_passwords.then_some(pod::CREDENTIALS_AT))
        .with("superuser", has_superuser.then_some(pod::SUPERUSER_AT))
        .with("key_file", has_passwords.then_some(KEY_FILE_AT))
        .with("tls", has_tls.then(|| one_certificate(&PROFILE)))
}
