//! Initial syncs and the oplog window.

use super::{Mongo, configured_members, fill, member, primary};
use crate::database::mongodb::pymongo::{Connection, PATIENT};
use crate::database::mongodb::servers::SYNC_FAIL_POINT;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::voters::recovery::await_replacement;
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, WITHIN, eventually, faults, secondaries};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use serde_json::json;
use std::slice;
use std::time::Instant;

/// The least that `replSetResizeOplog` accepts.
const LARGER_OPLOG_MB: u32 = 990;

/// A syncing member has no vote, and neither a rollout nor the death of its pilot restarts it.
pub(super) async fn initial_sync_is_left_alone(stage: &mut Stage) -> Result<(), StoryError> {
    Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let pod = stage.pod_name(3);
    stage.sandbox.scale(4)?;
    eventually(async || {
        let body = json!({ "waitForFailPoint": SYNC_FAIL_POINT, "timesEntered": 1 });
        member(stage, &pod)?.command("admin", "waitForFailPoint", body, PATIENT).await.map_err(failed)
    })
    .await?;
    let before = stage.until("the syncing server", WITHIN, |seen| seen.database_pid(&pod).is_some()).await?;
    let syncing = member(stage, &pod)?;
    let pid = process_id(&syncing).await?;

    stage.sandbox.set_database_env("CHANGED_IN_SYNC", "yes")?;
    must(stage.sandbox.signal(&pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))?;
    let pids = before.pids_but(&pod);
    stage.watch_for(2 * HELD_FOR, |seen| seen.must_run(&pids, "during another member's initial sync")).await?;
    must(process_id(&syncing).await? == pid, format!("{pod} was restarted during its initial sync"))?;
    let members = configured_members(&primary(stage)?).await?;
    let voters = members.iter().filter(|member| member["votes"] == 1).count();
    must(members.len() == 4 && voters == 3, format!("during the initial sync, the members are {members:?}"))?;
    let hidden = members.iter().filter(|member| member["hidden"] == true).count();
    must(hidden == 1, format!("drivers would read from the new member too early: {members:?}"))?;

    let body = json!({ "configureFailPoint": SYNC_FAIL_POINT, "mode": "off" });
    syncing.command("admin", "configureFailPoint", body, PATIENT).await.map_err(failed)?;
    let is_rolled = |seen: &Snapshot| {
        seen.is_settled(4) && seen.pods.iter().all(|pod| before.pods.iter().all(|old| old.uid != pod.uid))
    };
    stage.until("the join and then the rollout", WITHIN, is_rolled).await?;
    Mongo::await_clean(stage).await?;
    stage.evidence.step("a long initial sync", begun.elapsed(), None, "no vote and no restart until it was complete");
    Ok(())
}

async fn process_id(member: &Connection) -> Result<u64, StoryError> {
    let status = member.admin("serverStatus").await.map_err(failed)?;
    status["pid"].as_u64().ok_or_else(|| failed("serverStatus has no pid"))
}

/// A member is down while the oplogs of both others turn over.
pub(super) async fn stale_member_is_synced_again(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let pod = secondaries::<Mongo>(stage).await?.pop().unwrap_or_default();
    faults::take_down(stage, slice::from_ref(&pod)).await?;
    let others = before.pids_but(&pod);
    turn_oplogs_over(stage, others.keys()).await?;
    faults::release(stage);
    await_replacement::<Mongo>(stage, &before, &pod).await?;
    stage.seen().must_run(&others, "by the new sync")?;
    stage.evidence.step("a member outside the oplog window", begun.elapsed(), None, "synced again without approval");
    Ok(())
}

/// A rollout waits while the window is seconds long, and continues once the oplogs are larger.
pub(super) async fn short_window_holds_a_rollout(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let pids = before.pids_but("");
    turn_oplogs_over(stage, pids.keys()).await?;
    // The pilots read the window less often than the members' health.
    let is_reported = |seen: &Snapshot| pids.keys().all(|pod| dispensable(seen, pod) == Some(false));
    stage.until("every pilot to report the short window", WITHIN, is_reported).await?;
    stage.sandbox.set_database_env("CHANGED_IN_SHORT_WINDOW", "yes")?;
    stage.watch_for(HELD_FOR, |seen| seen.must_run(&pids, "although the oplog window is too short")).await?;
    let mut members = Vec::new();
    for pod in pids.keys() {
        members.push(member(stage, pod)?);
    }
    for member in members {
        let body = json!({ "replSetResizeOplog": 1, "size": LARGER_OPLOG_MB });
        member.command("admin", "replSetResizeOplog", body, PATIENT).await.map_err(failed)?;
    }
    shared::await_rollout(&*stage, &before, pids.len()).await?;
    Mongo::await_clean(stage).await?;
    stage.evidence.step("a short oplog window", begun.elapsed(), None, "the rollout waited for larger oplogs");
    Ok(())
}

/// Whether this pod's own pilot would allow its restart.
fn dispensable(seen: &Snapshot, pod: &str) -> Option<bool> {
    let state = seen.states.get(pod)?;
    let own = state.members.iter().find(|member| member.name == state.me.name)?;
    own.report.as_ref()?.database.dispensable
}

/// Writes until these members have dropped every oplog entry that exists now.
async fn turn_oplogs_over(stage: &Stage, pods: impl Iterator<Item = &String>) -> Result<(), StoryError> {
    let newest = oplog_second(&primary(stage)?, -1).await?;
    for pod in pods {
        let member = member(stage, pod)?;
        eventually(async || {
            let has_dropped = oplog_second(&member, 1).await? > newest;
            if !has_dropped {
                fill(stage, 40, 8).await?;
            }
            must(has_dropped, format!("{pod} keeps its old oplog entries"))
        })
        .await?;
    }
    Ok(())
}

/// The second of the first oplog entry in this order: 1 for the oldest, -1 for the newest.
async fn oplog_second(member: &Connection, order: i32) -> Result<u64, StoryError> {
    let body = json!({ "find": "oplog.rs", "sort": { "$natural": order }, "limit": 1, "projection": { "ts": 1 } });
    let reply = member.command("local", "find", body, PATIENT).await.map_err(failed)?;
    let second = reply["cursor"]["firstBatch"][0]["ts"]["$timestamp"]["t"].as_u64();
    second.ok_or_else(|| failed(format!("no oplog entry in {reply}")))
}
