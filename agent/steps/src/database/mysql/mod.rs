//! The procedures of MySQL's Group Replication. Each derives the next step from what the members report, so it can be interrupted
//! and repeated.

pub mod group;
pub mod gtid;
#[doc(hidden)]
pub mod internal;
pub mod join;
mod marks;
pub mod observe;
pub mod regroup;
mod stalled_link;
mod step_down;
pub mod uuid;
pub mod view;

#[cfg(test)]
mod fixtures;
