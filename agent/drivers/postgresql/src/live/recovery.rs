//! Keeps track of the copy that is staged for the recovery of a lost majority.

use crate::Postgresql;
use crate::volume::Files;
use driver_core::{AdminError, JobContext};
use protocol::id::OperationId;
use protocol::reseed::Reseed;
use std::io;
use std::time::Duration;
use tokio::time::sleep;

const REVIEW_EVERY: Duration = Duration::from_secs(60);
/// A coordinator that has seen the copy stops the server much sooner.
const UNUSED_AFTER_REVIEWS: u32 = 5;

/// A finished copy. It is reported only while the member's position is unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Staged {
    pub(super) operation: OperationId,
    pub(super) position: u64,
}

/// Stages this member's data, unless that is done.
pub(super) async fn stage(
    driver: &Postgresql,
    operation: &OperationId,
    context: JobContext<'_>,
) -> Result<(), AdminError> {
    let Some(position) = driver.live.read(|voter| voter.report().position) else {
        return Err(AdminError::Unavailable("the member has a primary, or is still replaying its WAL".into()));
    };
    let staged = Some(Staged { operation: operation.clone(), position });
    // The coordinator may have seen that copy, and be retiring the members.
    if driver.live.shared().staged == staged {
        return Ok(());
    }
    driver.live.shared().staged = None;
    driver.stage_recovery(operation, context).await?;
    driver.live.shared().staged = staged;
    Ok(())
}

/// Deletes a copy that has become useless, because the majority has returned. Never returns.
pub(super) async fn delete_unused(driver: &Postgresql) {
    let mut reviews_with_primary = 0;
    loop {
        sleep(REVIEW_EVERY).await;
        let is_available = driver.live.read(|voter| voter.report().available) == Some(true);
        if !is_available {
            reviews_with_primary = 0;
            continue;
        }
        reviews_with_primary += 1;
        if reviews_with_primary == UNUSED_AFTER_REVIEWS {
            driver.live.shared().staged = None;
            if let Err(error) = driver.on_volume(delete).await {
                tracing::warn!(%error, "cannot delete the unused copy for a recovery");
            }
        }
    }
}

fn delete(files: &Files) -> io::Result<()> {
    let kind = Reseed::Recover.word();
    if files.volume().exists(&files.staging_dir(kind))? && !files.is_installing(kind)? {
        tracing::info!("deleting the unused copy for a recovery");
        files.clear_staging(kind)?;
    }
    Ok(())
}
