//! Drills of the databases that stage a backup in the live cluster.

use super::search::{add, ask, get, invert_data, stored_indices};
use super::*;
use http::Method;
use serde_json::{Value, json};
use simulation::scenario::sandbox::cassandra::nodetool_on_all;
use simulation::scenario::sandbox::steps;
use std::fs::File;
use std::os::unix::fs::FileExt;

pub(super) const CASSANDRA: &[crate::Story] = stories![
    Setup tables_are_backed_up,
    Nothing every_part_is_verified_and_discarded,
    Nothing corrupt_sstable_fails,
];

pub(super) const SEARCH: &[crate::Story] = stories![
    Setup indices_are_backed_up,
    Nothing queries_read_the_copy,
    Nothing running_drill_disturbs_nothing_and_is_cancelled,
    Nothing corrupt_snapshot_fails,
];

const SCHEMA: &str = "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2}
    CREATE TABLE shop.items (id int PRIMARY KEY, size int)
    CREATE INDEX ON shop.items (size) USING 'sai'
    CREATE TABLE shop.cold (id int PRIMARY KEY)
    INSERT INTO shop.items (id, size) VALUES (1, 2)
    INSERT INTO shop.cold (id) VALUES (1)";

/// Takes a backup once the pilots have finished their own.
async fn back_up(stage: &Stage) -> Outcome {
    Ok(stage.until_true("a backup", PATIENCE, || async { backup(stage, "create").await.is_ok() }).await?)
}

async fn drill(stage: &Stage, queries: &[&str]) -> Outcome<String> {
    let mut arguments = vec!["backup", "drill", stage.sandbox.set_name()];
    arguments.extend(queries.iter().flat_map(|query| ["--query", query]));
    let result = pilot(stage, &arguments).await?.to_string();
    println!("    {result}");
    Ok(result)
}

async fn query_fails(stage: &Stage, query: &str, text: &str) -> Outcome {
    let error = drill(stage, &[query]).await.err().ok_or(format!("`{query}` passed"))?.to_string();
    println!("    {error}");
    ensure(error.contains(text), error)
}

fn on_volumes(stage: &Stage, pattern: &str) -> Vec<String> {
    cql::find(&stage.sandbox.options().layout.root().join("volumes"), &["-type", "f", "-path", pattern])
}

async fn tables_are_backed_up(stage: &mut Stage) -> Outcome {
    cql::start_with_store(stage, 2).await?;
    cql::run(&cql::admin(stage).await?, SCHEMA).await?;
    nodetool_on_all(stage, &["flush", "shop"]).await?;
    back_up(stage).await
}

async fn every_part_is_verified_and_discarded(stage: &mut Stage) -> Outcome {
    query_fails(stage, "SELECT * FROM shop.items", "cannot run queries").await?;
    let staged = || on_volumes(stage, "*/data/pilotmesh_restore_drill_*-Data.db").len();
    let mut most = 0;
    let mut running = std::pin::pin!(drill(stage, &[]));
    let result = loop {
        if let Ok(result) = tokio::time::timeout(Duration::from_millis(100), &mut running).await {
            break result?;
        }
        most = most.max(staged());
    };
    ensure(result.contains("4 SSTables of 2 members"), result)?;
    ensure((1..4).contains(&most), format!("{most} of 4 SSTables were staged at once"))?;
    // The other member removes its empty snapshots after its next task.
    back_up(stage).await?;
    back_up(stage).await?;
    cql::await_no_leftovers(stage, &cql::admin(stage).await?).await
}

/// No digest covers this component, so only Cassandra can tell.
async fn corrupt_sstable_fails(stage: &mut Stage) -> Outcome {
    let before = stage.seen();
    for path in on_volumes(stage, "*/data-cassandra-0/*/shop/cold-*-Statistics.db") {
        File::options().write(true).open(path)?.write_all_at(b"rot", 8)?;
    }
    back_up(stage).await?;
    backup(stage, "verify").await?;
    fails_with(stage, "drill", "the part of cassandra-0: [BadData] Cassandra rejected the files of table cold").await?;
    fails_with(stage, "verify", "an earlier finding stands").await?;
    // With two replicas, a quorum is both.
    cql::expect(&cql::admin(stage).await?, "count(*) FROM shop.items", 1).await?;
    Ok(stage.seen().must_run(&before.pids_but(""), "by the drill")?)
}

async fn indices_are_backed_up(stage: &mut Stage) -> Outcome {
    steps::form(stage, 3).await?;
    ask(stage, Method::PUT, "/items", json!({ "aliases": { "shop": {} } })).await?;
    let text: String = (0..3000).map(|_| format!("{:x} ", rand::random::<u128>())).collect();
    ask(stage, Method::POST, "/items/_doc", json!({ "status": "paid", "text": text })).await?;
    let template = json!({ "index_patterns": ["events*"], "data_stream": {}, "priority": 7 });
    ask(stage, Method::PUT, "/_index_template/events", template).await?;
    add(stage, "events").await?;
    back_up(stage).await
}

async fn has_copy(stage: &Stage) -> Outcome<bool> {
    Ok(get(stage, "/_resolve/index/pilotmesh-drill-*?expand_wildcards=all").await?["indices"] != json!([]))
}

async fn downloads_items(stage: &Stage) -> bool {
    let mappings = get(stage, "/pilotmesh-drill-*/_mapping?expand_wildcards=all").await;
    mappings.is_ok_and(|mappings| mappings.to_string().contains("status"))
}

async fn await_green_without_copy(stage: &Stage) -> Outcome {
    let is_clean = || async {
        let is_green = get(stage, "/_cluster/health").await.is_ok_and(|health| health["status"] == "green");
        is_green && has_copy(stage).await.is_ok_and(|has_copy| !has_copy)
    };
    Ok(stage.until_true("a green cluster without the drill's indices", PATIENCE, is_clean).await?)
}

async fn queries_read_the_copy(stage: &mut Stage) -> Outcome {
    ask(stage, Method::POST, "/items/_doc?refresh=true", json!({ "status": "later" })).await?;
    let result = drill(stage, &["item*: status:paid", r#"events: {"match_all": {}}"#]).await?;
    ensure(result.contains("2 indices with 2 documents"), result)?;
    query_fails(stage, "items: status:later", "returned nothing").await?;
    query_fails(stage, r#"items: {"no_such_query": {}}"#, "failed on the restored copy").await?;
    query_fails(stage, "shop: *", "names no index").await?;
    await_green_without_copy(stage).await
}

async fn limit_restores(stage: &Stage, rate: &str) -> Outcome<Value> {
    let mut repository = get(stage, "/_snapshot/pilotmesh").await?["pilotmesh"].take();
    repository["settings"]["max_restore_bytes_per_sec"] = json!(rate);
    let body = json!({ "type": "fs", "settings": repository["settings"] });
    ask(stage, Method::PUT, "/_snapshot/pilotmesh", body).await
}

async fn running_drill_disturbs_nothing_and_is_cancelled(stage: &mut Stage) -> Outcome {
    limit_restores(stage, "8kb").await?;
    backup(stage, "drill --no-wait").await?;
    stage.until_true("a copy", PATIENCE, || downloads_items(stage)).await?;
    // Long enough for each pilot to probe its server again.
    for _ in 0..12 {
        let health = get(stage, "/_cluster/health").await?;
        ensure(health["status"] != "red", health.to_string())?;
        let metrics = simulation::sandbox::engine::get(stage.sandbox.pods()[0].address, "/metrics").await;
        let is_green = metrics.is_some_and(|text| text.contains("search_cluster_health{status=\"green\"} 1"));
        ensure(is_green, "the pilots count the drill's index")?;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let matched = get(stage, "/_resolve/index/*items*,.*?expand_wildcards=all").await?.to_string();
    ensure(!matched.contains("drill"), matched)?;
    let holders = get(stage, "/_alias/shop?expand_wildcards=all").await?;
    ensure(holders == json!({ "items": { "aliases": { "shop": {} } } }), holders.to_string())?;
    ensure(downloads_items(stage).await, "the drill has ended too early")?;
    backup(stage, "cancel").await?;
    await_green_without_copy(stage).await?;
    Ok(stage.until_true("no limit", PATIENCE, || async { limit_restores(stage, "40mb").await.is_ok() }).await?)
}

async fn corrupt_snapshot_fails(stage: &mut Stage) -> Outcome {
    invert_data(&stored_indices(stage))?;
    fails_with(stage, "drill", "cannot start").await?;
    await_green_without_copy(stage).await
}
