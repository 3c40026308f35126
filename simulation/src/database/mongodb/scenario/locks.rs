//! A user's `fsync` lock, under which a member answers and keeps its role, but writes nothing.

use super::{Mongo, member};
use crate::database::mongodb::pymongo::PATIENT;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, await_condition, await_no_condition, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::json;

const COMMITS_STALLED: &str = "CommitsStalled";

/// The condition names a locked primary, and ends with the lock.
pub(super) async fn locked_primary_is_reported(stage: &mut Stage) -> Result<(), StoryError> {
    Mongo::await_clean(stage).await?;
    let since = writer::clock(stage);
    let pod = Mongo::leader(stage).await?;
    lock(stage, &pod).await?;
    let reported = await_condition(stage, COMMITS_STALLED).await;
    unlock(stage, &pod).await?;
    let message = reported?;
    must(message.contains(&pod), format!("the condition does not name {pod}: {message}"))?;
    await_no_condition(stage, COMMITS_STALLED).await?;
    stage.excuse_since(since, WITHIN).await
}

async fn lock(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    let body = json!({ "fsync": 1, "lock": true });
    member(stage, pod)?.command("admin", "fsync", body, PATIENT).await.map(drop).map_err(failed)
}

async fn unlock(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    member(stage, pod)?.admin("fsyncUnlock").await.map(drop).map_err(failed)
}
