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
/// The number of members that may preload the restored data.
pub(crate) const FOLLOWERS: &str = "followers";

/// The live database that may have staged schemas.
pub(crate) const TABLES_IN: &str = "tables-in";
/// The bytes that a load has written to the live cluster, and those that it has to.
pub(crate) const PROGRESS: &str = "progress";
/// The numbers of the relations' files that are only zeros.
pub(crate) const OMITTED: &str = "omitted";
/// Those of them that the part needs. Without this entry, any may be the cause of a failure.
pub(crate) const LACKING: &str = "lacking";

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
    /// The tables that it has loaded instead.
    #[serde(default)]
    pub(crate) tables: Option<StagedTables>,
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

/// The staged schemas in a live database.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StagedTables {
    pub(crate) database: String,
    /// From each staged schema to the one that gets its contents.
    pub(crate) schemas: Vec<Move>,
    /// Those of the relations that the user has named. They keep them when they are moved.
    pub(crate) oids: Vec<u32>,
    /// The old and the new name of the one table, if it returns as a copy.
    pub(crate) copy: Option<Move>,
    /// Whether live tables give way.
    pub(crate) replaces: bool,
    pub(crate) dependents: Vec<Dependent>,
}

/// Something that involves the restored tables, and that the user hears of if it does not return with them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Dependent {
    /// Its kind and name.
    pub(crate) what: String,
    /// The statements with which the switch may create it, the best first.
    pub(crate) attempts: Vec<String>,
    /// A query that returns a row if it exists.
    pub(crate) lookup: String,
    /// Whether it ties a table to its parent.
    pub(crate) is_parent: bool,
    /// A statement that checks the rows against it, after the switch.
    pub(crate) validation: Option<String>,
}

/// The directory in which the data of this kind of reseed is staged.
pub(crate) fn staging(files: &Files, reseed: Reseed) -> Staging<'_> {
    Staging::new(files.volume(), files.staging_dir(reseed.word()), reseed.word())
}

/// The directory in which a drill stages its copy.
pub(crate) fn drill_staging(files: &Files) -> Staging<'_> {
    Staging::new(files.volume(), files.staging_dir(drill::KIND), drill::KIND)
}
