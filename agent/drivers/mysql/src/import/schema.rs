//! The objects of the imported databases.

use super::marks::MARK;
use super::sides::database_list;
use crate::backup::catalog::{Catalog, Item, Kind, Name};
use crate::backup::server::require_row;
use crate::container::restore::programs::Definition;
use crate::sql::Connection;
use driver_core::import::Outcome;
use driver_core::import::container::Call;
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

/// Runs under the fence, and so reads no catalog.
pub(super) async fn events(call: &Call, session: &mut Connection) -> Outcome<Vec<Definition>> {
    let query = format!(
        "SELECT EVENT_SCHEMA, EVENT_NAME, STATUS, DEFINER FROM information_schema.EVENTS WHERE EVENT_SCHEMA IN {}",
        database_list(call)
    );
    let mut events = Vec::new();
    for row in session.rows(&query).await? {
        let mut event = Item::new(Name::new(row.text(0), row.text(1)), Kind::Event);
        event.status = Some(row.text(2).to_owned());
        event.definer = Some(row.text(3).to_owned());
        events.push(event);
    }
    definitions(session, events.iter()).await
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
