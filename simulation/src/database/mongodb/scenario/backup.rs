//! Physical backups: their size, the lock, exports, and the restore of one database or collection.

use super::{Mongo, fill, find_data, member, primary};
use crate::database::mongodb::client::ROWS;
use crate::database::mongodb::plain::Member;
use crate::database::mongodb::pymongo::{Connection, PATIENT};
use crate::sandbox::addresses;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::engine::wall;
use crate::sandbox::process::{self, Signal};
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::{Saved, export, restore_with_approval, second_stores_less};
use crate::scenario::sandbox::voters::writer::{self, Written};
use crate::scenario::sandbox::voters::{Inspector, eventually, items};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use policies::job::backup::time;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const PROBE_EVERY: Duration = Duration::from_millis(5);
/// The lock is held so briefly that a probe may miss it.
const TRIES_TO_SEE_THE_LOCK: usize = 5;
/// The most levels that the server takes in a document.
const DEEPEST: usize = 180;
/// Keeps a target time apart from the writes around it.
const AROUND_TARGET: Duration = Duration::from_millis(200);

/// After a backup of 16 MiB, the next one stores only a fraction of that.
pub(super) async fn is_incremental(stage: &mut Stage) -> Result<(), StoryError> {
    fill(stage, 64, 256).await?;
    second_stores_less::<Mongo>(stage).await
}

/// The locked member is a secondary. Its pilot and the pilot's tools are killed, and the lock is released all the same.
pub(super) async fn lock_is_released_after_a_crash(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let primary = Mongo::leader(stage).await?;
    let pod = back_up_until_locked(stage).await?;
    let tools = match stage.pod(&pod)?.processes.get("database") {
        Some(launcher) => process::servers(*launcher, |command| !stage.sandbox.database().is_server_process(command)),
        None => Vec::new(),
    };
    must(stage.sandbox.signal(&pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))?;
    for tool in tools {
        process::signal(tool, Signal::Kill);
    }
    must(pod != primary, format!("the primary {pod} was locked"))?;

    let locked = member(stage, &pod)?;
    eventually(async || must(!is_locked(&locked).await?, format!("{pod} stays locked"))).await?;
    Mongo::await_clean(stage).await?;
    eventually(async || backup(stage, "create").await).await?;
    must(!is_locked(&locked).await?, format!("{pod} is locked after the next backup"))?;
    stage.seen().must_run(&before.pids_but(""), "to release the lock")?;
    stage.evidence.step("kill -9 of the lock's holder", begun.elapsed(), None, "unlocked; the next backup succeeded");
    Ok(())
}

/// Takes backups until one is seen with its lock, and returns the locked pod. That backup goes on.
async fn back_up_until_locked(stage: &Stage) -> Result<String, StoryError> {
    for _ in 0..TRIES_TO_SEE_THE_LOCK {
        tokio::select! {
            locked = await_lock(stage) => return locked,
            created = backup(stage, "create") => created?,
        };
    }
    Err(failed("no member was seen locked during a backup"))
}

async fn await_lock(stage: &Stage) -> Result<String, StoryError> {
    let mut members = Vec::new();
    for pod in stage.sandbox.pods() {
        members.push((member(stage, &pod.name)?, pod.name));
    }
    loop {
        for (member, pod) in &members {
            if is_locked(member).await? {
                return Ok(pod.clone());
            }
        }
        tokio::time::sleep(PROBE_EVERY).await;
    }
}

async fn is_locked(member: &Connection) -> Result<bool, StoryError> {
    // The filter matches no operation, which keeps the reply small.
    let reply = member.command("admin", "currentOp", json!({ "currentOp": 1, "opid": -1 }), PATIENT).await;
    Ok(reply.map_err(failed)?["fsyncLock"] == true)
}

/// A database and a collection come back under other names, with their indexes, while the members keep running.
pub(super) async fn part_is_restored_under_another_name(stage: &mut Stage) -> Result<(), StoryError> {
    let written = writer::write_some(stage).await?;
    let source = written.directory.as_str();
    let index = json!({ "createIndexes": ROWS, "indexes": [{ "key": { "payload": 1 }, "name": "by_payload" }] });
    primary(stage)?.command(source, "createIndexes", index, PATIENT).await.map_err(failed)?;
    let saved = Saved::take::<Mongo>(stage).await?;
    let before = stage.seen();
    let begun = Instant::now();
    let restores = [
        ("whole", format!("restore latest --only {source} --as whole")),
        ("single", format!("restore latest --only {source}.{ROWS} --as single.{ROWS}")),
    ];
    for (database, command) in restores {
        backup(stage, &command).await?;
        Written { directory: database.to_owned(), numbers: written.numbers.clone() }.check(stage).await?;
        let reply = primary(stage)?.command(database, "listIndexes", json!({ "listIndexes": ROWS }), PATIENT).await;
        let reply = reply.map_err(failed)?;
        let has_index = items(&reply["cursor"]["firstBatch"]).iter().any(|index| index["name"] == "by_payload");
        must(has_index, format!("`{command}` did not restore the index: {reply}"))?;
    }
    saved.check_untouched::<Mongo>(stage, &before).await?;
    stage.evidence.step("restore under other names", begun.elapsed(), None, "all documents and the index");
    restore_views_and_a_deep_document(stage).await?;
    writer::write(stage).await
}

/// The log holds an entry that is deeper than a document may be, and the views have changed places since the target.
async fn restore_views_and_a_deep_document(stage: &mut Stage) -> Result<(), StoryError> {
    let begun = Instant::now();
    let client = primary(stage)?;
    let run = async |name: &str, body: Value| client.command("odd", name, body, PATIENT).await.map_err(failed);
    let deep = (1..DEEPEST).fold(json!({ "a": 1 }), |inner, _| json!({ "a": inner }));
    client.insert("odd", ROWS, vec![deep], PATIENT).await.map_err(failed)?;
    run("create", json!({ "create": "inner", "viewOn": ROWS, "pipeline": [] })).await?;
    run("create", json!({ "create": "outer", "viewOn": "inner", "pipeline": [] })).await?;
    run("create", json!({ "create": "first", "viewOn": "outer", "pipeline": [] })).await?;
    tokio::time::sleep(AROUND_TARGET).await;
    let target = time::format(wall().0);
    tokio::time::sleep(AROUND_TARGET).await;
    for (view, on) in [("first", ROWS), ("outer", "first"), ("inner", "outer")] {
        run("collMod", json!({ "collMod": view, "viewOn": on, "pipeline": [] })).await?;
    }
    run("drop", json!({ "drop": ROWS })).await?;

    restore_with_approval(stage, &format!("restore --to {target} --only odd --replace")).await?;
    backup(stage, "wait").await?;
    let reply = run("count", json!({ "count": "first" })).await?;
    must(reply["n"] == 1, format!("the restored views do not show the document: {reply}"))?;
    stage.evidence.step("restore of views and a deep document", begun.elapsed(), None, "the views show it");
    Ok(())
}

/// The CLI exports a backup without the cluster, and a plain `mongod` serves its documents.
pub(super) async fn export_is_opened_by_a_plain_server(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Mongo>(stage).await?;
    let begun = Instant::now();
    let options = stage.sandbox.options();
    let export = export(stage).await?;

    let data = find_data(&export).ok_or_else(|| failed("the export has no data directory"))?;
    let exported = Member { name: "exported".to_owned(), address: addresses::spare(options.octet, 0), data };
    let mut command = exported.command(&stage.sandbox)?;
    let mut server = command.args(["--setParameter", "recoverFromOplogAsStandalone=true"]).spawn().map_err(failed)?;
    let connection = Connection::to_member(exported.contact(), &WriterSettings::default());
    let Written { directory, numbers } = &saved.written;
    let body = json!({ "count": ROWS, "query": { "_id": { "$in": numbers } } });
    let reply = connection.command(directory, "count", body, 2 * PATIENT).await.map_err(failed)?;
    must(reply["n"] == numbers.len(), format!("the export has {} of {} documents", reply["n"], numbers.len()))?;
    server.kill().await.map_err(failed)?;
    stage.evidence.step("export", begun.elapsed(), None, "a plain mongod has all documents");
    writer::write(stage).await
}
