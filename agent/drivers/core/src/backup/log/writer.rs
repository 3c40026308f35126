//! Copies a member's log into the archive.
//!
//! It goes on from the archive's last entry. If the member's log no longer has that, it starts again at the next backup, because
//! no restore could use the entries between the gap and that backup.

use super::barrier::{self, Barrier};
use super::clock::Jump;
use super::entry::Upload;
use super::pieces::Piece;
use super::segment::{Log, is_in_order, stored_size};
use super::span::Spans;
use super::{Entry, LogSource, Point, Tasks, now};
use crate::backup::{Repository, Result, budget};
use policies::job::backup::request::check_name;
use policies::job::backup::time;
use protocol::backup::Failure;

/// A segment ends with the entry that brings it to this many bytes.
pub(super) const SEGMENT_BYTES: usize = 4 << 20;
/// The segments in a folder. Object stores list as many in one request.
const FOLDER_SEGMENTS: usize = 1000;

/// The jumps of the clock that get a segment of their own in one pass. Commits that are replicated from elsewhere may jump all the time.
const JUMPS_SHOWN: usize = 8;

/// How a pass has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// The archive has all that was committed.
    CaughtUp,
    /// More entries are waiting.
    Behind,
    /// The member has yet to commit the entry from which the archive goes on.
    Waiting,
    /// The member's log has neither the archive's last entry nor that of a later backup.
    Stranded,
}

/// The entry from which the archive goes on.
#[derive(Debug, Clone, Copy)]
struct Tail {
    point: Point,
    folder: u64,
    /// The segments in that folder. Without any, the entry itself is yet to be stored.
    segments: usize,
}

/// The upload of an entry's pieces, which may take several passes.
struct Uploading {
    point: Point,
    rest: u64,
    upload: Upload,
    done: u64,
}

pub(super) struct Writer<'a> {
    source: Box<dyn LogSource + 'a>,
    pub(super) home: String,
    pub(super) history: String,
    tail: Option<Tail>,
    uploading: Option<Uploading>,
    /// The state of the backup tasks when the writer last found nothing to go on from.
    stranded: Option<Tasks>,
    /// The archive has everything that was committed before this time.
    pub(super) complete_until: Option<u64>,
    /// What it has stored since the caller last took this.
    pub(super) written: Spans,
    /// Set when it goes on from an entry that it has not stored itself, or has stored a barrier. Only a survey then knows the ranges.
    pub(super) has_moved: bool,
}

impl<'a> Writer<'a> {
    pub(super) fn new(home: String, source: Box<dyn LogSource + 'a>) -> Self {
        Self {
            source,
            home,
            history: String::new(),
            tail: None,
            uploading: None,
            stranded: None,
            complete_until: None,
            written: Spans::default(),
            has_moved: false,
        }
    }

    /// The position from which the archive goes on.
    pub(super) fn position(&self) -> Option<u64> {
        self.tail.map(|tail| tail.point.position)
    }

    pub(super) fn is_stranded(&self) -> bool {
        self.stranded.is_some()
    }

    /// Stores some of the entries that the archive lacks. It may be cancelled, or fail, at any point.
    pub(super) async fn pass(&mut self, repository: &Repository, tasks: Tasks) -> Result<Progress> {
        let history = self.source.history().await?;
        check_name(&history).map_err(Failure::permanent)?;
        if history != self.history {
            self.history = history;
            self.uploading = None;
            self.tail = None;
            self.stranded = None;
            self.complete_until = None;
        }
        if let Some(tail) = self.tail
            && let Some(progress) = self.copy_from(repository, tail).await?
        {
            return Ok(progress);
        }
        self.tail = None;
        // Only a backup can change the answer.
        if self.stranded == Some(tasks) && !tasks.is_running {
            self.source.release().await;
            return Ok(Progress::Stranded);
        }
        let progress = self.resume(repository).await?;
        if progress == Progress::Stranded && self.stranded.is_none() {
            let after = self.complete_until.map(time::format);
            tracing::info!(after, "the log archive cannot go on until a backup is taken");
        }
        self.stranded = (progress == Progress::Stranded).then_some(tasks);
        Ok(progress)
    }

    async fn resume(&mut self, repository: &Repository) -> Result<Progress> {
        // Another member may have gone further than this one knows.
        let stored = self.stored_tail(repository).await?;
        if let Some(tail) = stored {
            self.complete_until = self.complete_until.max(Some(tail.point.time));
            if let Some(progress) = self.copy_from(repository, tail).await? {
                return Ok(progress);
            }
        }
        let bases = repository.bases(&self.home).await?.into_values();
        let mut starts: Vec<Point> = bases.filter(|base| base.history == self.history).map(|base| base.point).collect();
        starts.retain(|start| stored.is_none_or(|tail| start.position > tail.point.position));
        starts.sort_by_key(|start| start.position);
        for point in starts {
            let tail = Tail { point, folder: point.position, segments: 0 };
            if let Some(progress) = self.copy_from(repository, tail).await? {
                return Ok(progress);
            }
        }
        Ok(Progress::Stranded)
    }

    async fn stored_tail(&self, repository: &Repository) -> Result<Option<Tail>> {
        let log = Log { repository, home: &self.home, history: &self.history };
        for folder in log.folders().await?.into_iter().rev() {
            let segments = log.segments(folder).await?;
            if let Some(point) = segments.iter().map(|segment| segment.last).max_by_key(|last| last.position) {
                return Ok(Some(Tail { point, folder, segments: segments.len() }));
            }
        }
        Ok(None)
    }

    /// Stores the entries from this one on. `None` if the member's log has passed it, or has another in its place.
    async fn copy_from(&mut self, repository: &Repository, mut tail: Tail) -> Result<Option<Progress>> {
        let _memory = budget::reserve(budget::ARCHIVER).await?;
        let started = now();
        let mut entries = self.source.read_from(tail.point, SEGMENT_BYTES).await?;
        let Some(first) = entries.first() else { return Ok(Some(Progress::Waiting)) };
        if !first.point.is_same_entry(tail.point) {
            return Ok(None);
        }
        if !is_in_order(&entries) {
            return Err(Failure::transient("the database returned its log out of order"));
        }
        self.has_moved |= self.tail.is_none();
        self.stranded = None;
        self.tail = Some(tail);
        for entry in entries.iter_mut().skip(1).filter(|entry| entry.rest > 0) {
            entry.upload = Some(self.upload_rest(repository, entry).await?);
        }

        let log = Log { repository, home: &self.home, history: &self.history };
        // The barriers come first, so that no listing has such an entry without its barrier.
        for pair in entries.windows(2) {
            if !self.source.can_replay(&pair[1]) {
                self.has_moved = true;
                barrier::record(log, &Barrier::at(pair[0].point, pair[1].point, None)).await?;
            }
        }
        let mut rest = entries.as_slice();
        let mut jumps = 0;
        while rest.len() > 1 || tail.segments == 0 {
            if tail.segments >= FOLDER_SEGMENTS {
                tail = Tail { point: tail.point, folder: tail.point.position, segments: 0 };
            }
            let mut last = last_of_segment(rest);
            // A name has only the first and the last time. So a jump gets a segment of its own, and no other looks like one.
            if jumps < JUMPS_SHOWN
                && let Some(before) = last_before_jump(&rest[..=last])
            {
                last = before.max(1);
                jumps += usize::from(before == 0);
            }
            let segment = log.write(tail.folder, &rest[..=last]).await?;
            tail.point = segment.last;
            tail.segments += 1;
            self.tail = Some(tail);
            self.complete_until = self.complete_until.max(Some(segment.last.time.min(started)));
            self.written.add_segments(log.history, &[segment]);
            rest = &rest[last..];
        }
        let new_bytes: u64 = entries.iter().skip(1).map(|entry| entry.content.len() as u64 + entry.rest).sum();
        if new_bytes >= SEGMENT_BYTES as u64 {
            return Ok(Some(Progress::Behind));
        }
        self.complete_until = Some(self.source.known_until().map_or(started, |known| known.min(started)));
        Ok(Some(Progress::CaughtUp))
    }

    /// Stores an entry's pieces. It continues an interrupted upload, so that a slow destination gets them all in the end.
    async fn upload_rest(&mut self, repository: &Repository, entry: &Entry) -> Result<Upload> {
        let key_id = repository.keys.current().id();
        self.uploading.take_if(|known| {
            known.point != entry.point || known.rest != entry.rest || known.upload.key_id.as_deref() != key_id
        });
        let uploading = self.uploading.get_or_insert_with(|| Uploading {
            point: entry.point,
            rest: entry.rest,
            upload: Upload { number: rand::random(), key_id: key_id.map(str::to_owned) },
            done: 0,
        });
        let log = Log { repository, home: &self.home, history: &self.history };
        while let Some(piece) = Piece::at(entry, &uploading.upload, uploading.done) {
            let content = self.source.read_rest(piece.position, piece.offset, piece.length()).await?;
            log.write_piece(piece, &content).await?;
            uploading.done += piece.bytes;
        }
        Ok(uploading.upload.clone())
    }
}

/// The index of the entry that ends the next segment. The first entry does not count, because it is only repeated.
fn last_of_segment(entries: &[Entry]) -> usize {
    let mut bytes = 0;
    for (index, entry) in entries.iter().enumerate().skip(1) {
        bytes += stored_size(entry);
        if bytes >= SEGMENT_BYTES {
            return index;
        }
    }
    entries.len().saturating_sub(1)
}

/// The index of the last entry before one whose time is a jump from the previous entry's, or from the first one's.
fn last_before_jump(entries: &[Entry]) -> Option<usize> {
    let first = entries.first()?;
    let jumps = |from: &Entry, to: &Entry| Jump::between(from.point.time, to.point.time, to.point.position).is_some();
    entries.windows(2).position(|pair| jumps(&pair[0], &pair[1]) || jumps(first, &pair[1]))
}
