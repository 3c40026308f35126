//! etcd.

pub use super::even_size::EVEN_SIZE;

use super::unknown_member::{self, UNKNOWN_MEMBER};
use crate::policy::automation::Measure;
use crate::rule::Rule;
use crate::world::ObservedState;
use crate::world::rules::{ConditionCheck, CopyRule, DatabaseRules};
use crate::world::traits::{DatabaseTraits, Terms};
use crate::world::version::VersionRules;
use crate::world::wording::Wording;
use protocol::record::ClusterState;

/// The condition of a cluster that refuses writes because its data has reached the quota.
pub const QUOTA_EXCEEDED: &str = "QuotaExceeded";
/// The condition of a cluster whose members have different data at the same revision.
pub const DATA_INCONSISTENT: &str = "DataInconsistent";

/// The family's traits.
pub static TRAITS: DatabaseTraits = DatabaseTraits {
    has_primary: true,
    drains: false,
    reseeds: true,
    last_restart_finalizes: true,
    // Every member has all data and catches up by itself, so no cleanup or repair is ever needed.
    rebalances_itself: true,
    needs_schema_agreement: false,
    terms: Terms {
        leader: "leader",
        list_members: "etcdctl member list",
        drop_dead_member: "remove it with `etcdctl member remove`",
        unavailable: "the cluster has no leader",
        ..Terms::NEUTRAL
    },
    rules: &EtcdRules,
    ..DatabaseTraits::neutral("etcd")
};

/// An upgrade goes through every minor version.
pub const VERSION_RULES: VersionRules = VersionRules { line: 2, step: 1 };

static WORDING: Wording = Wording {
    admit: "it has started as a learner: promoting it once it has caught up",
    unhealthy: "the cluster has no leader",
    remove_member: "`etcdctl member remove`",
    remove_this_member: |identity| format!("run `etcdctl member remove {identity}`"),
    ..Wording::NEUTRAL
};

struct EtcdRules;

impl DatabaseRules for EtcdRules {
    fn measures(&self) -> &'static [Measure] {
        &[Measure::Queued, Measure::LogSync, Measure::LagBehind]
    }

    /// Every write and every linearizable read needs a majority.
    fn members_share_load(&self) -> bool {
        false
    }

    fn copies(&self, members: usize) -> CopyRule {
        if members == 1 {
            CopyRule::SameNamespace
        } else {
            CopyRule::Never("members from snapshots of different moments may disagree on what is committed")
        }
    }

    fn wording(&self) -> &'static Wording {
        &WORDING
    }

    fn joins_beside_down_voter(&self) -> bool {
        false
    }

    fn conditions(&self) -> &'static [ConditionCheck] {
        &[
            ConditionCheck { kind: EVEN_SIZE, rule: Rule::Bounds, check: even_size },
            ConditionCheck { kind: UNKNOWN_MEMBER, rule: Rule::ClusterHealth, check: has_unknown_member },
        ]
    }

    fn reported_conditions(&self) -> &'static [&'static str] {
        &[DATA_INCONSISTENT, QUOTA_EXCEEDED]
    }
}

fn has_unknown_member(world: &ObservedState, record: &ClusterState) -> Option<String> {
    unknown_member::message(world, record, &WORDING)
}

fn even_size(world: &ObservedState, _: &ClusterState) -> Option<String> {
    super::even_size::message(world, usize::MAX)
}
