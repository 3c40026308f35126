//! The `MySQLCluster` resource. The comments here are the reference that people read.

use crate::access::tls_mode::TlsMode;
use crate::manifest::Map;
use crate::resource::access::ClientFields;
use crate::resource::accounts::Authentication;
use crate::resource::voters::{Certificate, Common};
use crate::resource::{Metadata, Resources, Seconds};
use schemars::JsonSchema;

/// A MySQL group with a single primary, managed by pilots, in one namespace.
#[derive(JsonSchema)]
#[schemars(rename = "MySQLCluster")]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct MySqlCluster {
    /// The cluster's name and namespace. Both are part of the members' host names.
    metadata: Metadata,
    /// The desired state.
    spec: Spec,
}

/// The desired state of the cluster.
#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct Spec {
    /// The number of members, within the policy's `scale.bounds`: 1, 3, 5, 7 or 9. Three tolerate the loss of one, and
    /// five of two. An even number gets a warning. To scale, change it and deploy (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = 9))]
    members: u32,
    /// The MySQL version: {versions}. Default: `{version}`.
    version: Option<String>,
    /// The MySQL image: the official one, or one built from it. Its entry point runs once, on the first member, so
    /// `/docker-entrypoint-initdb.d` works. Default: `{image}:VERSION`.
    image: Option<String>,
    /// The MySQL container's resources. `limits.memory` is required, and determines the size of the buffer pool.
    resources: Resources,
    /// Your own options of `[mysqld]`, such as `max_connections: 500`. A list repeats an option. `pilot render` and the
    /// chart also take the text of a `my.cnf`. A change starts a rolling restart. Options that the pilot manages
    /// (addresses, directories, replication, certificates) are rejected, or ignored with a warning.
    settings: Option<Map>,
    /// The accounts. Passwords are always on.
    authentication: Authentication,
    /// Your certificate, which members verify. Clients must then use TLS. With `secure: false` and without it, members
    /// encrypt their traffic with self-signed certificates, and clients may connect without TLS.
    tls: Option<Tls>,
    /// The pods' termination grace period, in which a primary switches over, and a member leaves the group and shuts down.
    /// 60 s to 24 h, in whole seconds. Default: `120s`.
    grace: Option<Seconds>,
    /// Declared users and databases, and the read Service.
    #[schemars(flatten)]
    clients: ClientFields,
    /// The fields that all databases of voters have.
    #[schemars(flatten)]
    common: Common,
}

/// TLS settings.
#[derive(Debug, JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct Tls {
    /// The certificate for clients and members. It must be valid for server and client authentication, for
    /// `*.NAME-members.NAMESPACE.svc`, and for the Services `NAME` and `NAME-read` as your clients write them.
    client: Certificate,
    /// A running cluster must go through these steps in order, each with a rolling restart (docs/tasks/secure.md). Default:
    /// `require`.
    mode: Option<TlsMode>,
}
