//! The procedures of MySQL's Group Replication. Each derives the next step from what the members report, so it can be interrupted
//! and repeated.

pub mod group;
pub mod gtid;
pub mod join;
pub mod marks;
pub mod observe;
pub mod regroup;
pub mod step_down;
pub mod uuid;
pub mod view;

#[cfg(test)]
mod fixtures;
