//! What a server says about the failures that it survives: who votes, where the data is, and whether writes are durable.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The name under which the policy accepts too few voters.
pub const VOTES: &str = "votes";
/// The name under which the policy accepts too few replicas.
pub const REPLICAS: &str = "replicas";

/// One server's answer. It has only what can differ from the cluster's values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Tolerance {
    /// The votes in the database's configuration. Only a primary reports them, and only if a member can be configured without one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub electorate: Option<Electorate>,
    /// The durability settings that are weaker than the values promise, the worst first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub weak_settings: Vec<WeakSetting>,
    /// The data with the fewest copies, among that which needs every member that holds it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub underreplicated: Option<Underreplicated>,
    /// The highest replication factor in this datacenter of the data that clients need. Only a token ring reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_replicas: Option<u32>,
    /// Whether the server runs with the declared settings. Absent until they are compared, and if the driver does not compare them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsCheck>,
}

/// The result of comparing the declared settings with those of the running server. It has no values, which may be secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SettingsCheck {
    /// The names of the settings that have another value in the server. A long list is cut.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differing: Vec<String>,
    /// How a user applies them. Empty if none differs.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub remedy: String,
}

/// A keyspace or index that cannot spare a member, in a database whose users choose the replication.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Underreplicated {
    /// Its kind and name, such as `keyspace store`.
    pub name: String,
    /// The number of members that hold each part of it.
    pub copies: u32,
    /// How a user adds copies.
    pub remedy: String,
}

/// Who votes, whether or not it is up. A member that is still joining does not count.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Electorate {
    /// The members with data, up to the most voters that the database allows.
    pub members: usize,
    /// The members with data that vote, or that the pilots are about to give a vote.
    pub voters: usize,
    /// The voters that can be elected.
    pub candidates: usize,
    /// How a user gives a member its vote. Empty if all have one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub remedy: String,
}

/// A setting with which a failure can lose acknowledged writes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct WeakSetting {
    /// The database's name for it.
    pub name: String,
    /// How a user puts it right.
    pub remedy: String,
}

impl WeakSetting {
    /// The setting of this name.
    pub fn new(name: &str, remedy: impl Into<String>) -> Self {
        Self { name: name.to_owned(), remedy: remedy.into() }
    }
}

impl Tolerance {
    /// The answer of a server whose members all vote.
    pub fn with_settings(weak_settings: Vec<WeakSetting>) -> Self {
        Self { weak_settings, ..Self::default() }
    }

    /// The answer without the risks that have these names.
    #[must_use]
    pub fn without(mut self, accepted: &[String]) -> Self {
        let is_accepted = |name: &str| accepted.iter().any(|accepted| accepted.eq_ignore_ascii_case(name));
        self.weak_settings.retain(|setting| !is_accepted(&setting.name));
        if let Some(settings) = &mut self.settings {
            settings.differing.retain(|name| !is_accepted(name));
        }
        if is_accepted(VOTES) {
            self.electorate = None;
        }
        if is_accepted(REPLICAS) {
            self.underreplicated = None;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_accepted_risks_are_left_out() {
        let [first, second] = ["first", "second"].map(|name| WeakSetting::new(name, "reset it"));
        let all = Tolerance {
            electorate: Some(Electorate::default()),
            weak_settings: vec![first, second.clone()],
            underreplicated: Some(Underreplicated::default()),
            ..Tolerance::default()
        };
        assert_eq!(all.clone().without(&[]), all);
        let accepted = ["FIRST".to_owned(), VOTES.to_owned(), REPLICAS.to_owned()];
        assert_eq!(all.without(&accepted), Tolerance::with_settings(vec![second]));
    }

    #[test]
    fn accepted_difference_leaves_a_passed_check() {
        let check = SettingsCheck { differing: vec!["first".to_owned()], ..SettingsCheck::default() };
        let tolerance = Tolerance { settings: Some(check), ..Tolerance::default() };
        assert_eq!(tolerance.without(&["first".to_owned()]).settings, Some(SettingsCheck::default()));
    }
}
