//! The Secrets and the user that `secure` adds to a spec. The chart's `_defaults.tpl` adds the same ones.

use super::defaults::set_default;
use crate::access::Generated;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use policies::policy::file::{Node, Written};
use serde_json::{Value, json};

/// The name of the default user, and of its database.
const APPLICATION: &str = "app";
/// The fields of a spec that have defaults, or have them below.
const SIZES: [&str; 3] = ["members", "storage", "resources"];
/// Those that have them unless `secure` is false.
const SECRETS: [&str; 2] = ["authentication", "tls"];

/// The fields that name this database's Secrets, each with the name of the generated one.
fn generated_names(profile: &Profile, cluster: &str) -> Vec<(&'static str, String)> {
    let security = &profile.security;
    let all = [
        ("authentication.secret", Generated::PilotLogin, true),
        ("authentication.superuser", Generated::AdminLogin, true),
        ("authentication.keyFile", Generated::MemberKey, security.has_key_file),
        ("tls.client.secret", Generated::Certificate, true),
        ("tls.internode.secret", Generated::Certificate, security.has_internode_tls),
    ];
    let needed = all.into_iter().filter(|(_, _, is_needed)| *is_needed);
    needed.map(|(path, secret, _)| (path, secret.name(cluster))).collect()
}

/// Whether a password or certificate has no Secret of the user's own.
pub(super) fn lacks_secrets(profile: &Profile, cluster: &str, spec: &Node) -> bool {
    let names = generated_names(profile, cluster);
    names.iter().any(|(path, generated)| spec.scalar_at(path).is_none_or(|named| named == *generated))
}

/// Names the generated Secrets and the default user.
pub(super) fn add_defaults(profile: &Profile, cluster: &str, spec: &mut Node) {
    for (path, name) in generated_names(profile, cluster) {
        set_default(spec, path, Written::Text(name));
    }
    if profile.security.has_users && spec.find("authentication.application").is_none() {
        let mut user = Node { at: spec.at, value: Written::Map(Vec::new()) };
        for (field, value) in [("name", APPLICATION), ("database", APPLICATION), ("access", "owner")] {
            set_default(&mut user, field, Written::Text(value.to_owned()));
        }
        set_default(spec, "users", Written::List(vec![user]));
    }
}

/// Makes the schema of a spec require no size, and Secrets only with `secure: false`. `root` has the definitions.
pub(crate) fn relax_schema(spec: &mut Value, root: &Value) {
    let mut without_secure = json!({});
    if let Some(required) = spec["required"].as_array_mut() {
        required.retain(|name| SIZES.iter().all(|field| name != field));
        without_secure["required"] = json!(required);
        required.retain(|name| SECRETS.iter().all(|field| name != field));
    }
    for field in SIZES.into_iter().chain(SECRETS) {
        let Some((reference, mut definition)) = referenced(&mut spec["properties"][field], root) else { continue };
        let Some(required) = definition.as_object_mut().and_then(|keywords| keywords.remove("required")) else {
            continue;
        };
        *reference = definition;
        if SECRETS.contains(&field) {
            without_secure["properties"][field] = json!({ "required": required });
        }
    }
    spec["if"] = json!({ "properties": { "secure": { "const": true } } });
    spec["else"] = without_secure;
}

/// The reference in a property's schema, and a copy of what it points to.
fn referenced<'a>(property: &'a mut Value, root: &Value) -> Option<(&'a mut Value, Value)> {
    let place = ["/anyOf/0", "/allOf/0", ""].into_iter().find(|place| property.pointer(place).is_some())?;
    let reference = property.pointer_mut(place)?;
    let definition = root.pointer(reference["$ref"].as_str()?.strip_prefix('#')?)?.clone();
    Some((reference, definition))
}
