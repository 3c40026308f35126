//! The conditions of an OpenSearch or Elasticsearch cluster.
//!
//! Their messages leave out figures that change all the time, because every change is a write.

use super::reports::{health, reports, search_of};
use super::roles;
use crate::assess::loss;
use crate::plan::Rule;
use crate::world::rules::{ConditionCheck, HealthCondition};
use crate::world::{ObservedState, SearchMemberStatus, SearchStatus, Truth};
use protocol::database::{DatabasePhase, Disk};
use protocol::id::PilotName;
use protocol::record::{ClusterState, OperationKind};
use protocol::search::{HealthStatus, disk_is_a_cache};

/// The type of the cluster resource's condition whose reason is the health status.
pub const HEALTHY: &str = "Healthy";
/// The type of the condition that names indices without an active primary.
pub const SHARDS_UNAVAILABLE: &str = "ShardsUnavailable";
/// The type of the condition that says why a member's shards cannot move.
pub const DRAIN_BLOCKED: &str = "DrainBlocked";
/// The type of the condition that reports a cluster without an elected manager.
pub const NO_MANAGER: &str = "NoClusterManager";
/// The type of the condition that reports a volume with the data of another cluster.
pub const FOREIGN_VOLUME: &str = "ForeignVolume";
/// The type of the condition that reports volumes that are close to the servers' disk watermarks.
pub const DISK_PRESSURE: &str = "DiskPressure";
/// The type of the condition that quotes why the server rejects the dynamic settings.
pub const SETTINGS_REJECTED: &str = "SettingsRejected";
/// The type of the condition that reports a cluster block against new indices.
pub const INDEX_CREATION_BLOCKED: &str = "IndexCreationBlocked";

/// The types of the conditions that only a search cluster has.
pub const CONDITIONS: [&str; 8] = [
    HEALTHY,
    SHARDS_UNAVAILABLE,
    DRAIN_BLOCKED,
    NO_MANAGER,
    FOREIGN_VOLUME,
    DISK_PRESSURE,
    SETTINGS_REJECTED,
    INDEX_CREATION_BLOCKED,
];

/// The servers' default for `cluster.routing.allocation.disk.watermark.low`, in percent.
const LOW_WATERMARK: u8 = 85;
/// [`DISK_PRESSURE`] is raised this many percentage points below the low watermark.
const DISK_RAISED: u64 = 5;
/// It is removed again this many points below.
const DISK_CLEARED: u64 = 10;

pub(super) static CHECKS: [ConditionCheck; 7] = [
    ConditionCheck { kind: NO_MANAGER, rule: Rule::ClusterHealth, check: no_manager },
    ConditionCheck { kind: SHARDS_UNAVAILABLE, rule: Rule::ClusterHealth, check: shards_unavailable },
    ConditionCheck { kind: DRAIN_BLOCKED, rule: Rule::DrainFirst, check: drain_blocked },
    ConditionCheck { kind: FOREIGN_VOLUME, rule: Rule::UnknownDataStays, check: foreign_volume },
    ConditionCheck { kind: DISK_PRESSURE, rule: Rule::ClusterHealth, check: disk_pressure },
    ConditionCheck { kind: SETTINGS_REJECTED, rule: Rule::SettingsApplied, check: settings_rejected },
    ConditionCheck { kind: INDEX_CREATION_BLOCKED, rule: Rule::ClusterHealth, check: index_creation_blocked },
];

/// The condition [`HEALTHY`].
pub(super) fn healthy(world: &ObservedState) -> HealthCondition {
    let (status, reason, message) = match health(world).map(|health| health.status) {
        Some(HealthStatus::Green) => (Truth::True, "Green", "all shard copies are active"),
        Some(HealthStatus::Yellow) => (Truth::False, "Yellow", "some replicas are not active"),
        Some(HealthStatus::Red) => (Truth::False, "Red", "some primary shards are not active"),
        None => (Truth::Unknown, "Unknown", "no node reports an elected cluster manager"),
    };
    HealthCondition { kind: HEALTHY, status, reason, message }
}

/// The cluster resource's `status.search`.
pub(super) fn status(world: &ObservedState) -> SearchStatus {
    let health = health(world);
    let member = |name: &PilotName| {
        let search = search_of(world, name);
        SearchMemberStatus {
            name: name.to_string(),
            roles: search.map_or_else(|| roles::of_set(world, name.set()), |search| &search.roles).clone(),
            shards: search.and_then(|search| search.shards),
            disk_percent: world.live_report(name).and_then(|report| percent(report.database.disk?)),
        }
    };
    SearchStatus {
        health: health.map_or_else(|| "unknown".to_owned(), |health| health.status.to_string()),
        unassigned_shards: health.map_or(0, |health| health.unassigned),
        relocating_shards: health.map_or(0, |health| health.relocating),
        members: world.record.iter().flat_map(|facts| facts.record.members.keys()).map(member).collect(),
    }
}

fn percent(disk: Disk) -> Option<u64> {
    disk.used.saturating_mul(100).checked_div(disk.total)
}

fn recorded(record: &ClusterState, kind: &str) -> Option<String> {
    record.condition(kind).map(|condition| condition.message.clone())
}

fn no_manager(world: &ObservedState, record: &ClusterState) -> Option<String> {
    // A node that answers reports its version. Until then it says nothing about a manager.
    let answers = |name| world.live_report(name).is_some_and(|report| report.database.version.is_some());
    let (up, down): (Vec<_>, Vec<_>) = roles::managers(world, record).partition(|name| answers(*name));
    // With a majority of the managers up, this is only an election in progress, unless one has lost its data. The
    // voting configuration shrinks while nodes are down, so the lost ones may have been most of it.
    let stuck = || down.len() >= up.len() || loss::all_lost(world, record).any(|lost| down.contains(&lost.name));
    (health(world).is_none() && record.members.keys().any(answers) && stuck()).then(|| {
        format!(
            "no cluster manager is elected, so writes fail. An election needs a majority of the voting nodes: bring \
             back {} with their data. The pilots never force a new cluster from a minority",
            down.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
        )
    })
}

fn shards_unavailable(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let Some(health) = health(world) else { return recorded(record, SHARDS_UNAVAILABLE) };
    (health.status == HealthStatus::Red).then(|| {
        format!(
            "the cluster is red: shards without an active primary include those of [{}]. Bring back the members that \
             held them, or restore or delete these indices. Rolling restarts and drains wait until then",
            health.red_indices.join(", ")
        )
    })
}

fn drain_blocked(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let OperationKind::Decommission { leaver, .. } = &record.intent.as_ref()?.kind else { return None };
    let name = &leaver.name;
    let Some(search) = search_of(world, name).filter(|search| search.health.is_some()) else {
        return recorded(record, DRAIN_BLOCKED);
    };
    let why = search.drain_blocked.as_ref()?;
    // A pilot of 0.4.0 quotes the current free space, which would cost a write at every probe.
    let without_figures = |text: &str| text.replace(|c: char| c.is_ascii_digit() || c == '.', "");
    let message = format!("{name} cannot be drained: {why}. Remove the cause, or raise the replica count to cancel");
    let same = recorded(record, DRAIN_BLOCKED)
        .filter(|old| why.contains("(disk_threshold)") && without_figures(old) == without_figures(&message));
    same.or(Some(message))
}

fn foreign_volume(world: &ObservedState, _: &ClusterState) -> Option<String> {
    let own = reports(world).find(|(_, _, search)| search.manager)?.2.cluster_uuid.as_ref()?;
    reports(world).find_map(|(name, report, search)| {
        let found = search.cluster_uuid.as_ref().filter(|found| *found != own)?;
        (report.database.phase != DatabasePhase::Serving).then(|| {
            format!(
                "the volume of {name} holds data of cluster UUID {found}, but this cluster's UUID is {own}. It is left \
                 untouched and not started: attach the right volume, or delete its PVC and pod"
            )
        })
    })
}

fn disk_pressure(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let margin = if record.condition(DISK_PRESSURE).is_some() { DISK_CLEARED } else { DISK_RAISED };
    let stores = reports(world).filter(|(_, _, search)| !disk_is_a_cache(&search.roles));
    // A node that stops or does not answer reports none. The setting is the same for the whole cluster.
    let of_others = reports(world).filter_map(|(_, _, search)| search.low_watermark).min();
    let full = stores.filter(|(_, report, search)| {
        let watermark = u64::from(search.low_watermark.or(of_others).unwrap_or(LOW_WATERMARK));
        // A starting node has not read its watermark yet, which may be above the default.
        let is_unknown =
            search.low_watermark.is_none() && report.database.phase == DatabasePhase::Starting && margin == DISK_RAISED;
        !is_unknown && report.database.disk.and_then(percent).is_some_and(|used| used + margin >= watermark)
    });
    let names: Vec<&str> = full.map(|(name, ..)| name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "the volumes of {} are near or above the low disk watermark. From there a node gets no new shards, and \
             at the flood stage its indices become read-only: expand the PVCs, add members or delete indices",
            names.join(", ")
        )
    })
}

fn settings_rejected(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let Some((_, _, manager)) = reports(world).find(|(_, _, search)| search.manager) else {
        return recorded(record, SETTINGS_REJECTED);
    };
    if let Some(why) = &manager.settings_rejected {
        return Some(format!("the server rejects `clusterSettings`, so none of the changes is applied: {why}"));
    }
    let name = manager.overridden_setting.as_ref()?;
    Some(format!(
        "`{name}` in `clusterSettings` has no effect, because a transient cluster setting overrides it: set the \
         transient one to null"
    ))
}

fn index_creation_blocked(world: &ObservedState, record: &ClusterState) -> Option<String> {
    // A coordinator of the previous release would never clear it.
    if !world.pilots_have_one_version() {
        return None;
    }
    let Some((_, _, manager)) = reports(world).find(|(_, _, search)| search.manager) else {
        return recorded(record, INDEX_CREATION_BLOCKED);
    };
    manager.blocks_new_indices.then(|| {
        "a cluster block makes the server refuse requests to create an index. The server sets that block \
         when all volumes pass the high watermark: make room, then set the cluster setting \
         `cluster.blocks.create_index` to false"
            .to_owned()
    })
}
