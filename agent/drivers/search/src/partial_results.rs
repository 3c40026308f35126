//! Makes a search fail if a shard is missing. By the servers' default, it would answer 200 with the other shards' documents.
//!
//! This is a persistent cluster setting, so that it needs no restart. That would override a node's own setting, so the pilots
//! leave it out if any node has one.

use super::client::{ApiError, Client};
use super::settings::Flat;
use super::{CALL_WITHIN, Search, lock};
use serde_json::Value;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::database::search::DynamicSettings;
use tokio::time::{Instant, timeout};

const SETTING: &str = "search.default_allow_partial_results";
/// Present while the pilots maintain the setting as a default, and not because the user has listed it.
const IS_DEFAULT: &str = "cluster.metadata.pilotmesh.default_partial_results";
/// Between two readings of the nodes' settings. Each is a request to every node.
const READ_EVERY: Duration = Duration::from_secs(60);

/// What the manager's pilot knows of the nodes' own settings.
#[derive(Default)]
pub(super) struct NodeSettings {
    requested: Option<Instant>,
    /// Whether any node has the setting. `None` until all have answered.
    any_has_it: Option<bool>,
}

impl NodeSettings {
    /// Adds the default to the cluster settings that the user has listed, unless the user has chosen a value anywhere.
    pub(super) fn add_default(&self, wanted: &mut Flat, settings: &DynamicSettings) {
        let is_default = settings.current.contains_key(IS_DEFAULT);
        // While the nodes' settings are unknown, nothing changes.
        if wanted.contains_key(SETTING) || self.any_has_it.unwrap_or(!is_default) {
            return;
        }
        let value = match settings.current.get(SETTING) {
            // The user may have changed it through the API since.
            Some(current) if is_default => current.clone(),
            // The user has set it through the API.
            Some(_) if !settings.applied.contains(SETTING) => return,
            Some(_) | None => Value::from("false"),
        };
        wanted.insert(SETTING.to_owned(), value);
        wanted.insert(IS_DEFAULT.to_owned(), Value::from("true"));
    }
}

/// Whether this one of the `wanted` settings is the pilots' default, and not in the user's list.
pub(super) fn is_default(name: &str, wanted: &Flat) -> bool {
    name == SETTING && wanted.contains_key(IS_DEFAULT)
}

impl Search {
    /// Reads the nodes' settings beside the probes, if that is due. Only the manager's pilot applies cluster settings.
    pub(super) fn follow_node_settings(&self, known: &mut NodeSettings, is_manager: bool, address: IpAddr) {
        if !is_manager {
            *known = NodeSettings::default();
            return;
        }
        if known.requested.is_some_and(|at| at.elapsed() < READ_EVERY) {
            return;
        }
        known.requested = Some(Instant::now());
        let mut client = Client::new(self.endpoint(address));
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            match timeout(CALL_WITHIN, any_node_has_it(&mut client)).await.unwrap_or(Err(ApiError::TimedOut)) {
                Ok(found) => lock(&shared).history.node_settings.any_has_it = found,
                Err(error) => tracing::debug!(%error, "cannot read the nodes' settings"),
            }
        });
    }
}

async fn any_node_has_it(client: &mut Client) -> Result<Option<bool>, ApiError> {
    let path = format!("/_nodes/settings?timeout=5s&filter_path=_nodes.failed,nodes.*.settings.{SETTING}");
    let answer: Value = client.get(&path).await?;
    if answer["nodes"].is_object() {
        return Ok(Some(true));
    }
    Ok((answer["_nodes"]["failed"] == 0).then_some(false))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The wanted value, after the user has listed `listed`, in a cluster with these persistent and applied settings.
    fn wanted(any_has_it: Option<bool>, listed: Option<&str>, current: &[(&str, &str)], applied: &[&str]) -> Value {
        let mut wanted = Flat::from_iter(listed.map(|value| (SETTING.to_owned(), value.into())));
        let settings = DynamicSettings {
            current: current.iter().map(|(name, value)| ((*name).to_owned(), (*value).into())).collect(),
            applied: applied.iter().map(|name| (*name).to_owned()).collect(),
            ..DynamicSettings::default()
        };
        NodeSettings { requested: None, any_has_it }.add_default(&mut wanted, &settings);
        wanted.remove(SETTING).unwrap_or_default()
    }

    const OURS: [(&str, &str); 2] = [(SETTING, "false"), (IS_DEFAULT, "true")];

    #[test]
    fn partial_results_are_off_unless_the_user_has_a_setting() {
        assert_eq!(wanted(Some(false), None, &[], &[]), "false");
        assert_eq!(wanted(Some(false), Some("true"), &OURS, &[SETTING]), "true");
        assert_eq!(wanted(Some(true), None, &OURS, &[SETTING]), Value::Null);
    }

    #[test]
    fn value_that_was_set_through_the_api_stays() {
        assert_eq!(wanted(Some(false), None, &[(SETTING, "true")], &[]), Value::Null);
        assert_eq!(wanted(Some(false), None, &[(SETTING, "true"), (IS_DEFAULT, "true")], &[SETTING]), "true");
    }

    #[test]
    fn default_returns_when_the_user_stops_listing_it() {
        assert_eq!(wanted(Some(false), None, &[(SETTING, "true")], &[SETTING]), "false");
    }

    #[test]
    fn nothing_changes_until_all_nodes_have_answered() {
        assert_eq!(wanted(None, None, &[], &[]), Value::Null);
        assert_eq!(wanted(None, None, &OURS, &[SETTING]), "false");
    }
}
