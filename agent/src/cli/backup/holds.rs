//! Why each backup stays, for `pilot backup list`.

use protocol::backup::Summary;
use protocol::backup::retention::{Hold, Retention};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The reason of a backup that only `keep` or `keepFor` covers.
const RECENT: &str = "recent";
/// The reason of a user's backup that is older than the daily ones.
const REQUESTED: &str = "requested";
const UNTIL_RELEASED: &str = "until released";

/// What is known about the backups beyond their summaries.
#[derive(Default)]
pub(super) struct Holds {
    /// `None` for a destination, which does not record the reasons.
    reasons: Option<BTreeMap<String, Hold>>,
    /// The backups whose log is no longer kept.
    pub(super) thinned: BTreeSet<String>,
}

impl Holds {
    pub(super) fn of_cluster(retention: &Retention) -> Self {
        let thinned = retention.holds.iter().filter(|(_, hold)| hold.thinned).map(|(name, _)| name.clone());
        Self { thinned: thinned.collect(), reasons: Some(retention.holds.clone()) }
    }

    pub(super) fn has_reasons(&self) -> bool {
        self.reasons.is_some()
    }

    /// Why this backup stays.
    pub(super) fn reasons(&self, backup: &str) -> Option<Vec<String>> {
        let Some(hold) = self.reasons.as_ref()?.get(backup) else { return Some(vec![RECENT.to_owned()]) };
        if !hold.applies() {
            return Some(vec![REQUESTED.to_owned()]);
        }
        let by_user = hold.kept.then(|| UNTIL_RELEASED.to_owned());
        Some(by_user.into_iter().chain(hold.tiers.iter().map(ToString::to_string)).collect())
    }

    /// The reasons by the backups' names. Null if they are unknown.
    pub(super) fn json(&self, backups: &[Summary]) -> Value {
        let reasons = backups.iter().map(|backup| Some((&backup.name, self.reasons(&backup.name)?)));
        json!(reasons.collect::<Option<BTreeMap<_, _>>>().filter(|_| self.has_reasons()))
    }

    /// The listed backups whose log is no longer kept.
    pub(super) fn without_log<'a>(&self, backups: &'a [Summary]) -> Vec<&'a Summary> {
        backups.iter().filter(|backup| self.thinned.contains(&backup.name)).collect()
    }

    /// A warning for each damaged backup that retention will not delete soon.
    pub(super) fn warnings(&self, backups: &[Summary]) -> Vec<String> {
        let is_held = |name: &str| self.reasons.as_ref().is_some_and(|holds| holds.contains_key(name));
        let damaged = backups.iter().filter(|backup| backup.damaged && is_held(&backup.name));
        let problem = "is damaged and stays, so deleting others may free no space: repair or delete it";
        damaged.map(|backup| format!("warning: backup {} {problem}", backup.name)).collect()
    }
}
