//! What the agent and the tasks in the database's container leave for each other in a staging directory.
//!
//! The files outlast an upgrade and a rollback of the pilots: add fields only with a default, and change none.

use super::catalog::Namespace;
use super::files::Moment;
use super::selection::Part;
use super::server::Seniority;
use driver_core::backup::log::Point;
use serde::{Deserialize, Serialize};

pub(crate) use driver_core::backup::staging::{OPENED, PROOF};

/// The [`Moment`] of a backup's copy.
pub(crate) const MOMENT: &str = "moment";
/// The [`Order`].
pub(crate) const ORDER: &str = "order";
/// The oplog entries to replay, one BSON document after another.
pub(crate) const ENTRIES: &str = "entries.bson";
/// Exists if the staged data lacks the files of a damaged collection.
pub(crate) const INCOMPLETE: &str = "incomplete";

/// What to make of the downloaded files.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Order {
    /// The restore's name.
    pub(crate) task: String,
    pub(crate) moment: Moment,
    /// The last of the [`ENTRIES`], or the moment's end.
    pub(crate) target: Point,
    /// That of the live replica set.
    pub(crate) seniority: Seniority,
    pub(crate) part: Option<Part>,
}

/// What a private server has served.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proof {
    /// The ID of the staged replica set.
    pub(crate) history: String,
    pub(crate) term: i64,
    /// The number of restored collections and views.
    pub(crate) items: usize,
    /// The number of collections in which `validate` has found a fault.
    pub(crate) invalid: usize,
    /// Whether the default write concern named a mode, and is now `majority`.
    #[serde(default)]
    pub(crate) has_lost_write_mode: bool,
    /// What becomes of an import's unopened copies.
    #[serde(default)]
    pub(crate) import_note: Option<String>,
    /// The declared users whose own roles are left out.
    #[serde(default)]
    pub(crate) users_note: Option<String>,
    /// The number of collections and indexes that are created without their `storageEngine` options.
    #[serde(default)]
    pub(crate) without_storage_options: usize,
    /// For a part, what the switch puts in place.
    pub(crate) loaded: Vec<Loaded>,
    /// For a part, what the switch drops.
    pub(crate) surplus: Vec<Namespace>,
}

/// A collection or view that is ready for the switch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Loaded {
    pub(crate) to: Namespace,
    pub(crate) source: Source,
}

/// Where the switch finds it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Source {
    /// In the live replica set, under a temporary name in the target's database.
    Collection { at: Namespace, uuid: String },
    /// In these options for `create`, which are BSON in hex.
    View { options: String },
}
