//! Finds a client's write in the binary log of a fenced member.
//!
//! The log names no account, so the pilots' own transactions are recognized by their content.

use super::binlog::Transaction;
use super::cursor::{Logs, Open};
use super::event::{HEADER, Header};
use super::position::{self, Positions};
use super::server::{self, State};
use crate::Mysql;
use crate::sql::SqlError;
use driver_core::backup::Result;
use driver_core::internal::standby::{LogWatch, async_trait};
use protocol::backup::Failure;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use steps::database::mysql::group::Lineage;

const QUERY: u8 = 2;
const TABLE_MAP: u8 = 19;
/// Holds a transaction's events if `binlog_transaction_compression` is on.
const PAYLOAD: u8 = 40;
/// No transaction of the pilots is larger.
const LARGEST_OWN: u32 = 1 << 20;
/// Each name follows its length.
const HEARTBEAT_TABLE: &[u8] = b"\x05mysql\0\x0fpilot_heartbeat\0";
/// How the statements begin that change no data, or that a pilot may log. Only the server's counters tell who ran those.
const IGNORED_STATEMENTS: [&str; 12] = [
    "BEGIN",
    "COMMIT",
    "FLUSH",
    "ANALYZE",
    "OPTIMIZE",
    "CREATE USER ",
    "ALTER USER ",
    "GRANT ",
    "REVOKE ",
    "ALTER DEFINER = ",
    "CREATE DATABASE IF NOT EXISTS `",
    "CREATE TABLE IF NOT EXISTS MYSQL.PILOT_HEARTBEAT ",
];
const EVENTS_VIEW: &str = " VIEW `MYSQL`.`PILOT_EVENTS_";

/// The position of the local server's last commit.
pub(crate) async fn last_position(mysql: &Mysql) -> std::result::Result<u64, SqlError> {
    let mut local = mysql.access.local().await?;
    let state = State::read(&mut local).await?;
    local.close().await;
    Ok(state.group.map_or(position::BEGINNING, |group| Positions::new(group.lineage(), &state.executed).highest()))
}

/// Reads each transaction after a position once.
pub(crate) struct Watch<'a> {
    mysql: &'a Mysql,
    after: u64,
    log: Option<Open>,
}

impl<'a> Watch<'a> {
    pub(crate) fn new(mysql: &'a Mysql, after: u64) -> Self {
        Self { mysql, after, log: None }
    }
}

#[async_trait(?Send)]
impl LogWatch for Watch<'_> {
    async fn has_write(&mut self) -> Result<bool> {
        let mut local = self.mysql.access.local().await.map_err(Failure::transient)?;
        let state = State::read(&mut local).await.map_err(Failure::transient)?;
        let names = server::log_names(&mut local).await.map_err(Failure::transient)?;
        local.close().await;
        let Some(group) = state.group else { return Ok(false) };
        let lineage = group.lineage();
        // In a planned move, clients would wait for the search of the position.
        if Positions::new(lineage, &state.executed).highest() <= self.after {
            return Ok(false);
        }

        let files = &self.mysql.files;
        let logs = Logs { volume: files.volume(), directory: &files.data_dir, names: &names };
        self.log.take_if(|log| !names.contains(&log.name));
        let log = match &mut self.log {
            Some(log) => log,
            None => self.log.insert(first_log(logs, lineage, self.after)?),
        };
        while let Some(transaction) = log.next_transaction(logs)? {
            let position = position::of(lineage, &transaction.start.source, transaction.start.number);
            if position > Some(self.after) && is_write(log, &transaction).map_err(Failure::transient)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The newest file from which all that follows a position can be read, or else the oldest.
fn first_log(logs: Logs<'_>, lineage: Lineage, after: u64) -> Result<Open> {
    for (index, name) in logs.names.iter().enumerate().rev() {
        let log = logs.open(name)?;
        let previous = log.reader.previous.as_ref();
        if index == 0 || previous.is_some_and(|previous| Positions::new(lineage, previous).highest() <= after) {
            return Ok(log);
        }
    }
    Err(Failure::transient("MySQL lists no binary log"))
}

fn is_write(log: &Open, transaction: &Transaction) -> io::Result<bool> {
    if transaction.start.length > LARGEST_OWN.into() {
        return Ok(true);
    }
    let mut events = vec![0; usize::try_from(transaction.start.length).map_err(io::Error::other)?];
    log.file.read_exact_at(&mut events, transaction.bytes.start)?;
    let trailer = log.reader.format.trailer();
    Ok(!all_events(&events, trailer, |kind, body| match kind {
        PAYLOAD => decompress(body).is_some_and(|events| all_events(&events, 0, is_ignored)),
        _ => is_ignored(kind, body),
    }))
}

/// Whether all events are whole, and pass a test of their kind and body.
fn all_events(mut events: &[u8], trailer: usize, passes: fn(u8, &[u8]) -> bool) -> bool {
    while let Some(header) = events.first_chunk().copied().map(Header) {
        let length = usize::try_from(header.length()).unwrap_or(usize::MAX);
        let Some((event, rest)) = events.split_at_checked(length) else { return false };
        let body = event.get(HEADER..length.saturating_sub(trailer));
        if !body.is_some_and(|body| passes(header.kind(), body)) {
            return false;
        }
        events = rest;
    }
    events.is_empty()
}

fn is_ignored(kind: u8, body: &[u8]) -> bool {
    match kind {
        // The names follow the table's ID and the flags.
        TABLE_MAP => body.get(8..).is_some_and(|names| names.starts_with(HEARTBEAT_TABLE)),
        QUERY => statement(body).is_some_and(|text| {
            IGNORED_STATEMENTS.iter().any(|start| text.trim_start().starts_with(start)) || text.contains(EVENTS_VIEW)
        }),
        _ => true,
    }
}

/// The text of a query event, in upper case. It follows the session's variables and its database.
fn statement(body: &[u8]) -> Option<String> {
    let (&[.., database, _, _, low, high], rest) = body.split_first_chunk::<13>()?;
    let variables = u16::from_le_bytes([low, high]);
    let text = rest.get(usize::from(variables) + usize::from(database) + 1..)?;
    Some(String::from_utf8_lossy(text).to_ascii_uppercase())
}

/// The data follows fields that each have a kind, a length and a value. The kind 0 ends them.
fn decompress(mut body: &[u8]) -> Option<Vec<u8>> {
    while let [1..=u8::MAX, length, rest @ ..] = body {
        body = rest.get(usize::from(*length)..)?;
    }
    let decoder = zstd::Decoder::with_buffer(body.get(1..)?).ok()?;
    let mut events = Vec::new();
    decoder.take(LARGEST_OWN.into()).read_to_end(&mut events).ok()?;
    Some(events)
}
