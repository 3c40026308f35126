//! The `authentication` of a database whose passwords are always on. The comments on the type are the reference that people read.

use super::read::all;
use super::reader::{Found, Reader, Section};
use super::voters::{directories, one_certificate, read_superuser};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::pod::{self, PilotParts};
use crate::profile::Profile;
use schemars::JsonSchema;

/// The accounts that the pilots create.
#[derive(Debug, JsonSchema)]
pub(crate) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own account. You create this Secret.
    pub(crate) secret: String,
    /// The Secret with the `username` and `password` of your administrator, who gets all privileges. You create this
    /// Secret.
    pub(crate) superuser: String,
    /// The Secret with your application's `username`, `password` and `database`. The pilots create the database, and an
    /// account with all privileges on it. If `binding.credentialsSecret` names the same Secret, the binding also has the
    /// `database`. You create this Secret.
    pub(crate) application: Option<String>,
}

impl Authentication {
    /// Makes the pod mount the Secrets of the pilots and the administrator.
    pub(crate) fn configure(&self, parts: &mut PilotParts) {
        parts.credentials = Some(self.secret.clone());
        parts.superuser = Some(self.superuser.clone());
    }
}

/// Reads `authentication`, which is required.
pub(crate) fn read(reader: &mut Reader, spec: &Section<'_>) -> Option<Authentication> {
    let remedy = "passwords are always on: remove `secure: false`, or add the line \"authentication: { secret: orders-pilot, superuser: orders-admin }\", \
                  and create these Secrets with `username` and `password`";
    let found = reader.needed(spec, "authentication", remedy)?;
    let s = reader.section(&found, &["secret", "superuser", "application"])?;
    let secret = reader.needed(&s, "secret", "name the Secret with the pilots' username and password");
    let secret = secret.and_then(|found| reader.name_of_secret(&found));
    let superuser = read_superuser(reader, &s);
    let application = s.get("application").map(|found| reader.name_of_secret(&found));
    Some(Authentication { secret: secret?, superuser: superuser?, application: all(application)? })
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
