//! Restores tables into a database that keeps serving.
//!
//! In the private server, the tables are cut loose from the rest of their database and moved into schemas of the pilots' own.
//! Those schemas are loaded into the live database. The switch moves their contents into place, in one transaction.

mod catalog;
mod dependents;
mod isolate;
mod load;
mod locks;
mod replication;
mod schemas;
pub(super) mod switch;

use super::files::{CATALOGS, Zeros};
use super::live::Primary;
use super::{declared_users, explained, imports, is_passing, refused, whole};
use crate::backup::handover::{LOADING, Proof, StagedTables, TABLES_IN};
use crate::backup::part::{Move, PartError};
use crate::backup::tables::{Relation, Tables};
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, identifier};
use driver_core::backup::notes::{about, listed};
use driver_core::backup::staging::Staging;

/// Loads the named tables into the live database, and compares them with the backup's.
pub(super) async fn stage(
    launch: &Launch,
    staging: &Staging<'_>,
    server: &PrivateServer,
    tables: &Tables,
    zeros: &Zeros<'_>,
) -> Result<Proof, TaskError> {
    let result = prove(launch, staging, server, tables, zeros).await;
    if let Err(TaskError::Sql(error)) = result {
        return Err(explained(error, "cannot restore the tables alone", &other_way(&tables.database)));
    }
    result
}

/// The remedy for tables that cannot return by themselves.
fn other_way(database: &str) -> String {
    format!("restore a copy with `--only {database} --as {database}_before`, and take the rows from there")
}

async fn prove(
    launch: &Launch,
    staging: &Staging<'_>,
    server: &PrivateServer,
    tables: &Tables,
    zeros: &Zeros<'_>,
) -> Result<Proof, TaskError> {
    let database = &tables.database;
    let in_place = [Move { from: database.clone(), to: database.clone() }];
    super::load::open(server, &in_place).await?;
    imports::allow_part(server, &in_place).await?;
    zeros.require_none(server, database, CATALOGS).await?;
    let saved = server.connect(database).await?;
    let relations = catalog::relations(&saved).await?;
    let named = tables.select(&relations).map_err(refused)?;
    let copy = tables.copy(&named).map_err(refused)?;
    let family = catalog::with_children(&saved, &named).await?;
    if let Some(foreign) = catalog::extensions_schema(&saved, &family).await? {
        return Err(refused(format!("the extension of {foreign} manages those rows: {}", other_way(database))));
    }

    let primary = Primary::find(launch).await?;
    let live = connect(&primary, database).await?;
    let mut notes = match &copy {
        Some(names) => fit_copy(&live, tables, named[0], names).await?,
        None => fit(&live, tables, &family).await?,
    };
    notes.extend(replication::check(&saved, &live, tables, &family, copy.is_some()).await?);
    zeros.require_none(server, database, &catalog::stores_rows_of(&family)).await?;
    whole::roll_back_prepared(server, |name| name == database).await?;
    notes.extend(declared_users::enforce_in_part(launch, staging, server, &in_place).await?);

    let isolated = isolate::run(&saved, &live, &family, copy.is_some()).await?;
    let path = staging.directory();
    staging.save(TABLES_IN, database).map_err(failed("write to", &path))?;
    staging.save(LOADING, &true).map_err(failed("write to", &path))?;
    switch::drop_leftovers(&live).await?;
    let load = load::Load { launch, staging, server, primary: &primary, database, saved: &saved, live: &live };
    notes.extend(load.run(&isolated).await?);

    let mut oids = Vec::new();
    for relation in &named {
        oids.extend(catalog::find(&live, &isolated.staged_name(relation)).await?);
    }
    if oids.len() < named.len() {
        return Err(refused(format!("pg_dump has left out a table: {}", other_way(database))));
    }
    let staged = StagedTables {
        database: database.clone(),
        schemas: isolated.schemas,
        oids,
        copy,
        replaces: tables.replaces,
        dependents: isolated.dependents,
    };
    Ok(Proof { tables: Some(staged), notes, ..Proof::default() })
}

async fn connect(primary: &Primary<'_>, database: &str) -> Result<Connection, TaskError> {
    primary.connect_to(database).await.map_err(|error| {
        if is_passing(&error) {
            return error.into();
        }
        refused(format!("cannot open the live database {database:?} ({error}): if it is gone, use `--only {database}`"))
    })
}

/// Checks the names against the live database, and describes what the switch will do.
async fn fit(live: &Connection, tables: &Tables, family: &[Relation]) -> Result<Vec<String>, TaskError> {
    let mut existing = Vec::new();
    for relation in family {
        if catalog::find(live, &catalog::qualified(relation)).await?.is_some() {
            existing.push(shown(&relation.schema, &relation.name));
        }
    }
    if !existing.is_empty() && !tables.replaces {
        return Err(refused(PartError::TableExists(listed(&existing))));
    }
    let restored = family.iter().map(|relation| shown(&relation.schema, &relation.name));
    Ok([about("drops, with any partitions, the live", existing), about("restores", restored)]
        .into_iter()
        .flatten()
        .collect())
}

/// The same for a copy.
async fn fit_copy(
    live: &Connection,
    tables: &Tables,
    table: &Relation,
    names: &Move,
) -> Result<Vec<String>, TaskError> {
    let name = shown(&table.schema, &names.to);
    if catalog::find(live, &format!("{}.{}", identifier(&table.schema), identifier(&names.to))).await?.is_some() {
        return Err(refused(format!("`{}.{name}` exists: choose another name for `--as`", tables.database)));
    }
    Ok(vec![format!("restores the copy {name}, without foreign keys, triggers and rules")])
}

fn shown(schema: &str, name: &str) -> String {
    format!("{}.{}", schema.escape_debug(), name.escape_debug())
}
