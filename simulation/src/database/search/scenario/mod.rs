//! Scenarios for OpenSearch and Elasticsearch. Results are checked against the server's own API, not only the pilots' reports.

pub mod logging;
pub mod pools;
pub mod recovery;
pub mod restarts;
pub mod scaling;
pub mod security;
pub mod settings;

use crate::sandbox::client::{Rest, WriterSettings};
use crate::sandbox::search::{ADMIN_USER, Servers};
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, must, steps};
use crate::scenario::steps as shared;
use http::Method;
use protocol::search::SearchReport;
use serde_json::{Value, json};
use std::any::Any;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The index that scenarios pin to one member.
const PINNED: &str = "pinned";
/// How long a scenario watches that the pilots leave something alone.
const HELD_FOR: Duration = Duration::from_secs(8);
const SETTINGS: &str = "/_cluster/settings?flat_settings=true";
const ENABLE: &str = "cluster.routing.allocation.enable";

/// Starts indexing numbered documents, with one replica.
///
/// # Errors
/// If none is acknowledged.
pub async fn write(stage: &mut Stage) -> Result<(), StoryError> {
    stage.start_writing(admin(stage)?);
    steps::first_rows(stage).await?;
    await_clean(stage).await
}

/// The settings of a client with all privileges.
///
/// # Errors
/// If the sandbox runs another database.
pub fn admin(stage: &Stage) -> Result<WriterSettings, StoryError> {
    client(stage, ADMIN_USER)
}

/// Waits until the server is green with exactly the recorded members, and has no exclusion or allocation hold.
async fn await_clean(stage: &Stage) -> Result<(), StoryError> {
    let members = shared::settled(stage).await?.record.map(|record| record.members).unwrap_or_default();
    let members: BTreeSet<&str> = members.values().map(|member| member.identity.as_str()).collect();
    eventually(async || {
        let health = get(stage, "/_cluster/health").await?;
        let is_green = health["status"] == "green" && health["relocating_shards"] == 0;
        must(is_green && health["number_of_nodes"] == members.len(), format!("the health is {health}"))?;
        let settings = get(stage, SETTINGS).await?["persistent"].take();
        let allowed = settings["cluster.routing.allocation.include._id"].as_str().unwrap_or_default();
        let names = || settings.as_object().into_iter().flatten().map(|(name, _)| name.as_str());
        let listed: BTreeSet<&str> =
            names().filter_map(|name| name.strip_prefix("cluster.metadata.pilotmesh.members.")).collect();
        let is_exact = listed == members && allowed.split(',').collect::<BTreeSet<_>>() == members;
        let restricts = names().any(|name| name == ENABLE || name.contains("exclude") || name.ends_with("hold"));
        must(is_exact && !restricts, format!("the settings are {settings}"))?;
        let votes = coordination(stage).await?;
        let voters = votes["last_committed_config"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let are_members = voters.collect::<BTreeSet<_>>().is_subset(&members);
        must(are_members && votes["voting_config_exclusions"] == json!([]), format!("the votes are {votes}"))
    })
    .await
}

/// Repeats a check until it passes. If it does not in time, its last error is returned.
async fn eventually(check: impl AsyncFn() -> Result<(), StoryError>) -> Result<(), StoryError> {
    let begun = Instant::now();
    loop {
        match check().await {
            Err(_) if begun.elapsed() < PATIENCE / 2 => tokio::time::sleep(Duration::from_millis(500)).await,
            result => return result,
        }
    }
}

async fn coordination(stage: &Stage) -> Result<Value, StoryError> {
    let path = "/_cluster/state/metadata?filter_path=metadata.cluster_coordination";
    Ok(get(stage, path).await?["metadata"]["cluster_coordination"].take())
}

/// What `_nodes` says about each node.
async fn nodes(stage: &Stage) -> Result<Vec<Value>, StoryError> {
    let nodes = get(stage, "/_nodes/os").await?;
    Ok(nodes["nodes"].as_object().into_iter().flatten().map(|(_, node)| node.clone()).collect())
}

/// Creates an index without replicas that can only be on this pod.
async fn pin(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    create(stage, PINNED, json!({ "number_of_replicas": 0, "routing.allocation.require._name": pod })).await
}

async fn create(stage: &Stage, index: &str, settings: Value) -> Result<(), StoryError> {
    ask(stage, Method::PUT, &format!("/{index}"), json!({ "settings": { "index": settings } })).await.map(drop)
}

async fn delete(stage: &Stage, index: &str) -> Result<(), StoryError> {
    ask(stage, Method::DELETE, &format!("/{index}"), Value::Null).await.map(drop)
}

async fn get(stage: &Stage, path: &str) -> Result<Value, StoryError> {
    ask(stage, Method::GET, path, Value::Null).await
}

async fn ask(stage: &Stage, method: Method, path: &str, body: Value) -> Result<Value, StoryError> {
    Ok(rest(stage, &admin(stage)?).ask(method, path, body).await?)
}

fn rest(stage: &Stage, settings: &WriterSettings) -> Rest {
    Rest::new(&stage.sandbox.contacts().borrow(), settings)
}

fn client(stage: &Stage, user: &str) -> Result<WriterSettings, StoryError> {
    Ok(servers(stage)?.client(&stage.sandbox.options().layout, user).map_err(|error| error.to_string())?)
}

fn servers(stage: &Stage) -> Result<&Servers, StoryError> {
    let server: &dyn Any = stage.sandbox.database();
    server.downcast_ref().ok_or_else(|| StoryError::Wrong("this scenario needs OpenSearch or Elasticsearch".to_owned()))
}

/// Waits for a condition whose message contains `text`, and returns the message.
async fn await_condition(stage: &Stage, kind: &str, text: &str) -> Result<String, StoryError> {
    let has_it = |seen: &Snapshot| condition(seen, kind).is_some_and(|message| message.contains(text));
    let seen = stage.until(&format!("the condition {kind} with `{text}`"), PATIENCE / 2, has_it).await?;
    Ok(condition(&seen, kind).unwrap_or_default())
}

fn condition(seen: &Snapshot, kind: &str) -> Option<String> {
    Some(seen.record.as_ref()?.condition(kind)?.message.clone())
}

fn report<'a>(seen: &'a Snapshot, pod: &str) -> Option<&'a SearchReport> {
    let state = seen.states.get(pod)?;
    state.members.iter().find(|member| member.name == state.me.name)?.database.as_ref()?.search.as_deref()
}

fn last_pod(seen: &Snapshot) -> String {
    seen.pods.last().map(|pod| pod.name.clone()).unwrap_or_default()
}
