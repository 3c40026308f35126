//! The `CassandraCluster` resource. The comments here are the reference that people read.

use super::Tls;
use crate::manifest::Map;
use crate::resource::{Apart, Features, Keys, Metadata, Network, Pilot, Pod, Quantity, Resources, Seconds, Storage};
use policies::world::Rack;
use schemars::JsonSchema;

/// A Cassandra cluster managed by pilots, in one namespace.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct CassandraCluster {
    /// The cluster's name and namespace.
    pub metadata: Metadata,
    /// The desired state.
    pub spec: Spec,
}

/// The desired state of the cluster.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct Spec {
    /// The number of members, 1 to 1000 and within the policy's `scale.bounds`. To scale, change it and deploy
    /// (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = 1000))]
    pub members: u32,
    /// The Cassandra version: `4.1`, `5.0`, or a patch release such as `5.0.9`. Default: `5.0`.
    pub version: Option<String>,
    /// The Cassandra image: the official one, or one with the same layout (`cassandra` and `nodetool` in `PATH`,
    /// configuration in `/etc/cassandra`, user and group 999). Default: `cassandra:VERSION`.
    pub image: Option<String>,
    /// The image pull policy: `Always`, `IfNotPresent` or `Never`. Default: the Kubernetes default.
    pub image_pull_policy: Option<String>,
    /// The names of image pull Secrets.
    pub image_pull_secrets: Option<Vec<String>>,
    /// The pilot sidecar.
    pub pilot: Pilot,
    /// Each member's PVC, for data, {contents}. Only its size can change (docs/tasks/expand-volumes.md).
    pub storage: Storage,
    /// A second PVC for the commit log. Choose it at creation. Default: the commit log is on the data volume.
    pub commit_log: Option<Storage>,
    /// The Cassandra container's resources. `limits.memory` is required because the heap size is derived from it.
    pub resources: Resources,
    /// The Java heap size (minimum and maximum) in `M` or `G`, where `4G` is 4 GiB. At most three quarters of the
    /// memory limit. Default: half the limit, up to 31 GiB.
    #[schemars(with = "Option<String>", regex(pattern = r"^[0-9]{1,6}[MG]$"))]
    pub heap: Option<Quantity>,
    /// Extra JVM options, appended after the pilot's.
    pub jvm_options: Option<Vec<String>>,
    /// Your own `cassandra.yaml` settings, merged over the image's file and the pilot's defaults. It may be a whole file.
    /// Addresses, seeds and directories are ignored, and other ports or another snitch are rejected.
    pub settings: Option<Map>,
    /// Password authentication. With `secure: false` and without it, any client has full access, as in stock Cassandra.
    pub authentication: Option<Authentication>,
    /// Client and internode TLS. With `secure: false` and without it, all Cassandra traffic is unencrypted.
    pub tls: Option<Tls>,
    /// The datacenter of all members. Choose it at creation: members with data keep theirs. Default: `datacenter1`.
    pub data_center: Option<String>,
    /// The rack of all members, unless `spread.racks` is `zones`. Choose it at creation: members with data keep theirs.
    /// Default: `rack1`.
    pub rack: Option<String>,
    /// 1 to 16 racks, each a StatefulSet in one zone, with `members` spread evenly over them. Requires the
    /// CassandraCluster to be stored in Kubernetes, where you add and remove racks (docs/databases/cassandra/racks.md). The first
    /// rack cannot be changed. Cannot be combined with `rack` or `spread.racks`.
    #[schemars(length(min = 1, max = 16))]
    pub racks: Option<Vec<Rack>>,
    /// The pods' termination grace period, in which a decommissioning member streams its data away. If it runs out, the
    /// decommission resumes in a new pod. 60 s to 24 h, in whole seconds. Default: `300s`.
    pub grace: Option<Seconds>,
    /// How members are spread over nodes and zones.
    pub spread: Option<Spread>,
    /// What the pilots may do automatically: the `spec` of a policy (docs/reference/policy.md). Default: the `balanced`
    /// preset.
    pub policy: Option<Map>,
    /// The mesh keys.
    pub keys: Option<Keys>,
    /// Which clients the NetworkPolicy admits. Default: all pods in the namespace.
    pub network: Option<Network>,
    /// Scheduling of the members' pods, and additions to them.
    pub pod: Option<Pod>,
    /// The optional fields that every database has, and `ring`.
    #[schemars(flatten, with = "super::declared::DeclaredFields")]
    pub features: Features,
}

/// How members are assigned to Cassandra racks. Cassandra places a row's replicas in different racks if there are
/// enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub enum Racks {
    /// All members are in one rack.
    One,
    /// A pod's rack is its node's zone, from the label `topology.kubernetes.io/zone`. Requires Kubernetes 1.35.
    Zones,
}

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, JsonSchema)]
pub struct Spread {
    /// Spreading over nodes. With fewer nodes than members, as on kind, use `preferred`. Default: `required`.
    pub nodes: Option<Apart>,
    /// Spreading over zones. With `required`, a pod whose volume is bound to one zone stays Pending while another zone,
    /// such as a new one, has too few members. Default: `preferred`.
    pub zones: Option<Apart>,
    /// How members are assigned to Cassandra racks. Choose it at creation: members with data keep their rack. Default:
    /// `one`.
    pub racks: Option<Racks>,
}

/// Password authentication with `PasswordAuthenticator` and `CassandraAuthorizer`, unless `settings` overrides them.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct Authentication {
    /// The Secret with the `username` and `password` of the role that the pilots log in with. You create this Secret.
    pub secret: String,
    /// The Secret with the `username` and `password` of your superuser. You create this Secret. In a new cluster, the
    /// pilots then create both roles, disable the `cassandra` role and replicate the roles to three members. Without
    /// it, you do those steps yourself (docs/databases/cassandra/security.md). With `ring.seeds`, it is an existing
    /// superuser of that ring, and no existing role is changed.
    pub superuser: Option<String>,
}
