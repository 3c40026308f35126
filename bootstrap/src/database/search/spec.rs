//! The `OpenSearchCluster` and `ElasticsearchCluster` resources.
//!
//! The comments here are the reference that people read. Words in braces are filled in from the profile.

use super::pools::Pool;
use super::security::{Authentication, Tls};
use crate::manifest::Map;
use crate::resource::{Apart, Features, Keys, Metadata, Network, Pilot, Pod, Quantity, Resources, Seconds, Storage};
use schemars::JsonSchema;

/// An {database} cluster managed by pilots, in one namespace.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(super) struct SearchCluster {
    /// The cluster's name and namespace.
    pub(super) metadata: Metadata,
    /// The desired state.
    pub(super) spec: Spec,
}

/// The desired state of the cluster.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, 1 to 1000 and within the policy's `scale.bounds`. Every member has all roles, so it takes
    /// three to tolerate the loss of one. To scale, change it and deploy (docs/tasks/scale.md). Default: `3`. Set
    /// either this or `pools`.
    #[schemars(range(min = 1, max = 1000))]
    pub(super) members: Option<u32>,
    /// One StatefulSet per pool, at most 16. The first has the cluster's name, must be eligible as the manager, and cannot
    /// be removed. The pilots create the others as `NAME-POOL`, and decommission the members of a pool that you remove.
    /// The resource must be stored in Kubernetes (`pilot render --document`, or `document: true` in the chart).
    #[schemars(length(min = 1, max = 16))]
    pub(super) pools: Option<Vec<Pool>>,
    /// The {database} version: {versions}. Default: `{version}`.
    pub(super) version: Option<String>,
    /// The {database} image: the official one, or one built from it. Default: `{image}:VERSION`.
    pub(super) image: Option<String>,
    /// The image pull policy: `Always`, `IfNotPresent` or `Never`. Default: the Kubernetes default.
    pub(super) image_pull_policy: Option<String>,
    /// The names of image pull Secrets.
    pub(super) image_pull_secrets: Option<Vec<String>>,
    /// The pilot sidecar.
    pub(super) pilot: Pilot,
    /// Each member's PVC, for data, {contents}. Only its size can change (docs/tasks/expand-volumes.md).
    pub(super) storage: Storage,
    /// The {database} container's resources. `limits.memory` is required because the heap size is derived from it.
    pub(super) resources: Resources,
    /// The Java heap size (minimum and maximum) in `M` or `G`, where `4G` is 4 GiB. At most three quarters of the
    /// memory limit. Default: about half the limit, computed when the server starts.
    #[schemars(with = "Option<String>", regex(pattern = r"^[0-9]{1,6}[MG]$"))]
    pub(super) heap: Option<Quantity>,
    /// Extra JVM options, one per item and without whitespace.
    #[schemars(inner(regex(pattern = r"^\S+$")))]
    pub(super) jvm_options: Option<Vec<String>>,
    /// Your own `{config}` settings, with dotted or nested names. A change starts a rolling restart. Node names,
    /// addresses, seeds and the data path are ignored. Other settings that the pilot manages (roles, ports, TLS) are rejected.
    pub(super) settings: Option<Map>,
    /// Dynamic settings, with dotted or nested names. The pilots apply them as persistent cluster settings without a
    /// restart, in about a minute, and reset those that you remove.
    pub(super) cluster_settings: Option<Map>,
    /// Plugins to install when a container starts: official names, Maven coordinates or URLs. A change starts a rolling
    /// restart. A member cannot start while the download fails, so prefer your own image in production.
    #[schemars(inner(regex(pattern = r"^[A-Za-z0-9]\S*$")))]
    pub(super) plugins: Option<Vec<String>>,
    /// The names of Secrets whose entries are added to the server's keystore. Each key is the name of a secure setting.
    /// After you change a Secret's content, run `kubectl rollout restart`.
    #[schemars(inner(regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$")))]
    pub(super) keystore: Option<Vec<String>>,
    /// Password authentication. Requires `tls`. With `secure: false` and neither, any client that can connect has full access. Choose at
    /// creation: security cannot be enabled or disabled later.
    pub(super) authentication: Option<Authentication>,
    /// Internode and client TLS. Requires `authentication`.
    pub(super) tls: Option<Tls>,
    /// The pods' termination grace period, in which a member that is scaled in moves its shards away. If it runs out,
    /// that resumes in a new pod. 60 s to 24 h, in whole seconds. Default: `600s`.
    pub(super) grace: Option<Seconds>,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    /// What the pilots may do automatically: the `spec` of a policy (docs/reference/policy.md). Default: the `balanced`
    /// preset.
    pub(super) policy: Option<Map>,
    /// The mesh keys.
    pub(super) keys: Option<Keys>,
    /// Which clients the NetworkPolicy admits. Default: all pods in the namespace.
    pub(super) network: Option<Network>,
    /// Scheduling of the members' pods, and additions to them.
    pub(super) pod: Option<Pod>,
    /// The optional fields that every database has.
    #[schemars(flatten, with = "super::declared::FeaturesSection")]
    pub(super) features: Features,
}

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, JsonSchema)]
pub(super) struct Spread {
    /// Spreading over nodes. With fewer nodes than members, as on kind, use `preferred`. Default: `required`.
    pub(super) nodes: Option<Apart>,
    /// Spreading over zones. It places pods only: a shard's copies may still share a zone. With `required`, a pod whose
    /// volume is bound to one zone stays Pending while another zone has too few members. Default: `preferred`.
    pub(super) zones: Option<Apart>,
}
