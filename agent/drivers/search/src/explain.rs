//! Why a drain does not progress, according to `_cluster/allocation/explain`.

use super::client::{ApiError, Client};
use hyper::{Method, StatusCode};
use protocol::id::DatabaseIdentity;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use steps::database::search::{AdminView, Shard};

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Explanation {
    #[serde(alias = "can_move_to_other_node")]
    can_allocate: String,
    node_allocation_decisions: Vec<NodeDecision>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct NodeDecision {
    node_id: String,
    pub(super) node_name: String,
    pub(super) node_attributes: BTreeMap<String, String>,
    deciders: Vec<Decider>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Decider {
    decider: String,
    decision: String,
}

impl Explanation {
    /// What the server says about this node. Nothing if it is down.
    pub(super) fn about(&self, node: &DatabaseIdentity) -> Option<&NodeDecision> {
        self.node_allocation_decisions.iter().find(|decision| decision.node_id == node.as_str())
    }
}

impl NodeDecision {
    /// Whether this decider keeps the copy off the node.
    pub(super) fn refuses(&self, decider: &str) -> bool {
        self.deciders.iter().any(|own| own.decider == decider && own.decision == "NO")
    }
}

/// The shard to explain, if the node is being drained and no shard of it is moving.
pub(super) fn stalled_shard<'a>(view: &'a AdminView, node: &'a DatabaseIdentity) -> Option<&'a Shard> {
    let moving = view.shards_on(node).any(|shard| !shard.receiving.is_empty());
    view.undrained(node).filter(|shard| view.node(node).excluded && !moving && shard.receiving.is_empty())
}

/// Why the shard cannot be placed on another node. `None` if it can, or is only waiting for its turn.
pub(super) async fn blocked(
    client: &mut Client,
    shard: &Shard,
    node: &DatabaseIdentity,
) -> Result<Option<String>, ApiError> {
    let here = shard.started.contains(node);
    // The server finds a copy by its node and its role together, and the view does not record the role.
    let roles: &[bool] = if here { &[true, false] } else { &[shard.started.is_empty()] };
    for primary in roles {
        let mut body = json!({ "index": shard.index, "shard": shard.number, "primary": primary });
        if here {
            body["current_node"] = json!(node);
        }
        match client.ask(Method::POST, "/_cluster/allocation/explain", Some(&body)).await {
            Ok(explanation) => {
                let why = reason(&explanation, node);
                return Ok(
                    why.map(|why| format!("shard {} of index {} cannot be placed: {why}", shard.number, shard.index))
                );
            }
            Err(ApiError::Status { status: StatusCode::BAD_REQUEST, .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// The server's own explanation quotes settings and errors, so only the decider's name is published.
fn reason(explanation: &Explanation, drained: &DatabaseIdentity) -> Option<String> {
    if !matches!(explanation.can_allocate.as_str(), "no" | "no_valid_shard_copy") {
        return None;
    }
    let others = explanation.node_allocation_decisions.iter().filter(|node| node.node_id != drained.as_str());
    let refusals = others.flat_map(|node| node.deciders.iter().map(move |decider| (node, decider)));
    // That a node already has a copy is the least useful reason.
    let refusal = refusals.filter(|(_, d)| d.decision == "NO").min_by_key(|(_, d)| d.decider == "same_shard");
    let why = match refusal {
        Some((node, Decider { decider, .. })) => {
            format!("{} refuses it ({decider}): {}", node.node_name, meaning(decider))
        }
        None if explanation.can_allocate == "no_valid_shard_copy" => "no member has a valid copy".to_owned(),
        None => "no other member can take it".to_owned(),
    };
    Some(format!("{why}; `_cluster/allocation/explain` has the details"))
}

fn meaning(decider: &str) -> &'static str {
    match decider {
        "disk_threshold" => "its volume would be above a disk watermark",
        "filter" => "an allocation filter (`require`, `include` or `exclude`) keeps the index off it",
        "data_tier" => "it is in another data tier",
        "awareness" => "its zone would have too many copies",
        "same_shard" => "it has a copy already",
        "shards_limit" => "it has reached `total_shards_per_node`",
        "enable" => "allocation is disabled",
        "max_retry" => "the shard has failed too often",
        "node_version" => "it runs an older version",
        _ => "that allocation rule forbids it",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explained(can_move: &str) -> Option<String> {
        let refuses = |node: &str, decider: &str| {
            let deciders = [json!({ "decider": decider, "decision": "NO", "explanation": "because" })];
            json!({ "node_id": node, "node_name": node, "deciders": deciders })
        };
        let nodes = [refuses("drained", "filter"), refuses("a", "same_shard"), refuses("b", "disk_threshold")];
        let response = json!({ "can_move_to_other_node": can_move, "node_allocation_decisions": nodes });
        reason(&serde_json::from_value(response).unwrap(), &DatabaseIdentity::new("drained"))
    }

    #[test]
    fn reason_is_the_most_useful_refusal_of_another_node() {
        let why = explained("no").unwrap();
        assert!(why.starts_with("b refuses it (disk_threshold): its volume would be above"), "{why}");
        assert!(!why.contains("because"), "the server's text is published: {why}");
        assert_eq!(explained("throttled"), None);
    }
}
