//! Finding the drops and truncations in a log archive. A database supplies the [`Scanner`] that reads its entries.

pub use crate::backup::log::scan::{Finding, Gap, Scan};

use crate::backup::log::Point;
use crate::backup::{Backup, Repository, Result};
use async_trait::async_trait;
use protocol::restore::log_target::Mark;
use serde::{Deserialize, Serialize};

/// What a statement did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verb {
    /// The objects are gone.
    Drop,
    /// Their rows are gone.
    Truncate,
}

/// A database, a table or the like.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// The database's own term, such as `table`.
    pub kind: String,
    /// Its name, which starts with that of its database.
    pub name: String,
}

impl Object {
    /// An object of this kind.
    pub fn new(kind: &str, name: String) -> Self {
        Self { kind: kind.to_owned(), name }
    }
}

/// The part of a backup that brings lost objects back, and leaves other live data alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recovery {
    /// These names are free, so the objects return under them.
    InPlace(Vec<String>),
    /// This name is in use, so it returns as a copy.
    Copy(String),
}

/// Whether `--only` can name this.
pub fn is_selectable(name: &str) -> bool {
    !name.contains(|c: char| c.is_whitespace() || c.is_control() || "*,".contains(c))
}

/// What one transaction has dropped or truncated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// Its time, in Unix milliseconds.
    pub time: u64,
    /// Where a restore must stop. A statement that spans several entries is stopped before the first.
    pub mark: Mark,
    /// What it did.
    pub verb: Verb,
    /// What it did that to.
    pub objects: Vec<Object>,
    /// What it dropped with them, and a copy of the objects alone does not bring back.
    pub dependents: Vec<Object>,
    /// `None` if only the whole backup brings them back.
    pub recovery: Option<Recovery>,
}

impl Loss {
    /// A loss in the first transaction of this entry.
    pub fn at(point: Point, verb: Verb, objects: Vec<Object>, recovery: Option<Recovery>) -> Self {
        let mark = Mark { time: point.time, position: point.position, kept: 0 };
        Self { time: point.time, mark, verb, objects, dependents: Vec::new(), recovery }
    }
}

/// Reads the entries of one history in order. It is called for every entry, so it should neither copy nor allocate.
#[async_trait(?Send)]
pub trait Scanner {
    /// Whether the log has IDs in place of names, so that a scan must start at a backup.
    fn needs_names(&self) -> bool {
        false
    }

    /// Learns the names from the backup that the next entry follows. After an error, the scan goes on with those that it has.
    async fn read_names(&mut self, _repository: &Repository, _backup: &Backup) -> Result<()> {
        Ok(())
    }

    /// Reads an entry's content. Returns whether it needs the entry's rest too.
    ///
    /// # Errors
    /// If the entry has a form that this release does not know.
    fn read(&mut self, point: Point, content: &[u8], found: &mut Vec<Loss>) -> Result<bool>;

    /// Reads the next bytes of that rest.
    fn read_rest(&mut self, _bytes: &[u8], _found: &mut Vec<Loss>) {}
}
