//! OpenSearch and Elasticsearch with security, and an `fs` repository.

use super::*;
use http::Method;
use serde_json::{Value, json};
use simulation::sandbox::backups::folder;
use simulation::sandbox::client::Rest;
use simulation::sandbox::manifests::set_name;
use simulation::sandbox::search::Servers;
use simulation::scenario::sandbox::search::{admin, write};
use simulation::scenario::sandbox::{rows, steps};
use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

pub(super) const STORIES: &[crate::Story] = stories![
    Setup cluster_has_data,
    Nothing cancelled_snapshot_is_deleted,
    Nothing finished_snapshot_of_a_cancelled_backup_is_deleted,
    Setup snapshot_survives_a_killed_agent,
    Nothing partial_snapshot_of_a_user_is_refused,
    Nothing deleted_index_is_restored_beside_the_others,
    Nothing existing_index_is_replaced_after_approval,
    Nothing dry_run_names_the_backup_and_its_contents,
    Nothing cancelled_restore_leaves_nothing,
    Nothing switch_needs_no_destination_and_outruns_a_writer,
    Nothing index_is_restored_under_another_name,
    Nothing live_data_stream_is_never_replaced,
    Nothing rollover_alias_keeps_its_write_index,
    Nothing latest_is_a_backup_of_the_pilots,
    Nothing corrupt_snapshot_is_refused_before_approval,
    Nothing retention_deletes_old_snapshots,
    Nothing destroyed_cluster_is_restored_at_another_size,
];

const DOCUMENTS: u64 = 40;

pub(super) fn secure(release: Release) -> crate::search::Fetched {
    Ok(Arc::new(Servers { secure: true, ..crate::search::servers(release)? }))
}

pub(super) async fn ask(stage: &Stage, method: Method, path: &str, body: Value) -> Outcome<Value> {
    let contacts = stage.sandbox.contacts().borrow().clone();
    Ok(Rest::new(&contacts, &admin(stage)?).ask(method, path, body).await?)
}

pub(super) async fn get(stage: &Stage, path: &str) -> Outcome<Value> {
    ask(stage, Method::GET, path, Value::Null).await
}

pub(super) async fn add(stage: &Stage, index: &str) -> Outcome<Value> {
    ask(stage, Method::POST, &format!("/{index}/_doc"), json!({ "@timestamp": 1 })).await
}

async fn count(stage: &Stage, index: &str) -> Outcome<u64> {
    ask(stage, Method::POST, &format!("/{index}/_refresh"), Value::Null).await?;
    Ok(get(stage, &format!("/{index}/_count")).await?["count"].as_u64().ok_or("no count")?)
}

pub(super) async fn expect_documents(stage: &Stage, index: &str, expected: u64) -> Outcome {
    let found = count(stage, index).await?;
    ensure(found == expected, format!("expected {expected} documents in {index}, found {found}"))
}

async fn expect_items(stage: &Stage, expected: u64) -> Outcome {
    expect_documents(stage, "items", expected).await
}

/// Checks that `items` has its settings and its alias, and nothing of the staged index's.
async fn expect_items_definition(stage: &Stage) -> Outcome {
    let index = get(stage, "/items?flat_settings=true").await?["items"].take();
    let names = ["number_of_shards", "auto_expand_replicas", "hidden", "blocks.write"];
    let settings = names.map(|name| index["settings"][format!("index.{name}")].as_str().unwrap_or("false"));
    ensure(settings == ["2", "0-1", "false", "false"] && index["aliases"] == items_aliases(), index.to_string())
}

fn items_aliases() -> Value {
    json!({
        "shop": { "filter": { "exists": { "field": "text" } } },
        "tagged": { "filter": { "nested": { "path": "tags", "query": { "match_all": {} } } } },
    })
}

async fn await_no_leftovers(stage: &Stage) -> Outcome {
    let is_clean = || async {
        let names = get(stage, "/_resolve/index/.pilot-restore-*?expand_wildcards=all").await;
        let settings = get(stage, "/_cluster/settings?filter_path=transient.action").await;
        names.is_ok_and(|names| names["indices"] == json!([]) && names["aliases"] == json!([]))
            && settings.is_ok_and(|settings| settings == json!({}))
    };
    Ok(stage.until_true("no temporary indices or settings", PATIENCE, is_clean).await?)
}

/// The folder with the indices of all snapshots.
pub(super) fn stored_indices(stage: &Stage) -> PathBuf {
    let options = stage.sandbox.options();
    let id = stage.seen().record.as_ref().map(|record| record.cluster.to_string()).unwrap_or_default();
    folder(&options.layout).join(set_name(options.database.entry().name)).join(id).join("indices")
}

/// Inverts a byte in the middle of every data file. A second call undoes that.
pub(super) fn invert_data(folder: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            invert_data(&entry.path())?;
        } else if entry.file_name().to_string_lossy().starts_with("__") {
            let mut bytes = fs::read(entry.path())?;
            let middle = bytes.len() / 2;
            bytes[middle] ^= 0xff;
            fs::write(entry.path(), bytes)?;
        }
    }
    Ok(())
}

async fn snapshot_by_hand(stage: &Stage, name: &str, body: Value) -> Outcome {
    ask(stage, Method::PUT, &format!("/_snapshot/pilotmesh/{name}?wait_for_completion=true"), body).await.map(drop)
}

async fn latest(stage: &Stage) -> Outcome<Value> {
    Ok(backup(stage, "restore latest --only items --replace --dry-run").await?["restore"].take())
}

async fn await_snapshots(stage: &Stage, expected: usize) -> Outcome {
    let count = || async {
        let mut found = 0;
        for repository in get(stage, "/_snapshot").await?.as_object().ok_or("no repositories")?.keys() {
            found +=
                get(stage, &format!("/_snapshot/{repository}/_all")).await?["snapshots"].as_array().map_or(0, Vec::len);
        }
        Outcome::Ok(found)
    };
    let has_them = || async { count().await.is_ok_and(|found| found == expected) };
    Ok(stage.until_true(&format!("{expected} snapshots"), PATIENCE, has_them).await?)
}

async fn cluster_has_data(stage: &mut Stage) -> Outcome {
    steps::form(stage, 3).await?;
    write(stage).await?;
    let settings = json!({ "number_of_shards": 2, "auto_expand_replicas": "0-1" });
    let mappings = json!({ "properties": { "tags": { "type": "nested" } } });
    let items = json!({ "settings": settings, "mappings": mappings, "aliases": items_aliases() });
    ask(stage, Method::PUT, "/items", items).await?;
    ask(stage, Method::PUT, "/app-000001", json!({ "aliases": { "app": { "is_write_index": true } } })).await?;
    let template = json!({ "index_patterns": ["events*", "ilm-history-7"], "data_stream": {}, "priority": 7 });
    ask(stage, Method::PUT, "/_index_template/events", template).await?;
    for name in ["app", "events", "ilm-history-7"] {
        add(stage, name).await?;
    }
    // The stream's first generation has expired, so a new stream of its name shares no index with it.
    let first = ask(stage, Method::POST, "/events/_rollover", Value::Null).await?["old_index"].take();
    ask(stage, Method::DELETE, &format!("/{}", first.as_str().ok_or("no old index")?), Value::Null).await?;
    add(stage, "events").await?;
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
    // The cluster's first backup stays.
    await_snapshots(stage, 1).await
}

async fn finished_snapshot_of_a_cancelled_backup_is_deleted(stage: &mut Stage) -> Outcome {
    backup(stage, "create --no-wait").await?;
    await_step(stage, Step::Upload).await?;
    // The frozen pilot cannot commit the backup, while its server goes on.
    let pod = stage.sandbox.pods()[0].name.clone();
    ensure(stage.sandbox.signal(&pod, "pilot", Signal::Stop), format!("{pod} runs no pilot"))?;
    let is_finished = || async {
        let all = get(stage, "/_snapshot/pilotmesh/_all").await;
        all.is_ok_and(|all| all["snapshots"][0]["state"] == "SUCCESS" && all["snapshots"][1]["state"] == "SUCCESS")
    };
    stage.until_true("the finished snapshot", PATIENCE, is_finished).await?;
    backup(stage, "cancel").await?;
    stage.until("the task's end", PATIENCE, |seen| state(seen).is_some_and(|state| state.task.is_none())).await?;
    stage.sandbox.signal(&pod, "pilot", Signal::Continue);
    await_snapshots(stage, 1).await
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

async fn partial_snapshot_of_a_user_is_refused(stage: &mut Stage) -> Outcome {
    let settings = json!({ "settings": { "index.routing.allocation.require._name": "nowhere" } });
    ask(stage, Method::PUT, "/red?wait_for_active_shards=0", settings).await?;
    let path = "/_snapshot/pilotmesh/by-hand";
    ask(stage, Method::PUT, &format!("{path}?wait_for_completion=true"), json!({ "partial": true })).await?;
    ask(stage, Method::DELETE, "/red", Value::Null).await?;
    fails_with(stage, "restore by-hand", "is PARTIAL").await?;
    Ok(backup(stage, "delete by-hand").await.map(drop)?)
}

async fn deleted_index_is_restored_beside_the_others(stage: &mut Stage) -> Outcome {
    ask(stage, Method::DELETE, "/items", Value::Null).await?;
    fails_with(stage, "restore latest", "already exists").await?;
    fails_with(stage, "restore latest --only items --only tour", "index tour already exists").await?;
    backup(stage, "restore latest --only item*").await?;
    expect_items_definition(stage).await?;
    expect_items(stage, DOCUMENTS).await
}

async fn existing_index_is_replaced_after_approval(stage: &mut Stage) -> Outcome {
    ask(stage, Method::POST, "/items/_doc", json!({ "text": "later" })).await?;
    let pending = backup(stage, "restore latest --only items --replace").await?;
    expect_items(stage, DOCUMENTS + 1).await?;
    expect_documents(stage, "shop", DOCUMENTS + 1).await?;
    approve(stage, &pending).await?;
    kill_pilot(stage, &stage.sandbox.pods()[0].name)?;
    backup(stage, "wait").await?;
    expect_items_definition(stage).await?;
    expect_items(stage, DOCUMENTS).await
}

async fn dry_run_names_the_backup_and_its_contents(stage: &mut Stage) -> Outcome {
    let restore = latest(stage).await?;
    let is_described = restore["backup"]["bytes"].as_u64() > Some(100_000)
        && restore["backup"]["created"].as_u64() > Some(0)
        && restore["clusterId"].is_string()
        && restore["backup"]["name"].as_str().is_some_and(|name| !name.ends_with("-auto"))
        && restore["notes"].as_array().is_some_and(|notes| notes.contains(&json!("replaces indices: items")));
    ensure(is_described, restore.to_string())
}

async fn corrupt_snapshot_is_refused_before_approval(stage: &mut Stage) -> Outcome {
    let later = add(stage, "items").await?["_id"].take();
    let before = count(stage, "items").await?;
    await_due_backup(stage).await?;
    let name = latest(stage).await?["backup"]["name"].take();
    let stored = search_faults::stored(stage, name.as_str().ok_or("no name")?, "items")?;
    invert_data(&stored)?;
    fails_with(stage, "restore latest --only items --replace", "cannot start").await?;

    expect_items(stage, before).await?;
    ask(stage, Method::DELETE, &format!("/items/_doc/{}", later.as_str().ok_or("no ID")?), Value::Null).await?;
    await_no_leftovers(stage).await
}

async fn cancelled_restore_leaves_nothing(stage: &mut Stage) -> Outcome {
    add(stage, "items").await?;
    let before = count(stage, "items").await?;
    backup(stage, "restore latest --only items --replace").await?;
    backup(stage, "cancel").await?;
    await_no_leftovers(stage).await?;
    expect_items(stage, before).await
}

async fn switch_needs_no_destination_and_outruns_a_writer(stage: &mut Stage) -> Outcome {
    add(stage, "items").await?;
    let pending = backup(stage, "restore latest --only items --replace").await?;
    let (stored, away) = (stored_indices(stage), stored_indices(stage).with_extension("away"));
    fs::rename(&stored, &away)?;
    let is_over = Cell::new(false);
    let switch = async {
        let result = async { Outcome::Ok((approve(stage, &pending).await?, backup(stage, "wait").await?)) }.await;
        is_over.set(true);
        result
    };
    // Each of these writes would create the index if it were missing. They are refused for a moment.
    let writer = async |name: &str| {
        while !is_over.get() {
            let _refused = ask(stage, Method::PUT, &format!("/{name}/_doc/busy"), json!({})).await;
        }
    };
    let (switched, (), ()) = tokio::join!(switch, writer("items"), writer("shop"));
    // The backup that follows must not be cut in two. Without the earlier files it may fail.
    let has_ended = |state: &BackupsRecord| state.outcomes.last().is_some_and(|last| !last.work.restores());
    stage
        .until("the backup after the restore", PATIENCE, |seen| switched.is_err() || state(seen).is_some_and(has_ended))
        .await?;
    // Elasticsearch calls that snapshot a success, but cannot read it. It must not stay and become `latest`.
    let complete = state(&stage.seen()).map_or(0, |state| state.complete.len());
    await_snapshots(stage, complete).await?;
    // A server that looks for a file creates its folders.
    if stored.exists() {
        // `cp` fails while the server is still removing the files of a deleted snapshot.
        let is_copied = || async {
            let status = Command::new("cp").arg("-aT").args([&stored, &away]).status();
            status.is_ok_and(|status| status.success())
        };
        stage.until_true("a copy of the new files", PATIENCE, is_copied).await?;
        fs::remove_dir_all(&stored)?;
    }
    fs::rename(away, stored)?;
    switched?;
    ask(stage, Method::PUT, "/items/_doc/busy", json!({})).await?;
    ask(stage, Method::DELETE, "/items/_doc/busy", Value::Null).await?;
    expect_items_definition(stage).await?;
    expect_items(stage, DOCUMENTS).await?;
    await_no_leftovers(stage).await
}

async fn index_is_restored_under_another_name(stage: &mut Stage) -> Outcome {
    let later = add(stage, "items").await?["_id"].take();
    fails_with(stage, "restore latest --only items --as shop", "is now an alias").await?;
    backup(stage, "restore latest --only items --as items-before").await?;
    expect_documents(stage, "items-before", DOCUMENTS).await?;
    expect_items(stage, DOCUMENTS + 1).await?;
    let aliases = get(stage, "/items-before/_alias").await?;
    ensure(aliases["items-before"]["aliases"] == json!({}), aliases.to_string())?;
    ask(stage, Method::DELETE, &format!("/items/_doc/{}", later.as_str().ok_or("no ID")?), Value::Null).await.map(drop)
}

async fn live_data_stream_is_never_replaced(stage: &mut Stage) -> Outcome {
    // Elasticsearch's test distribution cannot delete a stream, so there the old one stays.
    let is_new = ask(stage, Method::DELETE, "/_data_stream/events", Value::Null).await.is_ok();
    add(stage, "events").await?;
    add(stage, "events").await?;
    fails_with(stage, "restore latest --only events", "--only events --as NAME").await?;
    fails_with(stage, "restore latest --only events --replace", "--only events --as NAME").await?;
    backup(stage, "restore latest --only events --as events-before").await?;
    expect_documents(stage, "events", if is_new { 2 } else { 3 }).await?;
    add(stage, "events-before").await?;
    expect_documents(stage, "events-before", 2).await?;
    await_no_leftovers(stage).await
}

async fn rollover_alias_keeps_its_write_index(stage: &mut Stage) -> Outcome {
    add(stage, "app").await?;
    ask(stage, Method::POST, "/app/_rollover", Value::Null).await?;
    approve(stage, &backup(stage, "restore latest --only app-* --replace").await?).await?;
    backup(stage, "wait").await?;
    expect_documents(stage, "app", 1).await?;
    ask(stage, Method::DELETE, "/app-000001", Value::Null).await?;
    backup(stage, "restore latest --only app-*").await?;
    let written = add(stage, "app").await?;
    ensure(written["_index"] == "app-000002", written.to_string())?;
    expect_documents(stage, "app", 2).await
}

async fn latest_is_a_backup_of_the_pilots(stage: &mut Stage) -> Outcome {
    backup(stage, "create").await?;
    let own = latest(stage).await?["backup"].take();
    snapshot_by_hand(stage, "nightly", json!({ "indices": "items" })).await?;
    ensure(latest(stage).await?["backup"] == own, "`latest` is another tool's snapshot")?;
    // Pilots before version 0.2 wrote no metadata.
    snapshot_by_hand(stage, "20200101-000000-1", json!({ "partial": false })).await?;
    backup(stage, "restore 20200101-000000-1 --only items --as items-then").await?;
    expect_documents(stage, "items-then", count(stage, "items").await?).await?;
    await_due_backup(stage).await?;
    ask(stage, Method::DELETE, "/_snapshot/pilotmesh/nightly,20200101-000000-1", Value::Null).await.map(drop)
}

async fn retention_deletes_old_snapshots(stage: &mut Stage) -> Outcome {
    note_acknowledged(stage);
    backup(stage, "create").await?;
    set_policy(stage, "keep: 1").await?;
    await_snapshots(stage, 1).await?;
    backup(stage, "wait").await?;
    Ok(rows::all_rows(stage).await?)
}

async fn destroyed_cluster_is_restored_at_another_size(stage: &mut Stage) -> Outcome {
    let options = stage.sandbox.options();
    let (folder, name) = (folder(&options.layout), set_name(options.database.entry().name));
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
    expect_items_definition(stage).await?;
    let streams = get(stage, "/_resolve/index/events,ilm-*?filter_path=data_streams.name").await?;
    ensure(streams["data_streams"] == json!([{ "name": "events" }]), streams.to_string())?;
    check_acknowledged(stage, &admin(stage)?, "restored into a new cluster of 2").await?;
    backup(stage, "create").await?;
    let command = format!("restore latest --replace --from {}", stage.sandbox.set_name());
    fails_with(stage, &command, "2 clusters of that name").await
}
