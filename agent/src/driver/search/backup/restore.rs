//! Restores indices and data streams from a snapshot.
//!
//! The cluster's global state and system indices are never restored: they hold its users and the pilots' list of members.

use super::api::{Api, POLL_EVERY};
use crate::backup::{Meter, Result, Workspace, name_matches};
use hyper::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use protocol::backup::{Action, Failure, Work};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const PLAN: &str = "plan";
/// The workspace entry with the indices that were open before the restore.
const CLOSED: &str = "closed";

#[derive(Serialize, Deserialize)]
struct Plan {
    snapshot: String,
    /// The selected indices and data streams.
    names: Vec<String>,
    /// The number of primary shards of each index, backing indices included.
    shards: BTreeMap<String, usize>,
    bytes: u64,
}

fn rows(table: &Value) -> impl Iterator<Item = &Value> {
    table.as_array().into_iter().flatten()
}

fn number(cell: &Value) -> u64 {
    cell.as_str().and_then(|text| text.parse().ok()).or(cell.as_u64()).unwrap_or_default()
}

impl Plan {
    /// The rows of a `_cat` table that are about the restored indices.
    async fn cat(&self, api: &mut Api, query: &str) -> Result<Vec<Value>> {
        let table = api.get(&format!("/_cat/{query}&format=json&bytes=b")).await?;
        Ok(rows(&table)
            .filter(|row| row["index"].as_str().is_some_and(|index| self.shards.contains_key(index)))
            .cloned()
            .collect())
    }

    async fn live_indices(&self, api: &mut Api) -> Result<Vec<Value>> {
        self.cat(api, "indices?h=index,status,pri&expand_wildcards=all").await
    }

    async fn recoveries(&self, api: &mut Api) -> Result<Vec<Value>> {
        let mut recoveries = self.cat(api, "recovery?h=index,snapshot,bytes_recovered").await?;
        recoveries.retain(|recovery| recovery["snapshot"] == self.snapshot);
        Ok(recoveries)
    }

    /// The first index that has fewer started primaries than the snapshot.
    async fn incomplete(&self, api: &mut Api) -> Result<Option<&String>> {
        let mut shards = self.cat(api, "shards?h=index,prirep,state").await?;
        shards
            .retain(|shard| shard["prirep"] == "p" && (shard["state"] == "STARTED" || shard["state"] == "RELOCATING"));
        let started = |index: &str| shards.iter().filter(|shard| shard["index"] == index).count();
        Ok(self.shards.iter().find(|(index, wanted)| started(index) != **wanted).map(|(index, _)| index))
    }
}

/// Selects the indices, and checks their names and the free space.
pub(super) async fn plan(api: &mut Api, path: &str, work: &Work, workspace: Workspace<'_>) -> Result<()> {
    let snapshot = api.complete_snapshot(path).await?;
    let mut names: Vec<String> = snapshot.indices.iter().chain(&snapshot.data_streams).cloned().collect();
    if let Some(unknown) = work.only.iter().find(|pattern| !names.iter().any(|name| name_matches(pattern, name))) {
        return Err(Failure::permanent(format!("the backup has no index `{unknown}`; it has {}", names.join(", "))));
    }
    let selects =
        |pattern: &str, name: &str| name_matches(pattern, name) && name.starts_with('.') == pattern.starts_with('.');
    // Every OpenSearch cluster creates these for itself.
    let is_generated =
        |name: &str| [".", "security-auditlog-", "top_queries-"].iter().any(|prefix| name.starts_with(prefix));
    names.retain(|name| {
        work.only.is_empty() && !is_generated(name) || work.only.iter().any(|pattern| selects(pattern, name))
    });

    let filter = "snapshots.indices.*.shards_stats.total,snapshots.indices.*.stats.total";
    let status = api.send(Method::GET, &format!("{path}/_status?filter_path={filter}"), None).await?;
    let mut plan = Plan { snapshot: snapshot.snapshot, names, shards: BTreeMap::new(), bytes: 0 };
    for (index, status) in status["snapshots"][0]["indices"].as_object().into_iter().flatten() {
        let streams = snapshot.data_streams.iter().filter(|stream| index.starts_with(&format!(".ds-{stream}-")));
        if plan.names.contains(index)
            || streams.max_by_key(|stream| stream.len()).is_some_and(|stream| plan.names.contains(stream))
        {
            plan.shards
                .insert(index.clone(), usize::try_from(number(&status["shards_stats"]["total"])).unwrap_or_default());
            plan.bytes += number(&status["stats"]["total"]["size_in_bytes"]);
        }
    }
    for live in plan.live_indices(api).await? {
        let index = live["index"].as_str().unwrap_or_default();
        let remedy = if index.starts_with(".ds-") {
            "delete its data stream first"
        } else if plan.shards[index] as u64 != number(&live["pri"]) {
            "it has another number of shards, so delete it first"
        } else if work.action == Action::Restore {
            "delete it, leave it out with --only, or restore with --replace"
        } else {
            continue;
        };
        return Err(Failure::permanent(format!("index {index} already exists: {remedy}")));
    }
    let disks = api.get("/_cat/allocation?h=disk.avail&format=json&bytes=b").await?;
    let free: u64 = rows(&disks).map(|disk| number(&disk["disk.avail"])).sum();
    if free < plan.bytes {
        let (free, needed) = (free >> 20, plan.bytes >> 20);
        return Err(Failure::permanent(format!(
            "the data nodes have {free} MiB free, but {needed} MiB are needed: add space"
        )));
    }
    workspace.save(PLAN, &plan)
}

/// Closes the indices to replace. If they were deleted, a client's next write would create them again.
pub(super) async fn close_indices(api: &mut Api, workspace: Workspace<'_>) -> Result<()> {
    let live = workspace.require::<Plan>(PLAN)?.live_indices(api).await?;
    let open = live.iter().filter(|index| index["status"] == "open").filter_map(|index| index["index"].as_str());
    let open = workspace.once(CLOSED, async { Ok(open.map(str::to_owned).collect()) }).await?;
    for_each_index(api, open, "_close").await
}

/// Opens the indices that a failed restore has left closed.
pub(super) async fn reopen_indices(api: &mut Api, workspace: Workspace<'_>) -> Result<()> {
    for_each_index(api, workspace.load(CLOSED)?.unwrap_or_default(), "_open").await
}

async fn for_each_index(api: &mut Api, indices: Vec<String>, action: &str) -> Result<()> {
    for index in indices {
        let path = format!("/{}/{action}?ignore_unavailable=true", utf8_percent_encode(&index, NON_ALPHANUMERIC));
        api.send(Method::POST, &path, None).await?;
    }
    Ok(())
}

/// Starts the restore once, and waits until every primary has started.
pub(super) async fn load(api: &mut Api, path: &str, workspace: Workspace<'_>, meter: &Meter) -> Result<()> {
    let plan: Plan = workspace.require(PLAN)?;
    // To the server, an empty list means everything.
    if plan.names.is_empty() {
        return Ok(());
    }
    let request = async {
        // The answer to an earlier request may have been lost.
        if plan.recoveries(api).await?.is_empty()
            || plan.live_indices(api).await?.iter().any(|index| index["status"] != "open")
        {
            let body = json!({ "indices": plan.names, "include_global_state": false });
            api.send(Method::POST, &format!("{path}/_restore"), Some(body)).await?;
        }
        Ok(())
    };
    workspace.once("requested", request).await?;
    while let Some(index) = plan.incomplete(api).await? {
        let restores = api.get("/_cluster/state/customs?filter_path=restore.snapshots.snapshot").await?;
        let is_running = rows(&restores["restore"]["snapshots"]).any(|restore| restore["snapshot"] == plan.snapshot);
        if !is_running && plan.incomplete(api).await?.is_some() {
            return Err(not_restored(index));
        }
        meter.set(
            plan.recoveries(api).await?.iter().map(|recovery| number(&recovery["bytes_recovered"])).sum(),
            plan.bytes,
        );
        tokio::time::sleep(POLL_EVERY).await;
    }
    Ok(())
}

/// Checks that every index of the snapshot has all its primaries. The server has checked each file's checksum.
pub(super) async fn confirm(api: &mut Api, workspace: Workspace<'_>) -> Result<()> {
    workspace.require::<Plan>(PLAN)?.incomplete(api).await?.map_or(Ok(()), |index| Err(not_restored(index)))
}

fn not_restored(index: &str) -> Failure {
    Failure::transient(format!("a primary shard of {index} is not running: see `GET _cluster/allocation/explain`"))
}
