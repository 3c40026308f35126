//! The staged SSTables that a member keeps for the switch.

use crate::backup::schema;
use crate::backup::task::Task;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The workspace entry with [`Sealed`].
pub(super) const SEALED: &str = "sealed";

/// The size of each kept file, by table and file name.
pub(super) type Sealed = BTreeMap<String, BTreeMap<String, u64>>;

pub(super) fn sealed_folder(task: &Task<'_>, table: &str) -> PathBuf {
    let (keyspace, table) = schema::split(table);
    task.workspace.0.join("staged").join(keyspace).join(table)
}
