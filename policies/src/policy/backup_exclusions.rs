//! The setting `backup.exclude`.

use super::Policy;
use super::json_settings::JsonSetting;
use super::read::Reader;
use serde_json::json;

pub(super) const PATH: &str = "spec.backup.exclude";
pub(super) const MAX_NAMES: usize = 64;
const MAX_NAME_BYTES: usize = 255;

const DOC: &str = "The keyspaces or indices whose data backups leave out. A name may end with `*`. A database that is \
    backed up as a whole ignores this, with a warning.";

pub(super) const SETTING: JsonSetting = JsonSetting {
    path: PATH,
    doc: DOC,
    kind: || format!("list of at most {MAX_NAMES} names"),
    schema: || {
        let name = json!({ "type": "string", "maxLength": MAX_NAME_BYTES, "pattern": r#"^[^\s*,"]+\*?$"# });
        json!({ "type": "array", "maxItems": MAX_NAMES, "items": name })
    },
    get: |policy| json!(policy.protection.excluded),
    read: Reader::backup_exclusions,
};

/// `backup.exclude`.
pub fn backup_exclusions(policy: &Policy) -> &[String] {
    &policy.protection.excluded
}

/// A lone `*` is refused: empty backups would displace all others.
pub(super) fn is_valid(name: &str) -> bool {
    let stem = name.strip_suffix('*').unwrap_or(name);
    let is_foreign = |letter: char| letter.is_whitespace() || letter.is_control() || "*,\"".contains(letter);
    !stem.is_empty() && name.len() <= MAX_NAME_BYTES && !stem.contains(is_foreign)
}
