//! After a full restore, every member but the first *preloads* an exact copy of the first member's staged data, so that it can
//! join without a clone.
//!
//! That data is the backup, except for the files that the recovery has changed. The first member uploads those as a *patch*. The
//! others download the backup and the patch at the same time, and take the chunks that their old data still has.
//!
//! Any failure only means a clone. A driver must use a preload only if the running cluster has started from the same data.

mod download;
mod files;
mod publish;

pub use download::{Order, discard, download, keep_if};
pub(super) use files::{DOWNLOADED, note_download};
pub(super) use publish::publish;

use super::staging::Staging;
use protocol::id::OperationId;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The kind of a preload's staged data. Once it is complete, it has the description of the first member's.
pub const KIND: &str = "preload";
/// The patch's file with its [`Description`].
const DESCRIPTION: &str = "pilotmesh-preload";
/// The patch's file with the paths that the backup supplies.
const UNCHANGED: &str = "pilotmesh-unchanged";
/// Stands for the host ID in the patch's manifest.
const HOST: &str = "first";

/// Where a database that uses preloads has its data.
pub struct Layout<'a> {
    /// The staging directory of a restore.
    pub restore: Staging<'a>,
    /// That of [`KIND`].
    pub preload: Staging<'a>,
    /// The member's data directory.
    pub live: &'a Path,
    /// Whether the other members need this file or directory, by its path in the data directory.
    pub is_shared: fn(&str) -> bool,
}

/// What a member needs besides the patch's files.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Description {
    /// The folder of the cluster that took the backup.
    home: String,
    backup: String,
    /// The size of all files.
    bytes: u64,
    directories: Vec<String>,
    /// The driver's description of the first member's staged data.
    staged: serde_json::Value,
}

/// The patch is stored like a backup that was never completed. Its name starts with the time, so a later deletion removes it.
fn patch_name(task: &OperationId) -> String {
    let dated = task.as_str().trim_start_matches(|letter: char| !letter.is_ascii_digit());
    format!("{dated}-{KIND}")
}

#[cfg(test)]
mod tests;
