//! Applies WAL records to the [`Catalog`], and reports the drops and truncations of each transaction at its commit.

use super::catalog::{Catalog, Place};
use super::page;
use super::record::{Block, Body, End, Fields, Id, first_file, numbers};
use super::row::{PARTITION, Row, TABLE, Table};
use super::split::Visitor;
use crate::archive::records::{TRANSACTION_MANAGER, XLOG_MANAGER, field};
use crate::backup::part::is_leftover;
use driver_core::backup::drops::{Loss, Object, Recovery, Verb, is_selectable};
use driver_core::backup::log::Point;
use std::collections::{BTreeMap, BTreeSet};

const DATABASE_MANAGER: u8 = 4;
const FILE_MAP_MANAGER: u8 = 7;
const HEAP_MANAGER: u8 = 10;

/// The bits of a heap or transaction record that say what it does.
const OPERATION: u8 = 0x70;
const INSERT: u8 = 0x00;
const DELETE: u8 = 0x10;
const UPDATE: u8 = 0x20;
const TRUNCATE: u8 = 0x30;
const HOT_UPDATE: u8 = 0x40;
const IN_PLACE: u8 = 0x70;
const COMMIT: u8 = 0x00;
const ABORT: u8 = 0x20;
const COMMIT_PREPARED: u8 = 0x30;
const ABORT_PREPARED: u8 = 0x40;
const COPY_DATABASE: u8 = 0x00;

/// The flags of an update that leaves out the bytes with which the old version starts or ends.
const SHARES_PREFIX: u8 = 1 << 5;
const SHARES_SUFFIX: u8 = 1 << 6;
/// The bytes of a tuple's header that are not logged as they are.
const TUPLE_HEADER: usize = 23;
/// The bytes of a table's name that leave room for the ending of its copy.
const LONGEST_COPIED: usize = 56;

/// What a running transaction or subtransaction has done.
enum Change {
    Created(Id),
    Truncated(Id),
    Detached(Id),
    DroppedKey { table: Id, name: String },
}

pub(super) struct Follower {
    pub(super) catalog: Catalog,
    /// The entry that is being read.
    pub(super) point: Point,
    pub(super) found: Vec<Loss>,
    running: BTreeMap<u32, Vec<Change>>,
}

impl Visitor for Follower {
    fn wants(&self, head: &[u8]) -> bool {
        let [info, manager] = field(head, 16);
        match manager {
            TRANSACTION_MANAGER => matches!(info & OPERATION, COMMIT | ABORT | COMMIT_PREPARED | ABORT_PREPARED),
            DATABASE_MANAGER | FILE_MAP_MANAGER => true,
            HEAP_MANAGER if info & OPERATION == TRUNCATE => true,
            HEAP_MANAGER | XLOG_MANAGER => first_file(head).is_some_and(|file| self.catalog.table_in(file).is_some()),
            _ => false,
        }
    }

    fn visit(&mut self, record: &[u8]) {
        if self.apply(record).is_none() {
            tracing::debug!(position = self.point.position, "a WAL record has an unexpected form");
        }
    }
}

impl Follower {
    pub(super) fn new(major: u32) -> Self {
        Self { catalog: Catalog::new(major), point: Point::new(0, 0, 0), found: Vec::new(), running: BTreeMap::new() }
    }

    fn apply(&mut self, record: &[u8]) -> Option<()> {
        let transaction = u32::from_ne_bytes(field(record, 4));
        let [info, manager] = field(record, 16);
        let body = Body::parse(record)?;
        if manager == HEAP_MANAGER && matches!(info & OPERATION, UPDATE | HOT_UPDATE) {
            self.defer_rename(transaction, &body);
        }
        for block in body.blocks.iter().filter(|block| block.is_main_fork) {
            if let Some(page) = block.image.and_then(page::expand) {
                self.catalog.add_page(block.file, block.page, &page);
            }
        }
        let mut fields = Fields(body.data);
        match manager {
            TRANSACTION_MANAGER => self.end(transaction, info, &End::parse(info, body.data, self.catalog.major)?),
            HEAP_MANAGER if info & OPERATION == TRUNCATE => {
                let database = fields.u32()?;
                let _count_and_flags = fields.take(8)?;
                let tables = numbers(fields.0).map(|number| Change::Truncated(Id { database, number }));
                self.running.entry(transaction).or_default().extend(tables);
            }
            HEAP_MANAGER => self.change_row(transaction, info & OPERATION, &body)?,
            FILE_MAP_MANAGER => self.catalog.add_file_map(fields.u32()?, body.data.get(12..)?),
            DATABASE_MANAGER if info & 0xF0 == COPY_DATABASE => {
                let [database, _tablespace, template] = [fields.u32()?, fields.u32()?, fields.u32()?];
                self.catalog.copy_database(template, database);
            }
            _ => {}
        }
        Some(())
    }

    /// It comes before the record's images, which have the new version.
    fn defer_rename(&mut self, transaction: u32, update: &Body<'_>) {
        let Some(block) = update.block(0) else { return };
        if matches!(self.catalog.table_in(block.file), Some(Table::Namespace | Table::Database)) {
            let item = u16::from_ne_bytes(field(update.data, 12));
            self.catalog.await_commit(transaction, Place { file: block.file, page: block.page, item });
        }
    }

    /// If the record has an image of the page, the catalog has the new version already.
    fn change_row(&mut self, transaction: u32, operation: u8, body: &Body<'_>) -> Option<()> {
        let block = body.block(0)?;
        let table = self.catalog.table_in(block.file)?;
        let place = |block: &Block<'_>, at: usize| {
            let item = u16::from_ne_bytes(field(body.data, at));
            Place { file: block.file, page: block.page, item }
        };
        let id = |number| Id { database: block.file.database, number };
        let major = self.catalog.major;
        match operation {
            INSERT => {
                if block.image.is_none() {
                    self.catalog.put(place(block, 0), Some(Row::new(columns(Fields(block.data))?, major)), true);
                }
                if let Some(row) = self.catalog.touch(place(block, 0)).filter(|_| table == Table::Class) {
                    self.running.entry(transaction).or_default().push(Change::Created(id(row.oid())));
                }
            }
            UPDATE | HOT_UPDATE => {
                let old = self.catalog.touch(place(body.block(1).unwrap_or(block), 4));
                if block.image.is_none() {
                    let new = updated(old, *body.data.get(7)?, block.data, major);
                    self.catalog.put(place(block, 12), new, true);
                }
                self.catalog.touch(place(block, 12));
            }
            IN_PLACE if table == Table::Database => {
                if block.image.is_none() {
                    self.catalog.put(place(block, 0), Some(Row::new(block.data, major)), true);
                }
                if let Some(row) = self.catalog.touch(place(block, 0)).filter(Row::is_invalid_database) {
                    self.drop_database(&row);
                }
            }
            DELETE => match (table, self.catalog.touch(place(block, 4))) {
                (Table::Constraint, Some(key)) => {
                    let change = Change::DroppedKey { table: id(key.constrained_table()), name: key.name() };
                    self.running.entry(transaction).or_default().push(change);
                }
                (Table::Inherits, Some(link)) => {
                    self.running.entry(transaction).or_default().push(Change::Detached(id(link.oid())));
                }
                // Before 15.4, the server does not mark the database first.
                (Table::Database, Some(row)) if !row.is_invalid_database() => self.drop_database(&row),
                (_, _) => {}
            },
            _ => {}
        }
        Some(())
    }

    /// The database is unusable from this record on, and other transactions may commit before the drop does.
    fn drop_database(&mut self, row: &Row) {
        self.catalog.forget_database(row.oid());
        let name = row.name();
        if !is_leftover(&name) {
            let recovery = Recovery::InPlace(vec![name.clone()]);
            self.found.push(Loss::at(self.point, Verb::Drop, vec![Object::new("database", name)], Some(recovery)));
        }
    }

    fn end(&mut self, transaction: u32, info: u8, end: &End<'_>) {
        let mut changes = Vec::new();
        let transactions: Vec<u32> =
            numbers(end.subtransactions).chain([end.prepared.unwrap_or(transaction)]).collect();
        for transaction in &transactions {
            changes.extend(self.running.remove(transaction).into_iter().flatten());
        }
        let dropped: BTreeSet<Id> = end.relations().collect();
        let has_committed = matches!(info & OPERATION, COMMIT | COMMIT_PREPARED);
        if has_committed && !(dropped.is_empty() && changes.is_empty()) {
            self.commit(&dropped, changes);
        }
        // The restore of a drop stops before its transaction, so the report has the names from before.
        self.catalog.end(&transactions, has_committed);
        for relation in dropped {
            self.catalog.forget_relation(relation);
        }
        for file in end.files() {
            self.catalog.forget_file(file);
        }
    }

    fn commit(&mut self, dropped: &BTreeSet<Id>, changes: Vec<Change>) {
        let mut created = BTreeSet::new();
        let mut truncated = BTreeSet::new();
        let mut keys = Vec::new();
        let mut detached = BTreeSet::new();
        for change in changes {
            match change {
                Change::Created(id) => _ = created.insert(id),
                Change::Truncated(id) => _ = truncated.insert(id),
                Change::Detached(id) => _ = detached.insert(id),
                Change::DroppedKey { table, .. } if dropped.contains(&table) => {}
                Change::DroppedKey { table, name } => keys.extend(self.foreign_key(table, &name)),
            }
        }
        // No restore has what the transaction itself has created.
        truncated.retain(|id| !created.contains(id) && !dropped.contains(id));
        self.report(Verb::Truncate, &truncated, &truncated, Vec::new());
        self.report(Verb::Drop, &(dropped - &created), &detached, keys);
        for child in detached {
            self.catalog.forget_parent(child);
        }
    }

    fn foreign_key(&self, table: Id, name: &str) -> Option<Object> {
        Some(Object::new("foreign key", format!("{}.{name}", self.catalog.relation(table)?.name)))
    }

    /// Only those in `attached` may have had a parent until now.
    fn report(&mut self, verb: Verb, relations: &BTreeSet<Id>, attached: &BTreeSet<Id>, keys: Vec<Object>) {
        let mut objects: Vec<Object> = relations.iter().filter_map(|id| self.catalog.relation(*id)).collect();
        let database = relations.first().and_then(|id| self.catalog.database_name(id.database));
        if objects.is_empty() || database.as_deref().is_some_and(is_leftover) {
            return;
        }
        objects.sort_by_key(|object| (object.kind != TABLE, object.kind != PARTITION));
        let is_view = |object: &Object| object.kind.ends_with("view");
        let mut dependents = Vec::new();
        if !objects.iter().all(is_view) {
            (dependents, objects) = objects.into_iter().partition(is_view);
            dependents.extend(keys);
        }
        let has_parent = |id: &&Id| self.catalog.parent(**id).is_some_and(|parent| relations.contains(&parent));
        let children: BTreeSet<Id> = attached.iter().filter(has_parent).copied().collect();
        let recovery = self.recovery(verb, &(relations - &children), &dependents).or(database.map(Recovery::Copy));
        self.found.push(Loss { dependents, ..Loss::at(self.point, verb, objects, recovery) });
    }

    /// The tables to restore. Each brings its partitions and views. `None` if only a copy of their database has them all.
    fn recovery(&self, verb: Verb, roots: &BTreeSet<Id>, dependents: &[Object]) -> Option<Recovery> {
        let roots = roots.iter().filter_map(|id| self.catalog.relation(*id)).filter(|root| !dependents.contains(root));
        let names: Vec<String> = roots.map(|root| root.name).collect();
        // A name that is not UTF-8 is shown with escapes.
        if !names.iter().all(|name| is_selectable(name) && !name.contains('\\')) {
            return None;
        }
        match (verb, names.as_slice()) {
            (Verb::Drop, [_, ..]) => Some(Recovery::InPlace(names)),
            (Verb::Truncate, [name]) if name.rsplit('.').next()?.len() <= LONGEST_COPIED => {
                Some(Recovery::Copy(name.clone()))
            }
            (_, _) => None,
        }
    }
}

/// The columns of a logged tuple. Its header ends with the offset at which they start.
fn columns(mut tuple: Fields<'_>) -> Option<&[u8]> {
    tuple.take(4)?;
    let start = usize::from(tuple.u8()?);
    tuple.0.get(start.checked_sub(TUPLE_HEADER)?..)
}

/// The new version of a row. `None` if it shares bytes with an old one of no interest.
fn updated(old: Option<Row>, flags: u8, data: &[u8], major: u32) -> Option<Row> {
    let mut fields = Fields(data);
    if flags & (SHARES_PREFIX | SHARES_SUFFIX) == 0 {
        return Some(Row::new(columns(fields)?, major));
    }
    let prefix = if flags & SHARES_PREFIX == 0 { 0 } else { fields.u16()? };
    if flags & SHARES_SUFFIX != 0 {
        fields.take(2)?;
    }
    Some(old?.with(prefix.into(), columns(fields)?))
}
