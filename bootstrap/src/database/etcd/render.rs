//! What an `EtcdCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::PROFILE;
use super::spec::Spec;
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, map};
use crate::pod::{self, PilotParts};
use crate::resource::voters::{directories, domain};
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
            ..self.shared.clone()
        }
    }

    fn driver_settings(&self, cluster: &Cluster) -> Result<Map, PrintError> {
        let has_users = self.authentication.is_some();
        let tls = self.tls.clone().unwrap_or_default();
        Ok(directories(PROFILE.data_dir)
            .with("domain", Some(domain(&cluster.metadata)))
            .with("credentials", has_users.then_some(pod::CREDENTIALS_AT))
            .with("superuser", has_users.then_some(pod::SUPERUSER_AT))
            .with("tls", certificates(tls.client.is_some(), tls.internode.is_some()))
            .with("overrides", self.settings().map(print::document).transpose()?))
    }

    fn driver_comment(&self) -> &'static str {
        "How etcd is run. `overrides` holds your own flags. A change takes effect in a new pod."
    }

    fn restart_on(&self) -> Map {
        Map::default().with("settings", self.settings().cloned())
    }

    fn configure(&self, parts: &mut PilotParts) {
        if let Some(users) = &self.authentication {
            parts.credentials = Some(users.secret.clone());
            parts.superuser = Some(users.superuser.clone());
        }
        let tls = self.tls.clone().unwrap_or_default();
        parts.client_tls = tls.client.map(|certificate| certificate.secret);
        parts.internode_tls = tls.internode.map(|certificate| certificate.secret);
    }
}

/// The `tls` section of `driver.yaml`, if either port is encrypted.
pub(super) fn certificates(has_client_tls: bool, has_peer_tls: bool) -> Option<Map> {
    let [client, internode] = PROFILE.tls_directories();
    let tls = Map::default()
        .with("client", has_client_tls.then(|| map! { "secret": client }))
        .with("internode", has_peer_tls.then(|| map! { "secret": internode }));
    Some(tls).filter(|tls| !tls.is_empty())
}
