//! The indices that acknowledge a write before their translog is flushed, or that have a single copy.

use crate::backup::is_scratch_index;
use crate::chosen::Chosen;
use crate::client::{ApiError, Client};
use crate::cluster::{Reader, Snapshot};
use crate::overrides::withheld_replicas;
use crate::{CALL_WITHIN, Product, Search, lock};
use bootstrap::access::schema::DeclaredSchema;
use driver_core::health::scan_pace::ScanPace;
use protocol::tolerance::{Tolerance, Underreplicated, WeakSetting};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::database::search::tolerance::{electorate, single_copies};
use tokio::time::{Instant, timeout};

const SETTING: &str = "index.translog.durability";
const FIELDS: &str =
    "metadata.indices.*.settings.index.translog.durability,metadata.indices.*.settings.index.store.type";
/// The server walks every mapping for this answer, so a large cluster is asked less often.
const READ_EVERY: Duration = Duration::from_secs(30);

/// What the elected manager's pilot has read.
#[derive(Debug, Default)]
pub(crate) struct Durability {
    indices: Option<WeakIndices>,
    /// What follows from the last cluster state alone.
    of_cluster: Tolerance,
    /// The indices with a single copy in that state. A reading may be minutes old, and from before a scale-out gave them replicas.
    still_single: BTreeSet<String>,
    chosen_async: Chosen,
    chosen_single: Chosen,
    due: Option<Instant>,
    pace: ScanPace,
}

/// The users' indices, by weakness.
#[derive(Debug, Default, PartialEq, Eq)]
struct WeakIndices {
    unflushed: Vec<String>,
    single: Vec<String>,
}

impl Durability {
    pub(crate) fn tolerance(&self) -> Option<Tolerance> {
        let WeakIndices { unflushed, single } = self.indices.as_ref()?;
        let mut tolerance = self.of_cluster.clone();
        if let Some(name) = unflushed.iter().find(|name| !self.chosen_async.covers(name)) {
            let remedy = format!("set it to `request` in the index {name}, and in the template that it came from");
            tolerance.weak_settings.push(WeakSetting::new(SETTING, remedy));
        }
        let mut single = single.iter().filter(|name| self.still_single.contains(*name));
        if let Some(name) = single.find(|name| !self.chosen_single.covers(name)) {
            let remedy =
                "set its `number_of_replicas` to 1, and let its tier and filters allow a second member".to_owned();
            tolerance.underreplicated = Some(Underreplicated { name: format!("index {name}"), copies: 1, remedy });
        }
        Some(tolerance)
    }

    /// Takes the declared templates.
    pub(crate) fn declare(&mut self, schema: &DeclaredSchema) {
        self.chosen_async = Chosen::of(schema, "durability", "async");
        self.chosen_single = Chosen::of(schema, "number_of_replicas", "0");
    }
}

impl Search {
    /// Takes the cluster state if this node is the elected manager, and reads the indices' settings in the background when that is due.
    pub(crate) fn follow_durability(&self, known: &mut Durability, of_manager: Option<&Snapshot>, address: IpAddr) {
        let Some(Snapshot { view, settings, .. }) = of_manager else {
            known.indices = None;
            return;
        };
        known.of_cluster.electorate = electorate(view);
        let withheld = view.settings.wanted.as_ref().and_then(|wanted| withheld_replicas(settings, wanted));
        known.of_cluster.weak_settings = withheld.into_iter().collect();
        known.still_single = single_copies(view).into_iter().collect();
        let began = Instant::now();
        if known.due.is_some_and(|due| began < due) {
            return;
        }
        known.due = Some(began + CALL_WITHIN + READ_EVERY);
        let single: Vec<String> = known.still_single.iter().cloned().collect();
        let client = Client::new(self.endpoint(address));
        let product = self.product;
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let found = timeout(CALL_WITHIN, read(product, client)).await.unwrap_or(Err(ApiError::TimedOut));
            let took = found.as_ref().map_or_else(|_| began.elapsed(), |(_, took)| *took);
            let found = found.map(|(state, _)| weak_indices(&state, single));
            let mut shared = lock(&shared);
            let pause = shared.durability.pace.pause(took, READ_EVERY);
            shared.durability.due = Some(Instant::now() + pause);
            match found {
                Ok(indices) => shared.durability.indices = Some(indices),
                Err(error) => tracing::debug!(%error, "cannot read {SETTING}"),
            }
        });
    }
}

/// The pilot's role may read the cluster state, but not the indices' own endpoints.
///
/// The duration leaves out the handshake and the login, which would make a small cluster count as large.
async fn read(product: Product, mut client: Client) -> Result<(Value, Duration), ApiError> {
    let source = Reader::connect(product, &mut client).await?.source();
    let began = Instant::now();
    let state = client.get(&format!("/_cluster/state/metadata?{source}filter_path={FIELDS}")).await?;
    Ok((state, began.elapsed()))
}

fn weak_indices(state: &Value, mut single: Vec<String>) -> WeakIndices {
    let indices = &state["metadata"]["indices"];
    let text = |index: &str, path: &str| indices[index].pointer(path).and_then(Value::as_str).map(str::to_lowercase);
    // The data of a searchable snapshot is in its repository.
    let is_mounted = |index: &str| text(index, "/settings/index/store/type").is_some_and(|it| it.ends_with("snapshot"));
    let is_async = |index: &str| text(index, "/settings/index/translog/durability").is_some_and(|it| it == "async");
    single.retain(|index| is_users(index) && !is_mounted(index));
    let names = indices.as_object().into_iter().flatten().map(|(name, _)| name);
    let unflushed = names.filter(|index| is_users(index) && is_async(index)).cloned().collect();
    WeakIndices { unflushed, single }
}

/// The backing indices of a user's data stream begin with a dot too. OpenSearch's query insights have none, and may have no replica.
fn is_users(index: &str) -> bool {
    let is_servers = index.strip_prefix(".ds-").unwrap_or(index).starts_with('.') || index.starts_with("top_queries-");
    !is_servers && !is_scratch_index(index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bootstrap::access::schema::DeclaredJson;
    use serde_json::json;

    fn state(index: &str, settings: &Value) -> Value {
        json!({ "metadata": { "indices": { index: { "settings": { "index": settings } } } } })
    }

    #[test]
    fn only_a_users_async_index_is_weak() {
        assert_eq!(weak_indices(&json!({}), Vec::new()), WeakIndices::default());
        for (index, durability, weak) in [
            ("orders", "request", 0),
            ("orders", "ASYNC", 1),
            (".ds-logs-000001", "async", 1),
            (".tasks", "async", 0),
            (".ds-.monitoring-000001", "async", 0),
            ("pilotmesh-drill-1", "async", 0),
        ] {
            let state = state(index, &json!({ "translog": { "durability": durability } }));
            assert_eq!(weak_indices(&state, Vec::new()).unflushed.len(), weak, "{index}");
        }
    }

    #[test]
    fn mounted_staged_and_servers_indices_need_no_replica() {
        let state = state("frozen", &json!({ "store": { "type": "remote_snapshot" } }));
        let single = ["frozen", ".pilot-restore-1-s-orders", "top_queries-2027.01.09-1", "orders"].map(str::to_owned);
        assert_eq!(weak_indices(&state, single.to_vec()).single, ["orders"]);
    }

    #[test]
    fn index_that_has_got_a_replica_since_the_reading_is_not_single() {
        let indices = WeakIndices { unflushed: Vec::new(), single: vec!["orders".to_owned()] };
        let known = Durability { indices: Some(indices), ..Durability::default() };
        assert_eq!(known.tolerance().expect("an answer").underreplicated, None);
    }

    #[test]
    fn declared_template_excuses_only_its_own_indices() {
        let names = vec!["logs-1".to_owned(), "orders".to_owned()];
        let still_single = names.iter().cloned().collect();
        let indices = WeakIndices { unflushed: names.clone(), single: names };
        let mut known = Durability { indices: Some(indices), still_single, ..Durability::default() };
        let settings = json!({ "translog.durability": "async", "number_of_replicas": 0 });
        let body = json!({ "index_patterns": ["logs-*"], "template": { "settings": settings } });
        let index_templates = vec![DeclaredJson { name: "logs".to_owned(), body }];
        known.declare(&DeclaredSchema { index_templates, ..DeclaredSchema::default() });
        let tolerance = known.tolerance().expect("an answer");
        assert!(tolerance.weak_settings[0].remedy.contains("index orders"), "{tolerance:?}");
        assert_eq!(tolerance.underreplicated.expect("an index").name, "index orders");
    }
}
