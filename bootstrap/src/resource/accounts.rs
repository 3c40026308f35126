//! The `authentication` of a database whose passwords are always on. The comments on the type are the reference that people read.

use super::reader::{Found, Reader};
use super::voters::{directories, one_certificate};
use crate::constraint::{ADD_SUPERUSER, SECRET};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::pod::{self, PilotParts};
use crate::profile::Profile;
use schemars::JsonSchema;
use serde::Deserialize;

/// The remedy for a spec without it.
pub(crate) const ADD_AUTHENTICATION: &str = "passwords are always on: remove `secure: false`, or add the line \
    \"authentication: { secret: orders-pilot, superuser: orders-admin }\", and create these Secrets with `username` and `password`";

/// The accounts that the pilots create.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own account. You create this Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = "name the Secret with the pilots' username and password"))]
    pub(crate) secret: String,
    /// The Secret with the `username` and `password` of your administrator, who gets all privileges. You create this
    /// Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SUPERUSER))]
    pub(crate) superuser: String,
    /// The Secret with your application's `username`, `password` and `database`. The pilots create the database, and an
    /// account with all privileges on it. If `binding.credentialsSecret` names the same Secret, the binding also has the
    /// `database`. You create this Secret.
    #[schemars(extend("x-check" = SECRET))]
    pub(crate) application: Option<String>,
}

impl Authentication {
    /// Makes the pod mount the Secrets of the pilots and the administrator.
    pub(crate) fn configure(&self, parts: &mut PilotParts) {
        parts.credentials = Some(self.secret.clone());
        parts.superuser = Some(self.superuser.clone());
    }
}

/// One Secret for two accounts would make them one account, with the privileges of both.
pub(crate) fn check(reader: &mut Reader, spec: &Found<'_>) {
    let mut seen = Vec::new();
    for field in ["secret", "superuser", "application"] {
        let Some(found) = spec.find(&format!("authentication.{field}")) else { continue };
        let Some(name) = found.node.scalar() else { continue };
        if seen.contains(&name) {
            let rule = "name a Secret of its own, because each account has other privileges";
            reader.beyond(&found, rule, "create one with another username");
        }
        seen.push(name);
    }
}

/// The part of `driver.yaml` that says where the data volume and the Secrets are mounted.
pub(crate) fn mounts(profile: &Profile, volume: &str, has_superuser: bool, has_tls: bool) -> Map {
    directories(volume)
        .with("credentials", Some(pod::CREDENTIALS_AT))
        .with("superuser", has_superuser.then_some(pod::SUPERUSER_AT))
        .with("tls", has_tls.then(|| one_certificate(profile)))
}
