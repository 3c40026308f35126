//! Passes the archived entries of a range of times to a database's scanner, and reports what that finds.

use super::before::precedes;
use super::clock::DISORDER;
use super::entry::Upload;
use super::pieces::Piece;
use super::segment::{Log, Segment, Unpacked};
use super::stretch::{Stretch, overlaps};
use super::walk::Walk;
use super::{Entry, Point};
use crate::backup::drops::{Loss, Scanner};
use crate::backup::meter::REQUESTS;
use crate::backup::{Backup, Meter, Repository, Result, budget};
use futures_util::future::try_join_all;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// Further segments are read at once only up to this many bytes.
const BUFFERED: u64 = 4 << 20;
/// A scanner that needs no backup starts this many milliseconds early, to see the beginning of a statement that spans entries.
const LEAD: u64 = 120_000;

/// A part of the log that could not be scanned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The time of the last entry before it, in Unix milliseconds.
    pub from: u64,
    /// The time at which the scan goes on.
    pub to: u64,
    /// Why.
    pub reason: String,
}

/// What a scan reports, in the order of the log. Times are in Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Finding {
    /// The findings up to the next such one belong to this history.
    History {
        /// The database's ID for the log.
        id: String,
        /// The time of its oldest backup.
        from: u64,
    },
    /// A drop or truncation.
    Loss {
        /// What was lost.
        loss: Loss,
        /// The newest backup from which the log leads there.
        backup: Option<String>,
    },
    /// A part that was left out.
    Gap(Gap),
    /// Some names may be missing, for this reason.
    NoNames(String),
    /// The history's log was read up to this time.
    Reached(u64),
}

/// A scan in one cluster's archive.
pub struct Scan<'a> {
    /// The destination.
    pub repository: &'a Repository,
    /// The cluster's folder in it.
    pub home: &'a str,
    /// The times to scan, in Unix milliseconds.
    pub times: RangeInclusive<u64>,
    /// Counts and limits the bytes.
    pub meter: &'a Meter,
}

/// The backups of one history, in the order of the log.
struct History {
    id: String,
    backups: Vec<(String, Point)>,
}

impl Scan<'_> {
    /// Scans every history, oldest first. Each gets a scanner for one of its backups.
    ///
    /// # Errors
    /// If the destination, `scanner_for` or `report` fails, or an entry is of a newer release.
    pub async fn run(
        &self,
        scanner_for: &dyn Fn(&Backup) -> Result<Box<dyn Scanner>>,
        report: &mut dyn FnMut(Finding) -> Result<()>,
    ) -> Result<()> {
        let mut planned = Vec::new();
        for history in self.histories().await? {
            let Some((name, oldest)) = history.backups.first() else { continue };
            let from = oldest.time;
            let scanner = scanner_for(&self.backup(name).await?)?;
            let lead = if scanner.needs_names() { 0 } else { LEAD };
            let times = self.times.start().saturating_sub(lead)..=self.times.end().saturating_add(DISORDER);
            let bases: Vec<Point> = history.backups.iter().map(|(_, point)| *point).collect();
            let Some(stretch) = Stretch::find(self.log(&history), &bases, &times, scanner.needs_names()).await? else {
                continue;
            };
            let (done, total) = self.meter.progress();
            self.meter.set(done, total.saturating_add(stretch.bytes));
            planned.push((history, from, stretch, scanner));
        }
        for (history, from, stretch, scanner) in planned {
            report(Finding::History { id: history.id.clone(), from })?;
            let mut pass = Pass {
                scan: self,
                history: &history,
                scanner,
                report: &mut *report,
                reached: stretch.start,
                unbroken_from: stretch.unbroken_from,
                names_after: None,
                gap: None,
                found: Vec::new(),
            };
            pass.run(&stretch).await?;
        }
        Ok(())
    }

    async fn histories(&self) -> Result<Vec<History>> {
        let mut histories: Vec<History> = Vec::new();
        for (name, base) in self.repository.complete_bases(self.home).await? {
            match histories.iter_mut().find(|history| history.id == base.history) {
                Some(history) => history.backups.push((name, base.point)),
                None => histories.push(History { id: base.history, backups: vec![(name, base.point)] }),
            }
        }
        for history in &mut histories {
            history.backups.sort_by_key(|(_, point)| point.position);
        }
        Ok(histories)
    }

    async fn backup(&self, name: &str) -> Result<Backup> {
        self.repository.find(&[self.home.to_owned()], name).await
    }

    fn log<'b>(&'b self, history: &'b History) -> Log<'b> {
        Log { repository: self.repository, home: self.home, history: &history.id }
    }
}

/// The scan of one history.
struct Pass<'a> {
    scan: &'a Scan<'a>,
    history: &'a History,
    scanner: Box<dyn Scanner>,
    report: &'a mut dyn FnMut(Finding) -> Result<()>,
    /// The last entry that was read or left out.
    reached: Point,
    /// The position from which the log leads there without a gap.
    unbroken_from: u64,
    /// The backup to take the names from, once the log has passed it.
    names_after: Option<&'a (String, Point)>,
    /// The start of a gap that has not ended yet, and its reason.
    gap: Option<(Point, String)>,
    found: Vec<Loss>,
}

impl Pass<'_> {
    async fn run(&mut self, stretch: &Stretch) -> Result<()> {
        let log = self.scan.log(self.history);
        let mut walk = Walk::through_all(log, stretch.start).await?;
        self.expect_names();
        while self.reached.position < stretch.end {
            let group = next_group(log, &mut walk, stretch.end).await?;
            if group.is_empty() {
                break;
            }
            let meter = self.scan.meter;
            let contents = try_join_all(group.iter().map(|segment| unpack(log, segment, meter))).await?;
            for (segment, content) in group.iter().zip(contents) {
                if segment.first.position > self.reached.position {
                    self.leave_out(segment.first, "the archive lacks the log".to_owned());
                }
                match content {
                    Ok(unpacked) => self.read(segment, &unpacked).await?,
                    Err(reason) => self.leave_out(segment.last, reason.to_string()),
                }
                meter.advance(segment.bytes);
            }
        }
        self.end_gap()?;
        (self.report)(Finding::Reached(self.reached.time))
    }

    fn expect_names(&mut self) {
        let next = self.history.backups.iter().find(|(_, base)| base.position >= self.reached.position);
        self.names_after = next.filter(|_| self.scanner.needs_names());
    }

    /// Goes on after this entry, without those up to it.
    fn leave_out(&mut self, until: Point, reason: String) {
        self.gap.get_or_insert((self.reached, reason));
        self.reached = until;
        self.unbroken_from = until.position;
        self.expect_names();
    }

    fn end_gap(&mut self) -> Result<()> {
        match self.gap.take() {
            Some((from, reason)) if overlaps(&self.scan.times, from, self.reached) => {
                (self.report)(Finding::Gap(Gap { from: from.time, to: self.reached.time, reason }))
            }
            Some(_) | None => Ok(()),
        }
    }

    async fn read(&mut self, segment: &Segment, unpacked: &Unpacked) -> Result<()> {
        self.end_gap()?;
        for entry in unpacked.entries() {
            if entry.point.position <= self.reached.position {
                continue;
            }
            if let Some((name, _)) = self.names_after.take_if(|(_, base)| base.position < entry.point.position) {
                self.read_names(name).await?;
            }
            let needs_rest = self.scanner.read(entry.point, entry.content, &mut self.found)?;
            let mut bad_piece = None;
            if needs_rest && let Some((rest, number)) = entry.pieces {
                let upload = Upload { number, key_id: segment.key_id.clone() };
                bad_piece = self.read_rest(&Entry::with_rest(entry.point, Vec::new(), rest), &upload).await?;
            }
            if !self.found.is_empty() {
                self.report_found()?;
            }
            match bad_piece {
                Some(key) => {
                    self.leave_out(entry.point, Unreadable::Object { key: key.clone() }.to_string());
                    self.end_gap()?;
                }
                None => self.reached = entry.point,
            }
        }
        Ok(())
    }

    async fn read_names(&mut self, name: &str) -> Result<()> {
        let read = match self.scan.backup(name).await {
            Ok(backup) => self.scanner.read_names(self.scan.repository, &backup).await,
            Err(failure) => Err(failure),
        };
        match read {
            Err(Failure { message, permanent: true, .. }) => {
                (self.report)(Finding::NoNames(format!("cannot read the names in backup {name}: {message}")))
            }
            result => result,
        }
    }

    /// Stops at a piece that is missing or corrupt, and returns its key.
    async fn read_rest(&mut self, entry: &Entry, upload: &Upload) -> Result<Option<String>> {
        let log = self.scan.log(self.history);
        let mut offset = 0;
        while let Some(piece) = Piece::at(entry, upload, offset) {
            self.scan.meter.throttle(piece.length()).await;
            let _memory = budget::reserve(2 * piece.length()).await?;
            let Some(content) = log.read_piece(piece, upload).await? else { return Ok(Some(log.piece_key(piece))) };
            self.scanner.read_rest(&content, &mut self.found);
            offset += piece.bytes;
        }
        Ok(None)
    }

    fn report_found(&mut self) -> Result<()> {
        for loss in self.found.drain(..).filter(|loss| self.scan.times.contains(&loss.time)) {
            let leads_there = |base: Point| base.position >= self.unbroken_from && precedes(base, loss.mark);
            let backup = self.history.backups.iter().rfind(|(_, base)| leads_there(*base));
            (self.report)(Finding::Loss { backup: backup.map(|(name, _)| name.clone()), loss })?;
        }
        Ok(())
    }
}

async fn next_group(log: Log<'_>, walk: &mut Walk, end: u64) -> Result<Vec<Segment>> {
    let mut group: Vec<Segment> = Vec::new();
    let mut bytes = 0;
    while group.len() < REQUESTS
        && bytes < BUFFERED
        && group.last().is_none_or(|last| last.last.position < end)
        && let Some(segment) = walk.next_over_gaps(log).await?
    {
        bytes += segment.bytes;
        group.push(segment);
    }
    Ok(group)
}

/// The segment's content, or why it cannot be read.
async fn unpack(log: Log<'_>, segment: &Segment, meter: &Meter) -> Result<std::result::Result<Unpacked, Unreadable>> {
    if let Err(failure) = log.repository.keys.find(segment.key_id.as_deref()) {
        return Ok(Err(Unreadable::Encryption(failure)));
    }
    meter.throttle(usize::try_from(segment.bytes).unwrap_or_default()).await;
    let _memory = budget::reserve(segment.memory()).await?;
    Ok(log.unpack(segment).await?.ok_or_else(|| Unreadable::Object { key: log.key(segment) }))
}

/// Why a scan leaves out a part of the log, and goes on.
#[derive(Debug, thiserror::Error)]
enum Unreadable {
    /// The key that it was encrypted with is not available.
    #[error("{}", .0.message)]
    Encryption(Failure),
    #[error("{key} is missing or corrupt")]
    Object { key: String },
}
