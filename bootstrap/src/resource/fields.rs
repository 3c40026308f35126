//! The paths of all fields of a spec, from its schema and the policy's.

use serde_json::Value;
use std::collections::BTreeSet;

/// Paths such as `policy.backup.schedule`. The items of a list add no step.
pub(crate) struct Fields(BTreeSet<String>);

impl Fields {
    /// Takes the schema of a spec.
    pub(crate) fn of(spec: &Value) -> Self {
        let policy: Value = serde_json::from_str(&policies::policy::reference::schema()).unwrap_or_default();
        let mut fields = Self(BTreeSet::new());
        fields.add(spec, spec, "");
        fields.add(&policy, &policy["properties"]["spec"], "policy.");
        fields
    }

    fn add(&mut self, root: &Value, schema: &Value, prefix: &str) {
        let target = schema["$ref"].as_str().and_then(|reference| root.pointer(reference.trim_start_matches('#')));
        let parts = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|keyword| schema[keyword].as_array()).flatten();
        for part in parts.chain(target).chain(schema.get("items")) {
            self.add(root, part, prefix);
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            self.0.insert(format!("{prefix}{name}"));
            self.add(root, field, &format!("{prefix}{name}."));
        }
    }

    pub(crate) fn has(&self, path: &str) -> bool {
        self.0.contains(path)
    }

    /// The least nested fields with the same name whose path only adds sections to this one, or leaves some out.
    pub(crate) fn namesakes(&self, path: &str) -> Vec<&str> {
        let depth = |path: &str| path.split('.').count();
        let is_namesake = |field: &&str| field.rsplit('.').next() == path.rsplit('.').next();
        // `metrics.image` is not the database's `image`, but `pod.image` is.
        let may_move_up = path.starts_with("pod.") || path.starts_with("policy.");
        let is_related = |field: &&str| {
            contains_steps(field, path) || (contains_steps(path, field) && (may_move_up || depth(field) > 1))
        };
        let mut found: Vec<&str> = self.0.iter().map(String::as_str).filter(is_namesake).filter(is_related).collect();
        let distance = |field: &str| depth(field).abs_diff(depth(path));
        let least = found.iter().map(|field| distance(field)).min();
        found.retain(|field| Some(distance(field)) == least);
        found
    }
}

/// Whether the longer path has all steps of the shorter, in their order.
fn contains_steps(longer: &str, shorter: &str) -> bool {
    let mut steps = longer.split('.');
    shorter.split('.').all(|wanted| steps.any(|step| step == wanted))
}
