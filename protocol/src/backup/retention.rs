//! What the cluster state holds about retention.

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The `action` of a request to keep a backup.
pub const KEEP: &str = "keep";

/// A calendar period of which one backup is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[serde(rename_all = "camelCase")]
#[display(rename_all = "kebab-case")]
pub enum Tier {
    /// From Monday to Sunday.
    Weekly,
    /// A calendar month.
    Monthly,
    /// A calendar year.
    Yearly,
}

/// Why a backup stays beyond `keep` and `keepFor`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hold {
    /// A user keeps it until it is released.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub kept: bool,
    /// The tiers in which it stands for its period.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub tiers: BTreeSet<Tier>,
    /// The log after it is no longer kept, so it restores only as it was taken.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub thinned: bool,
}

impl Hold {
    /// Whether any reason is left. A backup that a user took can also outlast its log without one.
    pub fn applies(&self) -> bool {
        self.kept || !self.tiers.is_empty()
    }
}

/// The coordinators' wall clock, as it was last recorded. All figures are seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClockRecord {
    /// Its Unix time.
    pub seen: u64,
    /// After how long it is to be recorded again.
    pub interval: u64,
    /// The leaps that retention does not count yet, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub leaps: Vec<Leap>,
}

/// Time that no coordinator has seen pass. The clock was set ahead, or the cluster did not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Leap {
    /// Its length.
    pub seconds: u64,
    /// For how much longer the clock must run before it counts.
    pub doubted_for: u64,
}

/// An encryption key that a backup needs, and that is not configured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MissingKey {
    /// The key's ID.
    pub id: String,
    /// The newest backup that needs it.
    pub backup: String,
}

/// The result of comparing the stored backups with the configured encryption keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeySurvey {
    /// The number of backup steps that had run by then.
    pub sequence: u64,
    /// The key of the newest backup that cannot be decrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<MissingKey>,
    /// True if the destination has no backup of this cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub empty: bool,
}

/// What retention knows beyond the list of backups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Retention {
    /// By the backups' names. A hold without a listed backup, or without any effect, is not stored.
    #[serde(skip)]
    pub holds: BTreeMap<String, Hold>,
    /// Present while the policy lets anything expire with time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockRecord>,
    /// The last [`KeySurvey::missing`], for a database without a log archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_key: Option<MissingKey>,
    /// How many backups the pilots have started because of that key.
    pub backups_for_key: u8,
}

impl Retention {
    /// Whether this backup stays beyond `keep` and `keepFor`.
    pub fn is_held(&self, backup: &str) -> bool {
        self.holds.get(backup).is_some_and(Hold::applies)
    }

    /// Whether a user keeps this backup.
    pub fn is_kept(&self, backup: &str) -> bool {
        self.holds.get(backup).is_some_and(|hold| hold.kept)
    }
}

/// Why a kept backup is not deleted.
pub fn refusal_to_delete(backup: &str) -> String {
    format!("{backup} is kept until you release it: run `pilot backup keep {backup} --release` first")
}
