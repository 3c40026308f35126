//! Waiting for indices, and deleting them.

use super::live::Live;
use crate::backup::api::{Api, POLL_EVERY, number, rows, text};
use driver_core::backup::Result;
use driver_core::server_text::withhold;
use hyper::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use protocol::backup::Failure;
use serde_json::{Value, json};
use std::time::Duration;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
/// The servers accept a request line of 4 KiB, and an encoded name has up to 765 bytes.
const LONGEST_PATH: usize = 3000;
/// Part of the error for a shard that has failed, or that no node may hold.
pub(super) const CANNOT_START: &str = "cannot start";

/// The path of an index.
pub(in crate::backup) fn path(index: &str) -> String {
    format!("/{}", utf8_percent_encode(index, RESERVED))
}

/// The number of documents, if all primaries have started. Fails if the server cannot start one.
pub(super) async fn documents(api: &mut Api, index: &str) -> Result<Option<u64>> {
    let shards = api.get(&format!("/_cat/shards{}?h=shard,prirep,state,docs&format=json", path(index))).await?;
    let primaries: Vec<&Value> = rows(&shards).filter(|shard| shard["prirep"] == "p").collect();
    if primaries.is_empty() {
        return Err(Failure::permanent(format!("index {index} was deleted during the restore: restore again")));
    }
    for shard in primaries.iter().filter(|shard| shard["state"] == "UNASSIGNED") {
        require_allocation(api, index, number(&shard["shard"])).await?;
    }
    let is_counted = |shard: &&Value| shard["state"] != "INITIALIZING" && !shard["docs"].is_null();
    Ok(primaries.iter().all(is_counted).then(|| primaries.iter().map(|shard| number(&shard["docs"])).sum()))
}

/// Waits until all primaries have started, and returns the number of documents.
pub(in crate::backup) async fn await_documents(api: &mut Api, index: &str) -> Result<u64> {
    let mut pause = Duration::from_millis(50);
    loop {
        if let Some(documents) = documents(api, index).await? {
            return Ok(documents);
        }
        tokio::time::sleep(pause).await;
        pause = POLL_EVERY.min(pause * 2);
    }
}

/// Fails unless an unassigned primary only waits for its turn.
async fn require_allocation(api: &mut Api, index: &str, shard: u64) -> Result<()> {
    let body = json!({ "index": index, "shard": shard, "primary": true });
    let answer = api.send(Method::POST, "/_cluster/allocation/explain", Some(body)).await?;
    match answer["can_allocate"].as_str() {
        Some("no") => {
            let server_text = obstacle(&answer);
            let message = format!("shard {shard} of {index} {CANNOT_START}: {}", withhold(&server_text));
            Err(Failure { server_text, ..Failure::permanent(message) })
        }
        Some("no_valid_shard_copy") => {
            Err(Failure::transient(format!("shard {shard} of {index} is on a member that is down: bring it back")))
        }
        _ => Ok(()),
    }
}

/// The cause of the shard's last failure, or else the rule that forbids it.
fn obstacle(explanation: &Value) -> String {
    let details = text(&explanation["unassigned_info"]["details"]);
    let reason = &explanation["unassigned_info"]["reason"];
    // A retry of failed allocations, which the pilots request too, changes the reason and keeps the details.
    let cause = if reason == "ALLOCATION_FAILED" || (reason == "MANUAL_ALLOCATION" && !details.is_empty()) {
        // OpenSearch nests the causes, and Elasticsearch prints a stack trace.
        let last = details.rsplit("nested: ").next().and_then(|rest| rest.rsplit("Caused by: ").next());
        last.and_then(|cause| cause.lines().next()).unwrap_or_default().to_owned()
    } else {
        let rules = rows(&explanation["node_allocation_decisions"]).flat_map(|node| rows(&node["deciders"]));
        let rule =
            rules.filter(|rule| rule["decision"] == "NO").min_by_key(|rule| rule["decider"] == "restore_in_progress");
        text(rule.map_or(&explanation["allocate_explanation"], |rule| &rule["explanation"]))
    };
    cause.chars().take(250).collect()
}

pub(in crate::backup) async fn set(api: &mut Api, index: &str, settings: Value) -> Result<()> {
    api.send(Method::PUT, &format!("{}/_settings", path(index)), Some(settings)).await.map(drop)
}

/// Deletes indices that the restore has created for itself.
pub(super) async fn delete_temporary(api: &mut Api, indices: &[String]) -> Result<()> {
    if indices.is_empty() {
        return Ok(());
    }
    let live = Live::read(api).await?;
    let mut batch = String::new();
    for (at, index) in indices.iter().enumerate() {
        if live.indices.get(index).is_some_and(|index| index.is_protected) {
            set(api, index, json!({ "index.blocks.read_only": null })).await?;
        }
        batch.push(if batch.is_empty() { '/' } else { ',' });
        batch.extend(utf8_percent_encode(index, RESERVED));
        if batch.len() > LONGEST_PATH || at + 1 == indices.len() {
            api.delete(&format!("{}?ignore_unavailable=true", std::mem::take(&mut batch))).await?;
        }
    }
    Ok(())
}

/// Deletes the indices whose names start with this.
pub(in crate::backup) async fn delete_prefixed(api: &mut Api, prefix: &str) -> Result<()> {
    let found = api.get(&format!("/_resolve/index{}*?expand_wildcards=all", path(prefix))).await?;
    for index in rows(&found["indices"]) {
        api.delete(&path(&text(&index["name"]))).await?;
    }
    Ok(())
}
