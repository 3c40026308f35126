//! The indices for which a template of the cluster's values chooses a setting. Pure.

use crate::filters::is_match;
use bootstrap::access::schema::DeclaredSchema;
use serde_json::Value;

/// The name patterns of those indices.
#[derive(Debug, Default)]
pub(crate) struct Chosen(Vec<String>);

impl Chosen {
    /// `name` is the last word of the setting's name.
    pub(crate) fn of(schema: &DeclaredSchema, name: &str, value: &str) -> Self {
        let chooses = |body: &Value| has_setting(&body["template"]["settings"], name, value);
        let mut patterns = Vec::new();
        for template in schema.index_templates.iter().filter(|template| chooses(&template.body)) {
            patterns.extend(texts(&template.body["index_patterns"]));
        }
        for component in schema.component_templates.iter().filter(|component| chooses(&component.body)) {
            let bodies = schema.index_templates.iter().map(|template| &template.body);
            let users: Vec<&Value> =
                bodies.filter(|body| texts(&body["composed_of"]).contains(&component.name)).collect();
            // The templates that use it are not declared, and can be for any index.
            if users.is_empty() {
                patterns.push("*".to_owned());
            }
            patterns.extend(users.into_iter().flat_map(|body| texts(&body["index_patterns"])));
        }
        Self(patterns)
    }

    pub(crate) fn covers(&self, index: &str) -> bool {
        self.0.iter().any(|pattern| is_match(pattern, index) || is_match(&format!(".ds-{pattern}-*"), index))
    }
}

/// A request may give a single text without a list.
fn texts(json: &Value) -> Vec<String> {
    let items = json.as_array().into_iter().flatten().chain([json]);
    items.filter_map(Value::as_str).map(str::to_owned).collect()
}

/// A setting's name may be written with dots, as nested objects, or as both. A number may be quoted.
fn has_setting(settings: &Value, name: &str, value: &str) -> bool {
    settings.as_object().into_iter().flatten().any(|(key, found)| {
        let text = found.as_str().map_or_else(|| found.to_string(), str::to_owned);
        let is_it = key.rsplit('.').next() == Some(name) && text.eq_ignore_ascii_case(value);
        is_it || has_setting(found, name, value)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use bootstrap::access::schema::DeclaredJson;
    use serde_json::json;

    fn entry(name: &str, body: Value) -> DeclaredJson {
        DeclaredJson { name: name.to_owned(), body }
    }

    #[test]
    fn template_chooses_only_for_its_own_indices() {
        let logs = json!({ "index_patterns": "logs", "template": { "settings": { "index.number_of_replicas": 0 } } });
        let fast = json!({ "template": { "settings": { "translog": { "durability": "async" } } } });
        let events = json!({ "index_patterns": ["events-*"], "composed_of": ["fast"] });
        let mut schema = DeclaredSchema {
            index_templates: vec![entry("logs", logs), entry("events", events)],
            component_templates: vec![entry("fast", fast)],
            ..DeclaredSchema::default()
        };
        let single = Chosen::of(&schema, "number_of_replicas", "0");
        assert!(single.covers("logs") && single.covers(".ds-logs-000001") && !single.covers("events-1"));
        let weak = Chosen::of(&schema, "durability", "async");
        assert!(weak.covers("events-1") && !weak.covers("logs"));
        schema.index_templates.clear();
        assert!(Chosen::of(&schema, "durability", "async").covers("orders"));
    }
}
