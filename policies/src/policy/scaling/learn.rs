//! The setting `scale.target.learn`.

use crate::policy::json_settings::JsonSetting;
use crate::policy::read::Reader;
use serde_json::json;

pub(crate) const LEARN: JsonSetting = JsonSetting {
    path: "spec.scale.target.learn",
    doc: "Whether the coordinator learns each hour's load from the last three weeks, and adds members early enough to meet the \
          targets when that load returns. It needs two days of history, and never removes a member. Days and hours are those of \
          `scale.timeZone`.",
    kind: || "true or false".to_owned(),
    schema: || json!({ "type": "boolean", "default": false }),
    get: |policy| json!(policy.scale.target.learn),
    read: Reader::learn,
};
