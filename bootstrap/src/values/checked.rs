//! Valid Helm values, and what the chart's own add to the manifests of their cluster.

use super::without_spec;
use crate::database::Profile;
use crate::database::input::Loaded;
use crate::manifest::node::NodeExt;
use crate::manifest::{Map, Value};
use crate::{monitoring, names, permissions};
use policies::policy::file::{Node, Written};
use policies::world::Kept;

/// The result for valid values.
#[derive(Debug)]
pub struct CheckedValues {
    /// The database that they select.
    pub profile: &'static Profile,
    /// What is ignored, or may not work as the user expects.
    pub warnings: Vec<String>,
    /// The cluster resource that has them as its spec.
    pub loaded: Loaded,
    pub(super) root: Node,
}

impl CheckedValues {
    /// Where `document` has the cluster resource stored.
    pub fn document(&self) -> Option<Kept> {
        self.is("document", true).then_some(Kept::Object)
    }

    /// Whether they have `wait`.
    pub fn waits(&self) -> bool {
        self.root.find("wait").is_some()
    }

    /// Whether they have `adopted`, for which only the chart can render the StatefulSet.
    pub fn is_adopted(&self) -> bool {
        self.root.find("adopted").is_some()
    }

    /// Why manifests must not be printed for these values.
    pub fn objection_to_manifests(&self) -> Option<String> {
        let has_entries = |name: &&str| self.root.find(name).is_some_and(|value| !value.entries().is_empty());
        let of_chart: Vec<&str> = ["adopted", "egress", "helperLabels"].into_iter().filter(has_entries).collect();
        if !of_chart.is_empty() {
            return Some(format!("only the chart renders {}: use `helm template`", of_chart.join(" and ")));
        }
        if self.root.find("monitoring.runbookUrl").is_some() && self.root.find("monitoring.runbookBaseUrl").is_none() {
            return Some(
                "only the chart renders monitoring.runbookUrl: set monitoring.runbookBaseUrl instead".to_owned(),
            );
        }
        let objection = self.loaded.omitted.objection_to_manifests()?;
        Some(without_spec(&objection).replace("into its spec", "into its values"))
    }

    /// Applies `networkPolicy`, `resizeInPlace` and `monitoring` to the rendered objects.
    pub fn add_chart_objects(&self, objects: &mut Vec<Map>) {
        if self.is("networkPolicy", false) {
            objects.retain(|object| object.get("kind").and_then(Value::text) != Some("NetworkPolicy"));
        }
        let metadata = &self.loaded.cluster.metadata;
        if self.is("resizeInPlace", true) {
            let name = names::account(&metadata.name);
            let is_pilots_role = |object: &&mut Map| {
                object.get("kind").and_then(Value::text) == Some("Role")
                    && object.get("metadata").and_then(Value::name) == Some(&name)
            };
            objects.iter_mut().filter(is_pilots_role).for_each(permissions::allow_resize);
        }
        if let Some(value) = self.root.find("monitoring") {
            let labels = self.profile.labels(&metadata.name);
            let namespace = metadata.namespace.as_deref().unwrap_or_default();
            objects.extend(monitoring::objects(&Value::from(value), &labels, namespace, &labels.selector()));
        }
    }

    fn is(&self, name: &str, flag: bool) -> bool {
        self.root.find(name).is_some_and(|node| node.value == Written::Flag(flag))
    }
}
