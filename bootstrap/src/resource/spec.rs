//! The parts of a cluster resource that all databases share. The comments here are the reference that people read.

use super::{ObjectMetadata, Quantity};
use crate::constraint::{ADD_SECRET, Check, IMAGE, LABELS, SECRET};
use crate::manifest::Map;
use crate::pod::Sidecar;
use schemars::JsonSchema;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

const NAME: Check<'_> = Check::Text(
    "[a-z]([-a-z0-9]{0,50}[a-z0-9])?",
    "be 1 to 52 lower-case letters, digits and dashes, starting with a letter and not ending with a dash",
    "choose another name",
);
const NAMESPACE: Check<'_> = Check::Text(
    "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?",
    "be 1 to 63 lower-case letters, digits and dashes, without a dash at either end",
    "use the name of the namespace",
);
const STORAGE_CLASS: Check<'_> =
    Check::Text(LABELS, "be the name of a StorageClass", "`kubectl get storageclass` lists them");
const PRIORITY_CLASS: Check<'_> =
    Check::Text(LABELS, "be the name of a PriorityClass", "use the name of the PriorityClass");

/// The cluster's name and namespace.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub struct Metadata {
    /// The name of the StatefulSet, and the prefix of all other objects' names. At most 52 lower-case letters, digits
    /// and dashes, starting with a letter. Do not change it: a different name is a different cluster.
    #[schemars(length(min = 1, max = 52), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    #[schemars(extend("x-check" = NAME, "x-missing" = "add the line \"name: orders\""))]
    pub name: String,
    /// The namespace of all objects. PostgreSQL, MySQL, MongoDB and etcd require it. For the others, `kubectl apply`
    /// decides if you leave it out.
    #[schemars(length(min = 1, max = 63))]
    #[schemars(extend("x-check" = NAMESPACE))]
    pub namespace: Option<String>,
    /// The labels and annotations of every rendered object.
    #[serde(flatten)]
    pub common: ObjectMetadata,
}

/// The pilot sidecar.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub struct Pilot {
    /// The pilot image. None is published: docs/start/cli-and-image.md explains how to build it.
    #[schemars(extend("x-check" = IMAGE, "x-missing" = "add the line \"image: registry.example/pilot:0.5.0\""))]
    pub image: String,
    /// The resources of each container that runs the pilot image. Default: requests of 20m and 32Mi, and a limit of
    /// 128Mi.
    pub resources: Option<Resources>,
    /// The kind of sidecar. Use `plain` before Kubernetes 1.33. Default: `native`.
    pub sidecar: Option<Sidecar>,
}

/// A member's PVC.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub struct Storage {
    /// The volume size. At least 1Gi. Default for the data: `10Gi`.
    #[schemars(extend("x-check" = Check::Quantity("100Gi"), "x-missing" = "add the line \"size: 100Gi\""))]
    pub size: Quantity,
    /// The StorageClass. Default: the Kubernetes cluster's default class.
    #[schemars(extend("x-check" = STORAGE_CLASS))]
    pub class: Option<String>,
}

/// Requests and limits.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
pub struct Resources {
    /// Resource requests.
    pub requests: Option<Amounts>,
    /// Resource limits.
    pub limits: Option<Amounts>,
}

/// Amounts of CPU and memory.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
pub struct Amounts {
    /// CPU.
    #[schemars(extend("x-check" = Check::Quantity("500m")))]
    pub cpu: Option<Quantity>,
    /// Memory.
    #[schemars(extend("x-check" = Check::Quantity("8Gi")))]
    pub memory: Option<Quantity>,
    /// Space on the node for logs and temporary files.
    #[serde(rename = "ephemeral-storage")]
    #[schemars(extend("x-check" = Check::Quantity("2Gi")))]
    pub ephemeral_storage: Option<Quantity>,
}

/// A duration in whole seconds, with a unit: `300s`, `5m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, JsonSchema)]
#[schemars(transparent)]
pub struct Seconds(#[schemars(with = "String")] pub u64);

impl Seconds {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let duration = humantime::parse_duration(text).ok()?;
        (duration.subsec_nanos() == 0).then_some(Self(duration.as_secs()))
    }
}

impl<'de> Deserialize<'de> for Seconds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(deserializer)?).ok_or_else(|| D::Error::custom("not whole seconds"))
    }
}

/// How strictly members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Apart {
    /// Spread pods if possible.
    Preferred,
    /// Leave a pod Pending if it cannot be spread.
    Required,
    /// Do not spread pods.
    Off,
}

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema)]
pub struct Spread {
    /// Spreading over nodes. With fewer nodes than members, as on kind, use `preferred`. Default: `required`.
    pub nodes: Option<Apart>,
    /// Spreading over zones. With `required`, a pod whose volume is bound to one zone stays Pending while another zone
    /// has too few members. Default: `preferred`.
    pub zones: Option<Apart>,
}

/// A certificate.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub(crate) struct Certificate {
    /// The Secret with `tls.crt`, `tls.key` and `ca.crt` in PEM format, as cert-manager writes them. You create this
    /// Secret.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub(crate) secret: String,
}

/// The keys that encrypt and authenticate traffic between pilots.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub struct Keys {
    /// The Secret with the mesh keys, one per entry. You create this Secret. If `keys` is omitted, its name is
    /// `NAME-mesh-keys`, and the chart or `pilot render --all` has it created.
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub secret: String,
}

/// The NetworkPolicy.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
pub struct Network {
    /// Which clients may connect to the database.
    #[schemars(description = "Which clients may connect to {database}. Default: `namespace`.")]
    pub clients: Option<Clients>,
    /// Other namespaces whose pods may read the pilots' state on port 7300. The cluster's own namespace always may.
    /// The metrics on port 7303 are open to all.
    #[serde(rename = "stateNamespaces")]
    pub state_namespaces: Option<Vec<String>>,
}

/// Which clients may connect to the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(description = "Which clients may connect to {database}.")]
pub enum Clients {
    /// Pods in the same namespace.
    Namespace,
    /// Any client that can reach the pods.
    Anybody,
    /// Pods in the same namespace with the label `pilotmesh.io/client-of: NAME`.
    Labelled,
}

/// Scheduling of the members' pods, and additions to them.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Pod {
    /// The pods' `nodeSelector`.
    pub node_selector: Option<Map>,
    /// The pods' `tolerations`.
    #[schemars(extend("x-check" = Check::Elsewhere))]
    pub tolerations: Option<Vec<Map>>,
    /// The pods' PriorityClass.
    #[schemars(extend("x-check" = PRIORITY_CLASS))]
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
