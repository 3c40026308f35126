//! What a PVC's status says about its expansion.

/// The storage driver's answer to the size that a PVC requests.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expansion {
    /// How far it has come.
    pub stage: ExpansionStage,
    /// The driver's last error.
    pub error: Option<String>,
}

/// How far an expansion has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ExpansionStage {
    /// The driver is at work, or has not answered.
    #[default]
    Pending,
    /// The volume has grown, and its file system has not. Some drivers do that only for a new pod.
    AwaitsNode,
    /// The driver has refused this size for good.
    Infeasible,
}
