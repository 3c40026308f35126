//! The families of databases, one folder each.
//!
//! A folder holds the family's [`DatabaseTraits`] and the rules that only it has. Shared decisions read those and the neutral
//! [`AdminReport`](protocol::admin::AdminReport), and never ask which database it is.

mod cassandra;
pub mod etcd;
mod even_size;
pub mod families;
pub mod implied;
pub mod mongodb;
pub mod mysql;
pub mod postgresql;
pub mod search;
mod size_limit;
mod unknown_member;

pub use crate::world::traits::{BackupBy, DatabaseTraits, Predicted, Quorum, Replacement, Terms};
pub(crate) use implied::implied_by;
pub use unknown_member::UNKNOWN_MEMBER;

static ALL: [&DatabaseTraits; 6] =
    [&postgresql::TRAITS, &mysql::TRAITS, &mongodb::TRAITS, &cassandra::TRAITS, &search::TRAITS, &etcd::TRAITS];
