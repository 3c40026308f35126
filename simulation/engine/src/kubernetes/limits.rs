//! The annotations that make the model fail as a real cluster can. Without them, it grants every request at once.
//!
//! They are stored with the objects, so `kubectl annotate` sets them in a sandbox.

/// On a PVC: the storage driver refuses any size above this one for good.
pub const LARGEST_SIZE: &str = "model.pilotmesh.io/largest-size";
/// On a PVC: [`OFFLINE`] or [`NEVER`].
pub const EXPANSION: &str = "model.pilotmesh.io/expansion";
/// The file system grows only while no pod runs on it.
pub const OFFLINE: &str = "offline";
/// The storage driver does not answer.
pub const NEVER: &str = "never";

/// On a pod: how its kubelet answers a resize, which is [`POSSIBLE`], [`STATIC_CPU`] or [`NO_ROOM`]. Without it, the kubelet is
/// too old to resize.
pub const RESIZE: &str = "model.pilotmesh.io/resize";
/// It resizes the pod.
pub const POSSIBLE: &str = "possible";
/// It has the static CPU manager, so only a new pod gets other amounts.
pub const STATIC_CPU: &str = "static-cpu";
/// Its node is too small.
pub const NO_ROOM: &str = "no-room";

/// On a node: it takes only so many pods, and any further one stays pending.
pub const MOST_PODS: &str = "model.pilotmesh.io/most-pods";
/// On a PVC: its volume is on this node, so its pod runs nowhere else.
pub const LOCAL_TO: &str = "model.pilotmesh.io/local-to";
