//! The family that [`Capabilities`] imply, for callers that pass no [`DatabaseFacts`].

use super::{DatabaseTraits, cassandra, search};
use crate::assess::approval::electorate_with;
use crate::world::{Capabilities, DatabaseFacts, ObservedState};
use protocol::id::Voter;
use protocol::record::ClusterState;
use protocol::report::DatabaseReport;

impl DatabaseTraits {
    /// The family of a driver that declares only its capabilities: search if they are `administered`, otherwise Cassandra.
    pub fn of(capabilities: Capabilities) -> &'static Self {
        if capabilities.administered { &search::TRAITS } else { &cassandra::TRAITS }
    }

    /// The family of pilots that send no admin report, judging by their main reports.
    pub fn of_reports<'a>(reports: impl IntoIterator<Item = &'a DatabaseReport>) -> &'static Self {
        if reports.into_iter().any(|report| report.search.is_some()) { &search::TRAITS } else { &cassandra::TRAITS }
    }
}

pub(crate) fn implied_by(world: &ObservedState) -> DatabaseFacts {
    DatabaseFacts::new(DatabaseTraits::of(world.capabilities))
}

/// The pilots whose votes count now. See [`electorate_with`].
pub fn electorate(world: &ObservedState, record: &ClusterState) -> Vec<Voter> {
    electorate_with(world, &implied_by(world), record)
}

/// What messages call a StatefulSet of this database.
pub fn pool_noun(world: &ObservedState) -> &'static str {
    DatabaseTraits::of(world.capabilities).terms.pool
}
