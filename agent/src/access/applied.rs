//! How `pilot wait` learns that the database has everything that is declared.
//!
//! The pilot that applies the entries notes their digest on its own pod, after a pass in which none has failed.

use bootstrap::access::AccessSpec;
use serde_json::json;
use sha2::{Digest, Sha256};

/// The annotation of that pod.
pub(crate) const DECLARATIONS_APPLIED: &str = "pilotmesh.io/declarations-applied";

/// The digest of the databases, extensions, users and other objects. `None` if none is declared.
pub(crate) fn digest(spec: &AccessSpec) -> Option<String> {
    if spec.databases.is_empty() && spec.users.is_empty() && spec.schema.objects().is_empty() {
        return None;
    }
    let mut entries = json!([spec.databases, spec.users, spec.schema]);
    entries.sort_all_objects();
    Some(hex::encode(Sha256::digest(entries.to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn of(spec: Value) -> Option<String> {
        digest(&serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn digest_follows_the_entries_and_nothing_else() {
        let plain = of(json!({ "databases": [{ "name": "app" }] }));
        assert!(plain.is_some());
        assert_eq!(of(json!({ "databases": [{ "name": "app" }], "members": 5 })), plain);
        assert_ne!(of(json!({ "databases": [{ "name": "app", "extensions": ["vector"] }] })), plain);
        assert_eq!(of(json!({ "members": 5 })), None);
    }
}
