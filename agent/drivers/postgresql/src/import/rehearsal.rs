//! Creates the source's whole schema in a scratch database, with a few rows for the functions that tables call.

use super::archive::Entry;
use super::schema::{Builder, Schema, WRONG_STATE, remedy};
use super::sides::{self, Database, PREFIX};
use super::tools::Tools;
use super::{catalog, create, is_passing, marks, privileges, roles, rows, settings, views};
use crate::access::DATABASE;
use crate::launch::Launch;
use crate::sql::{Connection, SqlError};
use driver_core::import::Outcome;
use serde::{Deserialize, Serialize};

/// The tables that call a user's function for each row. Its body is not resolved before the first.
const CALLING: &str = "SELECT coalesce(indrelid, conrelid, adrelid, objid) FROM pg_depend \
    LEFT JOIN pg_index ON (classid, objid) = ('pg_class'::regclass, indexrelid) \
    LEFT JOIN pg_constraint k ON (classid, objid) = (k.tableoid, k.oid) \
    LEFT JOIN pg_attrdef a ON (classid, objid) = (a.tableoid, a.oid) \
    WHERE refclassid = 'pg_proc'::regclass AND refobjid >= 16384";
/// The class of the errors that do not depend on the rows: unknown names, and missing rights.
const UNRESOLVED: &str = "42";

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Rehearsal {
    pub(super) blockers: Vec<String>,
    /// What the builder has left out.
    pub(super) omissions: Vec<String>,
    /// Of owners, privileges and extensions.
    pub(super) differences: Vec<String>,
    /// The schema as this server prints it, which differs from an older one's text.
    #[serde(skip)]
    pub(super) entries: Vec<Entry>,
}

fn scratch() -> String {
    format!("{PREFIX}rehearsal")
}

pub(super) async fn drop_scratch(launch: &Launch) -> Outcome {
    let target = sides::target(launch, DATABASE).await?;
    target.execute(&format!("DROP DATABASE IF EXISTS {} WITH (FORCE)", scratch())).await?;
    Ok(marks::remove_unused(&target).await?)
}

/// The source's roles remain, without a login.
pub(super) async fn run(database: &Database<'_>, source: &Connection, schema: &Schema) -> Outcome<Rehearsal> {
    drop_scratch(database.launch).await?;
    roles::create(source, &sides::target(database.launch, DATABASE).await?).await?;
    create::database(database.launch, source, &scratch()).await?;
    let result = Box::pin(build(database, source, schema)).await;
    drop_scratch(database.launch).await?;
    result
}

async fn sample(source: &Connection, target: &Connection, table: &catalog::Table) -> Result<(), SqlError> {
    let transfer = || rows::transfer(source, target, table, "LIMIT 10");
    if transfer().await.is_ok() {
        return Ok(());
    }
    // The source's planner resolves the functions of the table's indexes too. It is the index that should be named.
    source.execute("BEGIN; SET LOCAL search_path = pg_catalog, public").await?;
    let result = transfer().await;
    source.execute("ROLLBACK").await?;
    result
}

async fn build(database: &Database<'_>, source: &Connection, schema: &Schema) -> Outcome<Rehearsal> {
    let tools = Tools::new(database).await?;
    let mut builder = Builder::new(database, &scratch(), schema.entries.iter().collect()).await?;
    builder.tables().await?;
    let mut blockers = Vec::new();
    let calling = catalog::names(source, CALLING).await?;
    let created = catalog::tables(&builder.session).await?;
    let mut emptying = String::new();
    for table in schema.tables.iter().filter(|table| calling.contains(&table.oid)) {
        if !created.iter().any(|other| other.name == table.name) {
            continue;
        }
        emptying += &format!("DELETE FROM ONLY {};", table.name);
        match sample(source, &builder.session, table).await {
            Err(error) if is_passing(&error) => return Err(error.into()),
            Err(error) if error.code().is_some_and(|code| code.starts_with(UNRESOLVED)) => {
                blockers.push(format!("{} takes no rows here ({error}): {}", table.name, remedy(&error)));
            }
            Ok(()) | Err(_) => {}
        }
    }
    builder.indexes().await?;
    builder.until_foreign_keys().await?;
    builder.session.execute(&emptying).await?;
    builder.rest().await?;
    let entries = tools.local_schema(&scratch()).await?;
    let mut differences = privileges::align(source, &builder.session).await?;
    differences.extend(privileges::other_owners(&schema.entries, &entries));
    differences.extend(create::other_collation(source, &builder.session).await?);
    let settings = settings::read(database, source).await?;
    for (view, error) in views::refresh(source, &builder.session, &settings).await? {
        if error.code().is_some_and(|code| code.starts_with(UNRESOLVED) || code == WRONG_STATE) {
            blockers.push(format!("{view} cannot be refreshed here ({error}): {}", remedy(&error)));
        }
    }
    blockers.extend(builder.blockers);
    Ok(Rehearsal { blockers, omissions: builder.differences, differences, entries })
}
