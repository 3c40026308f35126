//! MongoDB replica sets.

mod op_time;

pub use super::even_size::EVEN_SIZE;
pub use op_time::OpTime;

use super::even_size;
use super::unknown_member::{self, UNKNOWN_MEMBER};
use crate::policy::automation::Measure;
use crate::rule::Rule;
use crate::world::ObservedState;
use crate::world::rules::{ConditionCheck, CopyRule, DatabaseRules, Objection};
use crate::world::traits::{DatabaseTraits, Terms};
use crate::world::version::{UpgradeGate, VersionRules};
use crate::world::wording::Wording;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::ClusterState;

/// The condition of an adopted replica set that has an arbiter.
pub const ARBITER_PRESENT: &str = "ArbiterPresent";
/// MongoDB's limit for the number of members that vote.
pub const MOST_VOTERS: usize = 7;
/// MongoDB's limit for the members of a replica set.
const MOST_MEMBERS: usize = 50;

/// The family's traits.
pub static TRAITS: DatabaseTraits = DatabaseTraits {
    backs_up_secondary: true,
    has_primary: true,
    drains: false,
    reseeds: true,
    resyncs: true,
    // Every member has all data and catches up by itself.
    rebalances_itself: true,
    needs_schema_agreement: false,
    // A minor release only opens the data of its own major version.
    upgrade_gates: &[UpgradeGate { to: (8, 1), from: (8, 0) }],
    terms: Terms {
        list_members: "rs.status()",
        drop_dead_member: "remove it with `rs.remove()`",
        unavailable: NO_PRIMARY,
        ..Terms::NEUTRAL
    },
    rules: &MongoRules,
    ..DatabaseTraits::neutral("mongodb")
};

/// An upgrade goes through every major version.
pub const VERSION_RULES: VersionRules = VersionRules { line: 2, step: 0 };

const NO_PRIMARY: &str = "the replica set has no primary";

static WORDING: Wording = Wording {
    admit: "it has caught up: admitting it, with a vote if fewer than seven members have one",
    unhealthy: NO_PRIMARY,
    remove_member: "`rs.remove()`",
    remove_this_member: |identity| format!("run `rs.remove()` for the host whose `_id` is {identity}"),
    applied: |position| format!("the oplog up to {}", OpTime::at(position)),
    ..Wording::NEUTRAL
};

struct MongoRules;

impl DatabaseRules for MongoRules {
    fn measures(&self) -> &'static [Measure] {
        &[
            Measure::Connections,
            Measure::SharedConnections,
            Measure::ConnectionsPercent,
            Measure::RequestLatency,
            Measure::LockWaits,
            Measure::LongestLockWait,
            Measure::OldestTransaction,
            Measure::LagBehind,
            Measure::LagMillis,
            Measure::ReadLatency,
            Measure::WriteLatency,
        ]
    }

    fn most_members(&self) -> usize {
        MOST_MEMBERS
    }

    fn most_voters(&self) -> usize {
        MOST_VOTERS
    }

    fn copies(&self, _members: usize) -> CopyRule {
        CopyRule::SameNamespace
    }

    fn wording(&self) -> &'static Wording {
        &WORDING
    }

    /// The removal of an abandoned join could otherwise hit the entry that the new attempt has just reused.
    fn start_objection(&self, world: &ObservedState) -> Option<Objection> {
        let was_just_commanded = world.told_to_administer.iter().any(|(_, goal)| goal.is_none());
        let is_running = was_just_commanded || world.admin_reports().any(|(_, report)| report.busy);
        is_running.then(|| (Rule::JoinByGrant, "waiting for a change of the replica set to end".to_owned()))
    }

    fn backup_stops_acknowledging(&self) -> bool {
        true
    }

    fn elects_beside_hung_primary(&self) -> bool {
        true
    }

    fn can_remove_primary(&self) -> bool {
        false
    }

    fn disruption_objection(&self, world: &ObservedState, _: &ClusterState, name: &PilotName) -> Option<Objection> {
        let is_syncing = world.live_report(name)?.database.phase == DatabasePhase::Joining;
        is_syncing.then(|| (Rule::RollInBudget, format!("a restart would make the initial sync of {name} start over")))
    }

    fn why_indispensable(&self, _: &ObservedState, name: &PilotName) -> String {
        format!(
            "the oplog window is too short for {name} to catch up after a restart: wait for fewer writes, or enlarge \
             the oplog of every member with `replSetResizeOplog`"
        )
    }

    fn conditions(&self) -> &'static [ConditionCheck] {
        &[
            ConditionCheck { kind: EVEN_SIZE, rule: Rule::Bounds, check: has_even_size },
            ConditionCheck { kind: UNKNOWN_MEMBER, rule: Rule::ClusterHealth, check: has_unknown_member },
        ]
    }

    fn reported_conditions(&self) -> &'static [&'static str] {
        &[ARBITER_PRESENT]
    }
}

fn has_unknown_member(world: &ObservedState, record: &ClusterState) -> Option<String> {
    unknown_member::message(world, record, &WORDING)
}

fn has_even_size(world: &ObservedState, _: &ClusterState) -> Option<String> {
    even_size::message(world, MOST_VOTERS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::kill_delay;
    use protocol::health::VolumeCondition::{Failing, Hung};

    #[test]
    fn only_a_hung_primary_is_killed_with_a_delay() {
        assert!(!kill_delay(&TRAITS, Hung, true).is_zero());
        assert!(kill_delay(&TRAITS, Hung, false).is_zero());
        assert!(kill_delay(&TRAITS, Failing, true).is_zero());
        assert!(kill_delay(&DatabaseTraits::neutral("other"), Hung, true).is_zero());
    }
}
