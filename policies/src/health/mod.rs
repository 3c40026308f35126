//! Judges a member's volume, commits, logins and readiness, and decides what the pilots do about them.

mod absence;
mod commits;
pub mod kill_delay;
mod logins;
mod response;
mod roles;
mod unready;
mod volume;

pub use crate::assess::agents::SilentAgents;
pub use crate::policy::health::{FailoverMode, HealthPolicy};
pub use absence::{Absence, may_stay_out};
pub use commits::{COMMIT_PROBE_INTERVAL, COMMIT_PROBE_TIMEOUT, CommitMonitor};
pub use kill_delay::kill_delay;
pub use logins::{LoginMonitor, may_restart_for_logins};
pub use response::{Obstacle, Peer, Response, SickMember, respond};
pub use roles::has_sole_role;
pub use unready::UnreadyPrimary;
pub use volume::{DeviceCounters, FLUSH_INTERVAL, FlushError, Space, VolumeMonitor};
