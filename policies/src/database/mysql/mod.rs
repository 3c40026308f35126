//! MySQL with single-primary Group Replication.

pub use super::even_size::EVEN_SIZE;

use super::{even_size, size_limit};
use crate::assess::regroup::LOGIN_REFUSED;
use crate::policy::automation::Measure;
use crate::rule::Rule;
use crate::world::ObservedState;
use crate::world::rules::{ConditionCheck, CopyRule, DatabaseRules, Objection};
use crate::world::traits::{DatabaseTraits, Terms};
use crate::world::version::{UpgradeGate, VersionRules};
use crate::world::wording::Wording;
use protocol::database::{DatabasePhase, RingStatus};
use protocol::id::PilotName;
use protocol::record::{ClusterState, MemberRecord};

/// The condition of an adopted server that has tables which Group Replication cannot take.
pub const UNSUPPORTED_TABLES: &str = "UnsupportedTables";
/// The condition of a member whose binary logs take more than their share of the volume, and cannot be purged.
pub const BINARY_LOGS_KEPT: &str = "BinaryLogsKept";
/// MySQL's limit for the number of members in a group.
pub const MOST_MEMBERS: usize = 9;
/// What is wrong with a cluster that takes no writes.
pub const NO_GROUP: &str = "the group has no primary with a majority";

/// The family's traits.
pub static TRAITS: DatabaseTraits = DatabaseTraits {
    backs_up_secondary: true,
    has_primary: true,
    drains: false,
    regroups: true,
    reseeds: true,
    resyncs: true,
    last_restart_finalizes: true,
    // Every member has all data and catches up by itself.
    rebalances_itself: true,
    needs_schema_agreement: false,
    // MySQL 9 opens no data older than that of 8.4.
    upgrade_gates: &[UpgradeGate { to: (9, 0), from: (8, 4) }],
    terms: Terms {
        list_members: "SELECT * FROM performance_schema.replication_group_members",
        drop_dead_member: "stop its server, so that the group expels it",
        unavailable: NO_GROUP,
        ..Terms::NEUTRAL
    },
    rules: &MysqlRules,
    ..DatabaseTraits::neutral("mysql")
};

/// A release series has two numbers, and an upgrade goes through every major version.
pub const VERSION_RULES: VersionRules = VersionRules { line: 2, step: 0 };

static WORDING: Wording = Wording {
    unhealthy: NO_GROUP,
    remove_member: "`STOP GROUP_REPLICATION`",
    remove_this_member: |identity| format!("stop the server whose `server_uuid` is {identity}"),
    applied: |position| format!("executed {position} transactions"),
    going_back: "Do not revert the image: the upgraded members cannot start on the old one. To go back, restore a backup \
                 of the old version into a new cluster of that version",
    unreplicated_tables: "non-InnoDB tables",
    replicate_tables: "copy the rows into new InnoDB tables and drop the old ones",
    ..Wording::NEUTRAL
};

struct MysqlRules;

impl DatabaseRules for MysqlRules {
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
        ]
    }

    /// A clone has only InnoDB's data.
    fn joins_skip_tables(&self) -> bool {
        true
    }

    fn most_members(&self) -> usize {
        MOST_MEMBERS
    }

    fn copies(&self, _members: usize) -> CopyRule {
        CopyRule::SameNamespace
    }

    fn wording(&self) -> &'static Wording {
        &WORDING
    }

    fn membership_objection(&self, world: &ObservedState, record: &ClusterState) -> Option<Objection> {
        size_limit::objection(world, record, "group", MOST_MEMBERS)
            .or_else(|| stalled_link(world, record.members.keys()))
    }

    fn rollout_objection(&self, world: &ObservedState) -> Option<Objection> {
        stalled_link(world, world.pods.keys())
    }

    fn disruption_objection(&self, world: &ObservedState, _: &ClusterState, name: &PilotName) -> Option<Objection> {
        if world.live_report(name)?.database.phase != DatabasePhase::Joining {
            return None;
        }
        Some((Rule::RollInBudget, format!("a restart would make the clone of {name} start over")))
    }

    fn needs_all_members(&self, world: &ObservedState) -> bool {
        stalled_link(world, world.pods.keys()).is_some()
    }

    /// The election needs an answer from every member of the group, and refuses transactions until it has them.
    fn switchover_objection(
        &self,
        world: &ObservedState,
        record: &ClusterState,
        primary: &PilotName,
    ) -> Option<String> {
        if let Some((_, why)) = stalled_link(world, record.members.keys()) {
            return Some(why);
        }
        let name = awaits_expulsion(world, record, primary)?;
        Some(format!("{name} is down, and the group has not expelled it yet"))
    }

    fn why_indispensable(&self, _: &ObservedState, name: &PilotName) -> String {
        why_stalled(name)
    }

    fn conditions(&self) -> &'static [ConditionCheck] {
        &[ConditionCheck { kind: EVEN_SIZE, rule: Rule::Bounds, check: has_even_size }]
    }

    fn reported_conditions(&self) -> &'static [&'static str] {
        &[UNSUPPORTED_TABLES, BINARY_LOGS_KEPT, LOGIN_REFUSED]
    }
}

/// A member reports that it is indispensable while its messages do not reach another. Commits may then need any third member.
fn stalled_link<'a>(world: &ObservedState, mut members: impl Iterator<Item = &'a PilotName>) -> Option<Objection> {
    let has_stalled_link =
        |name: &&PilotName| world.live_report(name).is_some_and(|report| report.database.dispensable == Some(false));
    Some((Rule::RollInBudget, why_stalled(members.find(has_stalled_link)?)))
}

/// A member that the primary still lists, although its own pilot knows that its server is not in the group.
fn awaits_expulsion<'a>(world: &ObservedState, record: &'a ClusterState, primary: &PilotName) -> Option<&'a PilotName> {
    let listed = world.live_report(primary)?.ring.as_ref()?;
    let is_listed = |member: &MemberRecord| {
        listed.iter().any(|line| line.identity == member.identity && line.status == RingStatus::Normal)
    };
    let is_outside = |name: &PilotName| {
        let Some(report) = world.live_report(name) else { return false };
        let may_serve = matches!(report.database.phase, DatabasePhase::Unknown | DatabasePhase::Serving);
        !may_serve && report.ring.is_none()
    };
    let (name, _) = record.members.iter().find(|(name, member)| is_listed(member) && is_outside(name))?;
    Some(name)
}

fn why_stalled(name: &PilotName) -> String {
    format!("the messages of {name} do not reach another member, so the group cannot spare a member")
}

fn has_even_size(world: &ObservedState, _: &ClusterState) -> Option<String> {
    even_size::message(world, MOST_MEMBERS)
}
