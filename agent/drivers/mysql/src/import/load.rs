//! Copies the pending tables from one snapshot, and locks only the one that it reads.

use super::definitions::Digests;
use super::ledger::Ledger;
use super::sides::{self, Sides};
use super::watch::{UNLOCK, UNLOCKED, Watch, is_from_ddl};
use super::{channel, copy, follow, group, schema, snapshot};
use crate::backup::catalog::{Catalog, Item, Kind, Name};
use crate::container::TaskError;
use crate::container::restore::rows::{Rows, SESSION, UTC, default_zone};
use crate::sql::Connection;
use driver_core::import::{ARRIVES_WITHIN, Failure, Outcome};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Makes the first copy. An online import leaves the tables that it could not read to [`again`].
pub(super) async fn all(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let call = sides.call;
    let is_online = call.import.survey.online;
    let mut reader = sides::source(call).await?;
    if is_online {
        ledger.applied = snapshot::begin(call, &mut reader).await?;
    } else {
        reader.execute(snapshot::BEGIN).await?;
    }
    let catalog = schema::catalog(call, &mut sides.source).await?;
    copy::create(call, &catalog, &mut sides.target).await?;
    ledger.set_aside(catalog.of_kind(Kind::Table).map(|table| table.at.clone()));
    match pending(sides, ledger, &catalog, reader).await {
        Err(Failure::Transient(why)) if is_online => ledger.setback = Some(why),
        result => result?,
    }
    ledger.save(&mut sides.target).await
}

/// Brings the other tables up to a new snapshot, and copies the pending ones from it.
pub(super) async fn again(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let call = sides.call;
    let catalog = schema::catalog(call, &mut sides.source).await?;
    let generates_keys = group::generates_keys(&mut sides.target).await?;
    let tables = catalog.of_kind(Kind::Table).filter(|table| ledger.pending.contains(&table.at));
    if let Some(obstacle) = tables.flat_map(|table| group::obstacles(table, generates_keys)).next() {
        return Err(Failure::Refused(obstacle));
    }
    let mut reader = sides::source(call).await?;
    ledger.applied = channel::align(call, &mut sides.target, &mut reader).await?;
    await_prepared(&mut sides.source).await?;
    channel::remove(&mut sides.target).await?;

    // A foreign key that was added while its parent was pending has missed the cascades.
    for table in follow::with_children(ledger.pending.clone(), &catalog.constraints) {
        ledger.equal.remove(&table.quoted());
    }
    // The other tables are writable meanwhile. They stay proven only if this call sees that nothing has written to them.
    let mut equal = std::mem::take(&mut ledger.equal);
    ledger.save(&mut sides.target).await?;
    let written = "UNIX_TIMESTAMP(UPDATE_TIME)";
    let before = schema::by_table(call, &mut sides.target, written).await?;
    copy::lift_hold(call, &mut sides.target).await?;
    let loaded = pending(sides, ledger, &catalog, reader).await;
    copy::require_held(call, &mut sides.target).await?;
    for (table, time) in schema::by_table(call, &mut sides.target, written).await? {
        if before.get(&table) != Some(&time) {
            equal.remove(&table.quoted());
        }
    }
    ledger.equal = equal;
    if let Err(Failure::Transient(why)) = &loaded {
        ledger.setback = Some(why.clone());
    }
    ledger.save(&mut sides.target).await?;
    loaded
}

/// The rows of a prepared XA transaction are neither in the snapshot nor in the later log. Once it ends, a comparison finds that.
async fn await_prepared(source: &mut Connection) -> Outcome {
    const PREPARED: &str = "XA RECOVER CONVERT XID";
    let started = Instant::now();
    let mut open = source.rows(PREPARED).await?;
    while !open.is_empty() {
        if started.elapsed() > ARRIVES_WITHIN {
            let message = "the source has a prepared XA transaction: commit it or roll it back";
            return Err(Failure::Transient(message.to_owned()));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        let now = source.rows(PREPARED).await?;
        open.retain(|earlier| now.iter().any(|row| row.text(3) == earlier.text(3)));
    }
    Ok(())
}

/// Takes each table that has arrived or is gone out of the pending ones, also if it fails at another.
async fn pending(sides: &mut Sides<'_>, ledger: &mut Ledger, catalog: &Catalog, reader: Connection) -> Outcome {
    let mut tables = parents_first(catalog);
    tables.retain(|table| ledger.pending.contains(&table.at));
    ledger.pending = tables.iter().map(|table| table.at.clone()).collect();
    let definitions = Digests::read(sides.call, &mut sides.source).await?;
    let result = send_all(sides, &tables, &mut ledger.pending, reader).await;
    tables.retain(|table| !ledger.pending.contains(&table.at));
    for some in tables.chunks(100) {
        let names = Vec::from_iter(some.iter().map(|table| table.at.quoted()));
        sides.target.execute(&format!("ANALYZE TABLE {}", names.join(", "))).await?;
    }
    let created = tables.iter().map(|table| table.place()).collect();
    definitions.note_inherent(sides, ledger, &created).await?;
    result
}

/// A table that fails takes its children along, so those come after it.
fn parents_first(catalog: &Catalog) -> Vec<&Item> {
    let mut left: BTreeMap<&Name, &Item> = catalog.of_kind(Kind::Table).map(|table| (&table.at, table)).collect();
    let mut ordered = Vec::new();
    while !left.is_empty() {
        let mut free = left.clone();
        for key in &catalog.constraints {
            if key.parent.as_ref().is_some_and(|parent| *parent != key.table && left.contains_key(parent)) {
                free.remove(&key.table);
            }
        }
        if free.is_empty() {
            free.extend(left.pop_first());
        }
        left.retain(|name, _| !free.contains_key(name));
        ordered.extend(free.into_values());
    }
    ordered
}

async fn send_all(
    sides: &mut Sides<'_>,
    tables: &[&Item],
    pending: &mut BTreeSet<Name>,
    mut reader: Connection,
) -> Outcome {
    let call = sides.call;
    let sizes = schema::sizes(call, &mut sides.source).await?;
    let counts = schema::by_table(call, &mut sides.source, "TABLE_ROWS").await?;
    let writer = &mut sides::target(sides.launch).await?;
    let zone = default_zone(writer).await?;
    let generates_keys = group::generates_keys(writer).await?;
    let mut watch = Watch::over(call, &mut reader).await?;
    let mut done: u64 = sizes.iter().filter(|(at, _)| !pending.contains(at)).map(|(_, bytes)| bytes).sum();
    let mut result = Ok(());
    reader.execute(UNLOCKED).await?;
    for table in tables {
        // It is newer than the check, and may be gone soon.
        if let Some(obstacle) = group::obstacles(table, generates_keys).pop() {
            result =
                Err(if call.import.survey.online { Failure::Transient(obstacle) } else { Failure::Refused(obstacle) });
            continue;
        }
        let bytes = sizes.get(&table.at).copied().unwrap_or_default();
        let count = counts.get(&table.at).copied().unwrap_or_default().max(1);
        let progress = |rows: u64| call.progress(done + bytes / count * rows.min(count));
        let work = Box::pin(send(&mut reader, writer, table, zone.as_deref().unwrap_or(UTC), &progress));
        match watch.giving_way(call, &table.at, work).await? {
            Ok(true) => {
                pending.remove(&table.at);
            }
            Ok(false) => result = Err(Failure::Transient(format!("DDL has changed the {table}, so it is read again"))),
            Err(Failure::Refused(why)) => {
                return Err(Failure::Refused(format!("cannot copy the {table} ({why}): correct it on the source")));
            }
            Err(failure @ (Failure::Transient(_) | Failure::Diverged(_))) => return Err(failure),
        }
        done += bytes;
        call.progress(done);
    }
    result
}

/// Creates and fills one table. Returns false if the snapshot no longer has it.
async fn send(
    reader: &mut Connection,
    writer: &mut Connection,
    table: &Item,
    zone: &str,
    progress: &dyn Fn(u64),
) -> Outcome<bool> {
    let sending = async {
        // From here on, its lock keeps the definition as it is.
        reader.execute(&format!("SELECT 1 FROM {} LIMIT 1", table.at.quoted())).await?;
        group::create_table(reader, writer, table, &table.at.database).await?;
        let report = |rows| {
            progress(rows);
            Ok(())
        };
        Rows::of(reader, &table.at).await?.send(reader, writer, zone, report).await
    };
    let is_sent = match sending.await {
        Err(TaskError::Sql(error)) if is_from_ddl(&error) => false,
        result => result.map(|()| true)?,
    };
    reader.execute(UNLOCK).await?;
    writer.execute(&SESSION).await?;
    Ok(is_sent)
}
