//! Reads the log from the end of a backup to a target time.

use super::pieces::Piece;
use super::segment::{Log, Segment};
use super::{Base, Entry, Point};
use crate::backup::format::DAMAGED;
use crate::backup::meter::REQUESTS;
use crate::backup::{Backup, Meter, Repository, Result};
use futures_util::future::try_join_all;
use policies::job::backup::time;
use protocol::backup::Failure;
use std::collections::VecDeque;

/// Further segments are read at once only up to this many bytes.
const BUFFERED: u64 = 8 << 20;

/// The entries after a backup's base, up to the first that was written after the target time.
pub struct Replay<'a> {
    repository: &'a Repository,
    home: String,
    history: String,
    target: u64,
    /// The segments that are yet to be read. Each holds the last entry of the one before.
    segments: VecDeque<Segment>,
    bytes: u64,
    reached: Point,
    /// The first entry that was written after the target.
    beyond: Option<Entry>,
    /// Whether a corrupt segment is marked, so that listings show the gap.
    marks_damage: bool,
}

impl Repository {
    /// Plans the replay of the log from a backup to a time. It reads no segment yet.
    ///
    /// # Errors
    /// If the archive does not lead from the backup to that time, or a key is not configured.
    pub async fn replay(&self, backup: &Backup, target: u64) -> Result<Replay<'_>> {
        let refuse = |problem: String| {
            Failure::permanent(format!(
                "cannot restore backup {} to {}: {problem}. Choose a time that `pilot backup list` shows as restorable",
                backup.marker.name,
                time::format(target)
            ))
        };
        let base = self.base(backup).await?.ok_or_else(|| refuse("no log is archived after it".to_owned()))?;
        if target < base.point.time {
            return Err(refuse(format!("it holds changes up to {}", time::format(base.point.time))));
        }
        let replay = self.plan_replay(&backup.home, base, target).await?;
        match replay.segments.back().map(|segment| segment.last.time) {
            Some(end) if end >= target => Ok(replay),
            end => {
                let end = time::format(end.unwrap_or(replay.reached.time));
                Err(refuse(format!("the log archive ends or has a gap after {end}")))
            }
        }
    }

    /// Reads back the log that follows a backup, if there is any. A corrupt segment is marked, and counts as a gap from then on.
    ///
    /// # Errors
    /// If a segment is corrupt, its key is not configured, or the destination fails.
    pub async fn verify_log(&self, backup: &Backup, meter: &Meter) -> Result<()> {
        let Some(base) = self.base(backup).await? else { return Ok(()) };
        let mut replay = self.plan_replay(&backup.home, base, u64::MAX).await?;
        replay.marks_damage = true;
        let (done, total) = meter.progress();
        meter.set(done, total.saturating_add(replay.bytes));
        while replay.next_entries(meter).await?.is_some() {}
        Ok(())
    }

    /// A replay that ends at the target or at the first gap.
    async fn plan_replay(&self, home: &str, base: Base, target: u64) -> Result<Replay<'_>> {
        let log = Log { repository: self, home, history: &base.history };
        let is_needed =
            |segment: &Segment| segment.last.position >= base.point.position && segment.first.time <= target;
        let mut candidates = Vec::new();
        for folder in log.folders().await? {
            candidates.extend(log.segments(folder).await?.into_iter().filter(is_needed));
        }
        let segments = chain(candidates, base.point, target);
        for segment in &segments {
            self.keys.find(segment.key_id.as_deref()).map_err(|failure| {
                Failure::permanent(format!("cannot read the log after {}: {failure}", time::format(segment.first.time)))
            })?;
        }
        let end = segments.back().map_or(base.point.position, |segment| segment.last.position);
        let in_pieces = log.bytes_in_pieces(base.point.position, end).await?;
        Ok(Replay {
            repository: self,
            home: home.to_owned(),
            history: base.history,
            target,
            bytes: segments.iter().map(|segment| segment.bytes).fold(in_pieces, u64::saturating_add),
            segments,
            reached: base.point,
            beyond: None,
            marks_damage: false,
        })
    }
}

/// The fewest segments that lead from `start` past the target, or as far as they can.
fn chain(mut candidates: Vec<Segment>, start: Point, target: u64) -> VecDeque<Segment> {
    candidates.sort_by_key(|segment| segment.first.position);
    let mut candidates = candidates.into_iter().peekable();
    let mut chain = VecDeque::new();
    let mut reached = start;
    while reached.time <= target {
        let reachable = std::iter::from_fn(|| candidates.next_if(|segment| segment.first.position <= reached.position));
        let Some(furthest) = reachable.max_by_key(|segment| segment.last.position) else { break };
        // The first segment is needed even if it adds nothing, because it proves that the backup belongs to this log.
        if furthest.last.position <= reached.position && !chain.is_empty() {
            break;
        }
        reached = furthest.last;
        chain.push_back(furthest);
    }
    chain
}

impl Replay<'_> {
    /// The size of all segments and pieces before compression, which is more than that of the entries.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The last entry that was returned, or the backup's base.
    pub fn reached(&self) -> Point {
        self.reached
    }

    /// The entry that has ended the replay by being later than the target, for a database whose entries span some time.
    pub fn beyond(&self) -> Option<&Entry> {
        self.beyond.as_ref()
    }

    /// The next entries in order, which may be none. `None` once the target is reached. After an error, plan the replay again.
    ///
    /// # Errors
    /// If a segment is missing or corrupt, or does not continue the log.
    pub async fn next_entries(&mut self, meter: &Meter) -> Result<Option<Vec<Entry>>> {
        let group = self.next_group();
        if group.is_empty() {
            return Ok(None);
        }
        let contents = try_join_all(group.iter().map(|segment| self.read(segment, meter))).await?;
        let mut next = Vec::new();
        for entries in contents {
            let Some(known) = entries.iter().position(|entry| entry.point.is_same_entry(self.reached)) else {
                return Err(Failure::permanent(format!(
                    "the log archive does not continue the entry of {}, which a failover may have undone: use another \
                     backup, and take a new one",
                    time::format(self.reached.time)
                )));
            };
            for entry in entries.into_iter().skip(known + 1) {
                if entry.point.time > self.target {
                    self.segments.clear();
                    self.beyond = Some(entry);
                    return Ok(Some(next));
                }
                self.reached = entry.point;
                next.push(entry);
            }
        }
        Ok(Some(next))
    }

    /// Passes the [`Entry::rest`] of a returned entry to `write`, a few megabytes at a time.
    ///
    /// # Errors
    /// If a piece is missing or corrupt, or `write` fails.
    pub async fn read_rest(&self, entry: &Entry, meter: &Meter, write: impl FnMut(&[u8]) -> Result<()>) -> Result<()> {
        match self.read_pieces(entry, meter, write).await? {
            Some(key) => Err(damaged(entry.point.time.saturating_sub(1), &key)),
            None => Ok(()),
        }
    }

    /// Stops at a piece that is missing or corrupt, and returns its key.
    async fn read_pieces(
        &self,
        entry: &Entry,
        meter: &Meter,
        mut write: impl FnMut(&[u8]) -> Result<()>,
    ) -> Result<Option<String>> {
        let Some(upload) = &entry.upload else { return Ok(None) };
        let log = Log { repository: self.repository, home: &self.home, history: &self.history };
        let mut offset = 0;
        while let Some(piece) = Piece::at(entry, upload, offset) {
            meter.throttle(piece.length()).await;
            let Some(content) = log.read_piece(piece, upload).await? else { return Ok(Some(log.piece_key(piece))) };
            write(&content)?;
            meter.advance(piece.bytes);
            offset += piece.bytes;
        }
        Ok(None)
    }

    /// The key of the first bad piece of a segment's entries. Only a verification reads them ahead.
    async fn find_bad_piece(&self, entries: &[Entry], meter: &Meter) -> Result<Option<String>> {
        if !self.marks_damage {
            return Ok(None);
        }
        for entry in entries.iter().skip(1).filter(|entry| entry.point.position > self.reached.position) {
            if let Some(key) = self.read_pieces(entry, meter, |_| Ok(())).await? {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    fn next_group(&mut self) -> Vec<Segment> {
        let mut group = Vec::new();
        let mut bytes = 0;
        while group.len() < REQUESTS
            && bytes < BUFFERED
            && let Some(segment) = self.segments.pop_front()
        {
            bytes += segment.bytes;
            group.push(segment);
        }
        group
    }

    async fn read(&self, segment: &Segment, meter: &Meter) -> Result<Vec<Entry>> {
        let log = Log { repository: self.repository, home: &self.home, history: &self.history };
        meter.throttle(usize::try_from(segment.bytes).unwrap_or_default()).await;
        let key = log.key(segment);
        let bad_object = match log.read(segment).await? {
            Some(entries) => {
                meter.advance(segment.bytes);
                let Some(piece) = self.find_bad_piece(&entries, meter).await? else { return Ok(entries) };
                piece
            }
            None => key.clone(),
        };
        if self.marks_damage
            && let Err(error) = self.repository.store.put(&format!("{key}{DAMAGED}"), Vec::new()).await
        {
            tracing::warn!(%error, key, "cannot mark a corrupt segment of the log");
        }
        Err(damaged(segment.first.time, &bad_object))
    }
}

fn damaged(after: u64, key: &str) -> Failure {
    Failure::permanent(format!(
        "the log after {} is missing or corrupt: restore to an earlier time, and take a new backup. The object is {key}",
        time::format(after)
    ))
}
