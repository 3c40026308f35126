//! What Group Replication refuses, and the source accepts.

use super::schema::{self, is_true};
use super::sides::database_list;
use crate::backup::catalog::{Catalog, Item, Kind, Name};
use crate::backup::server::require_row;
use crate::container::restore::load::create_table_in;
use crate::sql::{Connection, SqlError};
use driver_core::backup::notes::{about, listed};
use driver_core::import::container::Call;
use driver_core::import::{Outcome, Survey};
use std::collections::BTreeSet;

const GENERATE: &str = "sql_generate_invisible_primary_key";

/// Whether the user has chosen invisible keys. They are no default, because a migration that adds a key then fails.
pub(super) async fn generates_keys(target: &mut Connection) -> Outcome<bool> {
    is_true(target, &format!("@@GLOBAL.{GENERATE}")).await
}

/// Whether the group takes writes to the table as it is.
pub(super) fn takes(table: &Item) -> bool {
    table.other_engine.is_none() && !table.lacks_key
}

/// Why the table cannot be copied.
pub(super) fn obstacles(table: &Item, generates_keys: bool) -> Vec<String> {
    let mut found = Vec::new();
    if let Some(engine) = &table.other_engine {
        found.push(format!(
            "the {table} uses {engine}, which a group cannot replicate: convert it with ENGINE = InnoDB"
        ));
    }
    if table.lacks_key && !generates_keys {
        found.push(format!(
            "the {table} has no primary key, which a group needs: add one, which may be INVISIBLE, or put `{GENERATE}: true` \
             into `settings`"
        ));
    }
    found
}

/// Creates the source's table in this database, with an invisible key if it has none.
pub(super) async fn create_table(
    source: &mut Connection,
    target: &mut Connection,
    table: &Item,
    database: &str,
) -> Result<(), SqlError> {
    target.execute(&format!("SET SESSION {GENERATE} = {}", table.lacks_key)).await?;
    create_table_in(source, target, &table.at, database).await
}

/// While it generates keys, the server refuses to alter a table in which a unique key stands in for the primary key.
async fn unalterable(call: &Call, catalog: &Catalog, source: &mut Connection) -> Outcome<Vec<String>> {
    let query = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.STATISTICS WHERE TABLE_SCHEMA IN {} \
         AND INDEX_NAME = 'PRIMARY'",
        database_list(call)
    );
    let rows = source.rows(&query).await?;
    let keyed: BTreeSet<Name> = rows.iter().map(|row| Name::new(row.text(0), row.text(1))).collect();
    let mut warnings = Vec::new();
    for table in catalog.of_kind(Kind::Table).filter(|table| !table.lacks_key && !keyed.contains(&table.at)) {
        warnings.push(format!(
            "the {table} has only a unique key, so `{GENERATE}` makes ALTER TABLE on it fail here: add a primary key on \
             the same columns"
        ));
    }
    Ok(warnings)
}

async fn libraries(call: &Call, source: &mut Connection) -> Outcome<Option<String>> {
    let mut catalog = Catalog::default();
    catalog.read_libraries(source).await?;
    let names = catalog.items.iter().map(|item| &item.at);
    let names = names.filter(|at| call.import.source.databases.contains(&at.database));
    Ok(about("libraries are not imported: after the copy, run CREATE LIBRARY for", names))
}

pub(super) async fn check(
    call: &Call,
    catalog: &Catalog,
    source: &mut Connection,
    target: &mut Connection,
    survey: &mut Survey,
) -> Outcome {
    let generates_keys = generates_keys(target).await?;
    for table in catalog.of_kind(Kind::Table) {
        survey.blockers.extend(obstacles(table, generates_keys));
        if table.lacks_key && generates_keys {
            survey.warnings.push(format!(
                "the {table} gets the invisible primary key `my_row_id`: a migration that adds another must drop that column"
            ));
        }
    }
    survey.warnings.extend(libraries(call, source).await?);
    if generates_keys {
        survey.warnings.extend(unalterable(call, catalog, source).await?);
    }
    let keyless = if generates_keys { "" } else { " or without a primary key" };
    survey.warnings.push(format!(
        "after the cut-over, Group Replication refuses CREATE TABLE ... AS SELECT, and writes to a table outside of \
         InnoDB{keyless}: check the application's migrations and jobs"
    ));
    let limit = require_row(target, "SELECT @@group_replication_transaction_size_limit").await?.number(0).unwrap_or(0);
    // An update logs each row twice.
    let most = limit / 2;
    let mut large = schema::by_table(call, source, "DATA_LENGTH").await?;
    large.retain(|_, bytes| limit != 0 && *bytes > most);
    if !large.is_empty() {
        survey.warnings.push(format!(
            "Group Replication refuses a transaction that updates over {} MB of rows, such as all of {}: work in batches, or \
             raise `group_replication_transaction_size_limit`",
            most / 1_000_000,
            listed(large.keys())
        ));
    }
    Ok(())
}
