//! Reads the log from the end of a backup to a target time.

use super::clock::DISORDER;
use super::pieces::Piece;
use super::recheck::Recheck;
use super::route::Route;
use super::segment::{Log, Segment};
use super::walk::Walk;
use super::{Base, Entry, Point};
use crate::backup::format::DAMAGED;
use crate::backup::meter::REQUESTS;
use crate::backup::{Backup, Meter, Repository, Result, budget};
use futures_util::future::try_join_all;
use policies::job::backup::time;
use protocol::backup::Failure;
use protocol::cause::bad_object;

/// Further segments are read at once only up to this many bytes.
const BUFFERED: u64 = 4 << 20;

/// The entries after a backup's base, up to the first that was written after the target time.
pub struct Replay<'a> {
    repository: &'a Repository,
    home: String,
    history: String,
    /// The time up to which the log is replayed.
    pub target: u64,
    /// The position of the entry that ends the replay, whatever the times are.
    pub(super) stop_before: Option<u64>,
    /// As [`Route::settled`].
    settled: u64,
    /// As [`Route::crossing`].
    crossing: u64,
    walk: Walk,
    /// The position at which the last segment ends. `None` once no segment is left.
    end: Option<u64>,
    bytes: u64,
    reached: Point,
    /// The first entry that was written after the target.
    beyond: Option<Entry>,
    /// Whether a corrupt segment is marked, so that listings show the gap.
    marks_damage: bool,
    /// `None` for a replay that [`Self::confirm_end`] checks.
    recheck: Option<Recheck>,
}

impl Repository {
    /// Plans the replay of the log from a backup to a time.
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
        let route = self.route(&backup.home, &base, target).await?;
        if let Some(ambiguous) = route.ambiguous {
            return Err(refuse(ambiguous.to_string()));
        }
        if !route.reaches(target) && route.missing_key.is_none() {
            let end = time::format(route.latest.unwrap_or(base.point.time));
            return Err(refuse(format!("the log archive ends or has a gap after {end}")));
        }
        self.replay_along(route, &backup.home, base, target).await
    }

    /// Reads back the log that follows a backup, if there is any. A corrupt segment is marked, and counts as a gap from then on.
    ///
    /// # Errors
    /// If a segment is corrupt, its key is not configured, or the destination fails.
    pub async fn verify_log(&self, backup: &Backup, meter: &Meter) -> Result<()> {
        let Some(base) = self.base(backup).await? else { return Ok(()) };
        let route = self.route(&backup.home, &base, u64::MAX).await?;
        let mut replay = self.replay_along(route, &backup.home, base, u64::MAX).await?;
        replay.marks_damage = true;
        let (done, total) = meter.progress();
        meter.set(done, total.saturating_add(replay.bytes));
        while replay.next_entries(meter).await?.is_some() {}
        Ok(())
    }

    pub(super) async fn route(&self, home: &str, base: &Base, target: u64) -> Result<Route> {
        Route::find(Log { repository: self, home, history: &base.history }, base.point, target).await
    }

    /// A replay that ends at the target or with the route.
    pub(super) async fn replay_along(&self, route: Route, home: &str, base: Base, target: u64) -> Result<Replay<'_>> {
        if let Some(failure) = route.missing_key {
            return Err(failure);
        }
        let log = Log { repository: self, home, history: &base.history };
        let end = route.last.map(|segment| segment.last.position);
        let in_pieces = log.bytes_in_pieces(base.point.position, end.unwrap_or(base.point.position)).await?;
        Ok(Replay {
            repository: self,
            home: home.to_owned(),
            history: base.history,
            target,
            stop_before: None,
            settled: route.settled,
            crossing: route.crossing,
            walk: route.walk,
            end,
            bytes: route.bytes.saturating_add(in_pieces),
            reached: base.point,
            beyond: None,
            marks_damage: false,
            recheck: Some(Recheck::new(base.point, target)),
        })
    }
}

impl<'a> Replay<'a> {
    /// A replay of these consecutive segments. Its size leaves out their pieces.
    pub(super) fn over(
        repository: &'a Repository,
        home: &str,
        base: Base,
        segments: Vec<Segment>,
        target: u64,
    ) -> Self {
        Self {
            repository,
            home: home.to_owned(),
            history: base.history,
            target,
            stop_before: None,
            settled: 0,
            crossing: 0,
            end: segments.last().map(|segment| segment.last.position),
            bytes: segments.iter().map(|segment| segment.bytes).sum(),
            walk: Walk::over(segments, base.point),
            reached: base.point,
            beyond: None,
            marks_damage: false,
            recheck: None,
        }
    }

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
    /// If a segment is missing or corrupt, or does not continue the log, or if its entries show that the target is ambiguous.
    pub async fn next_entries(&mut self, meter: &Meter) -> Result<Option<Vec<Entry>>> {
        let group = self.next_group().await?;
        if group.is_empty() {
            return Ok(None);
        }
        let contents = try_join_all(group.iter().map(|segment| self.read(segment, meter))).await?;
        if let Some(recheck) = &mut self.recheck {
            contents.iter().flatten().for_each(|entry| recheck.add(entry.point));
        }
        let mut next = Vec::new();
        for (segment, entries) in group.iter().zip(contents) {
            let Some(known) = entries.iter().position(|entry| entry.point.is_same_entry(self.reached)) else {
                return Err(Failure::permanent(format!(
                    "the log archive does not continue the entry of {}, which a failover may have undone: use another \
                     backup, and take a new one",
                    time::format(self.reached.time)
                )));
            };
            for entry in entries.into_iter().skip(known + 1) {
                if self.is_after_target(entry.point, segment) {
                    self.end = None;
                    if let Some(recheck) = self.recheck.take() {
                        let log = Log { repository: self.repository, home: &self.home, history: &self.history };
                        recheck.confirm(log, &mut self.walk, entry.point).await?;
                    }
                    self.beyond = Some(entry);
                    return Ok(Some(next));
                }
                self.reached = entry.point;
                next.push(entry);
            }
        }
        Ok(Some(next))
    }

    fn is_after_target(&self, point: Point, segment: &Segment) -> bool {
        if let Some(position) = self.stop_before {
            return point.position >= position;
        }
        // No name shows a clock that was ahead only within one segment.
        let is_misdated = point.position < self.crossing
            && segment.last.time <= self.target
            && point.time > segment.last.time.saturating_add(DISORDER);
        point.time > self.target && point.position > self.settled && !is_misdated
    }

    /// Checks the end of a replay that was not planned by a [`Route`].
    ///
    /// # Errors
    /// If it has stopped at an entry that may be later than the target only by a wrong clock.
    pub(crate) async fn confirm_end(&self) -> Result<()> {
        let Some(Entry { point: beyond, .. }) = &self.beyond else { return Ok(()) };
        let log = Log { repository: self.repository, home: &self.home, history: &self.history };
        let route = Route::find(log, self.reached, self.target).await?;
        let is_crossing = route.crossing <= beyond.position || beyond.time <= self.target.saturating_add(DISORDER);
        if is_crossing && route.ambiguous.is_none() && route.settled <= self.reached.position {
            return Ok(());
        }
        Err(Failure::permanent(format!(
            "cannot stop at {}, because the source's clock jumped after {}: choose that time, or one after the source's next \
             backup",
            time::format(self.target),
            time::format(self.reached.time)
        )))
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
            let _memory = budget::reserve(2 * piece.length()).await?;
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

    async fn next_group(&mut self) -> Result<Vec<Segment>> {
        let log = Log { repository: self.repository, home: &self.home, history: &self.history };
        let mut group: Vec<Segment> = Vec::new();
        let mut bytes = 0;
        while group.len() < REQUESTS && bytes < BUFFERED && self.end.is_some() {
            let Some(segment) = self.walk.next(log).await? else {
                let after = time::format(group.last().map_or(self.reached, |segment| segment.last).time);
                return Err(Failure::permanent(format!(
                    "the log after {after} has vanished from the archive: restore to an earlier time, and take a new backup"
                )));
            };
            self.end.take_if(|end| segment.last.position >= *end);
            bytes += segment.bytes;
            group.push(segment);
        }
        Ok(group)
    }

    async fn read(&self, segment: &Segment, meter: &Meter) -> Result<Vec<Entry>> {
        let log = Log { repository: self.repository, home: &self.home, history: &self.history };
        meter.throttle(usize::try_from(segment.bytes).unwrap_or_default()).await;
        let key = log.key(segment);
        let memory = budget::reserve(segment.memory()).await?;
        let entries = log.read(segment).await?;
        drop(memory);
        let bad_object = match entries {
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
    bad_object(format!(
        "the log after {} is missing or corrupt: restore to an earlier time, and take a new backup. The object is {key}",
        time::format(after)
    ))
}
