//! A *standby* cluster keeps a copy of another cluster's log archive on each volume, until it is promoted.
//!
//! Times are in Unix milliseconds, by the source's clock.

use crate::backup::Failure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The annotation of the StatefulSet with a [`Request`] as JSON.
pub const ANNOTATION: &str = "request.pilotmesh.io/standby";
/// Its key among the requests.
pub const REQUEST_KEY: &str = "standby";

/// The cluster's part among the sites of one database. The coordinator records it, and each member keeps it on its volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Site {
    /// Rises with each change.
    pub serial: u64,
    /// What the cluster does.
    pub role: SiteRole,
    /// The cluster that it follows or has followed, as `NAME/CLUSTER-ID`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The running or last promotion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promotion: Option<Promotion>,
    /// The [`Promotion::serial`] of the last one that was completed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub completed: Option<u64>,
    /// The one promotion that a demoted cluster hands over to, as `CLUSTER-ID.SERIAL`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
}

/// What a cluster does. Only a primary site takes the clients' writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum SiteRole {
    /// It serves.
    #[default]
    Primary,
    /// It keeps its data, and is fenced.
    Demoted,
    /// It follows its source.
    Standby,
    /// Its copy is becoming its data.
    Promoting,
}

/// An approved promotion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Promotion {
    /// The serial of its approval.
    pub serial: u64,
    /// How much of the source's log it needs.
    pub goal: PromotionGoal,
    /// The tasks that have been opened for it.
    pub attempts: u32,
    /// Once it is complete, the time at which the source's archive ended then.
    pub archived: Option<u64>,
}

/// How much of the source's log a promotion needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum PromotionGoal {
    /// All, up to the source's fence.
    HandOver,
    /// All that can be read, and at least the commits up to this time.
    AtLeast(u64),
    /// The commits up to this time, and no later one.
    Until(u64),
}

impl Site {
    /// Whether clients must not write.
    pub fn is_fenced(&self) -> bool {
        self.role != SiteRole::Primary
    }

    /// Whether the members keep copies.
    pub fn follows(&self) -> bool {
        matches!(self.role, SiteRole::Standby | SiteRole::Promoting)
    }

    /// The promotion that is under way.
    pub fn promoting(&self) -> Option<Promotion> {
        if self.role == SiteRole::Promoting { self.promotion } else { None }
    }

    /// The [`Self::successor`] that the source must name for that promotion.
    pub fn token(&self, cluster_id: &str) -> Option<String> {
        Some(format!("{cluster_id}.{}", self.promoting()?.serial))
    }
}

/// A user's request. It applies only to the state that the user has seen, so it runs once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The cluster's ID.
    pub cluster: String,
    /// The [`Site::serial`].
    pub serial: u64,
    /// What to do.
    pub change: Change,
}

/// What a user can ask for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Change {
    /// Become a standby.
    Follow,
    /// Stop following, and stay fenced.
    Cancel,
    /// Become the primary site, with the copy.
    Promote(PromotionGoal),
    /// Call off the promotion.
    Abort,
    /// Stop taking writes, and hand over to this successor, if any.
    Demote(Option<String>),
    /// Take writes again, with the cluster's own data.
    Reopen,
}

/// A member's part in following and fencing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StandbyReport {
    /// The newest site that it knows.
    pub site: Site,
    /// Whether its volume has the fence.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub fenced: bool,
    /// Since when this primary has kept its clients out for a restore, by its own clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closed_at: Option<u64>,
    /// Why the fence is not as the site requires, or the cluster cannot hand over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fence_problem: Option<Failure>,
    /// Up to when the log archive may lack a record of the site's fences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unrecorded_until: Option<u64>,
    /// Present if it has `follow.archive`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyReport>,
}

/// The state of a member's copy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CopyReport {
    /// The source, once it is found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The time of the copy's last commit. Absent while there is no copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<u64>,
    /// The time of the archive's last commit. An idle source adds one about every ten seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archived: Option<u64>,
    /// Whether the archive has not grown for a minute.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub silent: bool,
    /// The configured delay.
    pub delay_seconds: u64,
    /// While it downloads a backup, the bytes so far and in total.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staging: Option<(u64, u64)>,
    /// Why the copy does not advance.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The serial of a promotion that this problem has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<u64>,
    /// After a promotion, whether the source has gone on without a fence.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub source_open: bool,
    /// The history of the source's log that the copy belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<String>,
    /// Whether another cluster has taken writes that the source lacks. `problem` names it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
    /// Since when the source is fenced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_fenced: Option<u64>,
    /// When the source was promoted in place of this cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_promoted: Option<u64>,
}
