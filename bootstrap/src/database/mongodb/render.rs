//! What a `MongoDBCluster` adds to the rendered objects: `driver.yaml` and the Secrets.

use super::spec::Authentication;
use super::{KEY_FILE_AT, PROFILE};
use crate::manifest::Map;
use crate::manifest::print::{self, PrintError};
use crate::pod::{self, PilotParts};
use crate::resource::DatabaseSpec;
use crate::resource::voters::{Certificate, directories, one_certificate};

/// The input of `driver.yaml`.
#[derive(Debug)]
pub(super) struct Driver {
    /// The DNS name of the headless Service.
    pub(super) domain: String,
    pub(super) replica_set: String,
    pub(super) settings: Option<Map>,
    pub(super) authentication: Option<Authentication>,
    pub(super) tls: Option<Certificate>,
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
        parts.client_tls = self.tls.as_ref().map(|tls| tls.secret.clone());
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
