//! What the archiver knows of the cluster's backup tasks.

/// The state of the cluster's backup tasks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tasks {
    /// The number of steps so far.
    pub sequence: u64,
    /// Whether a task is unfinished.
    pub is_running: bool,
}

impl Tasks {
    /// The state after this many steps.
    pub fn new(sequence: u64, is_running: bool) -> Self {
        Self { sequence, is_running }
    }
}
