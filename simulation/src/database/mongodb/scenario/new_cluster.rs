//! A cluster with `restoreFrom`, before it has its data.

use super::{MARKERS, Mongo, primary};
use crate::database::mongodb::pymongo::PATIENT;
use crate::scenario::sandbox::voters::backup::{Saved, install_cluster_from};
use crate::scenario::sandbox::voters::{WITHIN, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::json;
use std::time::{Duration, Instant};

const USER_WRITES_BLOCKED: i64 = 371;
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// A client without a password writes as soon as there is a primary.
pub(super) async fn first_write_is_refused(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Mongo>(stage).await?;
    install_cluster_from(stage, "new", "PILOT_BACKUP_DESTINATION", &saved.suffix()).await?;
    stage.until("the first pod", WITHIN, |seen| !seen.pods.is_empty()).await?;
    let begun = Instant::now();
    loop {
        let Err(error) = primary(stage)?.command(MARKERS, "create", json!({ "create": "early" }), PATIENT).await else {
            return Err(failed("the empty cluster has taken a write"));
        };
        if error.has_code(USER_WRITES_BLOCKED) {
            break;
        }
        must(begun.elapsed() < WITHIN, format!("no primary has answered: {error}"))?;
        tokio::time::sleep(RETRY_AFTER).await;
    }
    stage.until("the new cluster", WITHIN, |seen| seen.is_settled(3)).await?;
    saved.check_restored::<Mongo>(stage).await?;
    writer::write(stage).await
}
