//! The `PostgreSQLCluster` resource. The comments here are the reference that people read.

use crate::access::tls_mode::TlsMode;
use crate::manifest::Map;
use crate::resource::access::ClientFields;
use crate::resource::accounts::Authentication;
use crate::resource::pooler::Pooler;
use crate::resource::voters::{Certificate, Common};
use crate::resource::{Metadata, Resources, Seconds};
use schemars::JsonSchema;

/// A PostgreSQL primary with quorum-synchronous standbys, managed by pilots, in one namespace.
#[derive(JsonSchema)]
#[schemars(rename = "PostgreSQLCluster")]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct PostgreSqlCluster {
    /// The name and namespace, which are both part of the members' host names.
    metadata: Metadata,
    /// The desired state.
    spec: Spec,
}

/// The desired state of the cluster.
#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct Spec {
    /// The number of members, within the policy's `scale.bounds`. Automatic failover needs three, and five tolerate the
    /// loss of two. With two, the loss of either stops writes. An even number gets a warning. To scale, change it and
    /// deploy (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = 9))]
    members: u32,
    /// The PostgreSQL version: {versions}. Put it in quotes, because YAML reads `17.10` as `17.1`. A change of the major
    /// version needs `upgradeFrom`. Default: `{version}`.
    version: Option<String>,
    /// The PostgreSQL image: the official one, or one built from it. Its entry point runs once, on the first member, so
    /// `POSTGRES_INITDB_ARGS` and `/docker-entrypoint-initdb.d` work. Default: `{image}:VERSION`.
    image: Option<String>,
    /// The image that the cluster runs before a major upgrade, such as `postgres:17.10`. Set it together with the new
    /// `version`, and remove it after the upgrade. An init container copies its binaries for `pg_upgrade`, so both images
    /// must be built on the same release of one Linux distribution.
    upgrade_from: Option<String>,
    /// The PostgreSQL container's resources. `limits.memory` is required, and determines `shared_buffers`.
    resources: Resources,
    /// Your own settings, such as `work_mem: 16MB`. A list is joined with commas. `pilot render` and the chart also take
    /// the text of a `postgresql.conf`. A change is reloaded in about a minute, or starts a rolling restart if PostgreSQL
    /// needs one or the setting is that of an unknown extension. Settings that the pilot manages (addresses, files,
    /// replication, archiving, certificates) are rejected, or ignored with a warning.
    settings: Option<Map>,
    /// Your own rules of `pg_hba.conf`, such as `host all reports 10.0.0.0/8 reject`. The first one that matches decides.
    /// If none does, any role may connect with its password. `trust` is rejected for other pods. A change is reloaded in
    /// about a minute.
    hba: Option<Vec<String>>,
    /// How long the standbys wait for a silent primary before they elect another: `2s` to `300s`. A primary that refuses
    /// connections is replaced sooner. The value has no effect on durability. Default: `4s`.
    #[schemars(regex(pattern = r"^([2-9]|[1-9][0-9]|[12][0-9][0-9]|300)s$"))]
    failover_timeout: Option<String>,
    /// The roles that the pilots create. Passwords are always on.
    authentication: Authentication,
    /// Your certificate. Clients and members must then use TLS, and members verify it. A renewed
    /// certificate is reloaded. Default with `secure: false`: no TLS.
    tls: Option<Tls>,
    /// The pods' termination grace period, in which a primary switches over and the server writes its last checkpoint.
    /// 60 s to 24 h, in whole seconds. Default: `120s`.
    grace: Option<Seconds>,
    /// PgBouncer for the declared `users`, behind the Service `NAME-pooler` (docs/databases/postgresql/configure.md). Default: none.
    pooler: Option<Pooler>,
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
    /// The server's certificate. It must be valid for `*.NAME-members.NAMESPACE.svc`, and for the Services `NAME` and
    /// `NAME-read` as your clients write them.
    client: Certificate,
    /// A running cluster must go through these steps in order, each with a rolling restart (docs/tasks/secure.md). Default:
    /// `require`.
    mode: Option<TlsMode>,
}
