//! The time to which a new cluster is restored. The comment on the field is the reference that people read.

use super::{Problem, RestoreFrom};
use crate::profile::Profile;
use crate::profile::rules::matches;
use policies::job::backup::time::{PATTERN, parse};
use schemars::JsonSchema;
use serde_json::{Value, json};

/// The backup from which a new cluster gets its data.
#[derive(JsonSchema)]
#[schemars(rename = "RestoreFrom")]
#[expect(dead_code, reason = "it only adds `time` to `restoreFrom` in the schema")]
pub(crate) struct RestoreSection {
    #[schemars(flatten)]
    from: RestoreFrom,
    /// The time up to which the log archive is replayed, such as `2030-01-31T14:05:00Z`. The default backup is then the
    /// newest before it. Only for a database with a log archive.
    #[schemars(regex(pattern = PATTERN))]
    time: Option<String>,
}

/// What is wrong with this value of `restoreFrom.time`.
pub(crate) fn time_problem(time: &str, profile: &Profile) -> Option<Problem> {
    if !profile.rendering.archives_log {
        let rule = "be omitted, because this database has no log archive";
        return Some(Problem { field: "time", rule, remedy: "remove the time, and name a backup" });
    }
    if matches(PATTERN, time) && parse(time).is_ok() {
        return None;
    }
    Some(Problem {
        field: "time",
        rule: "be a time with seconds and a zone",
        remedy: "for example, 2030-01-31T14:05:00Z",
    })
}

/// Adds the CEL rule for the field to the CRD's schema of `spec`.
pub(super) fn add_validation(spec: &mut Value, profile: &Profile) {
    if !profile.rendering.archives_log {
        spec["properties"]["restoreFrom"]["x-kubernetes-validations"] = json!([{
            "rule": "!has(self.time)",
            "message": "time is not available for this database, which has no log archive: name a backup instead",
        }]);
    }
}
