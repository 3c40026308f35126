//! A snapshot of the source, and its place in the binary log.

use super::check::Privileges;
use super::log::Transactions;
use super::sides;
use crate::backup::catalog::Name;
use crate::backup::server::require_row;
use crate::sql::{Connection, Row, SqlError, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{sleep, timeout};

pub(super) const BEGIN: &str = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY";
const SYNTAX_ERROR: u16 = 1064;
const ATTEMPTS_WITHOUT_LOCK: u32 = 40;
const ATTEMPTS_WITH_EACH_LOCK: u32 = 5;
/// Each takes a session of the source.
const MOST_LOCKED_TABLES: usize = 32;
const LOCKED_WITHIN: Duration = Duration::from_millis(300);
const BETWEEN_LOCKS: Duration = Duration::from_millis(500);
/// The server gives up, or ends the session, if this process hangs with a lock.
const BRIEFLY: &str = "SET SESSION lock_wait_timeout = 1, wait_timeout = 1";
/// A transaction owns its GTID from before it is logged until it is visible.
const AWAIT_LOGGED: &str = "SELECT WAIT_FOR_EXECUTED_GTID_SET(REGEXP_REPLACE(@@GLOBAL.gtid_owned, '#[0-9]+', ''), 0.3)";
/// A flush that waits for one of these would block its table, even after giving up.
const LONG_STATEMENT: &str =
    "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO IS NOT NULL AND TIME > 1 AND USER <> 'system user'";

/// The binary log's file, offset and two filters.
pub(super) async fn log_status(source: &mut Connection) -> Result<Row, SqlError> {
    match require_row(source, "SHOW MASTER STATUS").await {
        Err(error) if error.code() == Some(SYNTAX_ERROR) => require_row(source, "SHOW BINARY LOG STATUS").await,
        row => row,
    }
}

/// A place in the source's binary log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) file: String,
    pub(super) offset: u64,
}

impl Position {
    pub(super) async fn current(source: &mut Connection) -> Result<Self, SqlError> {
        let row = log_status(source).await?;
        Ok(Self { file: row.text(0).to_owned(), offset: row.number(1).unwrap_or_default() })
    }

    /// A file's number may grow by a digit.
    pub(super) fn has_reached(&self, other: &Self) -> bool {
        (self.file.len(), &self.file, self.offset) >= (other.file.len(), &other.file, other.offset)
    }

    /// The first event of the following file.
    pub(super) fn next_file(&self) -> Result<Self, SqlError> {
        let unnumbered = || SqlError::Unexpected(format!("the binary log {:?} has no number", self.file));
        let (base, number) = self.file.rsplit_once('.').ok_or_else(unnumbered)?;
        let number: u64 = number.parse().map_err(|_| unnumbered())?;
        Ok(Self { file: format!("{base}.{:06}", number + 1), offset: 4 })
    }

    pub(super) fn clauses(&self) -> String {
        format!("SOURCE_LOG_FILE = {}, SOURCE_LOG_POS = {}", literal(&self.file), self.offset)
    }
}

/// Begins a transaction that sees, in the imported databases, exactly the commits before the returned position.
pub(super) async fn begin(call: &Call, reader: &mut Connection) -> Outcome<Position> {
    let mut busy = BTreeSet::new();
    for _ in 0..ATTEMPTS_WITHOUT_LOCK {
        let window = begin_between(reader).await?;
        if let Some(position) = if_quiet(call, reader, window, &mut busy).await? {
            return Ok(position);
        }
        sleep(Duration::from_millis(10)).await;
    }
    reader.execute("ROLLBACK").await?;
    let mut remedy = "grant the account LOCK TABLES ON *.*";
    if Privileges::read(reader).await?.has("LOCK TABLES") {
        if let Some(position) = with_table_locks(call, reader, busy).await? {
            return Ok(position);
        }
        remedy = "wait for a time with fewer writes, or set `offline: true`";
    }
    require_no_long_statement(reader).await?;
    let mut locker = sides::source(call).await?;
    if let Err(error) = lock_briefly(&mut locker, "FLUSH TABLES WITH READ LOCK").await {
        let why = if error.concerns_account() { "denies it".to_owned() } else { format!("answers with {error}") };
        return Err(Failure::Transient(format!(
            "the source is too busy for a snapshot without the global read lock, and {why}: {remedy}"
        )));
    }
    reader.execute(BEGIN).await?;
    let position = Position::current(&mut locker).await?;
    locker.execute("UNLOCK TABLES").await?;
    Ok(position)
}

/// Begins a transaction that sees all commits before the first position, and none after the second.
async fn begin_between(reader: &mut Connection) -> Outcome<Option<[Position; 2]>> {
    let before = Position::current(reader).await?;
    if reader.value(AWAIT_LOGGED).await?.as_deref() != Some("0") {
        return Ok(None);
    }
    reader.execute(BEGIN).await?;
    Ok(Some([before, Position::current(reader).await?]))
}

/// The end of the window, if no imported table has changed in it. Those that have are added to `busy`.
async fn if_quiet(
    call: &Call,
    reader: &mut Connection,
    window: Option<[Position; 2]>,
    busy: &mut BTreeSet<Name>,
) -> Outcome<Option<Position>> {
    let Some([from, until]) = window else { return Ok(None) };
    let mut transactions = Transactions::between(from, until.clone(), &call.import.source.databases);
    let mut is_quiet = true;
    while let Some(transaction) = transactions.next(reader).await? {
        is_quiet &= transaction.has_only_rows() && transaction.tables.is_empty();
        let room = MOST_LOCKED_TABLES - busy.len();
        busy.extend((&transaction.tables - &*busy).into_iter().take(room));
    }
    Ok(is_quiet.then_some(until))
}

/// Holds up the writers of the busy tables. The log proves the result, so a lock that is not granted does no harm.
///
/// Each lock has its own session. One with several could deadlock with an application, which the server would then roll back.
async fn with_table_locks(call: &Call, reader: &mut Connection, mut busy: BTreeSet<Name>) -> Outcome<Option<Position>> {
    for attempt in 0..2 * ATTEMPTS_WITH_EACH_LOCK {
        // Writers that overlap all the time pass a plain lock, but not a flush.
        let flushes = attempt >= ATTEMPTS_WITH_EACH_LOCK;
        let (verb, mode) = if flushes { ("FLUSH", "WITH READ LOCK") } else { ("LOCK", "READ") };
        let mut lockers = Vec::new();
        for table in &busy {
            lockers.push((sides::source(call).await?, format!("{verb} TABLES {} {mode}", table.quoted())));
        }
        if flushes {
            require_no_long_statement(reader).await?;
        }
        let mut locking = Box::pin(join_all(lockers.iter_mut().map(|(locker, lock)| lock_briefly(locker, lock))));
        let is_answered = timeout(LOCKED_WITHIN, &mut locking).await.is_ok();
        let window = begin_between(reader).await;
        drop(locking);
        join_all(lockers.into_iter().map(|(locker, _)| locker.close())).await;
        if let Some(position) = if_quiet(call, reader, window?, &mut busy).await? {
            return Ok(Some(position));
        }
        // A request that still waits ends within a second.
        sleep(if is_answered { BETWEEN_LOCKS } else { 3 * BETWEEN_LOCKS }).await;
    }
    Ok(None)
}

async fn require_no_long_statement(source: &mut Connection) -> Outcome {
    let Some(session) = source.value(LONG_STATEMENT).await? else { return Ok(()) };
    Err(Failure::Transient(format!("a snapshot must wait for the long statement of the source's session {session}")))
}

async fn lock_briefly(locker: &mut Connection, statement: &str) -> Result<(), SqlError> {
    locker.execute(BRIEFLY).await?;
    locker.execute(statement).await
}
