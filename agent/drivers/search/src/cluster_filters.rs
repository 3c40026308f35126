//! Keeps the user's cluster-wide allocation filters in force beside those of the pilots.
//!
//! Of the keys below `exclude` or `include`, Elasticsearch applies only those that the last update changed. So an update
//! changes them all, by repeating an item of each, and a second one removes the repetitions.

use super::Product;
use super::cluster_settings::{ClusterSettings, EXCLUDE, INCLUDE, items};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const GROUPS: [&str; 2] = ["cluster.routing.allocation.exclude.", "cluster.routing.allocation.include."];
/// The digest of the filters that the pilots last put in force together. Absent if the user had none.
const IN_FORCE: &str = "cluster.metadata.pilotmesh.filters";

/// The scope and the value of each filter that applies, by its name.
struct Filters<'a>(BTreeMap<&'a str, (&'static str, &'a Value)>);

impl<'a> Filters<'a> {
    fn of(settings: &'a ClusterSettings) -> Self {
        let mut filters = BTreeMap::new();
        for (scope, values) in [("persistent", &settings.persistent), ("transient", &settings.transient)] {
            for (name, value) in values {
                // An empty transient value turns a persistent one off.
                if !value.is_null() {
                    filters.remove(name.as_str());
                }
                if GROUPS.iter().any(|group| name.starts_with(group)) && items(value).next().is_some() {
                    filters.insert(name.as_str(), (scope, value));
                }
            }
        }
        Self(filters)
    }

    fn digest(&self) -> Option<String> {
        if self.0.keys().all(|name| [INCLUDE, EXCLUDE].contains(name)) {
            return None;
        }
        Some(BASE64_STANDARD.encode(Sha256::digest(json!(self.0).to_string())))
    }
}

/// Whether a change of one filter may have cancelled the others.
pub(super) fn may_be_cancelled(product: Product, settings: &ClusterSettings) -> bool {
    product == Product::Elasticsearch && Filters::of(settings).digest().as_deref() != settings.text(IN_FORCE)
}

/// Whether the filters are still as this update has left them. Otherwise the next would undo another writer's change.
pub(super) fn are_as_written(settings: &ClusterSettings, update: &Value) -> bool {
    let written = ClusterSettings::deserialize(update).unwrap_or_default();
    Filters::of(&written).0 == Filters::of(settings).0
}

/// The value without the repetitions of an unfinished update.
fn plain(value: &Value) -> Value {
    let mut all: Vec<&str> = items(value).collect();
    let count = all.len();
    while all.len() > 1 && all.last() == all.first() {
        all.pop();
    }
    if all.len() == count { value.clone() } else { json!(all.join(",")) }
}

/// The updates of the cluster settings that have the effect of this one, and leave every filter in force.
pub(super) fn updates(product: Product, settings: &ClusterSettings, mut update: Value) -> Vec<Value> {
    let mut updated = settings.clone();
    updated.persistent.extend(update.get("persistent").and_then(Value::as_object).cloned().unwrap_or_default());
    updated.transient.extend(update.get("transient").and_then(Value::as_object).cloned().unwrap_or_default());
    if !may_be_cancelled(product, settings) && !may_be_cancelled(product, &updated) {
        return vec![update];
    }
    for value in updated.persistent.values_mut().chain(updated.transient.values_mut()) {
        *value = plain(value);
    }
    let before = Filters::of(settings);
    let after = Filters::of(&updated);
    // No digest equals this, so the pilots start over if the second update is never sent.
    update["persistent"][IN_FORCE] = json!("changing");
    let mut second = json!({ "persistent": { IN_FORCE: after.digest() } });
    for (name, (scope, value)) in after.0 {
        let mut repeated: Vec<&str> = items(value).collect();
        let Some(&first) = repeated.first() else { continue };
        repeated.push(first);
        if before.0.get(name).is_some_and(|(_, old)| items(old).count() == repeated.len()) {
            repeated.push(first);
        }
        update[scope][name] = json!(repeated.join(","));
        second[scope][name] = value.clone();
    }
    vec![update, second]
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "cluster.routing.allocation.exclude._name";

    fn settings(value: Value) -> ClusterSettings {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn both_updates_change_every_filter_in_its_own_scope() {
        let before = settings(json!({ "transient": { NAME: ["a", "b"] } }));
        let sent = updates(Product::Elasticsearch, &before, json!({ "persistent": { EXCLUDE: "x" } }));
        assert_eq!(sent[0]["transient"][NAME], "a,b,a");
        assert_eq!(sent[0]["persistent"][EXCLUDE], "x,x");
        assert_eq!(sent[1]["transient"][NAME], json!(["a", "b"]));
        assert!(may_be_cancelled(Product::Elasticsearch, &settings(sent[0].clone())));
        let mut after = settings(sent[1].clone());
        assert!(!may_be_cancelled(Product::Elasticsearch, &after));
        after.transient.clear();
        assert!(may_be_cancelled(Product::Elasticsearch, &after));
    }

    #[test]
    fn overlapping_update_stops_the_first_and_leaves_no_repetition() {
        let first = updates(Product::Elasticsearch, &settings(json!({ "persistent": { NAME: "a" } })), json!({}));
        let halfway = settings(first[0].clone());
        assert!(are_as_written(&halfway, &first[0]));
        let other = updates(Product::Elasticsearch, &halfway, json!({ "persistent": { EXCLUDE: "x" } }));
        assert!(!are_as_written(&settings(other[0].clone()), &first[0]));
        assert_eq!(other[1]["persistent"][NAME], "a");
    }

    #[test]
    fn cluster_without_filters_of_the_user_gets_one_update() {
        let update = json!({ "persistent": { EXCLUDE: "x" } });
        assert_eq!(updates(Product::Elasticsearch, &settings(json!({})), update.clone()), [update]);
    }
}
