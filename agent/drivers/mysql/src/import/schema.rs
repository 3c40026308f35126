//! The objects of the imported databases.

use super::marks::MARK;
use super::sides::database_list;
use crate::backup::catalog::{Catalog, Item, Kind, Name};
use crate::backup::server::require_row;
use crate::container::restore::programs::Definition;
use crate::sql::Connection;
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Outcome, schema_changed};
use ring::digest::{Context, SHA256};
use std::collections::BTreeMap;

/// In the order of their creation.
pub(super) async fn catalog(call: &Call, session: &mut Connection) -> Outcome<Catalog> {
    let wanted = &call.import.source.databases;
    let mut catalog = Catalog::read(session).await?;
    catalog.databases.retain(|name, _| wanted.contains(name));
    catalog
        .items
        .retain(|item| wanted.contains(&item.at.database) && (item.kind, item.at.name.as_str()) != (Kind::View, MARK));
    catalog.constraints.retain(|constraint| wanted.contains(&constraint.table.database));
    catalog.items.sort_by_key(|item| (item.kind, item.owner().clone()));
    Ok(catalog)
}

pub(super) async fn definitions(
    source: &mut Connection,
    items: impl Iterator<Item = &Item>,
) -> Outcome<Vec<Definition>> {
    let mut definitions = Vec::new();
    for item in items {
        definitions.extend(Definition::read(source, item).await?);
    }
    Ok(definitions)
}

pub(super) async fn events(call: &Call, source: &mut Connection) -> Outcome<Vec<Definition>> {
    let catalog = catalog(call, source).await?;
    definitions(source, catalog.of_kind(Kind::Event)).await
}

/// Leaves out the events and the tables' counters, which change by themselves.
pub(super) async fn digest(call: &Call, source: &mut Connection) -> Outcome<String> {
    let mut catalog = catalog(call, source).await?;
    catalog.items.retain(|item| item.kind != Kind::Event);
    catalog.items.sort_by_key(Item::place);
    let mut digest = Context::new(&SHA256);
    catalog.databases.values().for_each(|collation| digest.update(collation.as_bytes()));
    for definition in definitions(source, catalog.items.iter()).await? {
        for word in definition.statement.split(' ').filter(|word| !word.starts_with("AUTO_INCREMENT=")) {
            digest.update(word.as_bytes());
            digest.update(b" ");
        }
    }
    Ok(hex::encode(digest.finish()))
}

pub(super) async fn require_unchanged(call: &Call, source: &mut Connection, saved: &str) -> Outcome {
    if digest(call, source).await? == saved {
        Ok(())
    } else {
        Err(schema_changed(&call.import.source.databases.join(", ")))
    }
}

/// A number from `information_schema.TABLES`, for each table that has it.
pub(super) async fn by_table(call: &Call, session: &mut Connection, expression: &str) -> Outcome<BTreeMap<Name, u64>> {
    let query = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, {expression} FROM information_schema.TABLES WHERE TABLE_SCHEMA IN {}",
        database_list(call)
    );
    let rows = session.rows(&query).await?;
    Ok(rows.iter().filter_map(|row| Some((Name::new(row.text(0), row.text(1)), row.number(2)?))).collect())
}

pub(super) async fn sizes(call: &Call, source: &mut Connection) -> Outcome<BTreeMap<Name, u64>> {
    by_table(call, source, "DATA_LENGTH + INDEX_LENGTH").await
}

pub(super) async fn last_write(call: &Call, source: &mut Connection) -> Outcome<u64> {
    Ok(by_table(call, source, "UNIX_TIMESTAMP(UPDATE_TIME)").await?.into_values().max().unwrap_or_default())
}

pub(super) async fn is_true(session: &mut Connection, condition: &str) -> Outcome<bool> {
    Ok(require_row(session, &format!("SELECT {condition}")).await?.flag(0))
}
