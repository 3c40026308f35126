//! Server settings: which of them the pilot manages, and the validation of the user's.

use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, Position};
use policies::policy::file::{Node, Written, path_of};
use std::collections::BTreeMap;

/// The server settings that the pilot manages. A name also covers everything below it, and one that ends in a dot covers only that.
pub const OWNED: [&str; 33] = [
    "cluster.initial_cluster_manager_nodes",
    "cluster.initial_master_nodes",
    "cluster.metadata.pilotmesh.",
    "cluster.name",
    "cluster.routing.allocation.enable",
    "cluster.routing.allocation.exclude._id",
    "cluster.routing.allocation.include._id",
    "discovery.seed_hosts",
    "discovery.seed_providers",
    "discovery.type",
    "http.host",
    "http.port",
    "network.bind_host",
    "network.host",
    "network.publish_host",
    "node.attr.pool",
    "node.attr.zone",
    "node.data",
    "node.master",
    "node.name",
    "node.roles",
    "path.data",
    "path.home",
    "plugins.security.allow_default_init_securityindex",
    "plugins.security.disabled",
    "plugins.security.nodes_dn",
    "plugins.security.ssl.",
    "transport.host",
    "transport.port",
    "xpack.security.autoconfiguration.enabled",
    "xpack.security.enabled",
    "xpack.security.http.ssl.",
    "xpack.security.transport.ssl.",
];

/// Whether the pilot manages the setting with this dotted name.
pub fn is_owned(name: &str) -> bool {
    OWNED.iter().any(|owned| {
        name.strip_prefix(owned).is_some_and(|rest| owned.ends_with('.') || rest.is_empty() || rest.starts_with('.'))
    })
}

/// A setting under its dotted name, whether it was written dotted or nested.
pub(super) struct Setting<'n> {
    pub(super) name: String,
    at: Position,
    pub(super) value: &'n Node,
}

/// The settings of a configuration file.
pub(super) fn flatten(root: &Node) -> Vec<Setting<'_>> {
    let Written::Map(entries) = &root.value else { return Vec::new() };
    let mut settings = Vec::new();
    for entry in entries {
        let name = entry.name();
        if matches!(entry.value.value, Written::Map(_)) {
            let below = flatten(&entry.value).into_iter();
            settings.extend(below.map(|setting| Setting { name: format!("{name}.{}", setting.name), ..setting }));
        } else {
            settings.push(Setting { name, at: entry.key.at, value: &entry.value });
        }
    }
    settings
}

/// Checks `settings` or `clusterSettings`.
pub(super) fn validate(reader: &mut Reader, found: &Found<'_>) {
    let mut seen: BTreeMap<String, Position> = BTreeMap::new();
    for Setting { name, at, .. } in flatten(found.node) {
        let path = if is_name(&name) { format!("{}.{name}", found.path) } else { path_of(&found.path, &name) };
        if is_owned(&name) {
            reader.fault(at, &path, FaultKind::Unsupported, "managed by the pilot".into(), "be omitted", remedy(&name));
        } else if !is_name(&name) {
            let rule = "be words that are joined by dots, of which the first two start in lower case";
            reader.fault(at, &path, FaultKind::Unknown, "not a setting name".into(), rule, "correct the name");
        } else if let Some(first) = seen.insert(name, at)
            // The schema check reports a repeated key itself. This finds a name that is written both dotted and nested.
            && !reader.faults.iter().any(|fault| fault.at == at)
        {
            let again = format!("set again (first at line {})", first.line);
            reader.fault(at, &path, FaultKind::Duplicate, again, "be set only once", "remove one of the two");
        }
    }
}

/// Whether this is the dotted name of a setting. Later words can have capitals, as in Java's class names or the user's own names.
#[must_use]
pub fn is_name(name: &str) -> bool {
    matches(r"[-a-z0-9_]+\.[-a-z0-9_][-\w$]*(\.[-\w$]+)*", name) && name.is_ascii()
}

fn remedy(owned: &str) -> &'static str {
    if owned.contains(".security.") {
        "set spec.authentication and spec.tls in its place, which only a new cluster can get"
    } else if ["node.roles", "node.master", "node.data"].iter().any(|role| owned.starts_with(role)) {
        "remove it, and set the roles in spec.pools"
    } else if owned.starts_with("node.attr.") {
        "remove it; the pilot sets it from the pool's name and zone"
    } else if owned.starts_with("cluster.routing.") {
        "remove it; the pilots control shard allocation during restarts and decommissions"
    } else {
        "remove it; the pilot sets each member's names, addresses, directories and discovery"
    }
}
