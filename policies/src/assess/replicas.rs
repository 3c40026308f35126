//! How many copies of the data exist. The schema can promise more: a new replica is empty until it is repaired.

use crate::world::{DatabaseTraits, ObservedState};
use protocol::factors::RecordedFactors;
use protocol::health::MemberHealth;
use protocol::id::PilotName;
use protocol::job::replication::{FactorStep, ReplicationChange};
use protocol::record::ClusterState;
use protocol::report::DatabaseReport;

/// The copies that a guard may count on.
#[derive(Debug)]
pub struct Replicas {
    /// The highest factor that the schema has, or is about to have. `None` if no member reports one.
    pub(crate) promised: Option<u32>,
    /// That factor, or the lower one of a step that is not repaired yet.
    pub(crate) filled: Option<u32>,
    /// What may exist on one member only.
    pub single: SingleCopies,
    /// The unit whose acknowledged rows may be on only half of its new replicas.
    pub(crate) without_majority: Option<String>,
}

/// Which data may exist on one member only. If several cases apply, it is the first.
#[derive(Debug, PartialEq, Eq)]
pub enum SingleCopies {
    /// No user data has a second replica.
    All,
    /// Rows of this step's unit, although its factor may be higher.
    Unrepaired(FactorStep),
    /// Some user data has a single replica in this datacenter.
    Some,
    /// A member has not reported it.
    Unknown,
    /// All user data has several copies.
    None,
}

impl Replicas {
    /// Counts from the cluster state, and from what each member reports.
    pub fn count<'a>(
        record: &ClusterState,
        members: impl IntoIterator<Item = (Option<&'a DatabaseReport>, Option<&'a MemberHealth>)>,
    ) -> Self {
        Self::during(Self::unrepaired_step(record), members)
    }

    /// Of the changes of a factor that are not repaired yet, the one that may have left the fewest copies.
    pub fn unrepaired_step(record: &ClusterState) -> Option<FactorStep> {
        let changes = record.replication_factors.iter().flat_map(RecordedFactors::changes);
        let steps = ReplicationChange::unrepaired(&record.jobs).into_iter().chain(changes.cloned());
        steps.min_by_key(|step| (!step.may_leave_one_copy(), step.from.min(step.to)))
    }

    /// Whether this member may hold the only copy of some data. Its pilot learns of an unrepaired step through gossip.
    pub fn has_only_copy(unrepaired: Option<FactorStep>, reports_single_replicas: bool) -> bool {
        let own = MemberHealth { single_replicas: Some(reports_single_replicas), ..MemberHealth::default() };
        Self::during(unrepaired, [(None, Some(&own))]).single != SingleCopies::None
    }

    fn during<'a>(
        unrepaired: Option<FactorStep>,
        members: impl IntoIterator<Item = (Option<&'a DatabaseReport>, Option<&'a MemberHealth>)>,
    ) -> Self {
        let mut factor = None;
        let mut is_unreplicated = false;
        let mut has_single = false;
        let mut is_unknown = false;
        for (database, health) in members {
            factor = factor.max(database.and_then(|database| database.replication));
            is_unreplicated |= database.is_some_and(|database| database.unreplicated);
            match health.and_then(|health| health.single_replicas) {
                Some(reported) => has_single |= reported,
                None => is_unknown = true,
            }
        }
        let mut promised = factor;
        let mut filled = factor;
        if let Some(step) = &unrepaired {
            promised = factor.map(|factor| factor.max(step.to));
            filled = factor.map(|factor| factor.min(step.from).min(step.to));
        }
        // A step of one replica to an odd factor keeps every majority.
        let loses_majority = |step: &&FactorStep| step.to.is_multiple_of(2) || step.to.abs_diff(step.from) > 1;
        let without_majority = unrepaired.as_ref().filter(loses_majority).map(|step| step.unit.clone());
        let single = if is_unreplicated {
            SingleCopies::All
        } else if let Some(step) = unrepaired.filter(FactorStep::may_leave_one_copy) {
            SingleCopies::Unrepaired(step)
        } else if has_single {
            SingleCopies::Some
        } else if is_unknown {
            SingleCopies::Unknown
        } else {
            SingleCopies::None
        };
        Self { promised, filled, single, without_majority }
    }

    /// As all members report them.
    pub(crate) fn of(world: &ObservedState, record: &ClusterState) -> Self {
        Self::reported_by(world, record, record.members.keys())
    }

    /// As these members report them.
    pub(crate) fn reported_by<'a>(
        world: &ObservedState,
        record: &ClusterState,
        members: impl Iterator<Item = &'a PilotName>,
    ) -> Self {
        let database = |name: &PilotName| world.live_report(name).map(|report| &report.database);
        Self::count(record, members.map(|name| (database(name), world.health(name))))
    }
}

/// What to add to a message about this factor, if the database's own data may be what has it.
pub fn own_data_note(traits: &DatabaseTraits, factor: u32) -> &'static str {
    match traits.rules.own_replicas() {
        Some((replicas, note)) if replicas == factor => note,
        Some(_) | None => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_may_have_the_only_copy_until_a_step_to_two_is_repaired() {
        let step = |from, to| Some(FactorStep::new("shop", from, to));
        assert!(Replicas::has_only_copy(step(1, 2), false));
        assert!(Replicas::has_only_copy(step(1, 3), false));
        assert!(Replicas::has_only_copy(None, true));
        assert!(!Replicas::has_only_copy(step(2, 3), false));
        assert!(!Replicas::has_only_copy(None, false));
    }
}
