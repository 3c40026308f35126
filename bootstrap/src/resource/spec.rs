//! The parts of a cluster resource that all databases share. The comments here are the reference that people read.

use super::{ObjectMetadata, Quantity};
use crate::manifest::Map;
use crate::pod::Sidecar;
use schemars::JsonSchema;

/// The cluster's name and namespace.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct Metadata {
    /// The name of the StatefulSet, and the prefix of all other objects' names. At most 52 lower-case letters, digits
    /// and dashes, starting with a letter. Do not change it: a different name is a different cluster.
    #[schemars(length(min = 1, max = 52), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// The namespace of all objects. PostgreSQL, MySQL, MongoDB and etcd require it. For the others, `kubectl apply`
    /// decides if you leave it out.
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
    /// The labels and annotations of every rendered object.
    #[schemars(flatten)]
    pub common: ObjectMetadata,
}

/// The pilot sidecar.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct Pilot {
    /// The pilot image. None is published: docs/start/cli-and-image.md explains how to build it.
    pub image: String,
    /// The resources of each container that runs the pilot image. Default: requests of 20m and 32Mi, and a limit of
    /// 128Mi.
    pub resources: Option<Resources>,
    /// The kind of sidecar. Use `plain` before Kubernetes 1.33. Default: `native`.
    pub sidecar: Option<Sidecar>,
}

/// A member's PVC.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct Storage {
    /// The volume size. At least 1Gi. Default for the data: `10Gi`.
    pub size: Quantity,
    /// The StorageClass. Default: the Kubernetes cluster's default class.
    pub class: Option<String>,
}

/// Requests and limits.
#[derive(Debug, Clone, PartialEq, Default, JsonSchema)]
pub struct Resources {
    /// Resource requests.
    pub requests: Option<Amounts>,
    /// Resource limits.
    pub limits: Option<Amounts>,
}

/// Amounts of CPU and memory.
#[derive(Debug, Clone, PartialEq, Default, JsonSchema)]
pub struct Amounts {
    /// CPU.
    pub cpu: Option<Quantity>,
    /// Memory.
    pub memory: Option<Quantity>,
    /// Space on the node for logs and temporary files.
    #[schemars(rename = "ephemeral-storage")]
    pub ephemeral_storage: Option<Quantity>,
}

/// A duration in whole seconds, with a unit: `300s`, `5m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, JsonSchema)]
#[schemars(transparent)]
pub struct Seconds(#[schemars(with = "String")] pub u64);

/// How strictly members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub enum Apart {
    /// Spread pods if possible.
    Preferred,
    /// Leave a pod Pending if it cannot be spread.
    Required,
    /// Do not spread pods.
    Off,
}

/// The keys that encrypt and authenticate traffic between pilots.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct Keys {
    /// The Secret with the mesh keys, one per entry. You create this Secret. If `keys` is omitted, its name is
    /// `NAME-mesh-keys`, and the chart or `pilot render --all` has it created.
    pub secret: String,
}

/// The NetworkPolicy.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub struct Network {
    /// Which clients may connect to the database.
    #[schemars(
        description = "Which clients may connect to {database}. Default: `namespace`.",
        with = "Option<Clients>"
    )]
    pub clients: Clients,
    /// Other namespaces whose pods may read the pilots' state on port 7300. The cluster's own namespace always may.
    /// The metrics on port 7303 are open to all.
    #[schemars(rename = "stateNamespaces")]
    pub state_namespaces: Option<Vec<String>>,
}

/// Which clients may connect to the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, JsonSchema)]
#[schemars(rename_all = "camelCase", description = "Which clients may connect to {database}.")]
pub enum Clients {
    /// Pods in the same namespace.
    Namespace,
    /// Any client that can reach the pods.
    Anybody,
    /// Pods in the same namespace with the label `pilotmesh.io/client-of: NAME`.
    Labelled,
}

/// Scheduling of the members' pods, and additions to them.
#[derive(Debug, Clone, PartialEq, Default, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct Pod {
    /// The pods' `nodeSelector`.
    pub node_selector: Option<Map>,
    /// The pods' `tolerations`.
    pub tolerations: Option<Vec<Map>>,
    /// The pods' PriorityClass.
    pub priority_class: Option<String>,
    /// Extra labels.
    pub labels: Option<Map>,
    /// Extra annotations.
    pub annotations: Option<Map>,
    /// The pods' `affinity`, in addition to `spread`.
    pub affinity: Option<Map>,
    /// Merged over the pods' `securityContext`.
    pub security_context: Option<Map>,
    /// Whether to leave `runAsUser`, `runAsGroup` and `fsGroup` to the platform, as OpenShift requires. Default: `false`.
    pub platform_ids: Option<bool>,
    /// Extra init containers, which run before the pilot's.
    pub init_containers: Option<Vec<Map>>,
    /// Extra containers.
    pub containers: Option<Vec<Map>>,
    /// Extra volumes.
    pub volumes: Option<Vec<Map>>,
    /// Extra mounts of the database container.
    pub volume_mounts: Option<Vec<Map>>,
}
