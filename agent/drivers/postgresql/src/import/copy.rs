//! The first copy of a database.

use super::catalog::{self, Table};
use super::schema::{Builder, Schema};
use super::sides::{self, Database, major};
use super::tools::Tools;
use super::{Saved, create, feed, ledger, privileges, publication, roles, rows, settings, views};
use crate::access::DATABASE;
use crate::sql::Connection;
use driver_core::import::{Failure, Outcome, name_is_taken};

pub(super) async fn run(database: &Database<'_>, saved: &mut Saved) -> Outcome {
    if database.connection_limit().await?.is_some() {
        return Err(Failure::Refused(name_is_taken(database.target_name)));
    }
    let source = database.source_as_primary().await?;
    let tools = Tools::new(database).await?;
    let schema = Schema::read(&tools, &source).await?;
    saved.schema.clone_from(&schema.digest);
    saved.copy_schema.clear();
    roles::create(&source, &sides::target(database.launch, DATABASE).await?).await?;
    create::database(database.launch, &source, database.target_name).await?;
    let mut builder = Builder::new(database, database.target_name, schema.entries.iter().collect()).await?;
    let tables: Vec<&Table> = schema.tables.iter().collect();
    if database.call.import.survey.online {
        online(database, &tools, &source, &mut builder, tables).await?;
    } else {
        offline(database, &tools, &source, &mut builder, tables).await?;
    }
    // The statistics of each loaded table lack its children and its later objects.
    let parents = format!("SELECT oid::regclass {} AND relhassubclass AND relkind IN ('r', 'p')", catalog::relations());
    let with_expressions =
        "SELECT indrelid FROM pg_index WHERE indexprs IS NOT NULL UNION SELECT stxrelid FROM pg_statistic_ext";
    for table in catalog::names(&builder.session, &format!("{parents} UNION {with_expressions}")).await? {
        builder.session.execute(&format!("ANALYZE {table}")).await?;
    }
    Ok(())
}

async fn create_tables(database: &Database<'_>, source: &Connection, builder: &mut Builder<'_>) -> Outcome {
    builder.tables().await?;
    builder.require_complete(database)?;
    rows::update_extensions(source, &builder.session).await
}

/// What is missing at the end, the repair adds before the comparison.
async fn online(
    database: &Database<'_>,
    tools: &Tools<'_>,
    source: &Connection,
    builder: &mut Builder<'_>,
    tables: Vec<&Table>,
) -> Outcome {
    let feed = &database.feed;
    let target = database.target().await?;
    target.execute(&publication::marker_table(feed)).await?;
    ledger::create(&target, feed).await?;
    ledger::announce(&target, feed, &tables).await?;
    publication::create(source, feed).await?;
    let entries = publication::add(source, feed, &tables).await?;
    let major = major(source).await?;
    // The slot waits for the source's open transactions.
    let (snapshot, ()) = tokio::try_join!(tools.first_snapshot(major), create_tables(database, source, builder))?;
    let loaded = rows::load(database, tables, Some(&snapshot)).await?;
    drop(snapshot);
    builder.indexes().await?;
    builder.rest().await?;
    target.execute("BEGIN").await?;
    feed::subscribe(database, &target).await?;
    ledger::record(&target, feed, &loaded.tables, &entries, None).await?;
    Ok(target.execute("COMMIT").await?)
}

async fn offline(
    database: &Database<'_>,
    tools: &Tools<'_>,
    source: &Connection,
    builder: &mut Builder<'_>,
    tables: Vec<&Table>,
) -> Outcome {
    create_tables(database, source, builder).await?;
    if let Some(why) = rows::load(database, tables, None).await?.interruption {
        return Err(Failure::Transient(why));
    }
    if !source.rows("SELECT 1 FROM pg_largeobject_metadata LIMIT 1").await?.is_empty() {
        tools.copy_large_objects().await?;
    }
    builder.indexes().await?;
    builder.rest().await?;
    builder.require_complete(database)?;
    // The rehearsal has listed what remains.
    privileges::align(source, &builder.session).await?;
    let failed = views::refresh(source, &builder.session, &settings::read(database, source).await?).await?;
    match failed.first() {
        Some((view, error)) => Err(Failure::Refused(database.about(&format!(
            "{view} cannot be refreshed here ({error}): correct it on the source, or refresh it there WITH NO DATA"
        )))),
        None => Ok(()),
    }
}
