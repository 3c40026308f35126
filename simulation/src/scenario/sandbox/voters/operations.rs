//! Restarts, switchovers, pausing, stopping and the loss of one volume.

use super::{HELD_FOR, Inspector, WITHIN, await_condition, await_no_condition, eventually, writer};
use crate::kubernetes::Request;
use crate::sandbox::manifests::NAMESPACE;
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::replacement::lose_volume;
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, audit, must, roll, steps};
use crate::scenario::steps as shared;
use policies::plan::condition::PAUSED;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use std::time::Instant;

/// The leader is the member that a scale-in removes. Its server then exits, which must not count as a crash.
pub(crate) async fn remove_the_leader<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let pod = stage.pod_name(3);
    switch_to::<D>(stage, &pod).await?;
    let crashes = |seen: &Snapshot| seen.unintended_ends().get(&pod).copied().unwrap_or(0);
    let before = crashes(&stage.seen());
    let mut most = before;
    let request = || stage.sandbox.scale(3).map_err(StoryError::from);
    let change = shared::scale(&*stage, 3, request, |seen: &Snapshot| most = most.max(crashes(seen))).await?;
    must(most == before, format!("the exit of {pod} was counted as a crash"))?;
    D::await_clean(stage).await?;
    stage.evidence.step("scale in, removing the leader", change.took, None, "its exit was not counted as a crash");
    Ok(())
}

pub(crate) async fn switchover<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let before = D::await_clean(stage).await?;
    let target = stage.pod_name(usize::from(D::leader(stage).await? == stage.pod_name(0)));
    let begun = Instant::now();
    switch_to::<D>(stage, &target).await?;
    stage.seen().must_run(&before.pids_but(""), "by the switchover")?;
    stage.evidence.step("pilot switchover", begun.elapsed(), None, format!("{target} leads and has the label"));
    Ok(())
}

/// Makes this pod the leader, and waits for its label.
pub(crate) async fn switch_to<D: Inspector>(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    D::await_clean(stage).await?;
    if D::leader(stage).await? != pod {
        pilot(stage, &format!("switchover {pod}")).await?;
    }
    let found = D::leader(stage).await?;
    must(found == pod, format!("{pod} was requested, and the leader is {found}"))?;
    await_primary_label(stage, pod).await
}

/// Waits until the write Service leads to this pod.
pub(crate) async fn await_primary_label(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    eventually(async || {
        let label = role_label(stage, pod)?;
        must(label == RoleLabel::Primary.as_str(), format!("the leader {pod} has the label {label:?}"))
    })
    .await
}

/// The label on which the Services select, or an empty text.
pub(crate) fn role_label(stage: &Stage, pod: &str) -> Result<String, StoryError> {
    let object = stage.sandbox.ask(Request::get("admin", &format!("/api/v1/namespaces/{NAMESPACE}/pods/{pod}")))?;
    Ok(object["metadata"]["labels"][ROLE_LABEL].as_str().unwrap_or_default().to_owned())
}

/// The leader restarts last, although it would be the first by its ordinal.
pub(crate) async fn rolling_restart<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let leader = stage.pod_name(2);
    switch_to::<D>(stage, &leader).await?;
    let since = audit::next(stage);
    let value = since.to_string();
    roll::roll_by(stage, "rolling restart", |sandbox| sandbox.set_database_env("RESTART", &value)).await?;
    let entries = audit::entries(stage, since).into_iter();
    let evictions = entries.filter(|entry| entry.subresource == "eviction" && entry.status < 300);
    let order: Vec<String> = evictions.map(|entry| entry.name).collect();
    must(order.last() == Some(&leader), format!("the leader {leader} was not restarted last: {order:?}"))?;
    D::await_clean(stage).await.map(drop)
}

/// A changed template restarts no member until `pilot resume`.
pub(crate) async fn pause_holds_a_rollout<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (D::await_clean(stage).await?, Instant::now());
    let (cluster, pids) = (stage.sandbox.set_name(), before.pids_but(""));
    pilot(stage, &format!("pause {cluster}")).await?;
    await_condition(stage, PAUSED.name).await?;
    stage.sandbox.set_database_env("CHANGED_IN_PAUSE", "yes")?;
    stage.watch_for(HELD_FOR, |seen| seen.must_run(&pids, "during the pause")).await?;
    pilot(stage, &format!("resume {cluster}")).await?;
    shared::await_rollout(&*stage, &before, before.pods.len()).await?;
    await_no_condition(stage, PAUSED.name).await?;
    D::await_clean(stage).await?;
    stage.evidence.step("pause and resume", begun.elapsed(), None, "the members restarted only after the resume");
    Ok(())
}

/// The cluster is scaled to zero and back while the client writes.
pub(crate) async fn stop_and_start<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    D::await_clean(stage).await?;
    let (begun, at) = (Instant::now(), writer::clock(stage));
    steps::stop_and_start(stage, || Ok(())).await?;
    stage.excuse_since(at, WITHIN).await?;
    D::await_clean(stage).await?;
    stage.evidence.step("stop and start", begun.elapsed(), None, "the same member IDs, with the same data");
    // This reads back the rows that were acknowledged before the stop.
    writer::write(stage).await
}

pub(crate) async fn lost_volume<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let pod = stage.pod_name(0);
    D::await_clean(stage).await?;
    replace::<D>(stage, &pod).await
}

/// Deletes a member's volume. The others have a quorum, so it is replaced without an approval.
pub(crate) async fn replace<D: Inspector>(stage: &mut Stage, pod: &str) -> Result<(), StoryError> {
    let (before, begun, at) = (stage.seen(), Instant::now(), writer::clock(stage));
    let lost = before.identity(pod).ok_or_else(|| format!("{pod} has no member ID"))?;
    lose_volume(stage, pod).await?;
    // If it was the leader, writes pause for an election.
    stage.excuse_since(at, WITHIN).await?;
    let is_replaced = |seen: &Snapshot| seen.is_settled(before.pods.len()) && shared::is_retired(seen, &lost);
    stage.until("the replacement", WITHIN, is_replaced).await?;
    D::await_clean(stage).await?.must_run(&before.pids_but(pod), "by the replacement")?;
    let seen = "replaced without approval; all members have the same data";
    stage.evidence.step(&format!("volume of {pod} lost"), begun.elapsed(), None, seen);
    Ok(())
}

/// The leader is among the two members that one `kubectl scale` removes. They return on their old volumes, as new members.
pub(crate) async fn scale_to_one_and_back<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let before = scale_to_one::<D>(stage).await?;
    scale_back::<D>(stage, &before).await
}

/// Removes the leader and another of three members, and returns the cluster as it was.
pub(crate) async fn scale_to_one<D: Inspector>(stage: &Stage) -> Result<Snapshot, StoryError> {
    switch_to::<D>(stage, &stage.pod_name(2)).await?;
    let before = stage.seen();
    // The shared step audits only a single removal.
    stage.sandbox.scale(1)?;
    stage.until("a single member", WITHIN, |seen| seen.is_settled(1)).await?;
    D::await_clean(stage).await?;
    Ok(before)
}

/// Undoes [`scale_to_one`].
pub(crate) async fn scale_back<D: Inspector>(stage: &mut Stage, before: &Snapshot) -> Result<(), StoryError> {
    steps::scale(stage, 3).await?;
    let after = D::await_clean(stage).await?;
    for pod in [stage.pod_name(1), stage.pod_name(2)] {
        must(after.identity(&pod) != before.identity(&pod), format!("{pod} returned with its removed ID"))?;
    }
    Ok(())
}
