//! The cluster settings, and what the pilots keep in them.

use protocol::id::DatabaseIdentity;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use steps::database::search::Node;

/// The prefix of one persistent setting per member. The node ID follows, and [`entry`] gives the value.
pub(super) const MEMBERS: &str = "cluster.metadata.pilotmesh.members.";
/// Present while the pilots hold allocation.
pub(super) const HOLD: &str = "cluster.metadata.pilotmesh.hold";
/// The names of the settings that the pilots maintain for the user.
pub(super) const APPLIED: &str = "cluster.metadata.pilotmesh.settings";
pub(super) const INCLUDE: &str = "cluster.routing.allocation.include._id";
pub(super) const EXCLUDE: &str = "cluster.routing.allocation.exclude._id";
pub(super) const ENABLE: &str = "cluster.routing.allocation.enable";

/// The result of `_cluster/settings?flat_settings=true`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct ClusterSettings {
    pub(super) persistent: BTreeMap<String, Value>,
    pub(super) transient: BTreeMap<String, Value>,
}

impl ClusterSettings {
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.persistent.get(name)?.as_str()
    }

    /// The items of a persistent setting that is a list, or text with commas.
    pub(super) fn list(&self, name: &str) -> BTreeSet<&str> {
        self.persistent.get(name).into_iter().flat_map(items).collect()
    }

    /// The members' node IDs.
    pub(super) fn member_ids(&self) -> BTreeSet<&str> {
        self.persistent.keys().filter_map(|name| name.strip_prefix(MEMBERS)).collect()
    }

    /// The members, as absent nodes.
    pub(super) fn members(&self) -> impl Iterator<Item = (DatabaseIdentity, Node)> {
        self.persistent.iter().filter_map(|(setting, value)| {
            let (id, value) = (setting.strip_prefix(MEMBERS)?, value.as_str()?);
            let (name, roles) = value.rsplit_once(':').unwrap_or((value, "md"));
            let (manager_eligible, holds_data) = (roles.contains('m'), roles.contains('d'));
            let node = Node { name: name.to_owned(), member: true, manager_eligible, holds_data, ..Node::UNKNOWN };
            Some((DatabaseIdentity::new(id), node))
        })
    }

    /// Whether replicas are kept from being allocated, or the pilots' hold would be overridden by a transient value.
    pub(super) fn restricts_allocation(&self) -> bool {
        self.transient.contains_key(ENABLE) || self.text(ENABLE).is_some_and(|value| !value.eq_ignore_ascii_case("all"))
    }

    /// The settings that an upgrade or a removed plugin has made invalid, each with its scope. The server rejects every update that
    /// leaves one in place.
    pub(super) fn archived(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let persistent = self.persistent.keys().map(|name| ("persistent", name));
        let transient = self.transient.keys().map(|name| ("transient", name));
        persistent.chain(transient).filter(|(_, name)| name.starts_with("archived."))
    }

    /// Whether the filters in effect differ from those that the pilots wrote.
    pub(super) fn filters_changed(&self) -> bool {
        self.list(INCLUDE) != self.member_ids()
            || [INCLUDE, EXCLUDE].iter().any(|name| self.transient.contains_key(*name))
    }
}

/// The items of a value that is a list, or text with commas.
pub(super) fn items(value: &Value) -> impl Iterator<Item = &str> {
    let elements = value.as_array().into_iter().flatten().filter_map(Value::as_str);
    let items = elements.chain(value.as_str()).flat_map(|text| text.split(','));
    items.map(str::trim).filter(|item| !item.is_empty())
}

/// A member's entry, such as `orders-0:md`: its name, `m` if it is manager-eligible, and `d` if it holds data. The server forgets
/// all three when the node goes down.
pub(super) fn entry(node: &Node) -> String {
    let letters = [(node.manager_eligible, 'm'), (node.holds_data, 'd')];
    format!("{}:{}", node.name, letters.iter().filter(|(has, _)| *has).map(|(_, letter)| letter).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_keeps_the_name_and_roles_of_an_absent_member() {
        for (manager_eligible, holds_data) in [(true, true), (true, false), (false, true), (false, false)] {
            let node = Node { name: "md:0".into(), member: true, manager_eligible, holds_data, ..Node::UNKNOWN };
            let persistent = BTreeMap::from([(format!("{MEMBERS}id"), entry(&node).into())]);
            let settings = ClusterSettings { persistent, ..ClusterSettings::default() };
            assert_eq!(settings.members().collect::<Vec<_>>(), [(DatabaseIdentity::new("id"), node)]);
        }
    }
}
