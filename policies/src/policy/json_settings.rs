//! The settings that are lists or flags, which [`Value`](super::setting::Value) cannot hold.

use super::{Policy, backup_exclusions, protection};
use serde_json::{Value, json};

/// The path and value of each such setting.
pub fn json_settings(policy: &Policy) -> Vec<(&'static str, Value)> {
    let mut settings = policy.repair_exclusions.settings().to_vec();
    settings.push((protection::QUERIES, json!(policy.protection.drill_queries)));
    settings.push((backup_exclusions::PATH, json!(policy.protection.excluded)));
    settings
}

/// Those that differ from their defaults. Only these are hashed and written, so older pilots can read the rest.
pub fn changed_json_settings(policy: &Policy) -> Vec<(&'static str, Value)> {
    let defaults = json_settings(&Policy::default());
    json_settings(policy).into_iter().filter(|setting| !defaults.contains(setting)).collect()
}
