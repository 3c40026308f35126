//! Users and TLS. The servers require TLS between members as soon as they check passwords, so a spec has both or neither.

use crate::constraint::{ADD_SECRET, ADD_SUPERUSER, SECRET};
use crate::manifest::tree::{Map, map};
use crate::pod;
use crate::profile::Profile;
use crate::resource::Certificate;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::FaultKind;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

/// The users that the pilots create.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own user, which cannot read or write documents. You
    /// create this Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(super) secret: String,
    /// The Secret with the `username` and `password` of your administrator. You create this Secret. Elasticsearch
    /// reserves the name `elastic`.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SUPERUSER))]
    pub(super) superuser: String,
}

/// TLS settings.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Tls {
    /// Mutual TLS between members. The certificate must have a subject (`commonName` in cert-manager), and be valid for
    /// both server and client authentication.
    #[schemars(extend("x-missing" = "add the line \"internode: { secret: orders-tls }\""))]
    pub(super) internode: Certificate,
    /// HTTPS for clients, including the pilots. It can use the same Secret. Default with `secure: false`: plain HTTP, in which passwords are
    /// sent unencrypted.
    pub(super) client: Option<Certificate>,
}

pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>) {
    if let (Some(pilots), Some(found)) = (spec.find("authentication.secret"), spec.find("authentication.superuser")) {
        let rule = "differ from spec.authentication.secret, because the two users have different permissions";
        reader.require(&found, |name| Some(name) != pilots.text(), rule, "create a second Secret");
    }
    for (present, absent, example) in [
        ("authentication", "tls", "{ internode: { secret: orders-tls } }"),
        ("tls", "authentication", "{ secret: orders-pilot-user, superuser: orders-admin }"),
    ] {
        if let (Some(found), None) = (spec.get(present), spec.get(absent)) {
            let rule = format!("be set together with spec.{present}, because the server enables both at once");
            let remedy = format!("add the line \"{absent}: {example}\"");
            reader.fault(
                found.node.at,
                &format!("spec.{absent}"),
                FaultKind::Missing,
                "missing".into(),
                &rule,
                &remedy,
            );
        }
    }
}

/// The CEL rules of `spec`.
pub(super) fn validations() -> Value {
    json!([{
        "rule": "has(self.authentication) == has(self.tls)",
        "message": "authentication and tls must be set together: set both, or remove both",
    }, {
        "rule": "has(self.tls) == has(oldSelf.tls)",
        "message": "security cannot be enabled or disabled in an existing cluster, because members with and without TLS \
                    cannot communicate: create a new cluster and migrate the data",
    }])
}

/// The part of `driver.yaml` that names the mounted Secrets.
pub(super) fn driver_settings(profile: &Profile, has_client_tls: bool) -> Map {
    let [client, internode] = profile.tls_directories();
    let tls = map! { "internode": map! { "secret": internode } }
        .with("client", has_client_tls.then(|| map! { "secret": client }));
    map! { "credentials": pod::CREDENTIALS_AT, "superuser": pod::SUPERUSER_AT, "tls": tls }
}
