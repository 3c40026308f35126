//! Keeps the rows of unlogged tables over a clean restart of the primary, as a server without a pilot does.
//!
//! Every start is a recovery, which deletes the files of each relation that has an init fork, and recreates them empty when it
//! ends. So the files get second names before the start. If this member is promoted before any further WAL exists, they
//! return, and the init forks are out of the server's sight until the recovery has ended. In every other case, and after any
//! crash, the server empties the tables as usual.

use super::server::Server;
use super::waiting;
use crate::container::{TaskError, failed};
use crate::sql::{SqlError, name_column};
use crate::volume::Files;
use driver_core::staging;
use driver_core::volume::{Volume, if_found};
use election::Position;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The kind of staged data that holds the second names.
const KIND: &str = "unlogged";
/// Where the init forks are during a promotion. It is in the data directory, so that they are never parted from their data.
const HIDDEN: &str = "pilotmesh_init_forks";
const DATABASES: &str = "base";
const INIT_FORK: &str = "_init";
const PAGE: usize = 8192;
/// The last two bytes of a page of a GiST index.
const GIST_PAGE_ID: u16 = 0xFF81;
const REINDEX_WITHIN: Duration = Duration::from_secs(3600);
const GIST_INDEXES: &str = concat!(
    "SELECT ",
    name_column!("c.oid::regclass"),
    " FROM pg_class c JOIN pg_am a ON a.oid = c.relam \
    WHERE relpersistence = 'u' AND relkind = 'i' AND amname = 'gist'"
);

/// Where the WAL of a cleanly stopped primary ends. The files are valid only there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Shutdown {
    pub(super) system_identifier: u64,
    pub(super) end: Position,
}

/// Files that have returned for a promotion.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Returned {
    /// The OIDs of the databases that have an unlogged GiST index.
    with_gist: BTreeSet<u32>,
}

/// Gives the files their second names. No server may have started since the shutdown.
pub(super) fn set_aside(files: &Files, shutdown: Shutdown) -> Result<(), TaskError> {
    link_all(files, shutdown).map_err(failed("keep the unlogged tables in", &files.staging_dir(KIND)))
}

/// Returns the files to a standby that is about to be promoted, if it is sealed where they were set aside.
pub(super) fn put_back(files: &Files, sealed: Shutdown) -> Result<Option<Returned>, TaskError> {
    let staged = files.staging_dir(KIND);
    if staging::read_ready(files.volume(), &staged).ok() != Some(sealed) {
        return Ok(None);
    }
    tracing::info!("keeping the unlogged tables, because nothing was written since the clean shutdown");
    return_all(files).map(Some).map_err(failed("take the unlogged tables from", &staged))
}

/// Moves the init forks back. It must precede any start, and any client.
pub(super) fn reveal(files: &Files) -> Result<(), TaskError> {
    let hidden = files.data_dir.join(HIDDEN);
    move_back(files, &hidden).map_err(failed("move back the files in", &hidden))
}

/// Frees the room of files that can no longer return.
pub(super) async fn discard(server: &Server) {
    let remove = |files: &Files| files.clear_staging(KIND).map_err(failed("remove", &files.staging_dir(KIND)));
    if let Err(error) = server.on_volume(remove).await {
        tracing::warn!(%error, "cannot delete the files of former unlogged tables");
    }
}

impl Returned {
    /// Ends the work on the promoted server. If it fails, the server must crash, which empties the tables.
    ///
    /// GiST orders its page splits by a counter that a recovery resets, so those indexes are rebuilt.
    pub(super) async fn finish(self, server: &Server) -> Result<(), TaskError> {
        server.on_volume(reveal).await?;
        for database in self.with_gist {
            waiting::showing_progress(server, rebuild_gist(server, database)).await?;
        }
        Ok(())
    }
}

async fn rebuild_gist(server: &Server, database: u32) -> Result<(), SqlError> {
    let access = &server.launch.access;
    let query = format!("SELECT datname FROM pg_database WHERE oid = {database} AND datconnlimit <> -2");
    let Some(found) = access.supervisor().await?.rows(&query).await?.pop() else { return Ok(()) };
    let mut session = access.supervisor_in(found.text(0)).await?;
    session.set_deadline(REINDEX_WITHIN);
    // No standby follows yet.
    session.execute("SET synchronous_commit = local; SET lock_timeout = '1min'").await?;
    for row in session.rows(GIST_INDEXES).await? {
        let index = row.name(0);
        tracing::info!(database = found.text(0), %index, "rebuilding an unlogged GiST index");
        session.execute(&index.statement("REINDEX INDEX ", "")).await?;
    }
    Ok(())
}

fn link_all(files: &Files, shutdown: Shutdown) -> io::Result<()> {
    let volume = files.volume();
    files.clear_staging(KIND)?;
    // A table and its index must never be treated differently.
    if !volume.entries(&files.data_dir.join("pg_tblspc"))?.is_empty() {
        return Ok(());
    }
    let mut has_any = false;
    for database in volume.entries(&files.data_dir.join(DATABASES))?.iter().filter(|entry| entry.kind.is_dir()) {
        let entries = volume.entries(&database.path)?;
        let unlogged: BTreeSet<&str> =
            entries.iter().filter_map(|entry| entry.name().strip_suffix(INIT_FORK)).collect();
        if unlogged.is_empty() {
            continue;
        }
        has_any = true;
        let kept = files.staged_data(KIND).join(database.name());
        volume.create_directories(&kept)?;
        for entry in entries.iter().filter(|entry| unlogged.contains(relation_of(entry.name()))) {
            link(volume, &entry.path, &kept.join(entry.name()))?;
        }
    }
    if has_any { staging::mark_ready(volume, &files.staging_dir(KIND), &shutdown) } else { Ok(()) }
}

fn return_all(files: &Files) -> io::Result<Returned> {
    let volume = files.volume();
    let mut returned = Returned::default();
    for database in volume.entries(&files.staged_data(KIND))? {
        let live = live_directory(files, database.name());
        let hidden = files.data_dir.join(HIDDEN).join(database.name());
        volume.create_directories(&hidden)?;
        for entry in volume.entries(&database.path)? {
            let target = live.join(entry.name());
            if !entry.name().ends_with(INIT_FORK) {
                volume.remove_file(&target)?;
                link(volume, &entry.path, &target)?;
                continue;
            }
            if is_gist(volume, &target)? {
                returned.with_gist.extend(database.name().parse::<u32>());
            }
            volume.rename(&target, &hidden.join(entry.name()))?;
        }
    }
    volume.sync_file_system(&files.data_dir)?;
    Ok(returned)
}

fn move_back(files: &Files, hidden: &Path) -> io::Result<()> {
    let volume = files.volume();
    if !volume.exists(hidden)? {
        return Ok(());
    }
    for database in volume.entries(hidden)? {
        let live = live_directory(files, database.name());
        for entry in volume.entries(&database.path)? {
            // The database may have been dropped.
            if_found(volume.rename(&entry.path, &live.join(entry.name())))?;
        }
    }
    volume.sync_file_system(&files.data_dir)?;
    volume.remove_all(hidden)
}

fn live_directory(files: &Files, database: &str) -> PathBuf {
    files.data_dir.join(DATABASES).join(database)
}

/// The number in a file name such as `16385`, `16385.1` or `16385_fsm`.
fn relation_of(name: &str) -> &str {
    name.split(['_', '.']).next().unwrap_or(name)
}

/// A file system without hard links gets a copy.
fn link(volume: Volume<'_>, from: &Path, to: &Path) -> io::Result<()> {
    if volume.hard_link(from, to).is_ok() {
        return Ok(());
    }
    io::copy(&mut volume.open(from)?, &mut volume.create(to, crate::access::PRIVATE)?).map(drop)
}

fn is_gist(volume: Volume<'_>, init_fork: &Path) -> io::Result<bool> {
    let mut page = Vec::new();
    volume.open(init_fork)?.take(PAGE as u64).read_to_end(&mut page)?;
    Ok(page.len() == PAGE && page.ends_with(&GIST_PAGE_ID.to_ne_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use election::{Lsn, Term};
    use std::fs;

    const AT: Shutdown = Shutdown { system_identifier: 7, end: Position { timeline: Term(2), lsn: Lsn(800) } };
    const ROWS: [&str; 3] = ["20", "20.1", "20_vm"];

    /// The data after the start of a standby, which has deleted the rows of relation 20.
    fn started(pod: &Pod) -> Files {
        let files = Files::new(&pod.volume, "data");
        for name in ROWS.iter().chain(&["200", "20_init"]) {
            fs::write(pod.at(&format!("data/base/5/{name}")), name).unwrap();
        }
        set_aside(&files, AT).unwrap();
        for name in ROWS {
            fs::remove_file(files.data_dir.join("base/5").join(name)).unwrap();
        }
        files
    }

    fn names(files: &Files) -> Vec<String> {
        let entries = files.volume().entries(&live_directory(files, "5")).unwrap();
        let names: BTreeSet<String> = entries.iter().map(|entry| entry.name().to_owned()).collect();
        names.into_iter().collect()
    }

    #[test]
    fn rows_return_while_the_init_fork_is_hidden() {
        let pod = Pod::new();
        let files = started(&pod);
        assert_eq!(put_back(&files, AT).unwrap(), Some(Returned::default()));
        assert_eq!(names(&files), ["20", "20.1", "200", "20_vm"]);
        reveal(&files).unwrap();
        assert_eq!(names(&files), ["20", "20.1", "200", "20_init", "20_vm"]);
        assert!(!files.data_dir.join(HIDDEN).exists());
    }

    #[test]
    fn rows_do_not_return_after_more_wal_or_to_other_data() {
        let pod = Pod::new();
        let files = started(&pod);
        let later = Shutdown { end: Position { lsn: Lsn(808), ..AT.end }, ..AT };
        for other in [later, Shutdown { system_identifier: 8, ..AT }] {
            assert_eq!(put_back(&files, other).unwrap(), None);
        }
        assert_eq!(names(&files), ["200", "20_init"]);
    }

    #[test]
    fn database_with_a_gist_index_is_named() {
        let pod = Pod::new();
        let page = [&[0; PAGE - 2][..], &GIST_PAGE_ID.to_ne_bytes()].concat();
        fs::write(pod.at("data/base/9/30_init"), page).unwrap();
        let files = started(&pod);
        assert_eq!(put_back(&files, AT).unwrap().unwrap().with_gist, BTreeSet::from([9]));
    }
}
