//! A logging cluster in two zones: a data stream and a rollover alias behind an ingest pipeline, with a shipper that writes to both.

use super::{SETTINGS, admin, ask, await_clean, await_condition, create, delete, eventually, get, pools, restarts};
use crate::sandbox::client::Rest;
use crate::sandbox::search::Pool;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, must};
use http::Method;
use policies::plan::record::SIZE_REFUSED;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const STREAM: &str = "logs-shop";
const ALIAS: &str = "audit";
/// A setting of the plugin that only the first version has.
const OBSOLETE: &str = "plugins.jobscheduler.retry_count";

/// The numbers of the documents in each target.
type Documents = BTreeMap<&'static str, BTreeSet<u64>>;

/// Two members in zone `zone-0`, and this many in `zone-1`.
pub fn layout(second: u32) -> Vec<Pool> {
    let pool = |name, members, zone| Pool {
        name,
        members,
        roles: vec!["cluster_manager", "data", "ingest"],
        zone: Some(zone),
    };
    let mut pools = vec![pool("east", 2, "zone-0")];
    pools.extend((second > 0).then(|| pool("west", second, "zone-1")));
    pools
}

/// Waits for the cluster, and creates the pipeline, the templates and the first index.
///
/// # Errors
/// If the server rejects one of them.
pub async fn set_up(stage: &mut Stage) -> Result<(), StoryError> {
    stage.until("four members", PATIENCE * 2, |seen: &Snapshot| seen.is_settled(4)).await?;
    let processors = json!([{ "dissect": { "field": "message", "pattern": "%{level} %{text}" } }, { "lowercase": { "field": "level" } }]);
    ask(stage, Method::PUT, "/_ingest/pipeline/parse", json!({ "processors": processors })).await?;
    let template = json!({ "settings": { "default_pipeline": "parse", "number_of_shards": 2 } });
    let stream = json!({ "index_patterns": [STREAM], "data_stream": {}, "template": template });
    ask(stage, Method::PUT, "/_index_template/stream", stream).await?;
    let indices = json!({ "index_patterns": [format!("{ALIAS}-*")], "template": template });
    ask(stage, Method::PUT, "/_index_template/audit", indices).await?;
    let alias = json!({ "aliases": { ALIAS: { "is_write_index": true } } });
    ask(stage, Method::PUT, &format!("/{ALIAS}-000001"), alias).await?;
    ask(stage, Method::PUT, &format!("/_data_stream/{STREAM}"), Value::Null).await?;
    await_clean(stage).await
}

/// A scale-in finishes beside an index whose replica has no place.
///
/// # Errors
/// If it does not, or a document is lost.
pub async fn scale_in(stage: &mut Stage) -> Result<(), StoryError> {
    create(stage, "east-only", json!({ "number_of_replicas": 1, "routing.allocation.require.pool": "east" })).await?;
    while_shipping(stage, async |stage| {
        pools::request(stage, &layout(1))?;
        stage.until("three members", PATIENCE, |seen: &Snapshot| seen.is_settled(3)).await?;
        delete(stage, "east-only").await
    })
    .await
}

/// Removing one of two zones is refused before a drain starts that could not end.
///
/// # Errors
/// If a member is excluded.
pub async fn refused_zone_removal(stage: &mut Stage) -> Result<(), StoryError> {
    pools::request(stage, &layout(0))?;
    let message = await_condition(stage, SIZE_REFUSED, "zone awareness").await?;
    await_clean(stage).await?;
    pools::request(stage, &layout(1))?;
    stage.evidence.fact("removal of a zone", message, true);
    Ok(())
}

/// After an upgrade to a version that does not know one of the persistent settings, settings can still be updated.
///
/// # Errors
/// If an archived setting remains, or as [`restarts::upgrade`].
pub async fn upgrade(stage: &mut Stage) -> Result<(), StoryError> {
    ask(stage, Method::PUT, "/_cluster/settings", json!({ "persistent": { OBSOLETE: 5 } })).await?;
    while_shipping(stage, async |stage| restarts::upgrade(stage, 0).await).await?;
    eventually(async || {
        let settings = get(stage, SETTINGS).await?;
        must(!settings.to_string().contains(OBSOLETE), format!("the settings are {settings}"))
    })
    .await?;
    let update = json!({ "persistent": { "indices.recovery.max_bytes_per_sec": "50mb" } });
    ask(stage, Method::PUT, "/_cluster/settings", update).await.map(drop)
}

/// Everything is deleted after a backup. The restore brings back each document, and shipping goes on.
///
/// # Errors
/// If the documents differ.
pub async fn restore(stage: &mut Stage) -> Result<(), StoryError> {
    let before = stored(stage).await?;
    backup(stage, "create").await?;
    ask(stage, Method::DELETE, &format!("/_data_stream/{STREAM}"), Value::Null).await?;
    delete(stage, &format!("{ALIAS}-*")).await?;
    backup(stage, &format!("restore latest --only {STREAM} --only {ALIAS}-*")).await?;
    let after = stored(stage).await?;
    must(after == before, format!("the documents were {before:?} and are {after:?}"))?;
    while_shipping(stage, async |_| Ok(())).await
}

/// Runs an operation while documents are written, and checks afterwards that the acknowledged and the earlier ones exist.
async fn while_shipping(
    stage: &mut Stage,
    operation: impl AsyncFnOnce(&mut Stage) -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    let mut expected = stored(stage).await?;
    let mut number = expected.values().flatten().max().map_or(0, |last| last + 1);
    let (contacts, settings) = (stage.sandbox.contacts(), admin(stage)?);
    for target in [STREAM, ALIAS] {
        ask(stage, Method::POST, &format!("/{target}/_rollover"), Value::Null).await?;
        ask(stage, Method::POST, &format!("/{target}/_doc"), line(number)).await?;
        expected.entry(target).or_default().insert(number);
    }
    let ship = async {
        loop {
            number += 1;
            let rest = Rest::new(&contacts.borrow(), &settings);
            for target in [STREAM, ALIAS] {
                if rest.ask(Method::POST, &format!("/{target}/_doc"), line(number)).await.is_ok() {
                    expected.entry(target).or_default().insert(number);
                }
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    tokio::select! {
        result = operation(stage) => result?,
        () = ship => {}
    }
    await_clean(stage).await?;
    let found = stored(stage).await?;
    for (target, numbers) in &expected {
        let lost: Vec<_> = numbers.difference(&found[target]).collect();
        must(lost.is_empty(), format!("{target} lacks the documents {lost:?}"))?;
        stage.evidence.fact(target, format!("all {} acknowledged documents are there", numbers.len()), true);
    }
    Ok(())
}

fn line(number: u64) -> Value {
    json!({ "@timestamp": 1_700_000_000_000_u64 + number, "number": number, "message": "WARN disk is slow" })
}

/// The documents that went through the pipeline.
async fn stored(stage: &Stage) -> Result<Documents, StoryError> {
    let mut documents = Documents::new();
    for target in [STREAM, ALIAS] {
        ask(stage, Method::POST, &format!("/{target}/_refresh"), Value::Null).await?;
        let query = json!({ "size": 10_000, "query": { "term": { "level.keyword": "warn" } } });
        let found = ask(stage, Method::POST, &format!("/{target}/_search"), query).await?;
        let hits = found["hits"]["hits"].as_array().into_iter().flatten();
        documents.insert(target, hits.filter_map(|hit| hit["_source"]["number"].as_u64()).collect());
    }
    Ok(documents)
}
