//! Scenarios for etcd. Results are checked with `etcdctl`, not only against the pilots' reports.

mod adoption;
mod api_server;
mod backup;
mod faults;
mod keys;
pub mod lines;
mod maintenance;
pub(super) mod operations;
mod recovery;
mod security;
mod upgrade;

use super::etcdctl::etcdctl;
use super::gateway::{Gateway, PATIENT};
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, backup as cli, failed, must};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// How long a scenario waits for something. It only ends a hung one.
const WITHIN: Duration = Duration::from_secs(180);
/// How long a scenario watches that the pilots leave something alone.
const HELD_FOR: Duration = Duration::from_secs(8);

/// Waits until the pods are exactly etcd's voters, follow one leader and have the same data. It writes a key.
async fn await_clean(stage: &Stage) -> Result<Snapshot, StoryError> {
    let is_settled = |seen: &Snapshot| seen.is_settled(seen.replicas as usize);
    let seen = stage.until("a stable cluster", WITHIN, is_settled).await?;
    let pods: Vec<&str> = seen.pods.iter().map(|pod| pod.name.as_str()).collect();
    eventually(async || {
        let list = etcdctl(&stage.sandbox, "member list").await?;
        let members = items(&list["members"]);
        let is_voter = |pod: &&str| members.iter().any(|member| member["name"] == *pod && member["isLearner"] != true);
        must(members.len() == pods.len() && pods.iter().all(is_voter), format!("the members are {list}"))?;
        let status = etcdctl(&stage.sandbox, "endpoint status").await?;
        must(agree(&status, "/Status/leader"), format!("the members have different leaders: {status}"))?;
        let revision = etcdctl(&stage.sandbox, "put checked yes").await?["header"]["revision"].take();
        let hashes = etcdctl(&stage.sandbox, &format!("endpoint hashkv --rev={revision}")).await?;
        must(agree(&hashes, "/HashKV/hash"), format!("the members have different data: {hashes}"))
    })
    .await?;
    Ok(stage.seen())
}

/// Whether all endpoints have this field, with the same value.
fn agree(endpoints: &Value, pointer: &str) -> bool {
    let values: BTreeSet<Option<u64>> = items(endpoints).iter().map(|one| one.pointer(pointer)?.as_u64()).collect();
    values.len() == 1 && !values.contains(&None)
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Repeats a check until it passes. If it does not in time, its last error is returned.
async fn eventually<T>(check: impl AsyncFn() -> Result<T, StoryError>) -> Result<T, StoryError> {
    let begun = Instant::now();
    loop {
        match check().await {
            Err(_) if begun.elapsed() < WITHIN => tokio::time::sleep(Duration::from_millis(500)).await,
            result => return result,
        }
    }
}

/// The `Status` of every member.
async fn statuses(stage: &Stage) -> Result<Vec<Value>, StoryError> {
    let endpoints = etcdctl(&stage.sandbox, "endpoint status").await?;
    Ok(items(&endpoints).iter().map(|endpoint| endpoint["Status"].clone()).collect())
}

/// The leader's pod.
async fn leader(stage: &Stage) -> Result<String, StoryError> {
    let id = statuses(stage).await?.first().and_then(|status| status["leader"].as_u64());
    let list = etcdctl(&stage.sandbox, "member list").await?;
    let member = items(&list["members"]).iter().find(|member| member["ID"].as_u64() == id);
    let name = member.and_then(|member| member["name"].as_str());
    name.map(str::to_owned).ok_or_else(|| failed(format!("the leader {id:?} is not in {list}")))
}

/// The current revision of the keyspace.
async fn revision(stage: &Stage) -> Result<u64, StoryError> {
    let answer = etcdctl(&stage.sandbox, "get checked").await?;
    answer["header"]["revision"].as_u64().ok_or_else(|| failed(format!("no revision in {answer}")))
}

/// The settings of a client with all privileges.
fn admin(stage: &Stage) -> Result<WriterSettings, StoryError> {
    stage.sandbox.database().writer_settings(&stage.sandbox.options().layout).map_err(failed)
}

fn contacts(stage: &Stage) -> Vec<SocketAddr> {
    stage.sandbox.contacts().borrow().clone()
}

/// Sends a request as the administrator, until a member accepts it.
async fn ask(stage: &Stage, path: &str, body: Value) -> Result<Value, StoryError> {
    let answer = Gateway::new(&contacts(stage), &admin(stage)?).ask(path, &body, PATIENT).await;
    answer.map_err(|error| failed(format!("{path}: {error}")))
}

/// The message of a condition that holds.
fn condition(seen: &Snapshot, kind: &str) -> Option<String> {
    let condition = seen.record.as_ref()?.condition(kind)?;
    condition.status.then(|| condition.message.clone())
}

async fn await_condition(stage: &Stage, kind: &str) -> Result<String, StoryError> {
    let seen = stage.until(&format!("the condition {kind}"), WITHIN, |seen| condition(seen, kind).is_some()).await?;
    Ok(condition(&seen, kind).unwrap_or_default())
}

async fn await_no_condition(stage: &Stage, kind: &str) -> Result<(), StoryError> {
    let has_ended = |seen: &Snapshot| condition(seen, kind).is_none();
    stage.until(&format!("the condition {kind} to end"), WITHIN, has_ended).await.map(drop)
}

/// Waits until this condition asks for an approval, and returns the operation.
async fn await_approval(stage: &Stage, kind: &str) -> Result<String, StoryError> {
    let operation = |seen: &Snapshot| {
        let (_, approval) = seen.record.as_ref()?.awaited().find(|(condition, _)| condition.kind == kind)?;
        Some(approval.operation.to_string())
    };
    let seen = stage.until(&format!("an approval for {kind}"), WITHIN, |seen| operation(seen).is_some()).await?;
    Ok(operation(&seen).unwrap_or_default())
}

async fn approve(stage: &Stage, operation: &str) -> Result<(), StoryError> {
    cli::pilot(stage, &["approve", operation]).await.map(drop)
}
