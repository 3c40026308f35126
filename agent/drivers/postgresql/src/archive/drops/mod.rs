//! Finds the drops and truncations in archived WAL.
//!
//! A commit record lists the OIDs of the relations that its transaction has dropped. With `wal_level = logical`, a `TRUNCATE`
//! has a record of its own. Neither has names, so the scan starts with a backup's catalogs, and follows their changes.

mod catalog;
mod follow;
mod page;
mod record;
mod row;
mod split;

use super::entry::Header;
use super::segments::SegmentSize;
use crate::backup::files::WAL;
use crate::backup::wal_of;
use driver_core::backup::drops::{Loss, Scanner};
use driver_core::backup::log::Point;
use driver_core::backup::{Backup, FilePart, Repository, Result};
use driver_core::standby::async_trait;
use follow::Follower;
use page::PAGE_SIZE;
use record::Id;
use row::Table;
use split::Splitter;
use std::collections::BTreeSet;

const FILE_MAP: &str = "pg_filenode.map";
/// A larger relation goes on in a file whose name ends with `.1`.
const PAGES_IN_FILE: u32 = 131_072;

/// Scans the WAL of one history.
pub(crate) struct WalScanner {
    splitter: Splitter,
    follower: Follower,
}

impl WalScanner {
    /// A scanner for the WAL of this major version.
    pub(crate) fn new(major: u32) -> Self {
        Self { splitter: Splitter::default(), follower: Follower::new(major) }
    }

    /// Reads the files of these catalogs, in all databases.
    async fn read_tables(&mut self, repository: &Repository, backup: &Backup, tables: &[Table]) -> Result<()> {
        let catalog = &mut self.follower.catalog;
        let files: BTreeSet<Id> = catalog.moved_files(tables).collect();
        let is_first_file = |file: Id| Table::with_oid(file.number).is_some_and(|table| tables.contains(&table));
        let is_wanted =
            |path: &str| relation_file(path).is_some_and(|(file, _)| is_first_file(file) || files.contains(&file));
        let add = |part: FilePart<'_>| {
            let Some((file, first_page)) = relation_file(part.path) else { return };
            let first_page = first_page + (part.offset / PAGE_SIZE as u64) as u32;
            for (page, bytes) in (first_page..).zip(part.bytes.chunks(PAGE_SIZE)) {
                catalog.add_page(file, page, bytes);
            }
        };
        repository.visit_files(backup, is_wanted, add).await
    }

    /// The files were copied while the server ran, and only the backup's own WAL makes them current.
    async fn read_own_wal(&mut self, repository: &Repository, backup: &Backup) -> Result<()> {
        let wal = wal_of(repository, backup).await?;
        self.splitter.seek(wal.start);
        let add = |part: FilePart<'_>| {
            let name = part.path.rsplit('/').next().unwrap_or_default();
            let Some((_, segment)) = SegmentSize(part.size).parse(name) else { return };
            let index = |lsn: u64| (lsn.saturating_sub(segment + part.offset) as usize).min(part.bytes.len());
            self.splitter.feed(&part.bytes[index(wal.start)..index(wal.end)], &mut self.follower);
        };
        let read = repository.visit_files(backup, |path| path.starts_with(WAL) && !path.contains('.'), add).await;
        // They are not after the backup.
        self.follower.found.clear();
        read
    }
}

#[async_trait(?Send)]
impl Scanner for WalScanner {
    fn needs_names(&self) -> bool {
        true
    }

    async fn read_names(&mut self, repository: &Repository, backup: &Backup) -> Result<()> {
        self.follower = Follower::new(self.follower.catalog.major);
        let catalog = &mut self.follower.catalog;
        let add_map = |part: FilePart<'_>| {
            if let Some((database, _)) = database_file(part.path) {
                catalog.add_file_map(database, part.bytes);
            }
        };
        repository.visit_files(backup, |path| path.ends_with(FILE_MAP), add_map).await?;
        // The maps name the files of the first two, and `pg_class` those of the others.
        self.read_tables(repository, backup, &[Table::Class, Table::Database]).await?;
        self.read_tables(repository, backup, &[Table::Constraint, Table::Inherits, Table::Namespace]).await?;
        self.read_own_wal(repository, backup).await
    }

    fn read(&mut self, point: Point, content: &[u8], found: &mut Vec<Loss>) -> Result<bool> {
        let (header, wal) = Header::decode_content(point.position, content)?;
        self.follower.point = point;
        self.splitter.seek(header.start);
        self.read_rest(wal, found);
        Ok(true)
    }

    fn read_rest(&mut self, bytes: &[u8], found: &mut Vec<Loss>) {
        self.splitter.feed(bytes, &mut self.follower);
        found.append(&mut self.follower.found);
    }
}

/// The database that a path of the data directory belongs to, and the file's name.
fn database_file(path: &str) -> Option<(u32, &str)> {
    let (directory, name) = path.rsplit_once('/')?;
    if directory == "global" {
        return Some((0, name));
    }
    Some((directory.strip_prefix("base/")?.parse().ok()?, name))
}

/// The relation's file that has this path, and the number of its first page.
fn relation_file(path: &str) -> Option<(Id, u32)> {
    let (database, name) = database_file(path)?;
    let (number, part) = name.split_once('.').unwrap_or((name, "0"));
    Some((Id { database, number: number.parse().ok()? }, part.parse::<u32>().ok()?.checked_mul(PAGES_IN_FILE)?))
}
