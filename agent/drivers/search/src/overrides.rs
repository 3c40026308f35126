//! The cluster settings with which the server behaves otherwise than the cluster's values say. Pure.

use crate::cluster_settings::{ClusterSettings, ENABLE, HOLD};
use crate::partial_results::is_default;
use protocol::tolerance::WeakSetting;
use serde_json::Value;
use std::collections::BTreeMap;

/// A restore overrides it while it switches indices.
const AUTO_CREATE: &str = "action.auto_create_index";

/// One of the `wanted` settings whose value a transient setting replaces.
pub(crate) fn overridden(settings: &ClusterSettings, wanted: &BTreeMap<String, Value>) -> Option<String> {
    let differs = |name: &str, value: &Value| settings.transient.get(name).is_some_and(|found| found != value);
    let mut listed = wanted.iter().filter(|(name, _)| name.as_str() != AUTO_CREATE && !is_default(name, wanted));
    let (name, _) = listed.find(|(name, value)| differs(name, value))?;
    Some(name.clone())
}

/// A restriction of allocation that is neither the pilots' nor `wanted`. The cluster stays green until it needs a replica.
pub(crate) fn withheld_replicas(settings: &ClusterSettings, wanted: &BTreeMap<String, Value>) -> Option<WeakSetting> {
    let is_expected = settings.text(HOLD).is_some() || wanted.contains_key(ENABLE);
    let (scope, value) = match settings.transient.get(ENABLE) {
        Some(value) => ("transient", value.as_str()?),
        None if is_expected => return None,
        None => ("persistent", settings.text(ENABLE)?),
    };
    if value.eq_ignore_ascii_case("all") {
        return None;
    }
    let remedy = format!("set this {scope} cluster setting to null, so that new and lost replicas are allocated");
    Some(WeakSetting::new(ENABLE, remedy))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;
    use serde_json::json;

    fn settings(json: &Value) -> ClusterSettings {
        ClusterSettings::deserialize(json).expect("settings")
    }

    #[test]
    fn only_a_differing_transient_value_overrides() {
        let wanted = BTreeMap::from([("a".to_owned(), json!("1")), (AUTO_CREATE.to_owned(), json!("true"))]);
        let same = settings(&json!({ "transient": { "a": "1", "b": "2", AUTO_CREATE: "-orders" } }));
        assert_eq!(overridden(&same, &wanted), None);
        assert_eq!(overridden(&settings(&json!({ "transient": { "a": "2" } })), &wanted).as_deref(), Some("a"));
    }

    #[test]
    fn only_a_restriction_from_outside_is_weak() {
        for (json, is_weak) in [
            (json!({}), false),
            (json!({ "persistent": { ENABLE: "primaries" } }), true),
            (json!({ "persistent": { ENABLE: "primaries", HOLD: "true" } }), false),
            (json!({ "persistent": { ENABLE: "all" }, "transient": { ENABLE: "primaries" } }), true),
            (json!({ "persistent": { ENABLE: "none" }, "transient": { ENABLE: "ALL" } }), false),
        ] {
            assert_eq!(withheld_replicas(&settings(&json), &BTreeMap::new()).is_some(), is_weak, "{json}");
        }
        let wanted = BTreeMap::from([(ENABLE.to_owned(), json!("none"))]);
        assert_eq!(withheld_replicas(&settings(&json!({ "persistent": { ENABLE: "none" } })), &wanted), None);
    }
}
