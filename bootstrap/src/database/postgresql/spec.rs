//! The `PostgreSQLCluster` resource. The comments here are the reference that people read.

use crate::access::tls_mode::TlsMode;
use crate::constraint::{Check, IMAGE};
use crate::manifest::Map;
use crate::resource::access::ClientFields;
use crate::resource::accounts::{ADD_AUTHENTICATION, Authentication};
use crate::resource::pooler::Pooler;
use crate::resource::voters::ADD_CLIENT;
use crate::resource::{Certificate, Resources, Seconds, SharedSpec, Spread};
use schemars::JsonSchema;
use serde::Deserialize;

/// The desired state of the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, within the policy's `scale.bounds`. Automatic failover needs three, and five tolerate the
    /// loss of two. With two, the loss of either stops writes. An even number gets a warning. To scale, change it and
    /// deploy (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = super::MOST_MEMBERS))]
    pub(super) members: u32,
    /// The PostgreSQL version: {versions}. Put it in quotes, because YAML reads `17.10` as `17.1`. A change of the major
    /// version needs `upgradeFrom`. Default: `{version}`.
    pub(super) version: Option<String>,
    /// The PostgreSQL image: the official one, or one built from it. Its entry point runs once, on the first member, so
    /// `POSTGRES_INITDB_ARGS` and `/docker-entrypoint-initdb.d` work. Default: `{image}:VERSION`.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) image: Option<String>,
    /// The image that the cluster runs before a major upgrade, such as `postgres:17.10`. Set it together with the new
    /// `version`, and remove it after the upgrade. An init container copies its binaries for `pg_upgrade`, so both images
    /// must be built on the same release of one Linux distribution.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) upgrade_from: Option<String>,
    /// The PostgreSQL container's resources. `limits.memory` is required, and determines `shared_buffers`.
    pub(super) resources: Resources,
    /// Your own settings, such as `work_mem: 16MB`. A list is joined with commas. `pilot render` and the chart also take
    /// the text of a `postgresql.conf`. A change is reloaded in about a minute, or starts a rolling restart if PostgreSQL
    /// needs one or the setting is that of an unknown extension. Settings that the pilot manages (addresses, files,
    /// replication, archiving, certificates) are rejected, or ignored with a warning.
    pub(super) settings: Option<Map>,
    /// Your own rules of `pg_hba.conf`, such as `host all reports 10.0.0.0/8 reject`. The first one that matches decides.
    /// If none does, any role may connect with its password. `trust` is rejected for other pods. A change is reloaded in
    /// about a minute.
    pub(super) hba: Option<Vec<String>>,
    /// How long the standbys wait for a silent primary before they elect another: `2s` to `300s`. A primary that refuses
    /// connections is replaced sooner. The value has no effect on durability. Default: `4s`.
    #[schemars(regex(pattern = r"^([2-9]|[1-9][0-9]|[12][0-9][0-9]|300)s$"))]
    #[schemars(extend("x-check" = Check::Pattern("be whole seconds from 2s to 300s", "for example, 4s")))]
    pub(super) failover_timeout: Option<String>,
    /// The roles that the pilots create. Passwords are always on.
    #[schemars(extend("x-missing" = ADD_AUTHENTICATION))]
    pub(super) authentication: Authentication,
    /// Your certificate. Clients and members must then use TLS, and members verify it. A renewed
    /// certificate is reloaded. Default with `secure: false`: no TLS.
    pub(super) tls: Option<Tls>,
    /// The pods' termination grace period, in which a primary switches over and the server writes its last checkpoint.
    /// 60 s to 24 h, in whole seconds. Default: `120s`.
    pub(super) grace: Option<Seconds>,
    /// PgBouncer for the declared `users`, behind the Service `NAME-pooler` (docs/databases/postgresql/configure.md). Default: none.
    pub(super) pooler: Option<Pooler>,
    /// Declared users and databases, and the read Service.
    #[serde(flatten)]
    pub(super) clients: ClientFields,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    #[serde(flatten)]
    pub(super) shared: SharedSpec,
}

/// TLS settings.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct Tls {
    /// The server's certificate. It must be valid for `*.NAME-members.NAMESPACE.svc`, and for the Services `NAME` and
    /// `NAME-read` as your clients write them.
    #[schemars(extend("x-missing" = ADD_CLIENT))]
    pub(super) client: Certificate,
    /// A running cluster must go through these steps in order, each with a rolling restart (docs/tasks/secure.md). Default:
    /// `require`.
    pub(super) mode: Option<TlsMode>,
}
