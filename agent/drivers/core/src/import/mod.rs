//! A driver's part of an import. Each call is a task in the database's container, which has the tools and the memory.
//!
//! The agent and the task exchange files in a directory that both containers mount.

pub mod agent;
pub mod container;
pub mod restore;
mod source;

pub use source::{Source, SslMode};
pub use steps::import::{Failure, Import, Progress, Reply, Step, Survey};

use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

const REQUEST: &str = "request";
const REPLY: &str = "reply";
const PROGRESS: &str = "progress";
/// The task holds this lock, so that no two calls overlap.
const TURN: &str = "turn";
/// The agent holds this lock. The task ends when it is released.
const AWAITED: &str = "awaited";
/// The variable that ties a task to its request.
const NONCE: &str = "PILOT_IMPORT_CALL";
const PRIVATE: u32 = 0o600;
const LARGEST_FILE: u64 = 2 << 20;

/// How long a change may take to arrive before the replication counts as behind.
pub const ARRIVES_WITHIN: Duration = Duration::from_secs(30);

/// The result of a call.
pub type Outcome<T = ()> = Result<T, Failure>;

/// All that a task is given.
#[derive(Serialize, Deserialize)]
pub struct Request {
    nonce: String,
    /// The recorded state, whose step names the call.
    pub import: Import,
    /// How to reach the source.
    pub source: Source,
}

fn directory(config: &Path) -> PathBuf {
    config.join("import")
}

fn transient(error: impl std::fmt::Display) -> Failure {
    Failure::Transient(error.to_string())
}

/// The blocker for a database that the cluster has already.
pub fn name_is_taken(database: &str) -> String {
    format!(
        "this cluster has a database {database:?} already: remove it from `follow` if it was imported before, or else import \
         into another cluster"
    )
}

/// The blocker for a database that the source lacks.
pub fn not_on_source(database: &str) -> String {
    format!("the source has no database {database:?}: correct `follow.server.databases`")
}

/// The failure after DDL on the source.
pub fn schema_changed(database: &str) -> Failure {
    Failure::Diverged(format!(
        "the schema of {database:?} has changed on the source: hold back migrations until the cut-over"
    ))
}

/// The failure of a comparison.
pub fn rows_differ(object: impl std::fmt::Display, source_rows: u64, rows: u64) -> Failure {
    Failure::Diverged(format!(
        "the content of {object} differs ({source_rows} rows on the source, {rows} in the copy): make sure that nothing writes \
         to the copy, or past the source's log or fence"
    ))
}
