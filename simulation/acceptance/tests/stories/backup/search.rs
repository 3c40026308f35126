//! OpenSearch and Elasticsearch with security, and an `fs` repository.

use super::*;
use http::Method;
use serde_json::{Value, json};
use simulation::sandbox::client::Rest;
use simulation::sandbox::engine::Database;
use simulation::sandbox::search::Servers;
use simulation::scenario::sandbox::search::{admin, write};
use simulation::scenario::sandbox::{rows, steps};

pub(super) const STORIES: &[crate::Story] = stories![
    Setup cluster_has_data,
    Nothing cancelled_snapshot_is_deleted,
    Setup snapshot_survives_a_killed_agent,
    Nothing snapshot_without_a_shard_fails,
    Nothing deleted_index_is_restored_beside_the_others,
    Nothing existing_index_is_replaced_after_approval,
    Nothing retention_deletes_old_snapshots,
    Nothing destroyed_cluster_is_restored_at_another_size,
];

const DOCUMENTS: u64 = 40;

pub(super) fn secure(release: Release) -> Outcome<Database> {
    Ok(Database::Search(Servers { secure: true, ..crate::search::servers(release)? }))
}

async fn ask(stage: &Stage, method: Method, path: &str, body: Value) -> Outcome<Value> {
    let contacts = stage.sandbox.contacts().borrow().clone();
    Ok(Rest::new(&contacts, &admin(stage)?).ask(method, path, body).await?)
}

async fn expect_items(stage: &Stage, expected: u64) -> Outcome {
    ask(stage, Method::POST, "/items/_refresh", Value::Null).await?;
    let found = ask(stage, Method::GET, "/items/_count", Value::Null).await?;
    ensure(found["count"] == expected, format!("expected {expected} items: {found}"))
}

async fn await_snapshots(stage: &Stage, expected: usize) -> Outcome {
    let has_them = || async {
        let all = ask(stage, Method::GET, "/_snapshot/pilotmesh/_all", Value::Null).await;
        all.is_ok_and(|all| all["snapshots"].as_array().is_some_and(|all| all.len() == expected))
    };
    Ok(stage.until_true(&format!("{expected} snapshots"), PATIENCE, has_them).await?)
}

async fn cluster_has_data(stage: &mut Stage) -> Outcome {
    steps::form(stage, 3).await?;
    write(stage).await?;
    for _ in 0..DOCUMENTS {
        let text: String = (0..300).map(|_| format!("{:x} ", rand::random::<u128>())).collect();
        ask(stage, Method::POST, "/items/_doc", json!({ "text": text })).await?;
    }
    set_policy(stage, "bandwidth: 40Ki").await
}

async fn cancelled_snapshot_is_deleted(stage: &mut Stage) -> Outcome {
    backup(stage, "create --no-wait").await?;
    await_step(stage, Step::Upload).await?;
    backup(stage, "cancel").await?;
    await_snapshots(stage, 0).await
}

async fn snapshot_survives_a_killed_agent(stage: &mut Stage) -> Outcome {
    note_acknowledged(stage);
    backup(stage, "create --no-wait").await?;
    await_step(stage, Step::Upload).await?;
    kill_pilot(stage, &stage.sandbox.pods()[0].name)?;
    let summary = backup(stage, "wait").await?["summary"].take();
    ensure(summary["bytes"].as_u64() > Some(100_000), summary.to_string())?;
    set_policy(stage, "").await?;
    Ok(backup(stage, "verify").await.map(drop)?)
}

async fn snapshot_without_a_shard_fails(stage: &mut Stage) -> Outcome {
    let settings = json!({ "settings": { "index.routing.allocation.require._name": "nowhere" } });
    ask(stage, Method::PUT, "/red?wait_for_active_shards=0", settings).await?;
    fails_with(stage, "create", "red").await?;
    let path = "/_snapshot/pilotmesh/by-hand";
    ask(stage, Method::PUT, &format!("{path}?wait_for_completion=true"), json!({ "partial": true })).await?;
    ask(stage, Method::DELETE, "/red", Value::Null).await?;
    fails_with(stage, "restore by-hand", "is PARTIAL").await?;
    Ok(backup(stage, "delete by-hand").await.map(drop)?)
}

async fn deleted_index_is_restored_beside_the_others(stage: &mut Stage) -> Outcome {
    ask(stage, Method::DELETE, "/items", Value::Null).await?;
    fails_with(stage, "restore latest", "index tour already exists").await?;
    backup(stage, "restore latest --only item*").await?;
    expect_items(stage, DOCUMENTS).await
}

async fn existing_index_is_replaced_after_approval(stage: &mut Stage) -> Outcome {
    ask(stage, Method::POST, "/items/_doc", json!({ "text": "later" })).await?;
    let pending = backup(stage, "restore latest --only items --replace").await?;
    expect_items(stage, DOCUMENTS + 1).await?;
    approve(stage, &pending).await?;
    backup(stage, "wait").await?;
    expect_items(stage, DOCUMENTS).await
}

async fn retention_deletes_old_snapshots(stage: &mut Stage) -> Outcome {
    note_acknowledged(stage);
    backup(stage, "create").await?;
    await_snapshots(stage, 2).await?;
    set_policy(stage, "keep: 1").await?;
    await_snapshots(stage, 1).await?;
    backup(stage, "wait").await?;
    Ok(rows::all_rows(stage).await?)
}

async fn destroyed_cluster_is_restored_at_another_size(stage: &mut Stage) -> Outcome {
    let options = stage.sandbox.options();
    let (folder, name) = (simulation::sandbox::backups::folder(&options.layout), options.database.set());
    recreate(
        stage,
        2,
        &format!("PILOT_BACKUP_DESTINATION=file://{}\nPILOT_RESTORE_FROM={name}", folder.display()),
        None,
    )
    .await?;
    stage.sandbox.hold_starts(false);
    steps::form(stage, 2).await?;
    backup(stage, "wait").await?;
    expect_items(stage, DOCUMENTS).await?;
    check_acknowledged(stage, &admin(stage)?, "restored into a new cluster of 2").await?;
    Ok(backup(stage, "create").await.map(drop)?)
}
