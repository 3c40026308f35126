//! etcd's alarms, which make the whole cluster refuse writes.

use crate::gateway::Gateway;
use crate::http::ApiError;
use serde::Deserialize;
use serde_json::{Value, json};

/// The quota is full.
pub(crate) const NO_SPACE: &str = "NOSPACE";
/// etcd's own check has found different hashes.
pub(crate) const CORRUPT: &str = "CORRUPT";

/// The answer to `maintenance/status`. Listing the alarms would write to the log each time.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    errors: Vec<String>,
}

impl Status {
    pub(crate) async fn read(gateway: &mut Gateway) -> Result<Self, ApiError> {
        gateway.call("maintenance/status", json!({})).await
    }

    pub(crate) fn has(&self, alarm: &str) -> bool {
        self.errors.iter().any(|error| error.contains(alarm))
    }
}

/// Clears the alarms of these kinds, whichever member has raised them.
pub(crate) async fn disarm(gateway: &mut Gateway, kinds: &[&str]) -> Result<(), ApiError> {
    let listed: Value = gateway.call("maintenance/alarm", json!({ "action": "GET" })).await?;
    for alarm in listed["alarms"].as_array().into_iter().flatten() {
        if alarm["alarm"].as_str().is_some_and(|kind| kinds.contains(&kind)) {
            let member = alarm["memberID"].as_str().unwrap_or("0");
            let body = json!({ "action": "DEACTIVATE", "memberID": member, "alarm": alarm["alarm"] });
            gateway.command("maintenance/alarm", body).await?;
        }
    }
    Ok(())
}

/// The condition's message for the CORRUPT alarm. It includes the pilots' own finding.
pub(crate) fn describe_corrupt(difference: Option<String>) -> String {
    let finding = difference.unwrap_or_else(|| "the pilots have found no difference yet".to_owned());
    format!("etcd has raised its CORRUPT alarm and refuses writes until `etcdctl alarm disarm`; {finding}")
}
