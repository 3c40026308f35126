//! The admin calls with which the cluster starts again from this member's staged data.

use super::restore::in_container;
use crate::Postgresql;
use driver_core::{AdminError, JobContext};
use protocol::id::OperationId;
use protocol::reseed::Reseed;
use std::time::Instant;
use steps::database::postgresql::voter::Voter;

impl Postgresql {
    /// Stages all that this survivor of a lost majority has. Its own data stays as it is.
    pub(crate) async fn stage_recovery(
        &self,
        recovery: &OperationId,
        context: JobContext<'_>,
    ) -> Result<(), AdminError> {
        const CALL: &str = "stage the recovery";
        let started = Instant::now();
        let (Some(end), Some(seen)) = (self.live.read(Voter::end_of_wal), self.live.observation()) else {
            return Err(AdminError::failed(
                CALL,
                "the member's server is not running, or is still replaying its WAL".to_owned(),
            ));
        };
        // Unless the server is sealed, its WAL may end inside a record.
        let known = seen.replayed.or(seen.acknowledged.map(|position| position.lsn));
        let required = known.map_or(end.lsn, |lsn| lsn.min(end.lsn));
        let timeline = end.timeline.0.to_string();
        let lsn = end.lsn.0.to_string();
        let required = required.0.to_string();
        let arguments = ["stage-recovery", timeline.as_str(), lsn.as_str(), required.as_str()];
        in_container(self, context, &arguments).await.map_err(|failure| AdminError::failed(CALL, failure.message))?;
        tracing::info!(%recovery, ?end, took = ?started.elapsed(), "staged the recovery");
        Ok(())
    }

    /// Makes the staged data this member's data. It can be repeated.
    pub(crate) fn install_reseed(&self, reseed: Reseed) -> Result<(), AdminError> {
        let Err(error) = self.files.install(reseed.word()) else { return Ok(()) };
        Err(AdminError::failed(
            "install the staged data",
            format!("{error}; if it is gone, restore a backup into a new cluster"),
        ))
    }
}
