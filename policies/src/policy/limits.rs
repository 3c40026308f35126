//! The part of the policy that limits a coordinator's decisions.

use super::Policy;
use std::time::Duration;

/// What the policy allows a coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Fewest members.
    pub min: u32,
    /// Whether a cluster of three or more stays at three, because the policy sets no minimum.
    pub keeps_three: bool,
    /// Most members.
    pub max: u32,
    /// The pause after an operation before a member may join or leave.
    pub settle: Duration,
    /// How members are restarted.
    pub rollout: Roll,
}

impl From<&Policy> for Limits {
    fn from(policy: &Policy) -> Self {
        Self {
            min: policy.scale.bounds.min,
            keeps_three: !policy.has_written_minimum(),
            max: policy.scale.bounds.max,
            settle: policy.scale.settle,
            rollout: Roll {
                max_unavailable: policy.rollout.max_unavailable,
                settle: policy.rollout.settle,
                stop_after: policy.rollout.stop_after,
            },
        }
    }
}

/// How members are restarted to a changed template.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Roll {
    /// So many may be unavailable, the one restarted included.
    pub max_unavailable: u32,
    /// The pause after an operation before the next restart.
    pub settle: Duration,
    /// After so many that did not come back the roll stops.
    pub stop_after: u32,
}
