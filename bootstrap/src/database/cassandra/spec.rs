//! The `CassandraCluster` resource. The comments here are the reference that people read.

use super::tls::Tls;
use crate::access::declared::{DeclaredUser, MOST_ENTRIES};
use crate::access::schema::DeclaredKeyspace;
use crate::constraint::{ADD_SECRET, Check, IMAGE, SECRET};
use crate::manifest::Map;
use crate::resource::{Apart, Quantity, Resources, Seconds, SharedSpec, Storage};
use crate::ring::Ring;
use policies::world::Rack;
use schemars::JsonSchema;
use serde::Deserialize;

/// The name of a datacenter or a rack.
const PLACE: Check<'_> =
    Check::Text("[-_.A-Za-z0-9]{1,64}", "be 1 to 64 letters, digits, `-`, `_` or `.`", "choose another name");
const RACKS: Check<'_> = Check::Length("be a list of 1 to 16 racks", "for example, [{ name: a, zone: eu-west-1a }]");

/// The desired state of the cluster.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// The number of members, 1 to 1000 and within the policy's `scale.bounds`. To scale, change it and deploy
    /// (docs/tasks/scale.md). Default: `3`.
    #[schemars(range(min = 1, max = 1000))]
    pub(super) members: u32,
    /// The Cassandra version: `4.1`, `5.0`, or a patch release such as `5.0.9`. Default: `5.0`.
    pub(super) version: Option<String>,
    /// The Cassandra image: the official one, or one with the same layout (`cassandra` and `nodetool` in `PATH`,
    /// configuration in `/etc/cassandra`, user and group 999). Default: `cassandra:VERSION`.
    #[schemars(extend("x-check" = IMAGE))]
    pub(super) image: Option<String>,
    #[serde(flatten)]
    pub(super) shared: SharedSpec,
    /// A second PVC for the commit log. Choose it at creation. Default: the commit log is on the data volume.
    pub(super) commit_log: Option<Storage>,
    /// The Cassandra container's resources. `limits.memory` is required because the heap size is derived from it.
    pub(super) resources: Resources,
    /// The Java heap size (minimum and maximum) in `M` or `G`, where `4G` is 4 GiB. At most three quarters of the
    /// memory limit. Default: half the limit, up to 31 GiB.
    #[schemars(with = "Option<String>", regex(pattern = r"^[0-9]{1,6}[MG]$"))]
    pub(super) heap: Option<Quantity>,
    /// Extra JVM options, appended after the pilot's.
    pub(super) jvm_options: Option<Vec<String>>,
    /// Your own `cassandra.yaml` settings, merged over the image's file and the pilot's defaults. It may be a whole file.
    /// Addresses, seeds and directories are ignored, and other ports or another snitch are rejected.
    pub(super) settings: Option<Map>,
    /// Password authentication. With `secure: false` and without it, any client has full access, as in stock Cassandra.
    pub(super) authentication: Option<Authentication>,
    /// Client and internode TLS. With `secure: false` and without it, all Cassandra traffic is unencrypted.
    pub(super) tls: Option<Tls>,
    /// The datacenter of all members. Choose it at creation: members with data keep theirs. Default: `datacenter1`.
    #[schemars(extend("x-check" = PLACE))]
    pub(super) data_center: Option<String>,
    /// The rack of all members, unless `spread.racks` is `zones`. Choose it at creation: members with data keep theirs.
    /// Default: `rack1`.
    #[schemars(extend("x-check" = PLACE))]
    pub(super) rack: Option<String>,
    /// 1 to 16 racks, each a StatefulSet in one zone, with `members` spread evenly over them. Requires the
    /// CassandraCluster to be stored in Kubernetes, where you add and remove racks (docs/databases/cassandra/racks.md). The first
    /// rack cannot be changed. Cannot be combined with `rack` or `spread.racks`.
    #[schemars(length(min = 1, max = 16))]
    #[schemars(extend("x-check" = RACKS))]
    pub(super) racks: Option<Vec<Rack>>,
    /// The pods' termination grace period, in which a decommissioning member streams its data away. If it runs out, the
    /// decommission resumes in a new pod. 60 s to 24 h, in whole seconds. Default: `300s`.
    pub(super) grace: Option<Seconds>,
    /// How members are spread over nodes and zones.
    pub(super) spread: Option<Spread>,
    /// Up to 64 roles, each with a Secret for an application (docs/tasks/users.md). A user's `database` is a keyspace.
    /// Removing an entry locks the role, and drops nothing. Default: none.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(super) users: Option<Vec<DeclaredUser>>,
    /// Up to 64 keyspaces to create, without a restart (docs/databases/cassandra/keyspaces.md). Removing an entry drops nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(super) keyspaces: Option<Vec<DeclaredKeyspace>>,
    /// Makes the cluster one datacenter of a larger ring. A change takes effect when you render and apply, or run `helm
    /// upgrade`, and restarts no member.
    pub(super) ring: Option<Ring>,
}

/// How members are assigned to Cassandra racks. Cassandra places a row's replicas in different racks if there are
/// enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Racks {
    /// All members are in one rack.
    One,
    /// A pod's rack is its node's zone, from the label `topology.kubernetes.io/zone`. Requires Kubernetes 1.35.
    Zones,
}

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema)]
pub(super) struct Spread {
    /// Spreading over nodes. With fewer nodes than members, as on kind, use `preferred`. Default: `required`.
    pub(super) nodes: Option<Apart>,
    /// Spreading over zones. With `required`, a pod whose volume is bound to one zone stays Pending while another zone,
    /// such as a new one, has too few members. Default: `preferred`.
    pub(super) zones: Option<Apart>,
    /// How members are assigned to Cassandra racks. Choose it at creation: members with data keep their rack. Default:
    /// `one`.
    pub(super) racks: Option<Racks>,
}

/// Password authentication with `PasswordAuthenticator` and `CassandraAuthorizer`, unless `settings` overrides them.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(super) struct Authentication {
    /// The Secret with the `username` and `password` of the role that the pilots log in with. You create this Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(super) secret: String,
    /// The Secret with the `username` and `password` of your superuser. You create this Secret. In a new cluster, the
    /// pilots then create both roles, disable the `cassandra` role and replicate the roles to three members. Without
    /// it, you do those steps yourself (docs/databases/cassandra/security.md). With `ring.seeds`, it is an existing
    /// superuser of that ring, and no existing role is changed.
    #[schemars(extend("x-check" = SECRET))]
    pub(super) superuser: Option<String>,
}
