//! The body of `/decisions`.

use policies::policy::schedule::rfc3339;
use protocol::time::Timestamp;
use serde_json::{Value, json};
use steps::pilot::state::DecisionsDocument;

const TIME: &str = "time";

/// The document, with the wall-clock time of each decision. Its entries have only the pilot's own clock.
pub(super) fn body(decisions: &DecisionsDocument, now: Timestamp, unix: u64) -> Value {
    let time = |at: Timestamp| json!(rfc3339(unix.saturating_sub(now.since(at).as_secs())));
    let mut body = json!(decisions);
    for (index, entry) in decisions.own.iter().enumerate() {
        body["own"][index][TIME] = time(entry.at);
    }
    for (index, (_, at)) in decisions.heard.iter().zip(&decisions.heard_at).enumerate() {
        body["heard"][index][TIME] = time(*at);
    }
    body
}

/// Adds that time to the definitions of a schema.
pub(super) fn extend_schema(definitions: &mut Value) {
    let description = "When it was decided, in UTC by the answering pilot's clock. Only `/decisions` has it.";
    for name in ["Entry", "Brief"] {
        definitions[name]["properties"][TIME] = json!({ "type": "string", "description": description });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::sample;
    use std::time::Duration;

    #[test]
    fn decision_gets_the_wall_clock_time_of_its_own_moment() {
        let decisions = sample::decisions();
        let body = body(&decisions, decisions.own[0].at.plus(Duration::from_secs(90)), 3_600);
        assert_eq!(body["own"][0]["time"], "1970-01-01T00:58:30Z");
    }
}
