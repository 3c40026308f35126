//! The `EtcdCluster` resource. The comments here are the reference that people read.

use crate::constraint::{ADD_SECRET, ADD_SUPERUSER, IMAGE, SECRET};
use crate::manifest::Map;
use crate::resource::{Certificate, Resources, Seconds, SharedSpec, Spread};
use schemars::JsonSchema;
use serde::Deserialize;

/// The desired state of the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, within the policy's `scale.bounds`. Three tolerate the loss of one, and five of two. An
    /// even number, or more than seven, gets a warning. To scale, change it and deploy (docs/tasks/scale.md). Default:
    /// `3`.
    #[schemars(range(min = 1, max = 1000))]
    pub(super) members: u32,
    /// The etcd version: {versions}. 3.4 is accepted only so that it can be upgraded. Default: `{version}`.
    pub(super) version: Option<String>,
    /// The etcd image: the official one, or any with `etcd` and `etcdutl` in `PATH`. It needs no shell. Default:
    /// `{image}:vVERSION`.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) image: Option<String>,
    /// The etcd container's resources. `limits.memory` is required.
    pub(super) resources: Resources,
    /// Your own etcd flags without their leading dashes, such as `quota-backend-bytes: 8589934592`. A change starts a
    /// rolling restart. Flags that the pilot manages (names, URLs, directories, certificates) are rejected.
    pub(super) settings: Option<Map>,
    /// Password authentication. With `secure: false` and without it, any client has full access.
    pub(super) authentication: Option<Authentication>,
    /// Client and peer TLS. With `secure: false` and without it, all etcd traffic is unencrypted.
    pub(super) tls: Option<Tls>,
    /// The pods' termination grace period, in which a member hands over its leadership, and leaves the cluster if it is
    /// scaled in. 60 s to 24 h, in whole seconds. Default: `60s`.
    pub(super) grace: Option<Seconds>,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    #[serde(flatten)]
    pub(super) shared: SharedSpec,
}

/// The users that the pilots create.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own user. You create this Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(super) secret: String,
    /// The Secret with the `username` and `password` of your administrator. The user `root` gets the same password. You
    /// create this Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SUPERUSER))]
    pub(super) superuser: String,
}

/// TLS settings.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Tls {
    /// TLS for clients, including the pilots. Clients need a certificate only if `settings` has `client-cert-auth: true`,
    /// which cannot be combined with `authentication`.
    pub(super) client: Option<Certificate>,
    /// Mutual TLS between members. Choose it at creation. The certificate must be valid for both server and client
    /// authentication, and for `*.NAME-members.NAMESPACE.svc` with and without the cluster's DNS domain.
    pub(super) internode: Option<Certificate>,
}
