//! The setting `rollout.disposableTables`.

use super::json_settings::JsonSetting;
use super::read::Reader;
use serde_json::json;

pub(super) const PATH: &str = "spec.rollout.disposableTables";
pub(super) const MAX_NAMES: usize = 64;
const MAX_NAME_BYTES: usize = 255;

const DOC: &str = "The tables whose rows a planned step may lose, because the database does not replicate them. Write each \
    name as the condition `RowsAtRisk` does. A name may end with `*`.";

pub(super) const SETTING: JsonSetting = JsonSetting {
    path: PATH,
    doc: DOC,
    kind: || format!("list of at most {MAX_NAMES} names"),
    schema: || {
        let name = json!({ "type": "string", "minLength": 1, "maxLength": MAX_NAME_BYTES });
        json!({ "type": "array", "maxItems": MAX_NAMES, "items": name })
    },
    get: |policy| json!(policy.disposable_tables),
    read: Reader::disposable_tables,
};

pub(super) fn is_valid(name: &str) -> bool {
    let stem = name.strip_suffix('*').unwrap_or(name);
    !name.is_empty() && name.len() <= MAX_NAME_BYTES && !stem.contains('*')
}
