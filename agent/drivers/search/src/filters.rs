//! The allocation filters of an index, evaluated as the server does.

use protocol::id::DatabaseIdentity;
use serde_json::Value;
use std::collections::BTreeMap;

/// The settings below `index.routing.allocation`.
pub(super) struct IndexFilters<'a>(pub(super) &'a Value);

impl IndexFilters<'_> {
    /// Whether they certainly keep the index off this node. Filters by address or tier never do.
    pub(super) fn refuse(&self, id: &DatabaseIdentity, name: &str, attributes: &BTreeMap<String, String>) -> bool {
        let matches = |(attribute, patterns): (&String, &Value)| {
            let value = match attribute.as_str() {
                "_id" => Some(id.as_str()),
                "_name" | "name" => Some(name),
                _ if attribute.starts_with('_') => return None,
                _ => attributes.get(attribute).map(String::as_str),
            };
            let mut patterns = patterns.as_str()?.split(',').map(str::trim);
            Some(value.is_some_and(|value| patterns.any(|pattern| is_match(pattern, value))))
        };
        let results = |kind: &str| -> Vec<Option<bool>> {
            let filters = self.0[kind].as_object().into_iter().flatten();
            // The server ignores empty values, and has another decider for the tier preference.
            filters.filter(|(attribute, value)| *value != "" && *attribute != "_tier_preference").map(matches).collect()
        };
        let included = results("include");
        results("require").contains(&Some(false))
            || results("exclude").contains(&Some(true))
            || (!included.is_empty() && included.iter().all(|result| *result == Some(false)))
    }
}

/// `*` stands for any text.
pub(super) fn is_match(pattern: &str, value: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once('*') else { return pattern == value };
    let Some(value) = value.strip_prefix(prefix) else { return false };
    (0..=value.len()).filter_map(|start| value.get(start..)).any(|suffix| is_match(rest, suffix))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn node_is_refused_only_for_certain() {
        let attributes = BTreeMap::from([("temp".to_owned(), "hot".to_owned())]);
        for (filters, refused) in [
            (json!(null), false),
            (json!({ "require": { "temp": "warm" } }), true),
            (json!({ "require": { "temp": "h*" } }), false),
            (json!({ "require": { "temp": "" } }), false),
            (json!({ "require": { "zone": "a" } }), true),
            (json!({ "require": { "_ip": "10.0.0.1" } }), false),
            (json!({ "include": { "temp": "warm, hot" } }), false),
            (json!({ "include": { "temp": "warm", "_tier_preference": "data_hot" } }), true),
            (json!({ "include": { "temp": "warm", "_host": "a" } }), false),
            (json!({ "exclude": { "_name": "orders-*-0" } }), true),
            (json!({ "exclude": { "_id": "other" } }), false),
        ] {
            let found = IndexFilters(&filters).refuse(&DatabaseIdentity::new("id"), "orders-hot-0", &attributes);
            assert_eq!(found, refused, "{filters}");
        }
    }
}
