//! The files of a locked server, and the moment that they hold.

use super::server;
use crate::volume::{Files, SEAL};
use crate::wire::{Client, WireError};
use driver_core::backup::log::Point;
use driver_core::volume::if_found;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Starts the text form of a [`Moment`].
const PREFIX: &str = "mongodb-";
/// What is no data, at the top of `dbPath`.
const LEFT_OUT: [&str; 4] = ["diagnostic.data", "mongod.lock", "_tmp", SEAL];
/// Start the names of empty journal files, which come and go.
const SPARE_JOURNALS: [&str; 2] = ["WiredTigerPreplog", "WiredTigerTmplog"];
/// Room for the journals of the live server and a private one, beside a copy.
pub(crate) const RESERVE: u64 = 512 << 20;

/// Where in a replica set's history a copy was made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Moment {
    pub(crate) history: String,
    /// The last entry in the copy's oplog.
    pub(crate) end: Point,
    /// The position up to which the collections' stored counts are right.
    pub(crate) applied: u64,
}

impl Moment {
    /// The moment of a server that is locked.
    pub(crate) async fn read(client: &mut Client) -> Result<Self, WireError> {
        let applied = server::applied(client).await?;
        let end = server::last_written(client).await?;
        Ok(Self { history: server::history(client).await?, end, applied })
    }

    /// The backup format has no field for it, so this text is the member's `schemaVersion`.
    pub(super) fn to_text(&self) -> String {
        let Self { history, end, applied } = self;
        format!("{PREFIX}{history}-{}-{}-{}-{applied}", end.position, end.term, end.time)
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.strip_prefix(PREFIX)?.split('-').collect();
        let [history, position, term, time, applied, ..] = parts[..] else { return None };
        let end = Point::new(position.parse().ok()?, term.parse().ok()?, time.parse().ok()?);
        Some(Self { history: history.to_owned(), end, applied: applied.parse().ok()? })
    }
}

/// The files that a copy of this `dbPath` needs, by their relative paths.
pub(crate) fn list(files: &Files, data: &Path) -> io::Result<BTreeMap<String, PathBuf>> {
    let mut found = BTreeMap::new();
    let mut directories = vec![data.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in files.volume().entries(&directory)? {
            let name = entry.name();
            let is_spare = entry.kind.is_file() && SPARE_JOURNALS.iter().any(|prefix| name.starts_with(prefix));
            if is_spare || files.is_foreign(&entry.path) || (directory == data && LEFT_OUT.contains(&name)) {
                continue;
            }
            if entry.kind.is_symlink() {
                let why = "it has a symbolic link, which a copy would miss: replace the link with a directory or mount";
                return Err(io::Error::new(ErrorKind::InvalidData, why));
            }
            if entry.kind.is_dir() {
                directories.push(entry.path);
            } else if entry.kind.is_file() {
                let relative = entry.path.strip_prefix(data).ok().and_then(Path::to_str).map(str::to_owned);
                let relative = relative.ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "a name is not UTF-8"))?;
                found.insert(relative, entry.path);
            }
        }
    }
    Ok(found)
}

/// Whether a preload needs this path of the staged data. It needs the seal, and the journal with the last checkpoint's record.
pub(super) fn is_preloaded(path: &str) -> bool {
    let journal = path.strip_prefix("journal/");
    let is_spare = journal.is_some_and(|name| SPARE_JOURNALS.iter().any(|prefix| name.starts_with(prefix)));
    !is_spare && !["diagnostic.data", "mongod.lock"].contains(&path)
}

/// The size of the files in the [`list`]. The server may be changing them.
pub(crate) fn size(files: &Files, data: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for path in list(files, data)?.values() {
        bytes += if_found(files.volume().metadata(path))?.map_or(0, |file| file.len());
    }
    Ok(bytes)
}

/// Whether a copy of this size fits on the volume.
pub(crate) fn has_room(files: &Files, bytes: u64) -> bool {
    files.disk().is_none_or(|disk| disk.total.saturating_sub(disk.used) >= bytes.saturating_add(RESERVE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[test]
    fn moment_keeps_its_stored_form() {
        let moment = Moment { history: "6b33".to_owned(), end: Point::new(9, 2, 1000), applied: 8 };
        assert_eq!(moment.to_text(), "mongodb-6b33-9-2-1000-8");
        assert_eq!(Moment::parse("mongodb-6b33-9-2-1000-8"), Some(moment));
        assert_eq!(Moment::parse("other-revision-7"), None);
    }

    #[test]
    fn preload_has_the_seal_and_the_journal_but_no_spare_files() {
        for path in [SEAL, "WiredTiger.turtle", "journal", "journal/WiredTigerLog.1", "shop/collection-1.wt"] {
            assert!(is_preloaded(path), "{path}");
        }
        for path in ["diagnostic.data", "mongod.lock", "journal/WiredTigerPreplog.2", "journal/WiredTigerTmplog.3"] {
            assert!(!is_preloaded(path), "{path}");
        }
    }

    #[test]
    fn copy_has_the_data_and_nothing_of_the_pilots() {
        let pod = Pod::new();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.clone() };
        let data = ["WiredTiger.backup", "collection-1.wt", "journal/WiredTigerLog.1"];
        let others = ["mongod.lock", "journal/WiredTigerPreplog.2", "pilot/state.json", "staged/backup/data/a.wt"];
        for name in data.iter().chain(&others) {
            std::fs::write(pod.at(name), "x").unwrap();
        }
        assert_eq!(list(&files, &files.data_dir).unwrap().into_keys().collect::<Vec<_>>(), data);
        pod.link("index", "private");
        assert!(list(&files, &files.data_dir).is_err());
    }
}
