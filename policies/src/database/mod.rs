//! The families of databases, one folder each.
//!
//! A folder holds the family's [`DatabaseTraits`] and the rules that only it has. Shared decisions read those and the neutral
//! [`AdminReport`](protocol::admin::AdminReport), and never ask which database it is.

pub mod cassandra;
pub mod etcd;
mod even_size;
pub mod mongodb;
pub mod mysql;
pub mod postgresql;
pub mod search;
mod size_limit;
mod unknown_member;

pub use crate::world::traits::{BackupBy, DatabaseTraits, Predicted, Quorum, Replacement, Terms};
pub use unknown_member::UNKNOWN_MEMBER;

use protocol::report::DatabaseReport;

/// The traits of every family.
pub static FAMILIES: [&DatabaseTraits; 6] =
    [&postgresql::TRAITS, &mysql::TRAITS, &mongodb::TRAITS, &cassandra::TRAITS, &search::TRAITS, &etcd::TRAITS];

impl DatabaseTraits {
    /// The family of pilots that send no admin report, judging by their main reports.
    pub fn of_reports<'a>(reports: impl IntoIterator<Item = &'a DatabaseReport>) -> &'static Self {
        if reports.into_iter().any(|report| report.search.is_some()) { &search::TRAITS } else { &cassandra::TRAITS }
    }
}
