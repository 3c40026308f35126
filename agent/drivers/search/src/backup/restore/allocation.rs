//! Finds the allocation settings of a backup's indices that no member of this cluster satisfies.

use crate::backup::api::{Api, number, rows, text};
use crate::cluster_settings::items;
use crate::filters::is_match;
use driver_core::backup::Result;
use hyper::Method;
use serde_json::{Map, Value};
use std::convert::identity;

/// All allocation settings of an index.
pub(super) const ALL: &str = "index.routing.allocation.*";
/// With `none`, no shard could be restored. A probe overrides it, so its value is unknown.
pub(super) const ENABLE: &str = "index.routing.allocation.enable";
const OF_INDEX: &str = "index.routing.allocation.";
const OF_CLUSTER: &str = "cluster.routing.allocation.";
const TIERS: &str = "index.routing.allocation.include._tier_preference";
const PER_NODE: &str = "index.routing.allocation.total_shards_per_node";

/// A node's ID, and its entry in `_nodes`.
struct Node(String, Value);

/// The nodes that may get shards.
pub(super) struct DataNodes(Vec<Node>);

/// How many of a rule's values a node must match.
#[derive(Clone, Copy)]
enum Must {
    All,
    One,
    None,
}

/// Settings that are kept or dropped together.
struct Rule<'a> {
    must: Must,
    /// Each setting's name, node attribute and value.
    filters: Vec<(&'a String, &'a str, &'a Value)>,
}

impl Node {
    fn has_role(&self, wanted: impl Fn(&str) -> bool) -> bool {
        rows(&self.1["roles"]).filter_map(Value::as_str).any(wanted)
    }

    fn matches(&self, attribute: &str, pattern: &str) -> bool {
        let Self(id, info) = self;
        let value = match attribute {
            "_id" => return pattern == id,
            "_tier" | "_tier_preference" => return self.has_role(|role| role == "data" || role == pattern),
            "_name" | "name" => &info["name"],
            "_ip" | "_host_ip" | "_publish_ip" => &info["ip"],
            "_host" if is_match(pattern, &text(&info["ip"])) => return true,
            "_host" => &info["host"],
            _ => &info["attributes"][attribute],
        };
        value.as_str().is_some_and(|value| is_match(pattern, value))
    }
}

impl Rule<'_> {
    fn allows(&self, node: &Node) -> bool {
        let mut matches = self
            .filters
            .iter()
            .flat_map(|(_, attribute, value)| items(value).map(|item| node.matches(attribute, item)));
        match self.must {
            Must::All => matches.all(identity),
            Must::One => matches.any(identity),
            Must::None => !matches.any(identity),
        }
    }
}

fn rules<'a>(settings: &'a Map<String, Value>, prefix: &str) -> Vec<Rule<'a>> {
    let mut rules = Vec::new();
    let mut included = Vec::new();
    for (name, value) in settings.iter().filter(|(_, value)| items(value).next().is_some()) {
        let Some((kind, attribute)) = name.strip_prefix(prefix).and_then(|rest| rest.split_once('.')) else { continue };
        let filter = (name, attribute, value);
        match kind {
            "include" if name != TIERS => included.push(filter),
            "include" => rules.push(Rule { must: Must::One, filters: vec![filter] }),
            "require" => rules.push(Rule { must: Must::All, filters: vec![filter] }),
            "exclude" => rules.push(Rule { must: Must::None, filters: vec![filter] }),
            _ => {}
        }
    }
    if !included.is_empty() {
        rules.push(Rule { must: Must::One, filters: included });
    }
    rules
}

impl DataNodes {
    pub(super) async fn read(api: &mut Api) -> Result<Self> {
        let fields = ["name", "ip", "host", "roles", "attributes"].map(|field| format!("nodes.*.{field}")).join(",");
        let answer = api.send(Method::GET, &format!("/_nodes/_all/os?filter_path={fields}"), None).await?;
        let scopes = api.send(Method::GET, "/_cluster/settings?flat_settings=true", None).await?;
        let mut settings = Map::new();
        for scope in ["persistent", "transient"] {
            settings.extend(scopes[scope].as_object().cloned().unwrap_or_default());
        }
        let rules = rules(&settings, OF_CLUSTER);
        let entries = answer["nodes"].as_object().cloned().unwrap_or_default();
        let mut nodes: Vec<Node> = entries.into_iter().map(|(id, info)| Node(id, info)).collect();
        nodes.retain(|node| node.has_role(|role| role.starts_with("data")));
        nodes.retain(|node| rules.iter().all(|rule| rule.allows(node)));
        Ok(Self(nodes))
    }

    /// The names of those of an index's flat settings that would leave a primary without a node.
    pub(super) fn unmet(&self, settings: &Value) -> Vec<String> {
        let Some(all) = settings.as_object() else { return Vec::new() };
        let mut unmet = Vec::new();
        let mut nodes: Vec<&Node> = self.0.iter().collect();
        for rule in rules(all, OF_INDEX) {
            if nodes.iter().any(|node| rule.allows(node)) {
                nodes.retain(|node| rule.allows(node));
            } else {
                unmet.extend(rule.filters.into_iter().map(|(name, ..)| name.clone()));
            }
        }
        let places = number(&settings[PER_NODE]).saturating_mul(nodes.len() as u64);
        if (1..number(&settings["index.number_of_shards"])).contains(&places) {
            unmet.push(PER_NODE.to_owned());
        }
        unmet
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_settings_that_leave_no_node_are_unmet() {
        let info = json!({ "name": "a-0", "ip": "10.0.0.1", "roles": ["data_hot"], "attributes": { "zone": "a" } });
        let nodes = DataNodes(vec![Node("id".to_owned(), info)]);
        for (filters, expected) in [
            (json!({ "require._id": "gone", "require.zone": "a" }), vec!["require._id"]),
            (json!({ "require._id": "*", "require.zone": "a,b" }), vec!["require._id", "require.zone"]),
            (json!({ "require._ip": "10.0.0.*", "require._name": "", "require._id": null }), vec![]),
            (json!({ "include.zone": "b", "include._name": "a-*" }), vec![]),
            (json!({ "include.zone": "a", "include._tier_preference": "data_cold" }), vec!["include._tier_preference"]),
            (json!({ "include._tier_preference": "data_cold,data_hot" }), vec![]),
            (json!({ "exclude._name": "a-0", "exclude.zone": "b" }), vec!["exclude._name"]),
            (json!({ "total_shards_per_node": "1" }), vec!["total_shards_per_node"]),
            (json!({ "total_shards_per_node": "-1" }), vec![]),
        ] {
            let mut settings = json!({ "index.number_of_shards": "2" });
            for (name, value) in filters.as_object().unwrap() {
                settings[format!("{OF_INDEX}{name}")] = value.clone();
            }
            let expected: Vec<String> = expected.iter().map(|name| format!("{OF_INDEX}{name}")).collect();
            assert_eq!(nodes.unmet(&settings), expected, "{filters}");
        }
    }
}
