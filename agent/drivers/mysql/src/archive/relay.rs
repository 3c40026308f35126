//! Writes the archived transactions between a backup and a time as relay logs, which a server applies like those of a replica.

use super::binlog::{LogError, Reader, Transaction};
use super::entry::Stored;
use super::event::Format;
use super::schedule;
use driver_core::backup::log::{Entry, Replay};
use driver_core::backup::{Backup, Meter, Repository, Result, io_failure};
use driver_core::volume::{ORDINARY, Volume};
use protocol::backup::Failure;
use protocol::restore::log_target::LogTarget;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use steps::database::mysql::gtid::GtidSet;

/// The next entry starts a new file after this many bytes. The server deletes each file that it has applied.
const FILE_BYTES: u64 = 128 << 20;
/// So many transactions are numbered together. The next ones wait for all of them.
const BLOCK: usize = 4096;

/// What the relay logs of a restore hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Relay {
    /// The time of the last write, in Unix milliseconds.
    pub(crate) until: u64,
    /// The number of the file with the last transaction. They count from 1.
    pub(crate) files: u32,
    /// The offset at which that transaction ends.
    pub(crate) end: u64,
    /// The transactions, of which the backup may have some.
    pub(crate) gtids: GtidSet,
    /// The least number of GTIDs that the server must have afterwards.
    pub(crate) total: u64,
}

impl Relay {
    /// The number of the file after the last transaction, which keeps the server from cutting the others.
    pub(crate) fn closing_file(&self) -> u32 {
        self.files + 1
    }

    /// The name of a downloaded file, which is also the extension that the server expects.
    pub(crate) fn file_name(number: u32) -> String {
        format!("{number:06}")
    }
}

/// Replaces `directory` with the relay logs that lead from a backup to the `target`.
pub(crate) async fn download(
    repository: &Repository,
    backup: &Backup,
    target: LogTarget,
    volume: Volume<'_>,
    directory: &Path,
    meter: &Meter,
) -> Result<Relay> {
    let mut replay = repository.replay_to(backup, target).await?;
    let (done, total) = meter.progress();
    meter.set(done, total.saturating_add(replay.bytes()));
    write_relay(&mut replay, target, volume, directory, meter).await
}

/// Replaces `directory` with the relay logs of a replay.
pub(crate) async fn write_relay(
    replay: &mut Replay<'_>,
    target: LogTarget,
    volume: Volume<'_>,
    directory: &Path,
    meter: &Meter,
) -> Result<Relay> {
    let mut writer = RelayWriter::new(volume, directory, target, replay.reached().time)?;
    while let Some(entries) = replay.next_entries(meter).await? {
        for entry in &entries {
            writer.add(entry)?;
            replay.read_rest(entry, meter, |events| writer.write(events)).await?;
        }
    }
    if let Some(entry) = replay.beyond()
        && writer.add_until_target(entry)?
    {
        replay.read_rest(entry, meter, |events| writer.write(events)).await?;
    }
    writer.finish()
}

/// The file that is being written.
struct Output {
    path: PathBuf,
    file: BufWriter<File>,
    length: u64,
    /// The format description that is in effect at its end.
    format: Vec<u8>,
}

pub(super) struct RelayWriter<'a> {
    volume: Volume<'a>,
    directory: &'a Path,
    target: LogTarget,
    output: Option<Output>,
    /// The number of files so far.
    files: u32,
    /// The offset in the last file from which transactions may be later than the target.
    uncertain_from: u64,
    /// How many of those come before the one at their entry's position, which is later than the target.
    uncertain: u64,
    /// The number of transactions so far.
    sequence: u64,
    /// The content of [`Relay::closing_file`].
    closing: Vec<u8>,
    relay: Relay,
}

impl<'a> RelayWriter<'a> {
    /// `since` is the time of the backup.
    pub(super) fn new(volume: Volume<'a>, directory: &'a Path, target: LogTarget, since: u64) -> Result<Self> {
        volume.remove_all(directory).map_err(io_failure("remove", directory))?;
        volume.create_directories(directory).map_err(io_failure("create", directory))?;
        let relay = Relay { until: since, ..Relay::default() };
        Ok(Self {
            volume,
            directory,
            target,
            output: None,
            files: 0,
            uncertain_from: u64::MAX,
            uncertain: 0,
            sequence: 0,
            closing: Vec::new(),
            relay,
        })
    }

    /// Adds an entry's content. Pass its rest to [`Self::write`].
    pub(super) fn add(&mut self, entry: &Entry) -> Result<()> {
        let stored = parse(entry)?;
        self.relay.total = stored.head.total;
        self.relay.until = self.relay.until.max(entry.point.time);
        if self.output.as_ref().is_some_and(|output| output.length >= FILE_BYTES) {
            self.close()?;
        }
        self.append(&stored)
    }

    /// Adds the entry after the target, if it has other transactions than its own. Only those up to the target are kept.
    pub(super) fn add_until_target(&mut self, entry: &Entry) -> Result<bool> {
        let stored = parse(entry)?;
        self.uncertain = match self.target {
            LogTarget::Time(_) => stored.head.others,
            LogTarget::Before(mark) => mark.kept.min(stored.head.others),
        };
        if self.uncertain == 0 {
            return Ok(false);
        }
        self.uncertain_from = self.output.as_ref().map_or(0, |output| output.length);
        self.append(&stored)?;
        Ok(true)
    }

    fn append(&mut self, stored: &Stored<'_>) -> Result<()> {
        match &mut self.output {
            Some(output) if output.format == stored.format => {}
            Some(output) => {
                output.format = stored.format.to_vec();
                self.write(stored.format)?;
            }
            None => self.create(stored.format)?,
        }
        self.write(stored.events)
    }

    fn create(&mut self, description: &[u8]) -> Result<()> {
        let format = Format::parse(description.to_vec()).ok_or_else(unknown_form)?;
        self.closing = format.closing_relay_log();
        self.files += 1;
        let path = self.directory.join(Relay::file_name(self.files));
        let file = BufWriter::new(self.volume.create(&path, ORDINARY).map_err(io_failure("create", &path))?);
        self.output = Some(Output { path, file, length: 0, format: description.to_vec() });
        self.write(&format.relay_log_head())
    }

    /// Adds events to the last entry.
    pub(super) fn write(&mut self, events: &[u8]) -> Result<()> {
        let output = self.output.as_mut().ok_or_else(unknown_form)?;
        output.length += events.len() as u64;
        output.file.write_all(events).map_err(io_failure("write", &output.path))
    }

    fn close(&mut self) -> Result<()> {
        let Some(Output { path, mut file, .. }) = self.output.take() else { return Ok(()) };
        file.flush().map_err(io_failure("write", &path))?;
        match self.put_in_sequence(&path) {
            Ok(()) => Ok(()),
            Err(LogError::Io(error)) => Err(io_failure("write", &path)(error)),
            Err(error @ (LogError::Corrupt(_) | LogError::Encrypted)) => Err(Failure::permanent(format!(
                "cannot read the archived log in {}: {error}. Restore to an earlier time",
                path.display()
            ))),
        }
    }

    /// Checks a file, numbers its transactions for the applier, and cuts it at the target.
    fn put_in_sequence(&mut self, path: &Path) -> std::result::Result<(), LogError> {
        let file = self.volume.open_writable(path)?;
        let mut reader = Reader::new(file.try_clone()?)?;
        let first_format = Rc::clone(&reader.format);
        let mut block = Vec::new();
        while let Some(transaction) = reader.next_transaction()? {
            if transaction.bytes.start >= self.uncertain_from {
                let is_late = matches!(self.target, LogTarget::Time(time) if transaction.start.committed > time);
                if self.uncertain == 0 || is_late {
                    self.number(&file, &first_format, block)?;
                    file.set_len(transaction.bytes.start)?;
                    return Ok(file.sync_all()?);
                }
                self.uncertain -= 1;
                self.relay.until = self.relay.until.max(transaction.start.committed);
            }
            self.relay.gtids.insert(&transaction.start.source, transaction.start.number);
            self.relay.files = self.files;
            self.relay.end = transaction.bytes.end;
            block.push((transaction, Rc::clone(&reader.format)));
            if block.len() == BLOCK {
                self.number(&file, &first_format, std::mem::take(&mut block))?;
            }
        }
        reader.require_end()?;
        self.number(&file, &first_format, block)?;
        Ok(file.sync_all()?)
    }

    /// Gives each transaction its number, and that of the last one that it waits for.
    fn number(&mut self, file: &File, first_format: &Format, block: Vec<(Transaction, Rc<Format>)>) -> io::Result<()> {
        let mut logged = Vec::new();
        for (transaction, format) in &block {
            // A worker that loses a deadlock reads its transaction again, in the format with which the file begins.
            let can_be_retried = format.has_checksums() == first_format.has_checksums();
            logged.push(transaction.start.logged().filter(|_| can_be_retried));
        }
        for ((Transaction { start, bytes }, format), overlap) in block.into_iter().zip(schedule::overlaps(&logged)) {
            let parent = self.sequence - overlap;
            self.sequence += 1;
            file.write_all_at(&start.in_sequence(parent, self.sequence, &format), bytes.start)?;
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Relay> {
        self.close()?;
        if self.relay.files > 0 {
            let path = self.directory.join(Relay::file_name(self.relay.closing_file()));
            self.volume.replace(&path, &self.closing, ORDINARY).map_err(io_failure("write", &path))?;
        }
        self.volume.sync_directory(self.directory).map_err(io_failure("write", self.directory))?;
        Ok(self.relay)
    }
}

fn parse(entry: &Entry) -> Result<Stored<'_>> {
    Stored::parse(&entry.content).ok_or_else(unknown_form)
}

pub(super) fn unknown_form() -> Failure {
    Failure::permanent(
        "this pilot cannot read an entry of the log archive: use the pilot image that wrote it, or a newer one",
    )
}
