//! The `EtcdCluster` resource. The comments here are the reference that people read.

use crate::manifest::Map;
use crate::resource::voters::{Certificate, Common};
use crate::resource::{Metadata, Resources, Seconds};
use schemars::JsonSchema;

/// An etcd cluster managed by pilots, in one namespace.
#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct EtcdCluster {
    /// The cluster's name and namespace. Both are part of the members' URLs.
    pub(super) metadata: Metadata,
    /// The desired state.
    pub(super) spec: Spec,
}

/// The desired state of the cluster.
#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
#[schemars(rename_all = "camelCase")]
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
    /// The fields that all databases of voters have.
    #[schemars(flatten)]
    pub(super) common: Common,
}

/// The users that the pilots create.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(super) struct Authentication {
    /// The Secret with the `username` and `password` of the pilots' own user. You create this Secret.
    pub(super) secret: String,
    /// The Secret with the `username` and `password` of your administrator. The user `root` gets the same password. You
    /// create this Secret.
    pub(super) superuser: String,
}

/// TLS settings.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
pub(super) struct Tls {
    /// TLS for clients, including the pilots. Clients need a certificate only if `settings` has `client-cert-auth: true`,
    /// which cannot be combined with `authentication`.
    pub(super) client: Option<Certificate>,
    /// Mutual TLS between members. Choose it at creation. The certificate must be valid for both server and client
    /// authentication, and for `*.NAME-members.NAMESPACE.svc` with and without the cluster's DNS domain.
    pub(super) internode: Option<Certificate>,
}
