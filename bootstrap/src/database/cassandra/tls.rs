//! TLS in the cluster document: what it says, and what it cannot be combined with.

use super::{CLIENT_TLS, INTERNODE_TLS, SET_BY_TLS};
use crate::constraint::{ADD_SECRET, SECRET};
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::FaultKind;
use policies::policy::file::{Written, path_of};
use schemars::JsonSchema;
use serde::Deserialize;

/// TLS settings. Each Secret holds `tls.crt`, `tls.key` and `ca.crt` in PEM format, as cert-manager writes them. You
/// create the Secrets. Renewed certificates are loaded without a restart.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Tls {
    /// TLS between Cassandra and its clients, including the pilots. Default with `secure: false`: unencrypted.
    pub(super) client: Option<ClientTls>,
    /// Mutual TLS between members. Default with `secure: false`: unencrypted. Enable it on a running cluster in three steps
    /// (docs/databases/cassandra/security.md).
    pub(super) internode: Option<InternodeTls>,
}

/// TLS for clients.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClientTls {
    /// The Secret with the server certificate that clients see.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(super) secret: String,
    /// Whether unencrypted connections are also accepted. Default: `false`.
    pub(super) optional: Option<bool>,
    /// Whether clients must present a certificate signed by the Secret's `ca.crt`. The pilots present the Secret's own
    /// certificate. Default: `false`.
    pub(super) require_client_certificate: Option<bool>,
}

/// TLS between members.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct InternodeTls {
    /// The Secret with the certificate that members present to each other. It must be valid for both server and client
    /// authentication, and can be the same Secret as `client.secret`.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(super) secret: String,
    /// Whether unencrypted traffic is still allowed, for enabling TLS on a running cluster. Default: `refused`.
    pub(super) plain_text: Option<PlainText>,
}

/// Whether members that have certificates still use unencrypted connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum PlainText {
    /// Send and accept only TLS.
    Refused,
    /// Send TLS and accept both: the second step.
    Accepted,
    /// Send unencrypted and accept both: the first step.
    Spoken,
}

impl PlainText {
    /// As the driver's settings have it.
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::Accepted => "accepted",
            Self::Spoken => "spoken",
        }
    }
}

/// The user's own `cassandra.yaml` may add to TLS, ciphers for instance, and not contradict it.
pub(super) fn check_settings(reader: &mut Reader, spec: &Found<'_>) {
    let given = |side: &str| match spec.get("tls").map(|tls| &tls.node.value) {
        Some(Written::Map(entries)) => entries.iter().any(|entry| entry.name() == side),
        _ => false,
    };
    let Some(settings) = spec.get("settings") else { return };
    let Written::Map(entries) = &settings.node.value else { return };
    for (setting, side) in [(CLIENT_TLS, "client"), (INTERNODE_TLS, "internode")] {
        for entry in entries.iter().filter(|entry| entry.name() == setting) {
            let Written::Map(options) = &entry.value.value else { continue };
            let path = path_of(&settings.path, setting);
            for option in options {
                let (name, by) = (option.name(), format!("spec.tls.{side}"));
                if given(side) && SET_BY_TLS.contains(&name.as_str()) {
                    let (rule, remedy) = (format!("be omitted because {by} sets it"), "remove one of the two");
                    let found = option.value.value.describe();
                    reader.fault(option.key.at, &path_of(&path, &name), FaultKind::Conflict, found, &rule, remedy);
                }
            }
            let is =
                |name: &str| options.iter().any(|o| o.name() == name && matches!(o.value.value, Written::Flag(true)));
            if side == "client" && !given(side) && is("enabled") && !is("optional") {
                let rule = "be configured through spec.tls.client, so that the pilots can connect too";
                let remedy = "write spec.tls.client instead";
                let path = path_of(&path, "enabled");
                reader.fault(entry.key.at, &path, FaultKind::Conflict, "true".into(), rule, remedy);
            }
        }
    }
}
