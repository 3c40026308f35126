//! Cassandra.

use crate::policy::automation::Measure;
use crate::rule::Rule;
use crate::world::rules::Objection;
use crate::world::traits::{BackupBy, DatabaseTraits, Predicted, Quorum, Replacement, Terms};
use crate::world::wording::Wording;
use crate::world::{DatabaseRules, ObservedState};
use protocol::admin::AdminReport;
use protocol::report::DatabaseReport;

/// The family's traits.
pub static TRAITS: DatabaseTraits = DatabaseTraits {
    takes_admin_calls: false,
    quorum: Quorum::Replicas,
    replacement: Replacement::TakeOver,
    backup: BackupBy::EveryMember,
    terms: Terms {
        pool: "rack",
        list_members: "nodetool status",
        drop_dead_member: "run `nodetool removenode`",
        compare_schemas: Some("nodetool describecluster"),
        replicated_unit: "keyspace",
        ..Terms::NEUTRAL
    },
    rules: &CassandraRules,
    ..DatabaseTraits::neutral("cassandra")
};

static WORDING: Wording = Wording {
    user_data: "user keyspace",
    remove_member: "`nodetool removenode`",
    remove_this_member: |identity| format!("run `nodetool removenode {identity}`"),
    drop_claim: |id| format!("run `DROP KEYSPACE {}`", id.keyspace()),
    repair: "`nodetool repair --full`",
    cleanup: "`nodetool flush` and `nodetool cleanup`",
    tombstone_lifetime: "`gc_grace_seconds`",
    own_repairs: "Cassandra's AutoRepair",
    old_storage_mode: "storage mode CASSANDRA_4",
    storage_mode_setting: "storage_compatibility_mode",
    leaving_old_storage_mode: "it restarts every member twice, in UPGRADING and NONE, and rewrites the SSTables",
    rewriting_files: "all members run in storage mode NONE: rewriting the SSTables. The snapshot from before the upgrade \
                      keeps the old files until you remove it with `nodetool clearsnapshot`",
    ..Wording::NEUTRAL
};

struct CassandraRules;

impl DatabaseRules for CassandraRules {
    fn measures(&self) -> &'static [Measure] {
        &[
            Measure::Connections,
            Measure::SharedConnections,
            Measure::RequestLatency,
            Measure::Queued,
            Measure::ReadLatency,
            Measure::WriteLatency,
            Measure::Tombstones,
            Measure::HintFiles,
        ]
    }

    fn wording(&self) -> &'static Wording {
        &WORDING
    }

    fn own_replicas(&self) -> Option<(u32, &'static str)> {
        Some((3, " (Cassandra's own keyspace `system_distributed` has 3 replicas unless you alter it)"))
    }

    /// While the only replica of a role is down, all its requests fail.
    fn rollout_objection(&self, world: &ObservedState) -> Option<Objection> {
        let (name, _) = world.admin_reports().find(|(_, report)| report.replicates_roles)?;
        Some((Rule::RollInBudget, format!("waiting for {name} to give `system_auth` three replicas")))
    }

    /// No step of a plan changes its admin report.
    fn predict(&self, _event: Predicted<'_>, _database: &mut DatabaseReport, _admin: Option<&mut AdminReport>) {}

    /// The keyspace of `KEYSPACE.TABLE`.
    fn parent_name<'a>(&self, name: &'a str) -> Option<&'a str> {
        name.split_once('.').map(|(keyspace, _)| keyspace)
    }
}
