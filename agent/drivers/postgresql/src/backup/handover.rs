//! What the agent and the tasks in the database's container leave for each other in a staging directory.
//!
//! The files outlast an upgrade and a rollback of the pilots: add fields only with a default, and change none.

use super::part::{Move, Part};
use crate::archive::Rebuilt;
use crate::volume::Files;
use driver_core::backup::drill;
use driver_core::backup::staging::Staging;
use election::{Lsn, Position, Term};
use protocol::reseed::Reseed;
use serde::{Deserialize, Serialize};

/// The entry with the [`Order`].
pub(crate) const ORDER: &str = "order";
/// Exists once the live cluster may have staged databases.
pub(crate) const LOADING: &str = "loading";

/// What to make of the downloaded files.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Order {
    /// Where their WAL ends.
    pub(crate) wal: Rebuilt,
    /// `None` for a restore of everything.
    pub(crate) part: Option<Part>,
    /// Whether another cluster took the backup, and this one is no standby of it.
    #[serde(default)]
    pub(crate) is_copy: bool,
}

impl Order {
    /// Where the recovery must end.
    pub(crate) fn end(&self) -> Position {
        Position { timeline: Term(self.wal.timeline), lsn: Lsn(self.wal.end) }
    }
}

/// What a private server has served.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Proof {
    /// The databases that a restore of a part has loaded into the live cluster.
    pub(crate) loaded: Vec<Loaded>,
    /// The task prints these, because the agent quotes no file on the volume.
    pub(crate) notes: Vec<String>,
}

/// A staged database in the live cluster.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Loaded {
    pub(crate) names: Move,
    /// It keeps this when it is renamed.
    pub(crate) oid: u32,
}

/// The directory in which the data of this kind of reseed is staged.
pub(crate) fn staging(files: &Files, reseed: Reseed) -> Staging<'_> {
    Staging::new(files.volume(), files.staging_dir(reseed.word()), reseed.word())
}

/// The directory in which a drill stages its copy.
pub(crate) fn drill_staging(files: &Files) -> Staging<'_> {
    Staging::new(files.volume(), files.staging_dir(drill::KIND), drill::KIND)
}
