//! Which files of a data directory belong in a copy of it. The rules are those of `pg_basebackup`.

use driver_core::volume::{SortedNames, Volume, if_found, visit_names};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

/// The control file, which each kind of copy reads at a moment of its own.
pub(crate) const CONTROL: &str = "global/pg_control";
/// Records where the recovery of a backup starts.
pub(crate) const LABEL: &str = "backup_label";
/// The directory of the WAL.
pub(crate) const WAL: &str = "pg_wal";
/// Room beside a copy, for the live server's WAL and that of a private server.
pub(crate) const RESERVE: u64 = 256 << 20;

const TABLESPACES: &str = "pg_tblspc";
const CONTROL_BYTES: u64 = 8192;
/// Starts the path of a prepared transaction's state.
const PREPARED: &str = "pg_twophase/";
/// How far each subscription has come.
const ORIGINS: &str = "pg_logical/replorigin_checkpoint";
/// The server's own limit for the state of a prepared transaction.
const LARGEST_UNREPAIRED: u64 = 1 << 30;
/// Directories that a copy has, but without their contents.
const EMPTIED: [&str; 8] =
    ["pg_dynshmem", "pg_notify", "pg_replslot", "pg_serial", "pg_snapshots", "pg_stat_tmp", "pg_subtrans", WAL];
/// Paths that describe the running server, or an earlier copy.
const LEFT_OUT: [&str; 12] = [
    CONTROL,
    LABEL,
    "backup_label.old",
    "backup_manifest",
    "current_logfiles",
    "lost+found",
    "postgresql.auto.conf.tmp",
    "postmaster.opts",
    "postmaster.pid",
    "recovery.signal",
    "standby.signal",
    "tablespace_map",
];

/// Why a data directory cannot be copied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ListError {
    #[error("cannot list the data directory: {0}")]
    Io(#[from] io::Error),
    #[error(
        "the server has a tablespace outside its data directory, which the pilots cannot copy: find it with `\\db` in psql, \
         move its contents with `ALTER TABLE ALL IN TABLESPACE name SET TABLESPACE pg_default` (and the same for INDEX, \
         MATERIALIZED VIEW and DATABASE), and drop it"
    )]
    Tablespace,
}

/// The contents of a copy, by relative paths. It lacks the control file and the WAL.
#[derive(Debug, Default)]
pub(crate) struct Contents {
    pub(crate) files: BTreeMap<String, PathBuf>,
    pub(crate) directories: Vec<String>,
}

/// Lists a data directory, which its server may be changing.
pub(crate) fn list(volume: Volume<'_>, data: &Path) -> Result<Contents, ListError> {
    let mut walk = Walk::new(volume, data)?;
    let files = walk.by_ref().collect::<Result<_, _>>()?;
    Ok(Contents { files, directories: walk.into_directories() })
}

/// The files of [`list`] in order, without holding them in memory.
pub(crate) struct Walk<'a> {
    volume: Volume<'a>,
    data: &'a Path,
    /// The directories that lead to the next file.
    open: Vec<Level<'a>>,
    directories: Vec<String>,
}

struct Level<'a> {
    /// Its relative path with a trailing `/`, or nothing.
    prefix: String,
    names: SortedNames<'a>,
    /// Its unlogged relations, if it holds relations.
    unlogged: Option<BTreeSet<String>>,
}

impl<'a> Walk<'a> {
    pub(crate) fn new(volume: Volume<'a>, data: &'a Path) -> Result<Self, ListError> {
        require_no_tablespace(volume, data)?;
        let mut walk = Self { volume, data, open: Vec::new(), directories: Vec::new() };
        // Such a directory may be a link.
        for name in EMPTIED {
            if volume.exists(&data.join(name))? {
                walk.directories.push(name.to_owned());
            }
        }
        walk.enter(String::new())?;
        Ok(walk)
    }

    /// The directories that it has passed.
    pub(crate) fn into_directories(mut self) -> Vec<String> {
        self.directories.sort();
        self.directories
    }

    fn enter(&mut self, prefix: String) -> io::Result<()> {
        let path = self.data.join(&prefix);
        let has_relations = prefix.starts_with("base/") || prefix.starts_with(TABLESPACES);
        let unlogged = if has_relations { Some(unlogged_relations(self.volume, &path)?) } else { None };
        self.open.push(Level { prefix, names: SortedNames::new(self.volume, path), unlogged });
        Ok(())
    }

    fn next_file(&mut self) -> io::Result<Option<(String, PathBuf)>> {
        while let Some(level) = self.open.last_mut() {
            let Some(name) = level.names.next_name()? else {
                self.open.pop();
                continue;
            };
            let path = format!("{}{}", level.prefix, name.trim_end_matches('/'));
            let is_transient = name.starts_with("pgsql_tmp") || name.starts_with("pg_internal.init");
            if is_transient || LEFT_OUT.contains(&path.as_str()) || EMPTIED.contains(&path.as_str()) {
                continue;
            }
            if name.ends_with('/') {
                self.enter(format!("{path}/"))?;
                self.directories.push(path);
            } else if !level.unlogged.as_ref().is_some_and(|unlogged| is_reset_by_recovery(&name, unlogged)) {
                let source = self.data.join(&path);
                return Ok(Some((path, source)));
            }
        }
        Ok(None)
    }
}

impl Iterator for Walk<'_> {
    type Item = Result<(String, PathBuf), ListError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_file().map_err(ListError::Io).transpose()
    }
}

/// Fails if the data directory links to a tablespace.
pub(crate) fn require_no_tablespace(volume: Volume<'_>, data: &Path) -> Result<(), ListError> {
    if volume.entries(&data.join(TABLESPACES))?.iter().any(|entry| entry.kind.is_symlink()) {
        return Err(ListError::Tablespace);
    }
    Ok(())
}

/// The control file. The server rewrites it in place, so a single read may be torn.
pub(crate) fn read_control(volume: Volume<'_>, data: &Path) -> io::Result<Vec<u8>> {
    let path = data.join(CONTROL);
    let mut previous = volume.read(&path, CONTROL_BYTES)?;
    for _ in 0..100 {
        let content = volume.read(&path, CONTROL_BYTES)?;
        if content == previous {
            return Ok(content);
        }
        previous = content;
    }
    Err(io::Error::other("the control file keeps changing"))
}

/// Whether no WAL repairs this file.
pub(crate) fn is_unrepaired(path: &str) -> bool {
    path.starts_with(PREPARED) || path == ORIGINS
}

/// Reads each file that no WAL repairs whole. One that is gone is left out.
///
/// The server replaces or removes them, and does not start with one that is cut or padded to an earlier size.
pub(crate) fn read_unrepaired(volume: Volume<'_>, data: &Path) -> io::Result<Vec<(String, Vec<u8>)>> {
    let prepared = volume.entries(&data.join(PREPARED))?;
    let prepared = prepared.iter().filter(|entry| entry.kind.is_file());
    let mut paths = vec![ORIGINS.to_owned()];
    paths.extend(prepared.map(|entry| format!("{PREPARED}{}", entry.name())));
    let mut taken = Vec::new();
    for path in paths {
        let source = data.join(&path);
        if let Some(content) = if_found(volume.read(&source, LARGEST_UNREPAIRED))? {
            taken.push((path, content));
        }
    }
    Ok(taken)
}

/// Creates a copy's directories in `data`.
pub(crate) fn create_directories(volume: Volume<'_>, data: &Path, directories: &[String]) -> io::Result<()> {
    volume.create_directories(&data.join(WAL).join("archive_status"))?;
    directories.iter().try_for_each(|directory| volume.create_directories(&data.join(directory)))
}

fn unlogged_relations(volume: Volume<'_>, directory: &Path) -> io::Result<BTreeSet<String>> {
    let mut unlogged = BTreeSet::new();
    visit_names(volume, directory, |name, _| {
        unlogged.extend(name.to_str().and_then(|name| name.strip_suffix("_init")).map(str::to_owned));
        Ok(())
    })?;
    Ok(unlogged)
}

/// Whether a file belongs to a temporary relation (`t3_16400`), or holds the rows of an unlogged one (`16400_fsm.1`).
fn is_reset_by_recovery(name: &str, unlogged: &BTreeSet<String>) -> bool {
    let first = name.split(['_', '.']).next().unwrap_or(name);
    let is_temporary = first.strip_prefix('t').is_some_and(|backend| backend.parse::<u32>().is_ok());
    is_temporary || (unlogged.contains(first) && !name.contains("_init"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    #[test]
    fn copy_lacks_what_recovery_resets_or_the_running_server_owns() {
        let pod = Pod::new();
        let kept = ["PG_VERSION", "base/5/1640", "base/5/164001.1", "base/5/16400_init", "global/1262", "pg_xact/0000"];
        let left_out = [
            "base/5/16400",
            "base/5/16400.1",
            "base/5/16400_vm",
            "base/5/t3_16500",
            "base/5/pg_internal.init",
            "base/pgsql_tmp/pgsql_tmp7.0",
            "global/pg_control",
            "pg_replslot/orders/state",
            "pg_wal/000000010000000000000001",
            "postmaster.pid",
            "standby.signal",
        ];
        for name in kept.iter().chain(&left_out) {
            fs::write(pod.at(name), "").unwrap();
        }
        fs::create_dir(pod.at("pg_twophase")).unwrap();
        let contents = list(Volume::new(&pod.volume), &pod.volume).unwrap();
        assert_eq!(contents.files.into_keys().collect::<Vec<_>>(), kept);
        let directories = ["base", "base/5", "global", "pg_replslot", "pg_twophase", "pg_wal", "pg_xact"];
        assert_eq!(contents.directories, directories);
    }

    #[test]
    fn file_that_no_wal_repairs_is_whole_or_absent() {
        let pod = Pod::new();
        let volume = Volume::new(&pod.volume);
        for name in ["base/5/1640", ORIGINS, "pg_twophase/02E3", "pg_twophase/02E4"] {
            fs::write(pod.at(name), "old").unwrap();
        }
        let mut contents = list(volume, &pod.volume).unwrap();
        fs::write(pod.at(ORIGINS), "longer").unwrap();
        fs::remove_file(pod.at("pg_twophase/02E3")).unwrap();
        let expected = [(ORIGINS.to_owned(), b"longer".to_vec()), ("pg_twophase/02E4".to_owned(), b"old".to_vec())];
        assert_eq!(read_unrepaired(volume, &pod.volume).unwrap(), expected);
        contents.files.retain(|path, _| !is_unrepaired(path));
        assert_eq!(contents.files.into_keys().collect::<Vec<_>>(), ["base/5/1640"]);
    }

    #[test]
    fn linked_tablespace_is_refused() {
        let pod = Pod::new();
        pod.link("pg_tblspc/16400", "private");
        assert!(matches!(list(Volume::new(&pod.volume), &pod.volume), Err(ListError::Tablespace)));
    }
}
