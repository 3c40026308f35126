//! Turns a member's binary logs into entries in the order of their positions.
//!
//! A primary logs concurrent transactions in any order, so those that come early wait for their turn. A transaction without a
//! position goes with the first entry that follows all that was logged before it.

use super::binlog::{LogError, Reader, Transaction};
use super::entry::{Head, LARGEST_INLINE, Planned, Run};
use super::position::{self, BEGINNING, Positions};
use driver_core::backup::Result;
use driver_core::backup::log::{Entry, Point};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::rc::Rc;
use steps::database::mysql::group::Lineage;
use steps::database::mysql::gtid::GtidSet;

/// A former primary may have logged a transaction without a position after the archive's last entry, and this member before it.
/// So those of this many milliseconds before that entry are archived again. A replay skips the duplicates.
const OVERLAP: u64 = 60_000;
/// A transaction that was committed this many milliseconds before one with a lower number got its own from `gtid_next`.
const NOT_CONCURRENT: u64 = 1000;
/// A transaction counts as missing once this many later ones were logged, each of which takes memory while it waits.
pub(super) const MOST_OVERTAKING: u64 = 100_000;
/// After such a purge the logs begin later than the archive ends, so it goes on from a new backup.
const WAY_ON: &str = "Make another member the primary, or accept a gap in the archive: run `FLUSH BINARY LOGS`, then \
                      `PURGE BINARY LOGS TO` the newest log";

/// The binary logs that a member lists.
#[derive(Clone, Copy)]
pub(super) struct Logs<'a> {
    pub(super) volume: Volume<'a>,
    pub(super) directory: &'a Path,
    /// Oldest first. All but the last are complete.
    pub(super) names: &'a [String],
}

impl Logs<'_> {
    pub(super) fn open(self, name: &str) -> Result<Open> {
        let open = || -> std::result::Result<Open, LogError> {
            let file = self.volume.open(&self.directory.join(name))?;
            let reader = Reader::new(file.try_clone()?)?;
            Ok(Open { name: name.to_owned(), file: Rc::new(file), reader })
        };
        open().map_err(|error| unreadable(name, &error))
    }
}

fn unreadable(name: &str, error: &LogError) -> Failure {
    let problem = format!("cannot read the binary log {name}: {error}");
    if matches!(error, LogError::Io(error) if ![ErrorKind::NotFound, ErrorKind::UnexpectedEof].contains(&error.kind()))
    {
        return Failure::transient(problem);
    }
    Failure::transient(format!("{problem}. {WAY_ON}"))
}

/// A binary log that is being read.
pub(super) struct Open {
    pub(super) name: String,
    pub(super) file: Rc<File>,
    pub(super) reader: Reader,
}

impl Open {
    /// Moves on to the next file at the end of this one.
    pub(super) fn next_transaction(&mut self, logs: Logs<'_>) -> Result<Option<Transaction>> {
        loop {
            if let Some(transaction) = self.reader.next_transaction().map_err(|error| unreadable(&self.name, &error))? {
                return Ok(Some(transaction));
            }
            let Some(next) = logs.names.iter().skip_while(|name| **name != self.name).nth(1) else {
                return Ok(None);
            };
            *self = logs.open(next)?;
        }
    }
}

/// What was read but is in no entry yet.
struct Waiting {
    run: Run,
    position: Option<u64>,
    /// The last transaction's time in the cluster, if it has a position.
    time: u64,
    /// Its time on this member.
    committed: u64,
}

/// Whether a member's logs continue the archive.
pub(super) enum Opened {
    At(Box<Cursor>),
    /// They only continue from this later position, because the member was cloned or has purged its logs.
    Later(u64),
}

/// A place in a member's logs. After an error, drop it.
pub(super) struct Cursor {
    lineage: Lineage,
    log: Open,
    /// The position at which it was opened.
    opened_at: u64,
    /// Transactions without a position that this member has committed before this time are in the archive or the backup.
    covered_until: u64,
    waiting: VecDeque<Waiting>,
    /// The times of the transactions that went with an entry before their own, by position.
    early: BTreeMap<u64, u64>,
    /// The number of GTIDs up to the last planned entry.
    total: u64,
    /// The last position that is known to be archived.
    archived: u64,
    /// The entries after that, which are read again if they could not be stored.
    planned: VecDeque<Planned>,
}

impl Cursor {
    /// Finds the newest file from which all that follows `tail` can be read.
    pub(super) fn open(logs: Logs<'_>, lineage: Lineage, purged: &GtidSet, tail: Point) -> Result<Opened> {
        let covered_until = if tail.position == BEGINNING { tail.time.saturating_sub(OVERLAP) } else { 0 };
        let mut chosen = None;
        for name in logs.names.iter().rev() {
            let log = logs.open(name)?;
            let Some(mut before) = log.reader.previous.clone() else { continue };
            before.add(purged);
            let highest = Positions::new(lineage, &before).highest();
            // The file with the tail itself may end with transactions that have no position.
            let is_early = highest < tail.position || (highest == BEGINNING && log.reader.created < covered_until);
            chosen = Some((log, highest, before.count()));
            if is_early {
                break;
            }
        }
        let (log, highest, total) = chosen.ok_or_else(|| Failure::transient("MySQL lists no binary log"))?;
        if highest > tail.position {
            return Ok(Opened::Later(highest));
        }
        Ok(Opened::At(Box::new(Self {
            lineage,
            log,
            opened_at: tail.position,
            covered_until,
            waiting: VecDeque::new(),
            early: BTreeMap::new(),
            total,
            archived: tail.position,
            planned: VecDeque::new(),
        })))
    }

    /// Forgets the entries up to a position. False if it cannot continue from there.
    pub(super) fn advance(&mut self, lineage: Lineage, position: u64) -> bool {
        while let Some(planned) = self.planned.front()
            && planned.point.position <= position
        {
            self.archived = planned.point.position;
            self.planned.pop_front();
        }
        self.lineage == lineage && self.archived == position
    }

    /// The next committed entries, up to the one that brings them to `bytes`. Read `executed` before listing the logs.
    pub(super) fn entries(&mut self, logs: Logs<'_>, executed: &Positions, bytes: usize) -> Result<Vec<Entry>> {
        let mut entries = Vec::new();
        let mut size = 0;
        let mut last = self.archived;
        while size < bytes as u64 {
            if entries.len() == self.planned.len() {
                let Some(position) = executed.after(last) else { break };
                let planned = self.plan(logs, position)?;
                self.planned.push_back(planned);
            }
            let entry = self.planned[entries.len()].to_entry().map_err(|error| cannot_copy(&error))?;
            size += entry.content.len() as u64 + entry.rest;
            last = entry.point.position;
            entries.push(entry);
        }
        Ok(entries)
    }

    /// A part of the events of an entry that was returned and is not archived yet.
    pub(super) fn read_rest(&self, position: u64, offset: u64, bytes: usize) -> Result<Vec<u8>> {
        let Some(planned) = self.planned.iter().find(|planned| planned.point.position == position) else {
            return Err(Failure::transient(format!(
                "{} is not being archived",
                position::gtid(self.lineage, position)
            )));
        };
        planned.read_events(offset, bytes as u64).map_err(|error| cannot_copy(&error))
    }

    fn plan(&mut self, logs: Logs<'_>, position: u64) -> Result<Planned> {
        if let Some(time) = self.early.remove(&position) {
            let head = Head { total: self.total, others: 0 };
            return Ok(Planned::new(
                Point::new(position, 0, time),
                head,
                Rc::clone(&self.log.reader.format),
                Vec::new(),
            ));
        }
        let (index, own) = self.find(logs, position)?;
        let mut runs = Vec::new();
        let is_due = |first: &&Waiting| first.position.is_none() || first.committed + NOT_CONCURRENT < own.time;
        let due = self.waiting.iter().take(index).take_while(is_due).count();
        for first in self.waiting.drain(..due) {
            self.early.extend(first.position.map(|position| (position, first.time)));
            runs.push(first.run);
        }
        let others: u64 = runs.iter().map(|run| run.count).sum();
        self.total += others + 1;
        let format = Rc::clone(&own.run.format);
        runs.push(own.run);
        Ok(Planned::new(Point::new(position, 0, own.time), Head { total: self.total, others }, format, runs))
    }

    /// Takes the transaction at a position. Also returns how many waiting runs were logged before it.
    fn find(&mut self, logs: Logs<'_>, position: u64) -> Result<(usize, Waiting)> {
        let is_wanted = |waiting: &Waiting| waiting.position == Some(position);
        let mut index = self.waiting.iter().position(is_wanted);
        let mut overtaking = 0;
        while index.is_none()
            && overtaking < MOST_OVERTAKING
            && let Some(transaction) = self.log.next_transaction(logs)?
        {
            if position::of(self.lineage, &transaction.start.source, transaction.start.number) > Some(position) {
                overtaking += 1;
            }
            self.add(transaction);
            if self.waiting.back().is_some_and(is_wanted) {
                index = Some(self.waiting.len() - 1);
            }
        }
        if let Some(index) = index
            && let Some(found) = self.waiting.remove(index)
        {
            return Ok((index, found));
        }
        let gtid = position::gtid(self.lineage, position);
        Err(Failure::transient(format!("the binary logs lack the transaction {gtid}. {WAY_ON}")))
    }

    fn add(&mut self, Transaction { start, bytes }: Transaction) {
        let position = position::of(self.lineage, &start.source, start.number);
        if position.is_some_and(|position| position <= self.opened_at) {
            self.total += 1;
            self.drop_covered(start.committed.saturating_sub(OVERLAP));
            return;
        }
        if position.is_none() && start.committed < self.covered_until {
            self.total += 1;
            return;
        }
        // An inbound replication channel can log millions in a row.
        if let Some(last) = self.waiting.back_mut()
            && position.is_none()
            && last.position.is_none()
            && Rc::ptr_eq(&last.run.file, &self.log.file)
            && last.run.bytes.end == bytes.start
            && last.run.bytes.end - last.run.bytes.start < LARGEST_INLINE
        {
            last.run.bytes.end = bytes.end;
            last.run.count += 1;
            last.time = start.time();
            last.committed = start.committed;
            return;
        }
        let run = Run { file: Rc::clone(&self.log.file), format: Rc::clone(&self.log.reader.format), bytes, count: 1 };
        self.waiting.push_back(Waiting { run, position, time: start.time(), committed: start.committed });
    }

    /// Drops the transactions without a position that were committed before this time.
    fn drop_covered(&mut self, until: u64) {
        while let Some(first) = self.waiting.front()
            && first.position.is_none()
            && first.committed < until
        {
            self.total += first.run.count;
            self.waiting.pop_front();
        }
    }
}

fn cannot_copy(error: &std::io::Error) -> Failure {
    Failure::transient(format!("cannot copy a transaction from the binary log: {error}"))
}
