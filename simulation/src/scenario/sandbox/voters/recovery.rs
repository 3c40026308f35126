//! The approval that recovers from the loss of a majority's data.

use super::{HELD_FOR, WITHIN, approve, await_approval, faults};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, must};
use crate::scenario::steps as shared;
use policies::replace::DATA_LOST;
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
