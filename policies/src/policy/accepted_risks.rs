//! The setting `health.acceptedRisks`.

use super::json_settings::JsonSetting;
use super::read::Reader;
use serde_json::json;

pub(super) const PATH: &str = "spec.health.acceptedRisks";
pub(super) const MAX_NAMES: usize = 16;
pub(super) const MAX_NAME_BYTES: usize = 64;

const DOC: &str = "The settings of the database that you have weakened on purpose. They do not raise `DurabilityReduced`, \
    `TooFewVoters` or `TooFewReplicas`. Write each name as the condition does.";

pub(super) const SETTING: JsonSetting = JsonSetting {
    path: PATH,
    doc: DOC,
    kind: || format!("list of at most {MAX_NAMES} names"),
    schema: || {
        let name = json!({ "type": "string", "minLength": 1, "maxLength": MAX_NAME_BYTES });
        json!({ "type": "array", "maxItems": MAX_NAMES, "items": name })
    },
    get: |policy| json!(policy.accepted_risks),
    read: Reader::accepted_risks,
};
