//! The lines that the changelog tells users to add before they upgrade.

use bootstrap::manifest::{Map, Value, print, read};

/// A resource or a file of Helm values with those lines. `None` for any other file.
pub(crate) fn apply(text: &str) -> Option<String> {
    let [document] = &read::objects(text, "the input").ok()?[..] else { return None };
    let mut root = document.object.clone()?;
    if root.get("kind").is_none() {
        add(&mut root, "database", "cassandra");
        add_to_spec(&mut root);
    } else {
        add_to_spec(root.get_mut("spec")?.map_mut()?);
    }
    Some(print::document(&root).expect("YAML"))
}

fn add_to_spec(spec: &mut Map) {
    add(spec, "secure", false);
    add(spec, "followMembers", false);
    add(spec, "spread", Map::default());
    if let Some(spread) = spec.get_mut("spread").and_then(Value::map_mut) {
        add(spread, "nodes", "preferred");
    }
    if let Some(backup) = spec.get_mut("backup").and_then(Value::map_mut)
        && backup.get("encryptionSecret").is_none()
        && backup.get("kmsKey").is_none()
    {
        add(backup, "encryption", "none");
    }
}

fn add(section: &mut Map, field: &str, value: impl Into<Value>) {
    if section.get(field).is_none() {
        section.set(field, value);
    }
}
