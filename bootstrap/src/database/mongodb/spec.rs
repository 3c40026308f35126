//! The `MongoDBCluster` resource. The comments here are the reference that people read.

use crate::access::tls_mode::TlsMode;
use crate::constraint::{ADD_SECRET, ADD_SUPERUSER, IMAGE, SECRET};
use crate::manifest::Map;
use crate::resource::access::ClientFields;
use crate::resource::voters::ADD_CLIENT;
use crate::resource::{Certificate, Resources, Seconds, SharedSpec, Spread};
use schemars::JsonSchema;
use serde::Deserialize;

/// The desired state of the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, within the policy's `scale.bounds`. Three tolerate the loss of one, and five of two. At
    /// most seven vote, and an even number of voters gets a warning. To scale, change it and deploy
    /// (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = 50))]
    pub(super) members: u32,
    /// The MongoDB version: {versions}. Default: `{version}`.
    pub(super) version: Option<String>,
    /// The MongoDB image: the official one, or any with `mongod` in `PATH`. Its entry point is not run. Default:
    /// `{image}:VERSION`.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) image: Option<String>,
    /// The MongoDB container's resources. `limits.memory` is required, and determines the size of the cache.
    pub(super) resources: Resources,
    /// Your own `mongod.conf` settings, nested as in that file. A change starts a rolling restart. Settings that the
    /// pilot manages (addresses, directories, security, sharding) are rejected. `replication.replSetName` is the same as
    /// `clusterName`, which is the replica set's exact name.
    pub(super) settings: Option<Map>,
    /// Password authentication. With `secure: false` and without it, any client has full access.
    pub(super) authentication: Option<Authentication>,
    /// TLS for clients and members. With `secure: false` and without it, all MongoDB traffic is unencrypted.
    pub(super) tls: Option<Tls>,
    /// The pods' termination grace period, in which a primary steps down, and a member leaves the replica set if it is
    /// scaled in. 60 s to 24 h, in whole seconds. Default: `60s`.
    pub(super) grace: Option<Seconds>,
    /// Declared users and databases, and the read Service.
    #[serde(flatten)]
    pub(super) clients: ClientFields,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    #[serde(flatten)]
    pub(super) shared: SharedSpec,
}

/// The users that the pilots create, and the members' shared key.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own user. You create this Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(super) secret: String,
    /// The Secret with the `username` and `password` of your administrator, who gets the role `root`. You create this
    /// Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SUPERUSER))]
    pub(super) superuser: String,
    /// The Secret whose entry `key` is the replica set's key file: 6 to 1024 base64 characters, such as the output of
    /// `openssl rand -base64 756`. It grants full access. You create this Secret.
    #[schemars(extend("x-check" = SECRET))]
    #[schemars(extend("x-missing" = "name a Secret whose entry `key` is the replica set's key file"))]
    pub(super) key_file: String,
    /// Whether clients without a password keep full access. It is the step by which a running cluster gets passwords
    /// (docs/tasks/secure.md). Default: `false`.
    pub(super) optional: Option<bool>,
}

/// TLS settings.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Tls {
    /// The certificate for clients and members, which share one port. It must be valid for both server and client
    /// authentication, for `*.NAME-members.NAMESPACE.svc`, and for the Services that your clients use.
    #[schemars(extend("x-missing" = ADD_CLIENT))]
    pub(super) client: Certificate,
    /// A running cluster must go through these steps in order, each with a rolling restart (docs/tasks/secure.md). Default:
    /// `require`.
    pub(super) mode: Option<TlsMode>,
}
