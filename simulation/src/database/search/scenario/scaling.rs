//! Scaling out and in, and drains that are blocked, cancelled or interrupted.

use super::{PINNED, ask, await_clean, await_condition, condition, create, delete, last_pod, pin, report};
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, audit, must, steps};
use crate::scenario::steps as shared;
use http::Method;
use policies::database::search::conditions::DRAIN_BLOCKED;
use policies::plan::record::SIZE_REFUSED;
use protocol::record::OperationKind;
use serde_json::json;
use std::time::{Duration, Instant};

/// Scales the cluster, and checks that nothing is left behind.
///
/// # Errors
/// As [`steps::scale`], or if an exclusion remains.
pub async fn scale(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    steps::scale(stage, members).await?;
    await_clean(stage).await
}

/// An index with a copy on every member refuses a scale-in. One that only expands to all members does not count.
///
/// # Errors
/// If a member leaves, or the refusal names another minimum.
pub async fn refused_scale_in(stage: &mut Stage) -> Result<(), StoryError> {
    let before = shared::settled(stage).await?;
    let members = before.replicas;
    let knows = |copies: u32| {
        move |seen: &Snapshot| {
            let mut reports = seen.states.values().flat_map(|state| &state.members).filter_map(|m| m.database.as_ref());
            reports.all(|database| database.replication == Some(copies))
        }
    };
    create(stage, "everywhere", json!({ "auto_expand_replicas": "0-all" })).await?;
    await_clean(stage).await?;
    stage.watch_for(Duration::from_secs(3), |seen| must(knows(2)(seen), "an expanding index counts")).await?;
    create(stage, "many", json!({ "number_of_replicas": members - 1 })).await?;
    stage.until("all pilots to know of the copies", PATIENCE, knows(members)).await?;
    stage.sandbox.scale(members - 1)?;
    let message = await_condition(stage, SIZE_REFUSED, &members.to_string()).await?;
    let is_back = |seen: &Snapshot| seen.replicas == members && seen.is_settled(before.pods.len());
    shared::check_same_members(&before, &stage.until("the former size", PATIENCE, is_back).await?)?;
    delete(stage, "many,everywhere").await?;
    stage.until("all pilots to forget the copies", PATIENCE, knows(2)).await?;
    stage.evidence.fact("scale-in below an index's copies", message, true);
    await_clean(stage).await
}

/// A drain that cannot finish names its index, and raising the size cancels it.
///
/// # Errors
/// If the member leaves, or its exclusion stays.
pub async fn cancelled_drain(stage: &mut Stage) -> Result<(), StoryError> {
    let begun = Instant::now();
    let (before, message) = blocked_drain(stage).await?;
    let (members, leaver) = (before.pods.len(), last_pod(&before));
    stage.sandbox.scale(before.replicas)?;
    let is_back = |seen: &Snapshot| seen.is_settled(members) && condition(seen, DRAIN_BLOCKED).is_none();
    shared::check_same_members(&before, &stage.until("the drain to be cancelled", PATIENCE, is_back).await?)?;
    await_clean(stage).await?;
    delete(stage, PINNED).await?;
    let has_shards = |seen: &Snapshot| report(seen, &leaver).is_some_and(|report| report.shards > Some(1));
    stage.until("shards to return to the member", PATIENCE, has_shards).await?;
    stage.evidence.step("scale-in blocked, then cancelled", begun.elapsed(), None, message);
    Ok(())
}

/// The coordinator is killed during a drain, and the next one finishes the scale-in.
///
/// # Errors
/// If the member does not leave exactly once, or another server restarts.
pub async fn kill_coordinator_while_draining(stage: &mut Stage) -> Result<(), StoryError> {
    let (begun, since) = (Instant::now(), audit::next(stage));
    let (before, _) = blocked_drain(stage).await?;
    let leaver = last_pod(&before);
    steps::kill_coordinator(stage, "kill -9 the coordinator during the drain").await?;
    stage.say("the index is unpinned, and the new coordinator finishes the scale-in");
    let unpin = json!({ "index.routing.allocation.require._name": null });
    ask(stage, Method::PUT, &format!("/{PINNED}/_settings"), unpin).await?;
    let members = before.pods.len() - 1;
    let after = stage.until("the scale-in to finish", PATIENCE, |seen| seen.is_settled(members)).await?;
    after.must_run(&before.pids_but(&leaver), "while the coordinator changed")?;
    audit::must_leave_once(stage, since, &before.identity(&leaver).unwrap_or_default(), before.record.as_ref())?;
    await_clean(stage).await?;
    delete(stage, PINNED).await?;
    let seen = "an index without replicas moved off the member; no exclusion remains";
    stage.evidence.step(&format!("scale in to {members} across the failover"), begun.elapsed(), None, seen);
    Ok(())
}

/// Pins an index to the last member and scales in, until only that index is left there. Returns the cluster before, and the
/// condition's message.
async fn blocked_drain(stage: &mut Stage) -> Result<(Snapshot, String), StoryError> {
    await_clean(stage).await?;
    let before = stage.seen();
    pin(stage, &last_pod(&before)).await?;
    stage.say("an index is pinned to the last member, so its drain cannot finish");
    stage.sandbox.scale(before.replicas - 1)?;
    let message = await_condition(stage, DRAIN_BLOCKED, PINNED).await?;
    must(message.contains("(filter)"), format!("the condition lacks the allocation rule: {message}"))?;
    must(!message.contains("index.routing"), format!("the condition quotes the server: {message}"))?;
    let is_ungranted = |seen: &Snapshot| {
        let intent = seen.record.as_ref().and_then(|record| record.intent.as_ref());
        must(
            matches!(intent.map(|i| &i.kind), Some(OperationKind::Decommission { granted: false, .. })),
            format!("{intent:?}"),
        )
    };
    stage.watch_for(Duration::from_secs(2), is_ungranted).await?;
    Ok((before, message))
}
