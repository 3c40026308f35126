//! How many active copies of a shard the writes to an index wait for.

use super::client::{ApiError, Client};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

const SETTING: &str = "index.write.wait_for_active_shards";
/// The request must not delay a probe much.
const WITHIN: Duration = Duration::from_millis(750);

#[derive(Deserialize)]
struct Index {
    #[serde(default)]
    settings: BTreeMap<String, String>,
}

/// The number for each index that sets one. `None` if the server does not say.
///
/// `source` is the query parameter that selects the copy of the cluster state.
pub(super) async fn read(client: &mut Client, source: &str) -> Option<BTreeMap<String, usize>> {
    let path = format!("/_all/_settings/{SETTING}?{source}expand_wildcards=open,hidden&flat_settings=true");
    match timeout(WITHIN, client.get(&path)).await.unwrap_or(Err(ApiError::TimedOut)) {
        Ok(indices) => Some(numbers(indices)),
        Err(error) => {
            tracing::debug!(%error, "cannot read {SETTING}");
            None
        }
    }
}

/// It leaves out `all`, with which writes also wait in the restart of a single member.
fn numbers(indices: BTreeMap<String, Index>) -> BTreeMap<String, usize> {
    let number = |(name, index): (String, Index)| Some((name, index.settings.get(SETTING)?.parse().ok()?));
    indices.into_iter().filter_map(number).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_indices_with_a_number_are_listed() {
        let answer = json!({
            "orders": { "settings": { SETTING: "2" } },
            "audit": { "settings": { SETTING: "all" } },
            "logs": { "settings": {} },
        });
        assert_eq!(numbers(serde_json::from_value(answer).unwrap()), [("orders".to_owned(), 2)].into());
    }
}
