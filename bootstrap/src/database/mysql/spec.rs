//! The `MySQLCluster` resource. The comments here are the reference that people read.

use crate::access::tls_mode::TlsMode;
use crate::constraint::IMAGE;
use crate::manifest::Map;
use crate::resource::access::ClientFields;
use crate::resource::accounts::{ADD_AUTHENTICATION, Authentication};
use crate::resource::voters::ADD_CLIENT;
use crate::resource::{Certificate, Resources, Seconds, SharedSpec, Spread};
use schemars::JsonSchema;
use serde::Deserialize;

/// The desired state of the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, within the policy's `scale.bounds`: 1, 3, 5, 7 or 9. Three tolerate the loss of one, and
    /// five of two. An even number gets a warning. To scale, change it and deploy (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = super::MOST_MEMBERS))]
    pub(super) members: u32,
    /// The MySQL version: {versions}. Default: `{version}`.
    pub(super) version: Option<String>,
    /// The MySQL image: the official one, or one built from it. Its entry point runs once, on the first member, so
    /// `/docker-entrypoint-initdb.d` works. Default: `{image}:VERSION`.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) image: Option<String>,
    /// The MySQL container's resources. `limits.memory` is required, and determines the size of the buffer pool.
    pub(super) resources: Resources,
    /// Your own options of `[mysqld]`, such as `max_connections: 500`. A list repeats an option. `pilot render` and the
    /// chart also take the text of a `my.cnf`. A change starts a rolling restart. Options that the pilot manages
    /// (addresses, directories, replication, certificates) are rejected, or ignored with a warning.
    pub(super) settings: Option<Map>,
    /// The accounts. Passwords are always on.
    #[schemars(extend("x-missing" = ADD_AUTHENTICATION))]
    pub(super) authentication: Authentication,
    /// Your certificate, which members verify. Clients must then use TLS. With `secure: false` and without it, members
    /// encrypt their traffic with self-signed certificates, and clients may connect without TLS.
    pub(super) tls: Option<Tls>,
    /// The pods' termination grace period, in which a primary switches over, and a member leaves the group and shuts down.
    /// 60 s to 24 h, in whole seconds. Default: `120s`.
    pub(super) grace: Option<Seconds>,
    /// Declared users and databases, and the read Service.
    #[serde(flatten)]
    pub(super) clients: ClientFields,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    #[serde(flatten)]
    pub(super) shared: SharedSpec,
    /// The settings whose list becomes one line.
    #[serde(skip)]
    pub(super) joined: Vec<String>,
}

/// TLS settings.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct Tls {
    /// The certificate for clients and members. It must be valid for server and client authentication, for
    /// `*.NAME-members.NAMESPACE.svc`, and for the Services `NAME` and `NAME-read` as your clients write them.
    #[schemars(extend("x-missing" = ADD_CLIENT))]
    pub(super) client: Certificate,
    /// A running cluster must go through these steps in order, each with a rolling restart (docs/tasks/secure.md). Default:
    /// `require`.
    pub(super) mode: Option<TlsMode>,
}
