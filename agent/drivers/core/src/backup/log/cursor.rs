//! Follows the end of a growing log. A poll lists only the names after the last known segment.

use super::segment::{Log, Segment};
use super::walk::Walk;
use super::{Base, Point, Replay};
use crate::backup::{Repository, Result};
use std::time::Duration;
use tokio::time::Instant;

/// After this long without a new segment, whole folders are listed. That finds gaps, and the segments of a second writer.
const WALK_AFTER: Duration = Duration::from_secs(15);
/// The most unread segments that one walk keeps.
const MOST_QUEUED: usize = 1000;
/// A batch ends with the segment that brings its unread part to this many bytes.
const BATCH_BYTES: u64 = 64 << 20;

/// Where a batch ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Limit {
    /// With the last whole segment up to this time.
    Before(u64),
    /// With the last entry up to this time.
    At(u64),
}

impl Limit {
    pub(crate) const NONE: Self = Self::Before(u64::MAX);

    pub(crate) fn time(self) -> u64 {
        match self {
            Self::Before(time) | Self::At(time) => time,
        }
    }
}

/// The known segments from a copy's position on.
#[derive(Default)]
pub(crate) struct Cursor {
    segments: Vec<Segment>,
    /// The position up to which they have been read. A copy that ends only at commits may be before it.
    read: u64,
    walked: Option<Instant>,
    /// Whether the archive goes on after a gap behind them.
    pub(crate) has_gap: bool,
}

impl Cursor {
    /// The last entry of the known segments.
    pub(crate) fn end(&self) -> Option<Point> {
        self.segments.last().map(|segment| segment.last)
    }

    pub(crate) fn has_unread(&self) -> bool {
        self.end().is_some_and(|end| end.position > self.read)
    }

    /// Notes that a replay has returned the entries up to this one.
    pub(crate) fn note_read(&mut self, point: Point) {
        self.read = point.position;
    }

    /// Looks for further segments, unless some are unread.
    pub(crate) async fn poll(&mut self, repository: &Repository, home: &str, from: &Base) -> Result<()> {
        self.read = self.read.max(from.point.position);
        self.segments.retain(|segment| segment.last.position >= from.point.position);
        if self.has_unread() {
            return Ok(());
        }
        let log = Log { repository, home, history: &from.history };
        let end = self.end().unwrap_or(from.point);
        if self.walked.is_none_or(|at| at.elapsed() >= WALK_AFTER) {
            let mut has_gap = self.take(log, Walk::near(log, end).await?).await?;
            if has_gap && !self.has_gap {
                has_gap = self.take(log, Walk::through_all(log, end).await?).await?;
            }
            self.has_gap = has_gap;
            self.walked = Some(Instant::now());
        } else if let Some(last) = self.segments.last().cloned() {
            let mut found = later_segments(log, last.folder, &last).await?;
            // A full folder is followed by one that is named after its end.
            if found.is_empty() {
                found = later_segments(log, end.position, &last).await?;
            }
            self.take(log, Walk::over(found, end)).await?;
            if self.has_unread() {
                self.has_gap = false;
                self.walked = Some(Instant::now());
            }
        }
        Ok(())
    }

    /// Queues the segments of a walk. Returns whether it has found nothing but a gap.
    async fn take(&mut self, log: Log<'_>, mut walk: Walk) -> Result<bool> {
        for _ in 0..MOST_QUEUED {
            let Some(segment) = walk.next(log).await? else { break };
            if self.end().is_none_or(|end| segment.last.position > end.position) {
                self.segments.push(segment);
            }
        }
        Ok(!self.has_unread() && walk.beyond_gap(log).await?.is_some())
    }

    /// The next entries after `from`, if any are due.
    pub(crate) fn batch<'a>(
        &self,
        repository: &'a Repository,
        home: &str,
        from: &Base,
        limit: Limit,
    ) -> Option<Replay<'a>> {
        let mut segments = Vec::new();
        let mut unread = 0;
        for segment in self.segments.iter().filter(|segment| segment.last.position > from.point.position) {
            if unread >= BATCH_BYTES || matches!(limit, Limit::Before(time) if segment.last.time > time) {
                break;
            }
            if segment.last.position > self.read {
                unread += segment.bytes;
            }
            segments.push(segment.clone());
        }
        let target = if let Limit::At(time) = limit { time } else { u64::MAX };
        (unread > 0).then(|| Replay::over(repository, home, from.clone(), segments, target))
    }
}

async fn later_segments(log: Log<'_>, folder: u64, last: &Segment) -> Result<Vec<Segment>> {
    let mut segments = Vec::new();
    let after = format!("{:016x}", last.first.position);
    let visit = |name: &str| segments.extend(Segment::parse(folder, name));
    log.repository.store.list(&log.folder_key(folder), Some(&after), visit).await?;
    segments.retain(|segment| segment.last.position > last.last.position);
    Ok(segments)
}

/// The last archived entry of a history, even after a gap.
pub(crate) async fn last_entry(repository: &Repository, home: &str, history: &str) -> Result<Option<Point>> {
    let log = Log { repository, home, history };
    for folder in log.folders().await?.into_iter().rev() {
        let ends = log.segments(folder).await?.into_iter().map(|segment| segment.last);
        if let Some(last) = ends.max_by_key(|last| last.position) {
            return Ok(Some(last));
        }
    }
    Ok(None)
}

/// The time at which the first segment with this position ends.
pub(crate) async fn time_reaching(
    repository: &Repository,
    home: &str,
    history: &str,
    position: u64,
) -> Result<Option<u64>> {
    let log = Log { repository, home, history };
    let Some(folder) = log.folders().await?.into_iter().rfind(|folder| *folder < position) else { return Ok(None) };
    let segments = log.segments(folder).await?;
    let holding =
        segments.iter().filter(|segment| (segment.first.position..=segment.last.position).contains(&position));
    Ok(holding.map(|segment| segment.last.time).min())
}
