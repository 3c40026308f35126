//! What the policy's rules read from the members, and what the coordinator reports about each rule.

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::IntoStaticStr;

/// A measured number.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema, Display)]
#[serde(transparent)]
pub struct Reading(f64);

impl Reading {
    /// Rounds to three significant digits, and to at most three decimals. Noise below that would keep gossip busy.
    pub fn rounded(value: f64) -> Option<Self> {
        if !value.is_finite() {
            return None;
        }
        let digits = value.abs().max(0.1).log10().floor() as i32 + 1;
        let scale = 10f64.powi((3 - digits).abs());
        if digits > 3 {
            return Some(Self((value / scale).round() * scale));
        }
        Some(Self((value * scale).round() / scale))
    }

    /// The number.
    pub fn value(self) -> f64 {
        self.0
    }
}

impl PartialEq for Reading {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_bits() == other.0.to_bits()
    }
}

impl Eq for Reading {}

/// A member's measurements, by the name that rules use, such as `cpu.usedPercent`.
pub type Readings = BTreeMap<String, Reading>;

/// One of the policy's rules, as the coordinator evaluated it last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RuleStatus {
    /// The rule's name.
    pub name: String,
    /// What it does and when, as `pilot policy explain` prints it. Absent if the answering pilot has another policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// How far it is from acting.
    pub state: RuleState,
    /// The facts in its expression. A value is null if a member has not reported it.
    #[serde(default)]
    pub facts: BTreeMap<String, Option<Reading>>,
    /// Since when its expression has had this value, in Unix seconds. Absent while it is false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// When its `for` and its cooldown will have passed, in Unix seconds. Present only while it waits for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_at: Option<u64>,
    /// Why it does not act.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// What it did last. Absent if it has not acted since the coordinator's pilot started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_action: Option<RuleAction>,
    /// What the coordinator has learned. Only the rule of `scale.target.learn` has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forecast: Option<Forecast>,
}

/// The sizes that the coordinator expects the targets to need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Forecast {
    /// The hours of the last three weeks whose load it knows.
    pub learned_hours: u32,
    /// How long the last join took. Absent until it has timed one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join_seconds: Option<u64>,
    /// The start of the present hour, in Unix seconds.
    pub from: u64,
    /// The policy's `scale.timeZone`.
    pub time_zone: String,
    /// The size for each of the 24 hours from then on, within the bounds. Null for an hour with too little history.
    pub members: Vec<Option<u32>>,
}

/// A change that a rule has made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RuleAction {
    /// When, in Unix seconds.
    pub time: u64,
    /// The change, and the values that led to it.
    pub message: String,
}

/// How far a rule is from acting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum RuleState {
    /// It acts now.
    Due,
    /// It has been true for long enough, but a guard, a cooldown or a bound holds it.
    Held,
    /// It is true, but has not been for as long as its `for`.
    Pending,
    /// Only the primary has the load, so more replicas would not help.
    PrimaryOnly,
    /// A target is exceeded by load that more members would not take, such as that of one hot shard.
    Unshared,
    /// It is true, and nothing is left to do.
    Met,
    /// It is false.
    False,
    /// A fact that it needs is missing, or a newer pilot has reported another state.
    #[serde(other)]
    Unknown,
}

impl RuleState {
    /// Every state.
    pub const ALL: [Self; 8] = [
        Self::Due,
        Self::Held,
        Self::Pending,
        Self::PrimaryOnly,
        Self::Unshared,
        Self::Met,
        Self::False,
        Self::Unknown,
    ];

    /// The name in JSON and metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_keeps_three_significant_digits() {
        let shown = |value| Reading::rounded(value).map(|reading| reading.to_string());
        for (value, text) in [(0.0, "0"), (0.01234, "0.012"), (1.2345, "1.23"), (59.96, "60"), (123_456.0, "123000")] {
            assert_eq!(shown(value).as_deref(), Some(text));
        }
        assert_eq!(shown(f64::NAN), None);
    }
}
