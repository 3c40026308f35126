//! Replacing a member, and the approval that recovers from the loss of a majority's data.

use super::faults::{self, Loss};
use super::{HELD_FOR, Inspector, WITHIN, approve, await_approval, await_no_condition, writer};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, must, steps};
use crate::scenario::steps as shared;
use policies::plan::record::DATA_LOST;
use std::time::Instant;

/// Starts the wiped members, then the survivors, and approves the recovery. Returns its operation and when it began.
pub(crate) async fn approve_recovery(
    stage: &Stage,
    before: &Snapshot,
    wiped: &[String],
    best: &str,
) -> Result<(String, Instant), StoryError> {
    let stays_untouched = |seen: &Snapshot| {
        let started: Vec<&String> = wiped.iter().filter(|pod| seen.database_pid(pod).is_some()).collect();
        must(started.is_empty(), format!("{started:?} started on empty volumes without an approval"))?;
        let mut identities = before.pods.iter().filter_map(|pod| before.identity(&pod.name));
        must(!identities.any(|id| shared::is_retired(seen, &id)), "a member was retired without an approval")?;
        must(stage.writer.as_ref().is_some_and(|writer| writer.acknowledged() == 0), "a minority accepted a write")
    };
    let survivors: Vec<String> =
        before.pods.iter().map(|pod| pod.name.clone()).filter(|pod| !wiped.contains(pod)).collect();
    stage.sandbox.hold_pods(&survivors);
    let are_up = |seen: &Snapshot| wiped.iter().all(|pod| seen.states.contains_key(pod));
    stage.until("the pilots of the wiped members", WITHIN, are_up).await?;
    stage.watch_for(HELD_FOR, &stays_untouched).await?;
    faults::release(stage);
    let operation = await_approval(stage, DATA_LOST).await?;
    must(operation.ends_with(&format!("-recover-{best}")), format!("{operation} does not recover from {best}"))?;
    stage.watch_for(HELD_FOR, &stays_untouched).await?;

    let begun = Instant::now();
    approve(stage, &operation).await?;
    let lost: Vec<String> = wiped.iter().filter_map(|pod| before.identity(pod)).collect();
    let is_recovered =
        |seen: &Snapshot| seen.is_settled(before.pods.len()) && lost.iter().all(|id| shared::is_retired(seen, id));
    stage.until("the recovered cluster", WITHIN, is_recovered).await?;
    Ok((operation, begun))
}

/// Waits until the member that this pod had is retired, and another serves in its place.
pub(crate) async fn await_replacement<D: Inspector>(
    stage: &Stage,
    before: &Snapshot,
    pod: &str,
) -> Result<(), StoryError> {
    let lost = before.identity(pod).ok_or_else(|| format!("{pod} had no member ID"))?;
    let is_replaced = |seen: &Snapshot| seen.is_settled(before.pods.len()) && shared::is_retired(seen, &lost);
    stage.until(&format!("the replacement of {pod}"), WITHIN, is_replaced).await?;
    D::await_clean(stage).await.map(drop)
}

/// Two of three members lose their volumes while the third is down. The first member is one of the two.
pub(crate) async fn two_of_three<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let written = writer::write_some(stage).await?;
    let before = D::await_clean(stage).await?;
    let wiped = [0, 2].map(|ordinal| stage.pod_name(ordinal));
    faults::take_down(stage, &[0, 1, 2].map(|ordinal| stage.pod_name(ordinal))).await?;
    for pod in &wiped {
        faults::destroy(stage, pod, Loss::Volume)?;
    }
    // From here on, a client tries to write.
    writer::start(stage).await?;
    let (operation, begun) = approve_recovery(stage, &before, &wiped, &stage.pod_name(1)).await?;
    await_no_condition(stage, DATA_LOST).await?;
    D::await_clean(stage).await?;
    written.check(stage).await?;
    steps::first_rows(stage).await?;
    let seen = format!("{operation} approved; all {} rows kept", written.numbers.len());
    stage.evidence.step("2 of 3 members wiped", begun.elapsed(), None, seen);
    Ok(())
}
