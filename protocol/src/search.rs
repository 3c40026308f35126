//! What the pilots of an OpenSearch or Elasticsearch cluster report and command.
//!
//! These databases change their membership through admin calls. Each pilot reports for which [`Goal`]s a call is due, and makes
//! the call only when the coordinator commands it.

mod admin;

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A node's roles, under the server's names. An empty set means the server's default roles.
pub type Roles = BTreeSet<String>;

/// Whether a node with these roles can be elected cluster manager.
pub fn is_manager_eligible(roles: &Roles) -> bool {
    roles.is_empty() || roles.contains("cluster_manager") || roles.contains("master")
}

/// Whether a node with these roles is allocated shards.
pub fn holds_data(roles: &Roles) -> bool {
    roles.is_empty() || roles.iter().any(|role| role == "data" || role.starts_with("data_"))
}

/// Whether a node's only data role is the frozen tier. Its cache takes 90% of the disk from the start.
pub fn disk_is_a_cache(roles: &Roles) -> bool {
    let mut data_roles = roles.iter().filter(|role| role.starts_with("data"));
    roles.contains("data_frozen") && data_roles.all(|role| role == "data_frozen")
}

/// What a series of admin calls achieves. Commands carry the variant's position, so no goal can be added or moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
#[display(rename_all = "kebab-case")]
pub enum Goal {
    /// The node is a member, and may be allocated shards.
    Admit,
    /// The member holds no shards. This is reversible.
    Drain,
    /// The member may be allocated shards again.
    CancelDrain,
    /// The node holds no shards, has no vote, and is no longer a member.
    Remove,
    /// Replicas are not reallocated while a member restarts.
    PrepareRestart,
    /// Replicas are allocated again.
    FinishRestart,
    /// No exclusion of a departed node remains, and failed allocations have been retried.
    Tidy,
    /// The cluster settings have a list of members. A new or adopted cluster has none at first.
    Enrol,
    /// The user's dynamic settings are in effect.
    Configure,
    /// A goal of a newer pilot.
    #[serde(other)]
    Unknown,
}

/// An OpenSearch or Elasticsearch cluster, as one of its nodes sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SearchReport {
    /// The UUID of the cluster that this member's data belongs to.
    pub cluster_uuid: Option<String>,
    /// The cluster's health. Null if the node is not running, does not answer, or has no elected cluster manager.
    pub health: Option<Health>,
    /// The node's roles. Empty if it has the server's default roles.
    pub roles: Roles,
    /// True if this node is the elected cluster manager.
    pub manager: bool,
    /// The number of shard copies on this node. Null if `health` is null.
    pub shards: Option<u32>,
    /// True if the node is excluded from shard allocation.
    pub draining: bool,
    /// True if the node is excluded, holds no shards, and every shard has its copies on other members.
    pub drained: bool,
    /// True if replicas are not being allocated, by the pilots' setting during a restart or by the user's.
    pub allocation_restricted: bool,
    /// True if the cluster settings have no list of members yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unlisted: bool,
    /// True if the node cannot answer until a data node has joined, because its security index has no other place.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_data_node: bool,
    /// The disk usage, in percent, from which the node gets no new shards. Absent if unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub low_watermark: Option<u8>,
    /// The goals for which this pilot would make an admin call if the coordinator commanded it.
    pub due: Vec<Goal>,
    /// Why the drain cannot finish: the index, and the reason from `_cluster/allocation/explain`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain_blocked: Option<String>,
    /// An index that needs this node, if `dispensable` is false for that reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_by: Option<String>,
    /// Why the server rejects the user's dynamic settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings_rejected: Option<String>,
    /// One of the user's dynamic settings that a transient setting overrides. Only the elected manager reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overridden_setting: Option<String>,
    /// True if a cluster block refuses every new index. Only the elected manager reports it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub blocks_new_indices: bool,
}

/// The result of `_cluster/health`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Health {
    /// The status that the server reports.
    pub status: HealthStatus,
    /// Shard copies that are not allocated to any node.
    pub unassigned: u32,
    /// Shard copies that are being recovered.
    pub initializing: u32,
    /// Shard copies that are moving between nodes.
    pub relocating: u32,
    /// The first few indices that have a shard without an active primary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub red_indices: Vec<String>,
}

/// A cluster's health status, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
#[display(rename_all = "kebab-case")]
pub enum HealthStatus {
    /// All shard copies are active.
    Green,
    /// All primaries are active, but some replicas are not.
    Yellow,
    /// Some primaries are not active.
    Red,
}

/// The worst health among these reports. A node's view may lag, so one green report does not make the cluster green.
pub fn worst_health<'a>(reports: impl IntoIterator<Item = &'a SearchReport>) -> Option<&'a Health> {
    reports.into_iter().filter_map(|report| report.health.as_ref()).max_by_key(|health| health.status)
}
