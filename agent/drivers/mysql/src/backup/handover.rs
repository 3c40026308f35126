//! What the agent and the tasks in the database's container leave for each other in a staging directory.
//!
//! The files outlast an upgrade and a rollback of the pilots: add fields only with a default, and change none.

use super::catalog::Item;
use super::selection::Part;
use crate::archive::Relay;
use crate::volume::Files;
use driver_core::backup::staging::Staging;
use serde::{Deserialize, Serialize};
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;

/// The [`Order`].
pub(crate) const ORDER: &str = "order";
/// The directory with the relay logs.
pub(crate) const RELAY: &str = "relay";
/// The bytes of a part that have been loaded, and the bytes to load.
pub(crate) const PROGRESS: &str = "progress";
/// Exists once the live group may have staged databases.
pub(crate) const LOADING: &str = "loading";

/// What to make of the downloaded files.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Order {
    /// The transactions that the files must have.
    pub(crate) executed: GtidSet,
    /// The events as the primary had them.
    pub(crate) events: Vec<Item>,
    /// The group in which the backup was taken.
    pub(crate) group: Option<GroupName>,
    /// What to replay, for a restore to a time.
    pub(crate) relay: Option<Relay>,
    pub(crate) part: Option<Part>,
    /// Whether another cluster took the backup, and this one is no standby of it.
    #[serde(default)]
    pub(crate) is_copy: bool,
    /// The time up to which a standby's copy has applied the log.
    #[serde(skip)]
    pub(crate) applied_until: Option<u64>,
}

/// What a private server has served.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proof {
    /// The `server_uuid` of the staged data. Empty for a part.
    pub(crate) member: String,
    /// Its transactions.
    pub(crate) executed: GtidSet,
    /// The task prints these, because the agent quotes no file on the volume.
    pub(crate) notes: Vec<String>,
}

impl Files {
    /// The directory of this kind of staged data.
    pub(crate) fn staging(&self, kind: &'static str) -> Staging<'_> {
        Staging::new(self.volume(), self.staging_dir(kind), kind)
    }
}
