//! Facts about cluster-scoped objects: PersistentVolumes and nodes.

/// What marks a node as out of service.
pub const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// Something to be read that belongs to no namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Question {
    /// On which node this volume is.
    Volume(String),
    /// Whether this node is out of service.
    Node(String),
}

/// What was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Finding {
    /// The volume can be used on this node only; none where it can follow its pod, or is not there.
    OnlyOn(Option<String>),
    /// Whether the node is marked as out of service.
    OutOfService(bool),
}
