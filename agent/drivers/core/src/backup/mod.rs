//! Backups of files in object storage. `docs/reference/backup-format.md` describes the format.
//!
//! This code blocks on the file system and on hashing, so the agent runs it on a thread of its own.

mod archive;
mod budget;
mod checked;
mod chunk;
mod chunk_table;
pub(crate) mod clusters;
mod codec;
mod commit;
mod contents;
mod crc_uploads;
pub mod download;
pub mod drill;
pub(crate) mod driver;
pub mod drops;
mod fetch;
mod file_list;
pub mod format;
mod http;
mod kept;
mod keys;
pub mod live;
mod local;
pub mod log;
mod meter;
pub mod notes;
pub mod offline;
mod packer;
mod pages;
pub mod preload;
mod prune;
mod remedy;
mod repository;
pub mod restored_users;
mod reuse;
pub mod runner;
mod salvage;
mod section;
mod settings;
pub mod single;
pub(crate) mod site;
pub mod staging;
pub mod store;
mod target;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub(crate) mod timeline;
mod unpack;
mod upload;
mod uploader;
mod workspace;

pub use checked::{FileCheck, Integrity};
pub use chunk_table::use_scratch_directory;
pub use clusters::{StoredCluster, earlier_clusters};
pub use contents::FilePart;
pub use kept::{Unreadable, key_ids};
pub use log::barrier::note_replay;
pub use log::end::ArchiveEnd;
pub use meter::Meter;
pub use repository::{Backup, Repository};
pub use salvage::{DatabaseFiles, Salvage, with_finding};
pub use settings::{
    BackupSettings, Destination, FollowSettings, Provider, SourceArgs, StorageArgs, WriteArgs, parse_source,
    with_whole_log,
};
pub use target::Target;
pub use timeline::restore::{Doubt, Wanted};
pub use uploader::Inspector;
pub use workspace::Workspace;

use protocol::backup::Failure;
use protocol::cause::no_room;
use std::io;
use std::path::Path;

/// The result of backup work.
pub type Result<T> = std::result::Result<T, Failure>;

/// Describes a failed file operation.
pub fn io_failure(doing: &'static str, path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| {
        let remedy = if error.kind() == io::ErrorKind::StorageFull { ": free space or expand the volume" } else { "" };
        Failure::transient(format!("cannot {doing} {}: {error}{remedy}", path.display()))
    }
}

/// The free and the total bytes of a file system.
pub fn disk_space(path: &Path) -> Result<(u64, u64)> {
    let stat = rustix::fs::statvfs(path).map_err(|error| io_failure("inspect", path)(error.into()))?;
    Ok((stat.f_bavail.saturating_mul(stat.f_frsize), stat.f_blocks.saturating_mul(stat.f_frsize)))
}

/// Fails unless this many bytes fit into a directory.
pub fn require_space(path: &Path, needed: u64) -> Result<()> {
    let (free, _) = disk_space(path)?;
    if free >= needed {
        return Ok(());
    }
    let (path, free, needed) = (path.display(), free >> 20, needed.div_ceil(1 << 20));
    Err(no_room(format!("{path} has {free} MiB free, but {needed} MiB are needed: free space or expand the volume")))
}

/// Whether a name is the pattern, or starts with what comes before the pattern's trailing `*`.
pub fn name_matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}
