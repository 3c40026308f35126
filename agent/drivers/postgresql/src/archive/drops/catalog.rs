//! A copy of the catalog rows that have names. It is read from a backup, and kept current from the WAL.
//!
//! It needs no commit log: the version of a row that a transaction changes is the current one, and the WAL gives its place.
//! A drop does not touch the row of its schema or database, so their new versions count only from their commit on.

use super::page;
use super::record::{Fields, Id};
use super::row::{Row, Table};
use crate::backup::part::is_leftover;
use driver_core::backup::drops::Object;
use std::collections::{BTreeMap, BTreeSet};

const PUBLIC_SCHEMA: u32 = 2200;

/// Where a version of a row is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) file: Id,
    pub(super) page: u32,
    pub(super) item: u16,
}

pub(super) struct Catalog {
    pub(super) major: u32,
    /// The files of catalogs that have been rewritten.
    files: BTreeMap<Id, Table>,
    versions: BTreeMap<Place, Row>,
    /// The version of each row that was last seen in use.
    current: BTreeMap<(Id, Table), Row>,
    /// The relations whose drop is not worth a report.
    minor: BTreeSet<Id>,
    /// The transactions that have updated a schema or a database, and have not committed. One that a crash ends has no record.
    uncommitted: BTreeSet<u32>,
    /// The versions that those have written while they run, each with its transaction, in the order of the WAL.
    pending: Vec<(u32, Place)>,
}

impl Catalog {
    pub(super) fn new(major: u32) -> Self {
        Self {
            major,
            files: BTreeMap::new(),
            versions: BTreeMap::new(),
            current: BTreeMap::new(),
            minor: BTreeSet::new(),
            uncommitted: BTreeSet::new(),
            pending: Vec::new(),
        }
    }

    pub(super) fn table_in(&self, file: Id) -> Option<Table> {
        Table::with_oid(file.number).or_else(|| self.files.get(&file).copied())
    }

    /// The files of these catalogs, other than their first.
    pub(super) fn moved_files(&self, tables: &[Table]) -> impl Iterator<Item = Id> {
        self.files.iter().filter(|(_, table)| tables.contains(table)).map(|(file, _)| *file)
    }

    /// Reads a `pg_filenode.map`: a magic number, a count, and pairs of an OID and a file.
    pub(super) fn add_file_map(&mut self, database: u32, map: &[u8]) {
        let mut fields = Fields(map.get(4..).unwrap_or_default());
        for _ in 0..fields.u32().unwrap_or_default() {
            let (Some(oid), Some(number)) = (fields.u32(), fields.u32()) else { return };
            self.add_file(database, oid, number);
        }
    }

    fn add_file(&mut self, database: u32, oid: u32, number: u32) {
        let Some(table) = Table::with_oid(oid).filter(|_| number != 0 && number != oid) else { return };
        let database = if table == Table::Database { 0 } else { database };
        self.files.insert(Id { database, number }, table);
    }

    pub(super) fn add_page(&mut self, file: Id, page: u32, bytes: &[u8]) {
        let tuples: Vec<_> = page::tuples(bytes, &self.uncommitted).collect();
        for tuple in tuples {
            let row = Row::new(tuple.data, self.major);
            self.put(Place { file, page, item: tuple.item }, Some(row), tuple.seems_current);
        }
    }

    /// Records what is at a place now. `None` stands for a row of no interest.
    pub(super) fn put(&mut self, place: Place, row: Option<Row>, is_current: bool) {
        self.versions.remove(&place);
        let (Some(table), Some(row)) = (self.table_in(place.file), row) else { return };
        let id = Id { database: place.file.database, number: row.oid() };
        let is_kept = match table {
            Table::Class => self.add_relation(id, &row),
            Table::Constraint => row.is_foreign_key(),
            Table::Database | Table::Inherits | Table::Namespace => true,
        };
        if !is_kept {
            return;
        }
        let is_current = is_current && self.pending.iter().all(|(_, pending)| *pending != place);
        if table != Table::Constraint && (is_current || !self.current.contains_key(&(id, table))) {
            self.current.insert((id, table), row.clone());
        }
        self.versions.insert(place, row);
    }

    /// Returns whether the relation's name matters.
    fn add_relation(&mut self, id: Id, row: &Row) -> bool {
        self.add_file(id.database, row.oid(), row.file());
        // The copy's pages are logged before the catalog takes over its file.
        self.add_file(id.database, row.rewrites(), if row.file() == 0 { row.oid() } else { row.file() });
        if row.is_users() && row.relation_kind().is_none() {
            self.minor.insert(id);
        }
        row.is_users() && row.relation_kind().is_some()
    }

    /// The row at a place that a transaction writes to, which makes it the current version.
    pub(super) fn touch(&mut self, place: Place) -> Option<Row> {
        let row = self.versions.get(&place).cloned();
        self.put(place, row.clone(), true);
        row
    }

    /// Keeps the version that a transaction is about to write at this place from being current before its commit.
    pub(super) fn await_commit(&mut self, transaction: u32, place: Place) {
        self.uncommitted.insert(transaction);
        // A vacuum frees the place of a version whose transaction a crash has ended.
        self.pending.retain(|(_, pending)| *pending != place);
        self.pending.push((transaction, place));
    }

    /// Settles the versions of a transaction and its subtransactions.
    pub(super) fn end(&mut self, transactions: &[u32], has_committed: bool) {
        let ended: Vec<(u32, Place)> = self.pending.extract_if(.., |(own, _)| transactions.contains(own)).collect();
        if !has_committed {
            return;
        }
        for (transaction, place) in ended {
            self.uncommitted.remove(&transaction);
            self.touch(place);
        }
    }

    pub(super) fn forget_relation(&mut self, id: Id) {
        self.current.remove(&(id, Table::Class));
        self.forget_parent(id);
        self.minor.remove(&id);
    }

    pub(super) fn forget_parent(&mut self, child: Id) {
        self.current.remove(&(child, Table::Inherits));
    }

    /// The table that this one is a partition or a child of.
    pub(super) fn parent(&self, child: Id) -> Option<Id> {
        self.current.get(&(child, Table::Inherits)).map(|row| Id { number: row.parent(), ..child })
    }

    pub(super) fn forget_file(&mut self, file: Id) {
        if self.table_in(file).is_some() {
            self.files.remove(&file);
            self.versions.retain(|place, _| place.file != file);
        }
    }

    pub(super) fn forget_database(&mut self, database: u32) {
        self.files.retain(|file, _| file.database != database);
        self.versions.retain(|place, _| place.file.database != database);
        self.current.retain(|(id, _), _| id.database != database);
        self.minor.retain(|id| id.database != database);
    }

    /// Follows a `CREATE DATABASE` that copies files without logging them.
    pub(super) fn copy_database(&mut self, template: u32, database: u32) {
        let moved = |id: &Id| (id.database == template).then_some(Id { database, ..*id });
        let files: Vec<_> = self.files.iter().filter_map(|(file, table)| Some((moved(file)?, *table))).collect();
        self.files.extend(files);
        let minor: Vec<_> = self.minor.iter().filter_map(moved).collect();
        self.minor.extend(minor);
        for (place, row) in self.versions.clone() {
            let Some(file) = moved(&place.file) else { continue };
            self.put(Place { file, ..place }, Some(row), false);
        }
    }

    pub(super) fn database_name(&self, number: u32) -> Option<String> {
        self.current.get(&(Id { database: 0, number }, Table::Database)).map(Row::name)
    }

    /// A relation as users know it. `None` for a minor or staged one. An unknown one is named by its OID, so that no drop is hidden.
    pub(super) fn relation(&self, id: Id) -> Option<Object> {
        if self.minor.contains(&id) {
            return None;
        }
        let database = self.database_name(id.database).unwrap_or_else(|| by_oid(id.database));
        let Some(row) = self.current.get(&(id, Table::Class)) else {
            return Some(Object::new("relation", format!("{database}.{}", by_oid(id.number))));
        };
        let schema = match self.current.get(&(Id { number: row.schema(), ..id }, Table::Namespace)) {
            Some(schema) => schema.name(),
            None if row.schema() == PUBLIC_SCHEMA => "public".to_owned(),
            None => by_oid(row.schema()),
        };
        if is_leftover(&schema) {
            return None;
        }
        Some(Object::new(row.relation_kind()?, format!("{database}.{schema}.{}", row.name())))
    }
}

fn by_oid(oid: u32) -> String {
    format!("(OID {oid})")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATABASE: u32 = 16_400;

    fn place(item: u16) -> Place {
        Place { file: Id { database: 0, number: 1262 }, page: 0, item }
    }

    fn row(name: &str) -> Row {
        Row::new(&[DATABASE.to_ne_bytes().as_slice(), name.as_bytes()].concat(), 18)
    }

    fn rename(catalog: &mut Catalog, transaction: u32, from: u16, to: u16, name: &str) {
        catalog.await_commit(transaction, place(to));
        catalog.touch(place(from));
        catalog.put(place(to), Some(row(name)), true);
    }

    #[test]
    fn new_name_counts_only_once_it_is_committed() {
        let mut catalog = Catalog::new(18);
        catalog.put(place(1), Some(row("billing")), true);
        rename(&mut catalog, 700, 1, 2, "first");
        rename(&mut catalog, 701, 2, 3, "second");
        assert_eq!(catalog.database_name(DATABASE).unwrap(), "billing");
        catalog.end(&[701, 700], false);
        assert_eq!(catalog.database_name(DATABASE).unwrap(), "billing");

        rename(&mut catalog, 703, 1, 4, "third");
        rename(&mut catalog, 702, 4, 5, "fourth");
        catalog.end(&[703, 702], true);
        assert_eq!(catalog.database_name(DATABASE).unwrap(), "fourth");
    }
}
