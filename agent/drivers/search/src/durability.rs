//! The indices that acknowledge a write before their translog is flushed.

use crate::client::{ApiError, Client};
use crate::cluster::Reader;
use crate::{CALL_WITHIN, Product, Search, lock};
use driver_core::internal::ScanPace;
use protocol::tolerance::{Tolerance, WeakSetting};
use serde_json::Value;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const SETTING: &str = "index.translog.durability";
/// The server walks every mapping for this answer, so a large cluster is asked less often.
const READ_EVERY: Duration = Duration::from_secs(30);

/// What the elected manager's pilot has read.
#[derive(Debug, Default)]
pub(crate) struct Durability {
    tolerance: Option<Tolerance>,
    /// Whether a template of the cluster's values chooses the setting.
    is_declared: bool,
    due: Option<Instant>,
    pace: ScanPace,
}

impl Durability {
    pub(crate) fn tolerance(&self) -> Option<Tolerance> {
        let found = self.tolerance.clone()?;
        Some(if self.is_declared { Tolerance::default() } else { found })
    }

    /// Takes the declared templates, as JSON.
    pub(crate) fn declare(&mut self, schema: &Value) {
        self.is_declared = chooses_async(schema);
    }
}

impl Search {
    /// Reads the indices' settings in the background, if that is due.
    pub(crate) fn follow_durability(&self, known: &mut Durability, is_manager: bool, address: IpAddr) {
        if !is_manager {
            known.tolerance = None;
            return;
        }
        let began = Instant::now();
        if known.due.is_some_and(|due| began < due) {
            return;
        }
        known.due = Some(began + CALL_WITHIN + READ_EVERY);
        let client = Client::new(self.endpoint(address));
        let product = self.product;
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let found = timeout(CALL_WITHIN, read(product, client)).await.unwrap_or(Err(ApiError::TimedOut));
            let mut shared = lock(&shared);
            let pause = shared.durability.pace.pause(began.elapsed(), READ_EVERY);
            shared.durability.due = Some(Instant::now() + pause);
            match found {
                Ok(tolerance) => shared.durability.tolerance = Some(tolerance),
                Err(error) => tracing::debug!(%error, "cannot read {SETTING}"),
            }
        });
    }
}

/// The pilot's role may read the cluster state, but not the indices' own endpoints.
async fn read(product: Product, mut client: Client) -> Result<Tolerance, ApiError> {
    let source = Reader::connect(product, &mut client).await?.source();
    let path = format!("/_cluster/state/metadata?{source}filter_path=metadata.indices.*.settings.{SETTING}");
    let state: Value = client.get(&path).await?;
    Ok(of(&state))
}

fn of(state: &Value) -> Tolerance {
    for (name, index) in state["metadata"]["indices"].as_object().into_iter().flatten() {
        if !is_servers_own(name) && is_async(&index["settings"]["index"]["translog"]["durability"]) {
            let remedy = format!("set it to `request` in the index {name}, and in the template that it came from");
            return Tolerance::with_settings(vec![WeakSetting::new(SETTING, remedy)]);
        }
    }
    Tolerance::default()
}

/// The backing indices of a user's data stream begin with a dot too.
fn is_servers_own(index: &str) -> bool {
    index.strip_prefix(".ds-").unwrap_or(index).starts_with('.')
}

fn is_async(value: &Value) -> bool {
    value.as_str().is_some_and(|value| value.eq_ignore_ascii_case("async"))
}

/// A setting's name may be written with dots, as nested objects, or as both.
fn chooses_async(json: &Value) -> bool {
    if let Some(items) = json.as_array() {
        return items.iter().any(chooses_async);
    }
    let mut fields = json.as_object().into_iter().flatten();
    fields.any(|(name, value)| (name.ends_with("durability") && is_async(value)) || chooses_async(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn state(index: &str, durability: &str) -> Value {
        let settings = json!({ "index": { "translog": { "durability": durability } } });
        json!({ "metadata": { "indices": { index: { "settings": settings } } } })
    }

    #[test]
    fn only_a_users_async_index_is_weak() {
        assert_eq!(of(&json!({})), Tolerance::default());
        for (index, durability, weak) in [
            ("orders", "request", 0),
            ("orders", "ASYNC", 1),
            (".ds-logs-000001", "async", 1),
            (".tasks", "async", 0),
            (".ds-.monitoring-000001", "async", 0),
        ] {
            assert_eq!(of(&state(index, durability)).weak_settings.len(), weak, "{index}");
        }
    }

    #[test]
    fn declared_template_is_the_users_choice() {
        let mut known = Durability { tolerance: Some(of(&state("logs", "async"))), ..Durability::default() };
        known.declare(&json!({ "indexTemplates": [{ "body": { "settings": { "translog.durability": "request" } } }] }));
        assert_ne!(known.tolerance(), Some(Tolerance::default()));
        known.declare(&json!({ "indexTemplates": [{ "body": { "settings": { "translog.durability": "async" } } }] }));
        assert_eq!(known.tolerance(), Some(Tolerance::default()));
    }
}
