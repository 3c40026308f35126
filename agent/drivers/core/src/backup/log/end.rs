//! Finds the end of the log that follows a backup.

use super::route::Route;
use super::segment::Log;
use crate::backup::{Backup, Repository, Result};

/// How far the archive leads from a backup, in Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ArchiveEnd {
    /// The target time that replays all of it. If a gap follows the backup directly, this is the backup's own time.
    pub time: u64,
    /// The end of the archive, if a gap lies before it.
    pub beyond_gap: Option<u64>,
}

impl Repository {
    /// How far the archive leads from a backup. `None` if no log is archived after it.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn archive_end(&self, backup: &Backup) -> Result<Option<ArchiveEnd>> {
        let Some(base) = self.base(backup).await? else { return Ok(None) };
        let log = Log { repository: self, home: &backup.home, history: &base.history };
        let route = Route::find(log, base.point, u64::MAX).await?;
        if !route.reaches(base.point.time) && route.beyond_gap.is_none() {
            return Ok(None);
        }
        let time = route.latest.unwrap_or_default().max(base.point.time);
        let reached = route.last.as_ref().map_or(base.point.position, |segment| segment.last.position);
        if let Some(barrier) = self.barrier_after(&backup.home, &base).await?
            && barrier.position <= reached
        {
            let beyond_gap = Some(route.beyond_gap.unwrap_or(time));
            return Ok(Some(ArchiveEnd { time: barrier.until.max(base.point.time), beyond_gap }));
        }
        Ok(Some(ArchiveEnd { time, beyond_gap: route.beyond_gap }))
    }
}
