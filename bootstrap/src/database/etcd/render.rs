//! What an `EtcdCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::PROFILE;
use super::spec::{Authentication, Tls};
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, map};
use crate::pod::{self, PilotParts};
use crate::resource::DatabaseSpec;
use crate::resource::voters::directories;

/// The input of `driver.yaml`.
#[derive(Debug)]
pub(super) struct Driver {
    /// The DNS name of the headless Service.
    pub(super) domain: String,
    pub(super) settings: Option<Map>,
    pub(super) authentication: Option<Authentication>,
    pub(super) tls: Tls,
}

impl DatabaseSpec for Driver {
    fn driver_settings(&self) -> Result<Map, PrintError> {
        let has_users = self.authentication.is_some();
        Ok(directories(PROFILE.data_dir)
            .with("domain", Some(&self.domain))
            .with("credentials", has_users.then_some(pod::CREDENTIALS_AT))
            .with("superuser", has_users.then_some(pod::SUPERUSER_AT))
            .with("tls", certificates(self.tls.client.is_some(), self.tls.internode.is_some()))
            .with("overrides", self.settings.as_ref().map(print::document).transpose()?))
    }

    fn driver_comment(&self) -> &'static str {
        "How etcd is run. `overrides` holds your own flags. A change takes effect in a new pod."
    }

    fn restart_on(&self) -> Map {
        Map::default().with("settings", self.settings.clone())
    }

    fn configure(&self, parts: &mut PilotParts) {
        if let Some(users) = &self.authentication {
            parts.credentials = Some(users.secret.clone());
            parts.superuser = Some(users.superuser.clone());
        }
        parts.client_tls = self.tls.client.as_ref().map(|certificate| certificate.secret.clone());
        parts.internode_tls = self.tls.internode.as_ref().map(|certificate| certificate.secret.clone());
    }
}

/// The `tls` section of `driver.yaml`, if either port is encrypted.
pub(super) fn certificates(has_client_tls: bool, has_peer_tls: bool) -> Option<Map> {
    let (client, internode) = PilotParts::tls_paths(&PROFILE);
    let tls = Map::default()
        .with("client", has_client_tls.then(|| map! { "secret": client }))
        .with("internode", has_peer_tls.then(|| map! { "secret": internode }));
    Some(tls).filter(|tls| !tls.is_empty())
}
