//! Copies what neither a dump nor logical replication keeps current.

use super::catalog::{self, IS_USERS, REPLICATES, Table, names, relations};
use super::sides::{Database, major};
use super::{Saved, compare, consumers, fence, ledger, roles, rows};
use crate::sql::{Connection, identifier, literal};
use driver_core::import::{Failure, Outcome, schema_changed};
use std::time::Duration;
use tokio::time::Instant;

/// The tables that do not replicate are copied while writes are stopped.
pub(super) const MOST_FENCED_BYTES: u64 = 64 << 20;
/// Version 14 publishes its statistics this late.
const STATISTICS_DELAY: Duration = Duration::from_millis(600);

/// Names the fewest of those tables that must replicate, so that the others are small enough.
pub(super) async fn too_large(source: &Connection) -> Outcome<Vec<String>> {
    let mut tables = catalog::tables_where(source, &format!("{IS_USERS} AND NOT ({REPLICATES})")).await?;
    tables.sort_by_key(|table| table.bytes);
    let mut findings = Vec::new();
    let mut total = 0;
    for table in &tables {
        total += table.bytes;
        if total > MOST_FENCED_BYTES {
            findings.push(format!(
                "{} ({} MiB) cannot replicate, and such tables exceed {} MiB together: {}",
                table.name,
                table.bytes >> 20,
                MOST_FENCED_BYTES >> 20,
                remedy(source, table).await?
            ));
        }
    }
    Ok(findings)
}

async fn remedy(source: &Connection, table: &Table) -> Outcome<String> {
    let query = format!(
        "SELECT relpersistence = 'p', relreplident = 'f', (SELECT min(quote_ident(i.relname)) FROM pg_index, pg_class i \
            WHERE i.oid = indexrelid AND indrelid = c.oid AND indisunique AND indisvalid AND indimmediate \
            AND indpred IS NULL AND indexprs IS NULL AND NOT EXISTS (SELECT FROM pg_attribute \
                WHERE attrelid = c.oid AND attnum = ANY (indkey) AND (NOT attnotnull OR attgenerated <> ''))) \
         FROM pg_class c WHERE oid = {}",
        literal(&table.oid)
    );
    let row = source.row(&query).await?;
    let alter = format!("run ALTER TABLE {}", table.name);
    let add_key = "give it a primary key that is neither deferrable nor generated";
    Ok(match row.get(2) {
        _ if !row.flag(0) => format!("{alter} SET LOGGED"),
        Some(index) => format!("{alter} REPLICA IDENTITY USING INDEX {index}"),
        None if row.flag(1) => format!("{add_key}, and {alter} REPLICA IDENTITY DEFAULT"),
        None => format!("{add_key}, or {alter} REPLICA IDENTITY FULL if its rows are rarely updated or deleted"),
    })
}

/// Counts the source's writes before its last changes are taken, so that any later one shows.
pub(super) async fn count_writes(database: &Database<'_>, source: &Connection, saved: &Saved) -> Outcome<u64> {
    let started = Instant::now();
    if database.is_first() && major(source).await? == 14 {
        tokio::time::sleep_until(started + STATISTICS_DELAY).await;
    }
    catalog::writes(source, &saved.audit_tables).await
}

pub(super) async fn run(database: &Database<'_>, saved: &mut Saved) -> Outcome {
    let import = &database.call.import;
    let (source, target) = tokio::try_join!(database.source(), database.target())?;
    if !import.survey.online {
        saved.writes = count_writes(database, &source, saved).await?;
    }
    target.execute("BEGIN").await?;
    if import.survey.online {
        let tables = ledger::unproven(&source, &target, &database.feed).await?;
        let busy: Vec<&Table> = tables.iter().filter(|table| table.replicates).collect();
        compare::require_equal(database, &source, &target, &busy).await?;
        rows::update_unreplicated(&source, &target, &tables).await?;
    } else if catalog::digest(&source).await? != saved.schema {
        return Err(schema_changed(database.name));
    }
    copy_sequences(&source, &target).await?;
    roles::create(&source, &target).await?;
    roles::complete(&source, &target, &saved.settings).await?;
    copy_properties(database, &source, &target, saved).await?;
    saved.unconfirmed = if import.fences() { consumers::drain(database, &source).await? } else { Vec::new() };
    Ok(target.execute("COMMIT").await?)
}

/// Sets those that differ. A pass before the fence leaves few for the one under it.
pub(super) async fn copy_sequences(source: &Connection, target: &Connection) -> Outcome {
    let listed = format!(
        "SELECT oid::regclass {} AND relkind = 'S' AND ({IS_USERS} OR oid IN (SELECT unnest(extconfig) FROM pg_extension))",
        relations()
    );
    let read = |name: &str| format!("SELECT {}, last_value, is_called FROM {name};", literal(name));
    for sequences in names(source, &listed).await?.chunks(500) {
        let read_all: String = sequences.iter().map(|name| read(name)).collect();
        let (mut wanted, found) = tokio::try_join!(source.rows(&read_all), target.rows(&read_all))?;
        wanted.retain(|row| !found.contains(row));
        let mut write = String::new();
        let mut read_again = String::new();
        for row in &wanted {
            write += &format!("SELECT setval({}, {}, {});", literal(row.text(0)), literal(row.text(1)), row.flag(2));
            read_again += &read(row.text(0));
        }
        target.execute(&write).await?;
        if target.rows(&read_again).await? != wanted {
            return Err(Failure::Refused("a sequence of the copy is in use: disconnect its clients".to_owned()));
        }
    }
    Ok(())
}

async fn copy_properties(database: &Database<'_>, source: &Connection, target: &Connection, saved: &Saved) -> Outcome {
    let name = identifier(database.target_name);
    let query = "SELECT pg_get_userbyid(datdba), shobj_description(oid, 'pg_database') FROM pg_database \
        WHERE datname = current_database()";
    let row = source.row(query).await?;
    target.execute(&format!("ALTER DATABASE {name} OWNER TO {}", identifier(row.text(0)))).await?;
    let mut statements = vec![format!("COMMENT ON DATABASE {name} IS {}", literal(row.text(1)))];
    let current = fence::grants(target).await?;
    if current != saved.grants {
        statements.extend(
            current.iter().map(|grant| format!("REVOKE ALL ON DATABASE {name} FROM {} CASCADE", grant.grantee())),
        );
        statements.extend(saved.grants.iter().map(|grant| grant.statement(database.target_name)));
    }
    Ok(target.execute(&statements.join("; ")).await?)
}
