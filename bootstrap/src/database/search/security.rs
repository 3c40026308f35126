//! Users and TLS. The servers require TLS between members as soon as they check passwords, so a spec has both or neither.

use crate::manifest::tree::{Map, map};
use crate::pod::{self, PilotParts};
use crate::profile::Profile;
use crate::resource::read::all;
use crate::resource::reader::{Found, Reader, Section};
use policies::policy::fault::FaultKind;
use schemars::JsonSchema;
use serde_json::{Value, json};

/// The users that the pilots create.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(super) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own user, which cannot read or write documents. You
    /// create this Secret.
    pub(super) secret: String,
    /// The Secret with the `username` and `password` of your administrator. You create this Secret. Elasticsearch
    /// reserves the name `elastic`.
    pub(super) superuser: String,
}

/// TLS settings.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(super) struct Tls {
    /// Mutual TLS between members. The certificate must have a subject (`commonName` in cert-manager), and be valid for
    /// both server and client authentication.
    pub(super) internode: Certificate,
    /// HTTPS for clients, including the pilots. It can use the same Secret. Default with `secure: false`: plain HTTP, in which passwords are
    /// sent unencrypted.
    pub(super) client: Option<Certificate>,
}

/// A certificate.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(super) struct Certificate {
    /// The Secret with `tls.crt`, `tls.key` and `ca.crt` in PEM format, as cert-manager writes them. You create this
    /// Secret.
    pub(super) secret: String,
}

pub(super) fn read_authentication(reader: &mut Reader, found: &Found<'_>) -> Option<Authentication> {
    let s = reader.section(found, &["secret", "superuser"])?;
    let secret = reader.secret_of(&s);
    let superuser = reader.needed(&s, "superuser", "name the Secret with your administrator's username and password");
    let superuser = superuser.and_then(|found| {
        let name = reader.name_of_secret(&found)?;
        if secret.as_ref() == Some(&name) {
            let rule = "differ from spec.authentication.secret, because the two users have different permissions";
            reader.beyond(&found, rule, "create a second Secret");
        }
        Some(name)
    });
    Some(Authentication { secret: secret?, superuser: superuser? })
}

pub(super) fn read_tls(reader: &mut Reader, found: &Found<'_>) -> Option<Tls> {
    let s = reader.section(found, &["internode", "client"])?;
    let internode = reader.needed(&s, "internode", "add the line \"internode: { secret: orders-tls }\"");
    let mut certificate = |found: Found<'_>| reader.secret(&found).map(|secret| Certificate { secret });
    let (internode, client) = (internode.and_then(&mut certificate), s.get("client").map(certificate));
    Some(Tls { internode: internode?, client: all(client)? })
}

pub(super) fn check_both_or_neither(reader: &mut Reader, spec: &Section<'_>) {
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
    let (client, internode) = PilotParts::tls_paths(profile);
    let tls = map! { "internode": map! { "secret": internode } }
        .with("client", has_client_tls.then(|| map! { "secret": client }));
    map! { "credentials": pod::CREDENTIALS_AT, "superuser": pod::SUPERUSER_AT, "tls": tls }
}
