//! Judges a member's volume and commits, and decides what its own pilot does about a sick volume.

mod absence;
mod commits;
mod response;
mod roles;
mod volume;

pub use crate::policy::health::{FailoverMode, HealthPolicy};
pub use absence::{Absence, may_stay_out};
pub use commits::{COMMIT_PROBE_INTERVAL, COMMIT_PROBE_TIMEOUT, CommitMonitor};
pub use response::{Obstacle, Peer, Response, SickMember, respond};
pub use roles::has_sole_role;
pub use volume::{DeviceCounters, FLUSH_INTERVAL, FlushError, Space, VolumeMonitor};

use crate::policy::Policy;

/// The `health` section of this policy.
pub fn settings(policy: &Policy) -> &HealthPolicy {
    &policy.health
}
