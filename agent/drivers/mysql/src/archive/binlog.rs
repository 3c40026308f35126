//! Finds the transactions in a binary log or relay log, and checks their events. It never holds a large event in memory.

use super::event::{self, CHECKSUM, Format, HEADER, Header, MAGIC, Start};
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::rc::Rc;
use steps::database::mysql::gtid::GtidSet;

const ENCRYPTED_MAGIC: [u8; 4] = *b"\xfdbin";
/// The limit for the events that are parsed. The largest is a GTID set.
const LARGEST_PARSED: u64 = 8 << 20;
const BUFFER: usize = 64 << 10;

/// Why a log cannot be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum LogError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("it is encrypted: turn `binlog_encryption` off, and use the backups' encryption keys instead")]
    Encrypted,
    #[error("the event at byte {0} is corrupt")]
    Corrupt(u64),
}

/// A whole transaction in a file.
#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) start: Start,
    pub(super) bytes: Range<u64>,
}

/// Reads one file, which may be growing.
pub(super) struct Reader {
    input: BufReader<File>,
    offset: u64,
    /// The file's length when it was last checked.
    length: u64,
    /// The format of the transaction that was last returned.
    pub(super) format: Rc<Format>,
    /// When the server began the file, in Unix milliseconds.
    pub(super) created: u64,
    /// The transactions in the server's earlier files. It may lack those that the server got by cloning.
    ///
    /// `None` in a file that a failed start has left, which has no transactions.
    pub(super) previous: Option<GtidSet>,
}

impl Reader {
    /// Reads the two events with which a file begins.
    pub(super) fn new(file: File) -> Result<Self, LogError> {
        let length = file.metadata()?.len();
        let mut input = BufReader::with_capacity(BUFFER, file);
        input.rewind()?;
        let mut magic = [0; 4];
        input.read_exact(&mut magic)?;
        match magic {
            MAGIC => {}
            ENCRYPTED_MAGIC => return Err(LogError::Encrypted),
            _ => return Err(LogError::Corrupt(0)),
        }
        let offset = MAGIC.len() as u64;
        let mut reader = Self { input, offset, length, format: Rc::default(), created: 0, previous: None };
        let Some(header) = reader.next_header()? else { return Ok(reader) };
        reader.created = u64::from(header.seconds()) * 1000;
        reader.read_format(header)?;

        match reader.next_header()? {
            Some(header) if header.kind() == event::PREVIOUS_GTIDS => {
                let corrupt = LogError::Corrupt(reader.offset);
                let event = reader.read_checked(header)?;
                reader.previous = Some(event::previous_gtids(reader.format.body(&event)).ok_or(corrupt)?);
            }
            Some(_) | None => reader.return_to(reader.offset)?,
        }
        Ok(reader)
    }

    /// The next transaction, or `None` if the file does not have all of it yet.
    pub(super) fn next_transaction(&mut self) -> Result<Option<Transaction>, LogError> {
        while let Some(header) = self.next_header()? {
            match header.kind() {
                event::FORMAT => self.read_format(header)?,
                event::GTID | event::TAGGED_GTID => return self.read_transaction(header),
                _ => self.skip_checked(header)?,
            }
        }
        Ok(None)
    }

    /// Fails if the file ends within a transaction. Call it after the last one.
    pub(super) fn require_end(&self) -> Result<(), LogError> {
        if self.offset < self.length {
            return Err(LogError::Corrupt(self.offset));
        }
        Ok(())
    }

    fn read_transaction(&mut self, header: Header) -> Result<Option<Transaction>, LogError> {
        let first = self.offset;
        let start = Start::parse(self.read_checked(header)?, &self.format).ok_or(LogError::Corrupt(first))?;
        let end = first.saturating_add(start.length);
        if !self.has(end)? {
            self.return_to(first)?;
            return Ok(None);
        }
        while self.offset < end {
            let header = self.read_header()?;
            if self.offset + header.length() > end {
                return Err(LogError::Corrupt(self.offset));
            }
            self.skip_checked(header)?;
        }
        Ok(Some(Transaction { start, bytes: first..self.offset }))
    }

    /// Whether the file reaches this far.
    fn has(&mut self, end: u64) -> io::Result<bool> {
        if end > self.length {
            self.length = self.input.get_ref().metadata()?.len();
        }
        Ok(end <= self.length)
    }

    fn return_to(&mut self, offset: u64) -> io::Result<()> {
        self.offset = self.input.seek(SeekFrom::Start(offset))?;
        Ok(())
    }

    /// The header of the next event, if the file has all of that event.
    fn next_header(&mut self) -> Result<Option<Header>, LogError> {
        if !self.has(self.offset + HEADER as u64)? {
            return Ok(None);
        }
        let header = self.read_header()?;
        if !self.has(self.offset + header.length())? {
            self.return_to(self.offset)?;
            return Ok(None);
        }
        Ok(Some(header))
    }

    /// `offset` stays at the event's start until its body has been read.
    fn read_header(&mut self) -> Result<Header, LogError> {
        let mut header = Header([0; HEADER]);
        self.input.read_exact(&mut header.0)?;
        if header.length() < (HEADER + self.format.trailer()) as u64 {
            return Err(LogError::Corrupt(self.offset));
        }
        Ok(header)
    }

    fn read_event(&mut self, header: Header) -> Result<Vec<u8>, LogError> {
        if header.length() > LARGEST_PARSED {
            return Err(LogError::Corrupt(self.offset));
        }
        let mut event = header.0.to_vec();
        event.resize(usize::try_from(header.length()).unwrap_or(HEADER), 0);
        self.input.read_exact(&mut event[HEADER..])?;
        self.offset += header.length();
        Ok(event)
    }

    fn read_format(&mut self, header: Header) -> Result<(), LogError> {
        let corrupt = LogError::Corrupt(self.offset);
        self.format = Rc::new(Format::parse(self.read_event(header)?).ok_or(corrupt)?);
        Ok(())
    }

    fn read_checked(&mut self, header: Header) -> Result<Vec<u8>, LogError> {
        let corrupt = LogError::Corrupt(self.offset);
        let event = self.read_event(header)?;
        if self.format.has_checksums() && !event::has_right_checksum(&event) {
            return Err(corrupt);
        }
        Ok(event)
    }

    fn skip_checked(&mut self, header: Header) -> Result<(), LogError> {
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(&header.0);
        let mut left = header.length() - (HEADER + self.format.trailer()) as u64;
        while left > 0 {
            let buffer = self.input.fill_buf()?;
            if buffer.is_empty() {
                return Err(io::Error::from(ErrorKind::UnexpectedEof).into());
            }
            let taken = buffer.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            checksum.update(&buffer[..taken]);
            self.input.consume(taken);
            left -= taken as u64;
        }
        if self.format.has_checksums() {
            let mut stored = [0; CHECKSUM];
            self.input.read_exact(&mut stored)?;
            if stored != checksum.finalize().to_le_bytes() {
                return Err(LogError::Corrupt(self.offset));
            }
        }
        self.offset += header.length();
        Ok(())
    }
}
