//! The defaults of `secure: true`. The chart's `_access.tpl` sets the same ones.

use crate::access::Generated;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use policies::file::{Entry, Node, Written};
use serde_json::{Value, json};

/// The name of the default user, and of its database.
const APPLICATION: &str = "app";
/// The fields of a spec that have defaults, or have them below.
const DEFAULTED: [&str; 5] = ["members", "storage", "resources", "authentication", "tls"];

/// Fills in what a secure spec leaves out, so that the rest of the code sees an ordinary one.
pub(super) fn add_defaults(profile: &Profile, cluster: &str, spec: &mut Node) {
    if spec.find("secure").is_none_or(|secure| secure.value != Written::Flag(true)) {
        return;
    }
    let security = &profile.security;
    if spec.find("pools").is_none() {
        set_default(spec, "members", Written::Whole(3));
    }
    let memory = spec.scalar_at("resources.requests.memory").unwrap_or_else(|| security.memory.to_owned());
    set_default(spec, "resources.limits.memory", Written::Text(memory));
    // Without a request, a busy node gives the database a tenth of its pilot's share.
    if spec.find("resources.limits.cpu").is_none() {
        set_default(spec, "resources.requests.cpu", Written::Text("100m".to_owned()));
    }
    set_default(spec, "storage.size", Written::Text("10Gi".to_owned()));
    for (path, secret, is_needed) in [
        ("authentication.secret", Generated::PilotLogin, true),
        ("authentication.superuser", Generated::AdminLogin, true),
        ("authentication.keyFile", Generated::MemberKey, security.has_key_file),
        ("tls.client.secret", Generated::Certificate, true),
        ("tls.internode.secret", Generated::Certificate, security.has_internode_tls),
    ] {
        if is_needed {
            set_default(spec, path, Written::Text(secret.name(cluster)));
        }
    }
    if security.has_users && spec.find("authentication.application").is_none() {
        let mut user = Node { at: spec.at, value: Written::Map(Vec::new()) };
        for (field, value) in [("name", APPLICATION), ("database", APPLICATION), ("access", "owner")] {
            set_default(&mut user, field, Written::Text(value.to_owned()));
        }
        set_default(spec, "users", Written::List(vec![user]));
    }
}

/// A parent of the wrong type is left for the reader to report.
fn set_default(node: &mut Node, path: &str, value: Written) {
    if let Some((parent, rest)) = path.split_once('.') {
        set_default(node, parent, Written::Map(Vec::new()));
        if let Some(parent) = node.find_mut(parent) {
            set_default(parent, rest, value);
        }
        return;
    }
    let at = node.at;
    if node.find(path).is_none()
        && let Written::Map(entries) = &mut node.value
    {
        entries.push(Entry { key: Node { at, value: Written::Text(path.to_owned()) }, value: Node { at, value } });
    }
}

/// Makes the schema of a spec require the fields with such defaults only without `secure`. `root` has the definitions.
pub(crate) fn relax_schema(spec: &mut Value, root: &Value) {
    let mut without_secure = json!({ "required": spec["required"] });
    if let Some(required) = spec["required"].as_array_mut() {
        required.retain(|name| DEFAULTED.iter().all(|field| name != field));
    }
    for field in DEFAULTED {
        let Some((reference, mut definition)) = referenced(&mut spec["properties"][field], root) else { continue };
        if let Some(required) = definition.as_object_mut().and_then(|keywords| keywords.remove("required")) {
            without_secure["properties"][field] = json!({ "required": required });
            *reference = definition;
        }
    }
    spec["if"] = json!({ "required": ["secure"], "properties": { "secure": { "const": true } } });
    spec["else"] = without_secure;
}

/// The reference in a property's schema, and a copy of what it points to.
fn referenced<'a>(property: &'a mut Value, root: &Value) -> Option<(&'a mut Value, Value)> {
    let place = ["/anyOf/0", "/allOf/0", ""].into_iter().find(|place| property.pointer(place).is_some())?;
    let reference = property.pointer_mut(place)?;
    let definition = root.pointer(reference["$ref"].as_str()?.strip_prefix('#')?)?.clone();
    Some((reference, definition))
}
