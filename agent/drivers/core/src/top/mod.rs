//! What a server is doing now, for `pilot top`.
//!
//! Statements are the users' data. The types that hold them have no `Debug`, so that they cannot be logged by accident.

pub mod locks;
pub mod samples;
pub mod totals;

use crate::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::net::IpAddr;

/// A statement is cut after so many characters.
pub const LONGEST_STATEMENT: usize = 1024;
/// The number of rows in a ranking.
pub const RANKED: usize = 10;

/// The result of a call to the server.
pub type TopResult<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Reads and ends the sessions of the local server. Calls never overlap, and may be cancelled.
pub trait TopDriver: Send + Sync {
    /// Reads the server's activity, also if clients hold all of its connections.
    fn snapshot(&self, address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>>;

    /// Reads only the sessions, so that a scale-in can wait for them. `None` if it should not. May overlap the other calls.
    fn sessions(&self, _address: IpAddr) -> Option<BoxFuture<'_, TopResult<Vec<Session>>>> {
        None
    }

    /// Reads the counters of statements or operations. Without `with_labels`, it may leave out their text.
    fn totals(&self, _address: IpAddr, _with_labels: bool) -> BoxFuture<'_, TopResult<Vec<totals::Totals>>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Reads the counters of tables, which costs more with every table. Unless `is_shown`, it only serves later comparisons.
    fn table_totals(&self, _address: IpAddr, _is_shown: bool) -> BoxFuture<'_, TopResult<Vec<totals::Totals>>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Ends an unprotected session of the snapshot that was just taken.
    fn end<'a>(&'a self, _address: IpAddr, _session: &'a Session) -> BoxFuture<'a, TopResult<()>> {
        Box::pin(async { Err("this database cannot end a single request".into()) })
    }
}

/// One reading.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Snapshot {
    /// Connections, operations or tasks.
    pub sessions: Vec<Session>,
    /// Whatever else the server offers.
    pub tables: Vec<Table>,
    /// What is missing, and how to get it.
    pub notes: Vec<String>,
    /// What slows any member of the cluster down. The pilot adds it.
    pub findings: Vec<String>,
    /// The member's recent waits. The pilot adds them.
    pub waits: WaitChart,
}

/// The mean number of active sessions in each step of time.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WaitChart {
    /// The length of a step.
    pub step_seconds: u64,
    /// The classes that the database has.
    pub classes: Vec<WaitSeries>,
}

/// One class of a [`WaitChart`].
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct WaitSeries {
    /// The name of the class.
    pub wait: String,
    /// The oldest step first.
    pub sessions: Vec<f32>,
}

impl Snapshot {
    /// The result of an optional reading. A failure becomes a note.
    pub fn optional<T>(&mut self, what: &str, result: TopResult<T>) -> Option<T> {
        result.map_err(|error| self.notes.push(format!("cannot show {what}: {error}"))).ok()
    }
}

/// A connection, an operation or a task. What the server does not report is empty.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Session {
    /// The server's own ID.
    pub id: String,
    /// Differs between sessions that get the same ID.
    pub incarnation: String,
    /// The login.
    pub user: String,
    /// The database, namespace or node.
    pub database: String,
    /// The client's address and name.
    pub client: String,
    /// The state, in the server's words.
    pub state: String,
    /// Whether it has neither a statement nor a transaction.
    pub idle: bool,
    /// The time in this state.
    pub seconds: Option<f64>,
    /// The age of its transaction.
    pub transaction_seconds: Option<f64>,
    /// What it waits for.
    pub wait: String,
    /// The table, row or other object that it waits to lock.
    pub wait_object: String,
    /// The IDs of the sessions that it waits for.
    pub blocked_by: Vec<String>,
    /// The running statement, or else the last.
    pub statement: String,
    /// Whether it must not be ended: it belongs to the pilots, replication or the server, or the server cannot end it.
    pub protected: bool,
}

impl Session {
    /// The age of its transaction, or else of its state.
    pub fn age(&self) -> f64 {
        self.transaction_seconds.or(self.seconds).unwrap_or_default()
    }
}

/// Figures of one kind.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Table {
    /// A stable name for scripts.
    pub name: String,
    /// The heading.
    pub title: String,
    /// The keys of each row, in camel case and in the order of display.
    pub columns: Vec<String>,
    /// The rows.
    pub rows: Vec<Map<String, Value>>,
    /// Whether the usual view leaves it out.
    #[serde(rename = "wideOnly", skip_serializing_if = "std::ops::Not::not")]
    pub is_wide_only: bool,
}

impl Table {
    /// A table whose rows are JSON arrays with one value for each column.
    pub fn new(name: &str, title: &str, columns: &[&str], rows: impl IntoIterator<Item = Value>) -> Self {
        let columns: Vec<String> = columns.iter().map(|column| (*column).to_owned()).collect();
        let keyed = |row: Value| columns.iter().cloned().zip(row.as_array().into_iter().flatten().cloned()).collect();
        let rows = rows.into_iter().map(keyed).collect();
        Self { name: name.to_owned(), title: title.to_owned(), columns, rows, is_wide_only: false }
    }

    /// Leaves it out of the usual view.
    #[must_use]
    pub fn wide_only(self) -> Self {
        Self { is_wide_only: true, ..self }
    }

    /// The most expensive statements. Each row has the total seconds, calls, mean milliseconds, rows, database and text.
    pub fn of_statements(rows: impl IntoIterator<Item = Value>) -> Self {
        let columns = ["totalSeconds", "calls", "meanMs", "rows", "database", "statement"];
        Self::new("statements", "Most expensive statements, since the counters were reset", &columns, rows).wide_only()
    }

    /// Keeps the [`RANKED`] rows with the highest numbers in these columns, unless all those are zero.
    #[must_use]
    pub fn ranked_by(mut self, columns: &[&str]) -> Self {
        let rank = |row: &Map<String, Value>| -> Vec<f64> {
            columns.iter().map(|column| row.get(*column).and_then(Value::as_f64).unwrap_or_default()).collect()
        };
        self.rows.retain(|row| rank(row).iter().any(|number| *number > 0.0));
        self.rows.sort_by(|a, b| rank(b).partial_cmp(&rank(a)).unwrap_or(std::cmp::Ordering::Equal));
        self.rows.truncate(RANKED);
        self
    }
}

/// The start of a statement.
pub fn shortened(statement: &str) -> String {
    statement.chars().take(LONGEST_STATEMENT).collect()
}
