//! Change streams across a restore.

use super::{MARKERS, Mongo, primary};
use crate::database::mongodb::pymongo::{PATIENT, PymongoError};
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::Saved;
use crate::scenario::sandbox::voters::{Inspector, approve, items, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::{Value, json};
use std::time::Instant;

const CHANGE_STREAM_HISTORY_LOST: i64 = 286;

/// Opens a stream on the markers, and returns its first batch.
async fn watch(stage: &Stage, options: Value) -> Result<Result<Value, PymongoError>, StoryError> {
    let body = json!({ "aggregate": MARKERS, "pipeline": [{ "$changeStream": options }], "cursor": {} });
    Ok(primary(stage)?.command(MARKERS, "aggregate", body, PATIENT).await)
}

/// The token that a consumer saves when it has seen everything so far.
async fn current_token(stage: &Stage) -> Result<Value, StoryError> {
    Ok(watch(stage, json!({})).await?.map_err(failed)?["cursor"]["postBatchResumeToken"].take())
}

/// Tokens from before the staging and from between it and the switch are refused. A new one works.
pub(super) async fn do_not_resume_across_a_restore(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Mongo>(stage).await?;
    let begun = Instant::now();
    let before_staging = current_token(stage).await?;
    let pending = backup(stage, "restore latest --replace").await?;
    Mongo::mark(stage, "after-staging").await?;
    let after_staging = current_token(stage).await?;
    approve(stage, pending["approval"].as_str().ok_or_else(|| failed(format!("no approval in {pending}")))?).await?;
    saved.check_restored::<Mongo>(stage).await?;

    for token in [before_staging, after_staging] {
        let resumed = watch(stage, json!({ "resumeAfter": token })).await?;
        let is_refused = resumed.as_ref().is_err_and(|error| error.has_code(CHANGE_STREAM_HISTORY_LOST));
        must(is_refused, format!("a stream from before the restore got {resumed:?}"))?;
    }
    let token = current_token(stage).await?;
    Mongo::mark(stage, "after-restore").await?;
    let resumed = watch(stage, json!({ "resumeAfter": token })).await?.map_err(failed)?;
    let has_marker = |event: &Value| event["documentKey"]["_id"] == "after-restore";
    must(items(&resumed["cursor"]["firstBatch"]).iter().any(has_marker), format!("a new stream got {resumed}"))?;
    stage.evidence.step("change streams across a restore", begun.elapsed(), None, "ChangeStreamHistoryLost");
    writer::write(stage).await
}
