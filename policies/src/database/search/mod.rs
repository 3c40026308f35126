//! OpenSearch and Elasticsearch.

pub mod conditions;
mod reports;
mod roles;
mod rules;

use crate::world::traits::{DatabaseTraits, Quorum, Terms};
use crate::world::version::UpgradeGate;
use crate::world::wording::Wording;

/// What OpenSearch and Elasticsearch have in common.
pub static TRAITS: DatabaseTraits = DatabaseTraits {
    rebalances_itself: true,
    needs_schema_agreement: false,
    quorum: Quorum::Replicas,
    has_roles: true,
    terms: Terms {
        leader: "cluster manager",
        data: "shards",
        list_members: "GET _cat/nodes?h=id,name&full_id",
        unavailable: "the cluster is red or has no manager",
        ..Terms::NEUTRAL
    },
    rules: &rules::SearchRules,
    ..DatabaseTraits::neutral("search")
};

/// The traits of OpenSearch.
pub static OPENSEARCH: DatabaseTraits =
    DatabaseTraits { upgrade_gates: &[UpgradeGate { to: (3, 0), from: (2, 19) }], ..TRAITS };

/// The traits of Elasticsearch.
pub static ELASTICSEARCH: DatabaseTraits = DatabaseTraits {
    upgrade_gates: &[
        UpgradeGate { to: (9, 1), from: (8, 19) },
        UpgradeGate { to: (9, 0), from: (8, 18) },
        UpgradeGate { to: (8, 0), from: (7, 17) },
    ],
    ..TRAITS
};

static WORDING: Wording = Wording {
    admit: "its node has found the cluster: allowing shards on it",
    cancel_drain: "it is not being decommissioned: allowing shards on it again",
    remove_again: "it reappeared after its decommission: excluding it again",
    prepare_restart: "holding replica allocation, so that its shards are not rebuilt elsewhere while it restarts",
    finish_restart: "resuming replica allocation",
    awaiting_finish_restart: "waiting for replica allocation to resume",
    enrol: "writing the list of members to the cluster settings",
    tidy: "clearing stale exclusions and allocation failures",
    unhealthy: "the cluster is red or has no elected manager",
    voters: "manager-eligible members",
    backup: "snapshot",
    nothing_lost: "every shard has another copy",
    ..Wording::NEUTRAL
};
