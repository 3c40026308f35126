//! A member's `pg_wal`, as one sequence of bytes along the history of a timeline.

use super::error::WalError;
use super::records::{Kind, Records};
use super::segments::SegmentSize;
use super::timelines::{self, Timelines};
use driver_core::backup::log::Point;
use driver_core::volume::{Volume, if_found};
use election::{Lsn, Position, Term};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The WAL that leads to one timeline. Its methods block.
pub(crate) struct Wal<'a> {
    pub(super) volume: Volume<'a>,
    pub(super) directory: PathBuf,
    pub(super) timelines: Timelines,
    pub(super) size: SegmentSize,
}

/// A file of `pg_wal` that belongs in a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WalFile {
    /// Where to read it.
    pub(crate) path: PathBuf,
    /// Its name in the backup's `pg_wal`.
    pub(crate) name: String,
}

impl<'a> Wal<'a> {
    /// Reads the timeline's history file in `directory`.
    pub(crate) fn open(volume: Volume<'a>, directory: &Path, timeline: Term) -> Result<Self, WalError> {
        let timelines = Timelines::read(volume, directory, timeline.0)?;
        let size = SegmentSize::find(volume, directory)?;
        Ok(Self { volume, directory: directory.to_owned(), timelines, size })
    }

    /// Whether a WAL that ends at `position` is a prefix of this one.
    pub(crate) fn contains(&self, position: Position) -> bool {
        self.timelines.contains(position.timeline.0, position.lsn.0)
    }

    /// The first commit that ends at or after `stop`, with the latest time of any commit up to it. `None` if there is none
    /// up to `committed`. It verifies every record from `start`, where one must begin.
    ///
    /// It refuses the creation of a tablespace, which a restore would repeat in the directory of the live one.
    pub(crate) fn first_commit(&self, start: Lsn, stop: Lsn, committed: Lsn) -> Result<Option<Point>, WalError> {
        let mut records = Records::new(self, start.0, committed.0);
        let mut latest = 0;
        while let Some(record) = records.read()? {
            if record.kind == Kind::Tablespace {
                return Err(WalError::Tablespace { at: record.end });
            }
            let Kind::Commit { time } = record.kind else { continue };
            latest = latest.max(time);
            if record.next >= stop.0 {
                return Ok(Some(self.point(record.next, latest)));
            }
        }
        Ok(None)
    }

    /// The files with which a server recovers from `start` to `end`. The last segment also has bytes after `end`.
    pub(crate) fn files(&self, start: Lsn, end: Point) -> Result<Vec<WalFile>, WalError> {
        let mut files = Vec::new();
        let history = timelines::file_name(self.timelines.before(end.position));
        let path = self.directory.join(&history);
        if self.volume.exists(&path).map_err(WalError::io("inspect", &path))? {
            files.push(WalFile { path, name: history });
        }
        let mut segment = self.size.start(start.0);
        while segment < end.position {
            let (path, _) = self.open_segment(segment)?;
            // A timeline that begins after `end` has the same bytes up to there, but the backup does not know it.
            let timeline = self.timelines.before(end.position.min(segment + self.size.0));
            files.push(WalFile { path, name: self.size.name(timeline, segment) });
            segment += self.size.0;
        }
        Ok(files)
    }

    /// The place of an entry that ends at this LSN.
    pub(super) fn point(&self, end: u64, time: u64) -> Point {
        Point::new(end, self.timelines.before(end).into(), time)
    }

    /// Fills `buffer` with the bytes from `lsn` on, which must lie in one segment.
    pub(super) fn read(&self, lsn: u64, buffer: &mut [u8]) -> Result<(), WalError> {
        let (path, file) = self.open_segment(lsn)?;
        file.read_exact_at(buffer, lsn % self.size.0).map_err(WalError::io("read", &path))?;
        // The server reuses an old segment by renaming it. One that has kept its name has not been overwritten.
        if !self.volume.exists(&path).map_err(WalError::io("inspect", &path))? {
            return Err(WalError::Missing(path));
        }
        Ok(())
    }

    /// A timeline's first segment starts with a copy of its ancestor's, so the newest timeline's file has all bytes.
    pub(super) fn open_segment(&self, lsn: u64) -> Result<(PathBuf, File), WalError> {
        let timeline = self.timelines.before(self.size.start(lsn).saturating_add(self.size.0));
        let path = self.directory.join(self.size.name(timeline, lsn));
        match if_found(self.volume.open(&path)).map_err(WalError::io("open", &path))? {
            Some(file) => Ok((path, file)),
            None => Err(WalError::Missing(path)),
        }
    }
}

/// The system identifier of a data directory, with which its control file starts.
pub(crate) fn system_identifier(volume: Volume<'_>, data: &Path) -> Result<u64, WalError> {
    let path = data.join("global/pg_control");
    let mut bytes = [0; 8];
    volume.open(&path).and_then(|file| file.read_exact_at(&mut bytes, 0)).map_err(WalError::io("read", &path))?;
    Ok(u64::from_ne_bytes(bytes))
}
