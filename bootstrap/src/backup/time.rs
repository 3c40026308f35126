//! The time to which a new cluster is restored.

use super::Problem;
use crate::profile::Profile;
use crate::profile::rules::matches;
use policies::job::backup::time::{PATTERN, parse};
use protocol::backup::LATEST;
use serde_json::{Value, json};

/// What is wrong with this value of `restoreFrom.time`.
pub(crate) fn time_problem(time: &str, profile: &Profile) -> Option<Problem> {
    if time == LATEST {
        return None;
    }
    if !profile.rendering.archives_log {
        let rule = "be omitted, because this database has no log archive";
        return Some(Problem { field: "time", rule, remedy: "remove the time, and name a backup" });
    }
    if matches(PATTERN, time) && parse(time).is_ok() {
        return None;
    }
    Some(Problem {
        field: "time",
        rule: "be a time with seconds and a zone, or `latest`",
        remedy: "for example, 2030-01-31T14:05:00Z",
    })
}

/// Adds the CEL rule for the field to the CRD's schema of `spec`.
pub(super) fn add_validation(spec: &mut Value, profile: &Profile) {
    if !profile.rendering.archives_log {
        spec["properties"]["restoreFrom"]["x-kubernetes-validations"] = json!([{
            "rule": "!has(self.time) || self.time == 'latest'",
            "message": "time is not available for this database, which has no log archive: name a backup instead",
        }]);
    }
}
