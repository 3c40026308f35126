//! Creates, compares, opens and drops the copies.

use super::marks::{self, MARK, NEW};
use super::schema::{self, is_true};
use crate::backup::catalog::{Catalog, Item, Kind};
use crate::container::restore::load::create_table;
use crate::container::restore::programs::{self, Definition};
use crate::container::restore::rows::{Rows, SESSION, UTC, default_zone};
use crate::sql::{Connection, identifier, literal};
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Failure, Outcome, name_is_taken, rows_differ};
use std::collections::BTreeSet;
use std::fmt::Display;

fn about<E: Into<Failure>>(object: impl Display) -> impl FnOnce(E) -> Failure {
    move |error| match error.into() {
        Failure::Refused(why) => {
            Failure::Refused(format!("cannot copy the {object} ({why}): correct it on the source"))
        }
        other @ (Failure::Transient(_) | Failure::Diverged(_)) => other,
    }
}

async fn hold(target: &mut Connection, database: &str, is_held: bool) -> Outcome {
    Ok(target.execute(&format!("ALTER DATABASE {} READ ONLY = {}", identifier(database), u8::from(is_held))).await?)
}

pub(super) async fn require_held(call: &Call, target: &mut Connection) -> Outcome {
    let copies = marks::databases(target).await?.copies;
    for database in &call.import.source.databases {
        if !copies.contains(database) {
            return Err(Failure::Diverged(format!("the copy {database:?} was dropped or opened by hand")));
        }
        let options = format!(
            "(SELECT OPTIONS FROM information_schema.SCHEMATA_EXTENSIONS WHERE SCHEMA_NAME = {})",
            literal(database)
        );
        if !is_true(target, &format!("{options} LIKE '%READ ONLY=1%'")).await? {
            hold(target, database, true).await?;
        }
    }
    Ok(())
}

pub(super) async fn load(call: &Call, source: &mut Connection, target: &mut Connection) -> Outcome {
    if let Some(taken) = schema::catalog(call, target).await?.databases.keys().next() {
        return Err(Failure::Refused(name_is_taken(taken)));
    }
    let catalog = schema::catalog(call, source).await?;
    for (database, collation) in &catalog.databases {
        let name = identifier(database);
        target.execute(&format!("CREATE DATABASE {name} COLLATE {NEW}")).await?;
        target
            .execute(&format!(
                "CREATE DEFINER = 'mysql.sys'@'localhost' SQL SECURITY INVOKER VIEW {name}.{MARK} AS SELECT 1"
            ))
            .await?;
        target.execute(&format!("ALTER DATABASE {name} COLLATE {}", literal(collation))).await?;
    }
    for table in catalog.of_kind(Kind::Table) {
        create_table(source, target, &table.at).await.map_err(about(table))?;
    }
    load_rows(call, &catalog, source, target).await?;
    for kind in [Kind::Function, Kind::Procedure, Kind::View, Kind::Trigger] {
        let definitions = schema::definitions(source, catalog.of_kind(kind)).await?;
        let objects = format!("{}s", kind.word().to_lowercase());
        programs::install(target, &definitions, kind, false).await.map_err(about(objects))?;
    }
    require_held(call, target).await
}

async fn load_rows(call: &Call, catalog: &Catalog, source: &mut Connection, target: &mut Connection) -> Outcome {
    let sizes = schema::sizes(call, source).await?;
    let counts = schema::by_table(call, source, "TABLE_ROWS").await?;
    let zone = default_zone(target).await?;
    let mut done = 0;
    for table in catalog.of_kind(Kind::Table) {
        let bytes = sizes.get(&table.at).copied().unwrap_or_default();
        let count = counts.get(&table.at).copied().unwrap_or_default().max(1);
        let progress = |rows: u64| {
            call.progress(done + bytes / count * rows.min(count));
            Ok(())
        };
        let rows = Rows::of(source, &table.at).await?;
        rows.send(source, target, zone.as_deref().unwrap_or(UTC), progress).await.map_err(about(table))?;
        target.execute(SESSION).await?;
        target.execute(&format!("ANALYZE TABLE {}", table.at.quoted())).await?;
        done += bytes;
    }
    Ok(())
}

pub(super) async fn compare(call: &Call, source: &mut Connection, target: &mut Connection) -> Outcome {
    let catalog = schema::catalog(call, source).await?;
    let places =
        |of: &Catalog| BTreeSet::from_iter(of.items.iter().filter(|item| item.kind != Kind::Event).map(Item::place));
    if let Some((_, name)) = (&places(&catalog) ^ &places(&schema::catalog(call, target).await?)).first() {
        return Err(Failure::Diverged(format!("only one side has {name}: run no DDL until the cut-over")));
    }
    let sizes = schema::sizes(call, source).await?;
    let mut done = 0;
    for table in catalog.of_kind(Kind::Table) {
        let rows = Rows::of(source, &table.at).await?;
        let (expected, found) = tokio::try_join!(rows.measure(source), rows.measure(target))?;
        if expected.has_unread_row() || found.has_unread_row() {
            return Err(Failure::Refused(format!(
                "the {table} has a row that is too large to compare: raise `max_allowed_packet` on both sides"
            )));
        }
        if expected != found {
            return Err(rows_differ(&table.at, expected.count.unwrap_or(0), found.count.unwrap_or(0)));
        }
        done += sizes.get(&table.at).unwrap_or(&0);
        call.progress(done);
    }
    Ok(())
}

/// A rollback or a deleted row leaves the source's counter ahead.
pub(super) async fn counters(call: &Call, source: &mut Connection, target: &mut Connection) -> Outcome {
    let own = schema::by_table(call, target, "AUTO_INCREMENT").await?;
    let mut behind = schema::by_table(call, source, "AUTO_INCREMENT").await?;
    behind.retain(|table, next| *next > own.get(table).copied().unwrap_or(1));
    if behind.is_empty() {
        return Ok(());
    }
    // A foreign key may lead into any of them.
    for database in &call.import.source.databases {
        hold(target, database, false).await?;
    }
    for (table, next) in behind {
        target.execute(&format!("ALTER TABLE {} AUTO_INCREMENT = {next}", table.quoted())).await?;
    }
    require_held(call, target).await
}

pub(super) async fn open(call: &Call, target: &mut Connection, events: &[Definition]) -> Outcome {
    for database in &call.import.source.databases {
        hold(target, database, false).await?;
        target.execute(&format!("DROP VIEW IF EXISTS {}.{MARK}", identifier(database))).await?;
    }
    Ok(programs::install(target, events, Kind::Event, true).await?)
}

pub(super) async fn drop_marked(call: &Call, target: &mut Connection) -> Outcome {
    let copies = marks::databases(target).await?.copies;
    let mut marked = Vec::new();
    for database in &call.import.source.databases {
        if copies.contains(database) {
            hold(target, database, false).await?;
            marked.push(identifier(database));
        }
    }
    for name in marked {
        target.execute(&format!("DROP DATABASE {name}")).await?;
    }
    Ok(())
}
