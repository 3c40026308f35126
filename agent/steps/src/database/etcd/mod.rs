//! The procedures of etcd. Each derives the next call from what one member reports, so it can be interrupted and repeated.

pub mod hashes;
pub mod maintenance;
pub mod membership;
pub mod observe;
