//! The procedures of a MongoDB replica set. Each derives the next call from what a member reports, so it can be interrupted and
//! repeated.

pub mod electorate;
pub mod failover;
pub mod maintenance;
pub mod member;
pub mod membership;
pub mod observe;
pub mod upgrade;

#[cfg(test)]
mod fixtures;
