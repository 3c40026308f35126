//! Extends the `pg_wal` of a restored backup with archived entries.
//!
//! The result ends exactly after a commit. So a server that replays all of it needs no recovery target, and cannot apply a
//! later change that no transaction undoes, such as the removal of a database's files.

use super::entry::Header;
use super::error::WalError;
use super::extent::erase_from;
use super::segments::SegmentSize;
use super::timelines::{self, Fork, Timelines};
use driver_core::backup::log::{Entry, Point};
use driver_core::volume::Volume;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufWriter, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

/// The permissions that the server gives its files if its group may read them.
const MODE: u32 = 0o640;
const BUFFER: usize = 256 << 10;

/// Where the WAL of a restore ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rebuilt {
    /// The timeline to recover along.
    pub(crate) timeline: u32,
    /// The LSN after the last commit.
    pub(crate) end: u64,
    /// The time of that commit, in Unix milliseconds.
    pub(crate) until: u64,
    /// If the WAL creates a tablespace outside the data directory, the time of the last commit before that.
    pub(crate) tablespace_after: Option<u64>,
}

impl Rebuilt {
    /// The last commit's place in the archive.
    pub(crate) fn point(self) -> Point {
        Point::new(self.end, self.timeline.into(), self.until)
    }
}

/// Removes all WAL after the commit at `end` from a staged `pg_wal`, durably. It can be repeated.
pub(crate) fn cut(volume: Volume<'_>, directory: &Path, end: Point) -> Result<Rebuilt, WalError> {
    let size = SegmentSize::find(volume, directory)?;
    let (Ok(timeline), Some(last_byte)) = (u32::try_from(end.term), end.position.checked_sub(1)) else {
        return Err(WalError::Entry { at: end.position, problem: "is on no timeline: use another backup" });
    };
    for entry in volume.entries(directory).map_err(WalError::io("list", directory))? {
        let history = entry.name().strip_suffix(".history").and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let is_later = match size.parse(entry.name()) {
            Some((other, start)) => other > timeline || start > last_byte,
            None => history.is_some_and(|other| other > timeline),
        };
        if is_later {
            volume.remove_file(&entry.path).map_err(WalError::io("remove", &entry.path))?;
        }
    }
    let path = directory.join(size.name(timeline, last_byte));
    let erase = |file: File| {
        file.set_len(size.0)?;
        erase_from(&file, last_byte % size.0 + 1)
    };
    volume.open_writable(&path).and_then(erase).map_err(WalError::io("write", &path))?;
    volume.sync_file_system(directory).map_err(WalError::io("sync", directory))?;
    Ok(Rebuilt { timeline, end: end.position, until: end.time, tablespace_after: None })
}

/// The segment that is being written.
struct Output {
    path: PathBuf,
    file: BufWriter<File>,
}

/// Appends entries to a staged `pg_wal`.
pub(super) struct Rebuilder<'a> {
    volume: Volume<'a>,
    directory: &'a Path,
    size: SegmentSize,
    timelines: Timelines,
    /// The timelines that begin in the rest of the present entry, newest first.
    forks: Vec<Fork>,
    output: Option<Output>,
    /// The LSN of the next byte.
    at: u64,
    /// The position of the present entry.
    position: u64,
    /// The bytes of its rest that are yet to come.
    awaited: u64,
    last_commit: Point,
    /// The last commit before the first creation of a tablespace.
    before_tablespace: Option<Point>,
}

impl<'a> Rebuilder<'a> {
    /// Continues after a backup's base. It discards what an earlier attempt has added.
    pub(super) fn new(volume: Volume<'a>, directory: &'a Path, base: Point) -> Result<Self, WalError> {
        let Rebuilt { timeline, end, .. } = cut(volume, directory, base)?;
        Ok(Self {
            volume,
            directory,
            size: SegmentSize::find(volume, directory)?,
            timelines: Timelines::read(volume, directory, timeline)?,
            forks: Vec::new(),
            output: None,
            at: end,
            position: end,
            awaited: 0,
            last_commit: base,
            before_tablespace: None,
        })
    }

    /// Appends an entry's content. Its rest must follow through [`Self::add_rest`].
    pub(super) fn add(&mut self, entry: &Entry) -> Result<(), WalError> {
        let (header, bytes) = Header::decode(entry)?;
        if self.awaited > 0 || !self.is_next(&header, entry, bytes.len() as u64) {
            let problem = "does not continue the WAL before it: restore to an earlier time, or use another backup";
            return Err(WalError::Entry { at: entry.point.position, problem });
        }
        if self.at != header.start {
            self.close()?;
            self.at = header.start;
        }
        self.position = entry.point.position;
        self.awaited = entry.rest;
        self.forks = header.forks.into_iter().rev().collect();
        if header.creates_tablespace {
            self.before_tablespace.get_or_insert(self.last_commit);
        }
        if header.ends_with_commit {
            self.last_commit = entry.point;
        }
        self.write(bytes)
    }

    /// Appends the next bytes of the last entry's rest.
    pub(super) fn add_rest(&mut self, bytes: &[u8]) -> Result<(), WalError> {
        let too_long = WalError::Entry { at: self.position, problem: "is too long: restore to an earlier time" };
        self.awaited = self.awaited.checked_sub(bytes.len() as u64).ok_or(too_long)?;
        self.write(bytes)
    }

    /// Ends the WAL after the last commit.
    pub(super) fn finish(mut self) -> Result<Rebuilt, WalError> {
        if self.awaited > 0 {
            return Err(WalError::Entry { at: self.position, problem: "is cut off: restore to an earlier time" });
        }
        self.close()?;
        let mut rebuilt = cut(self.volume, self.directory, self.last_commit)?;
        let before_tablespace = self.before_tablespace.filter(|before| before.position < rebuilt.end);
        rebuilt.tablespace_after = before_tablespace.map(|before| before.time);
        Ok(rebuilt)
    }

    /// Whether an entry starts where the last has ended, and its bytes and timelines lead to its own place.
    fn is_next(&self, header: &Header, entry: &Entry, content: u64) -> bool {
        let end = header.start.saturating_add(content).saturating_add(entry.rest);
        let mut last = Fork { timeline: self.timelines.current(), begin: header.start };
        for fork in &header.forks {
            if fork.timeline <= last.timeline || !(last.begin..end).contains(&fork.begin) {
                return false;
            }
            last = *fork;
        }
        let position = entry.point.position;
        let reaches_position = end == position || end.checked_next_multiple_of(self.size.0) == Some(position);
        header.start == self.position && reaches_position && entry.point.term == u64::from(last.timeline)
    }

    fn write(&mut self, mut bytes: &[u8]) -> Result<(), WalError> {
        while !bytes.is_empty() {
            while let Some(fork) = self.forks.pop_if(|fork| fork.begin == self.at) {
                self.begin_timeline(fork)?;
            }
            let segment_end = self.size.start(self.at) + self.size.0;
            let end = self.forks.last().map_or(segment_end, |fork| fork.begin.min(segment_end));
            let (part, rest) = bytes.split_at(bytes.len().min((end - self.at) as usize));
            let output = match self.output.take() {
                Some(output) => output,
                None => self.open()?,
            };
            let Output { path, file } = self.output.insert(output);
            file.write_all(part).map_err(WalError::io("write", path))?;
            self.at += part.len() as u64;
            if self.at == segment_end {
                self.close()?;
            }
            bytes = rest;
        }
        Ok(())
    }

    /// Does to the files what a promotion does.
    fn begin_timeline(&mut self, fork: Fork) -> Result<(), WalError> {
        self.close()?;
        let ancestor = self.segment_path();
        self.timelines.push(fork);
        let history = self.directory.join(timelines::file_name(fork.timeline));
        let text = self.timelines.text();
        self.volume.replace(&history, text.as_bytes(), MODE).map_err(WalError::io("write", &history))?;
        if !self.at.is_multiple_of(self.size.0) {
            let mut from = self.volume.open(&ancestor).map_err(WalError::io("open", &ancestor))?;
            let path = self.segment_path();
            let copy = |mut to: File| io::copy(&mut from, &mut to);
            self.volume.create(&path, MODE).and_then(copy).map_err(WalError::io("write", &path))?;
        }
        Ok(())
    }

    fn open(&self) -> Result<Output, WalError> {
        let path = self.segment_path();
        let offset = self.at % self.size.0;
        let opened = if offset == 0 { self.volume.create(&path, MODE) } else { self.volume.open_writable(&path) };
        let prepare = |mut file: File| {
            file.set_len(self.size.0)?;
            file.seek(SeekFrom::Start(offset))?;
            Ok(BufWriter::with_capacity(BUFFER, file))
        };
        let file = opened.and_then(prepare).map_err(WalError::io("write", &path))?;
        Ok(Output { path, file })
    }

    fn close(&mut self) -> Result<(), WalError> {
        match self.output.take() {
            Some(Output { path, mut file }) => file.flush().map_err(WalError::io("write", &path)),
            None => Ok(()),
        }
    }

    fn segment_path(&self) -> PathBuf {
        self.directory.join(self.size.name(self.timelines.current(), self.at))
    }
}
