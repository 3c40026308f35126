//! PostgreSQL with quorum commit, whose primary the pilots elect.

mod position;
pub mod wraparound;

pub use super::even_size::EVEN_SIZE;
pub use position::position;

use super::{even_size, size_limit};
use crate::policy::automation::Measure;
use crate::rule::Rule;
use crate::world::ObservedState;
use crate::world::rules::{ConditionCheck, CopyRule, DatabaseRules, Objection};
use crate::world::traits::{DatabaseTraits, Terms};
use crate::world::version::VersionRules;
use crate::world::wording::Wording;
use protocol::admin::AdminReport;
use protocol::record::ClusterState;

/// The condition of a member whose server keeps failing to start, follow, rewind or clone.
pub const SERVER_FAILING: &str = "ServerFailing";
/// The condition of a member that cannot apply changed settings, rules, certificates or passwords.
pub const SETTINGS_REJECTED: &str = "SettingsRejected";
/// The condition of a cluster whose unarchived WAL grows towards the limit at which it is given up.
pub const ARCHIVE_FALLING_BEHIND: &str = "WalArchiveBehind";
/// The condition of a member with a replication slot whose WAL grows towards `max_slot_wal_keep_size`.
pub const SLOT_RETAINS_WAL: &str = "SlotRetainsWal";
/// The condition of a member with a user's replication slot that can no longer be read.
pub const SLOT_INVALIDATED: &str = "SlotInvalidated";
/// The condition of a cluster with a logical slot that a failover would lose.
pub const LOGICAL_SLOT_UNPROTECTED: &str = "LogicalSlotUnprotected";
/// The condition of a cluster whose data fails the check before a major upgrade.
pub const UPGRADE_BLOCKED: &str = "UpgradeBlocked";
/// The condition of a cluster with indexes that may give wrong results after the major upgrade that is due.
pub const UPGRADE_NEEDS_REINDEX: &str = "UpgradeNeedsReindex";
/// The condition of a cluster that runs the old version again after an attempt at a major upgrade.
pub const UPGRADE_FAILED: &str = "UpgradeFailed";
/// The condition of a primary that refuses clients during a major upgrade.
pub const CLIENTS_HELD: &str = "ClientsHeld";
/// The largest cluster. Each member needs a slot on every other one.
pub const MOST_MEMBERS: usize = 9;
/// What is wrong with a cluster that takes no writes.
pub const NO_PRIMARY: &str = "no primary commits with a majority";

/// The family's traits.
pub static TRAITS: DatabaseTraits = DatabaseTraits {
    reseeds: true,
    has_primary: true,
    backs_up_secondary: true,
    archives_through_standbys: true,
    drains: false,
    // A standby streams, rewinds or clones by itself, and has the primary's schema.
    rebalances_itself: true,
    needs_schema_agreement: false,
    terms: Terms {
        drop_dead_member: "start its pod again, or run `pilot replace` for it",
        unavailable: NO_PRIMARY,
        ..Terms::NEUTRAL
    },
    rules: &PostgresqlRules,
    ..DatabaseTraits::neutral("postgresql")
};

/// The first number is the major version, and all its minor versions read the same data. `pg_upgrade` can skip majors.
pub const VERSION_RULES: VersionRules = VersionRules { line: 1, step: 1 };

static WORDING: Wording = Wording {
    admit: "it has caught up with the primary: giving it a vote",
    unhealthy: NO_PRIMARY,
    remove_member: "`pilot replace`",
    remove_this_member: |identity| format!("run `pilot replace` for the pod whose volume was {identity}"),
    applied: position::describe,
    going_back: "To go back, revert the image and remove `upgradeFrom`",
    unreplicated_tables: "unlogged tables",
    replicate_tables: "run `ALTER TABLE ... SET LOGGED`",
    ..Wording::NEUTRAL
};

struct PostgresqlRules;

impl DatabaseRules for PostgresqlRules {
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
            Measure::UnreadLog,
        ]
    }

    fn most_members(&self) -> usize {
        MOST_MEMBERS
    }

    fn copies(&self, _members: usize) -> CopyRule {
        CopyRule::Anywhere
    }

    fn wording(&self) -> &'static Wording {
        &WORDING
    }

    /// Its rewind or clone has lost its source.
    fn lacks_data(&self, report: &AdminReport) -> bool {
        report.position == Some(0)
    }

    fn keeps_failing(&self, report: &AdminReport) -> bool {
        report.conditions.contains_key(SERVER_FAILING)
    }

    /// A primary never takes itself off the voter list.
    fn can_remove_primary(&self) -> bool {
        false
    }

    fn converts_data(&self) -> bool {
        true
    }

    fn membership_objection(&self, world: &ObservedState, record: &ClusterState) -> Option<Objection> {
        size_limit::objection(world, record, "cluster", MOST_MEMBERS)
    }

    fn reported_conditions(&self) -> &'static [&'static str] {
        &[
            SERVER_FAILING,
            CLIENTS_HELD,
            UPGRADE_FAILED,
            UPGRADE_BLOCKED,
            UPGRADE_NEEDS_REINDEX,
            ARCHIVE_FALLING_BEHIND,
            SLOT_INVALIDATED,
            SLOT_RETAINS_WAL,
            SETTINGS_REJECTED,
            LOGICAL_SLOT_UNPROTECTED,
            wraparound::TRANSACTION_IDS_EXHAUSTED,
        ]
    }

    fn conditions(&self) -> &'static [ConditionCheck] {
        &[ConditionCheck { kind: EVEN_SIZE, rule: Rule::Bounds, check: is_even }]
    }
}

fn is_even(world: &ObservedState, _: &ClusterState) -> Option<String> {
    even_size::message(world, MOST_MEMBERS)
}
