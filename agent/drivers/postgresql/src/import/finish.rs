//! Copies what neither a dump nor logical replication keeps current.

use super::catalog::{self, IS_USERS, Table, names, relations};
use super::sides::{Database, major};
use super::{Saved, compare, fence, roles};
use crate::sql::{Connection, identifier, literal};
use driver_core::internal::import::{Failure, Outcome, schema_changed};
use std::time::Duration;

/// The tables that do not replicate are copied while writes are stopped.
const MOST_FENCED_BYTES: u64 = 64 << 20;
/// Version 14 publishes its statistics this late.
const STATISTICS_DELAY: Duration = Duration::from_millis(600);

/// Names those tables, if they are too large for that.
pub(super) fn too_large(tables: &[Table]) -> Vec<String> {
    let fenced = || tables.iter().filter(|table| !table.replicates);
    if fenced().map(|table| table.bytes).sum::<u64>() <= MOST_FENCED_BYTES {
        return Vec::new();
    }
    let finding = |table: &Table| {
        format!(
            "{} ({} MiB) cannot replicate, and such tables exceed {} MiB together: give it a primary key that is neither \
             deferrable nor generated, and make it logged",
            table.name,
            table.bytes >> 20,
            MOST_FENCED_BYTES >> 20
        )
    };
    fenced().map(finding).collect()
}

/// The dump has created them in the order of their dependencies.
pub(super) async fn refresh_views(target: &Connection) -> Outcome {
    let views = format!("SELECT oid::regclass {} AND relkind = 'm' AND relispopulated ORDER BY oid", relations());
    for view in names(target, &views).await? {
        target.execute(&format!("SET LOCAL row_security = on; REFRESH MATERIALIZED VIEW {view}")).await?;
    }
    Ok(())
}

pub(super) async fn run(database: &Database<'_>, saved: &mut Saved) -> Outcome {
    let source = database.source().await?;
    let target = database.target().await?;
    if catalog::digest(&source).await? != saved.schema {
        return Err(schema_changed(database.name));
    }
    if major(&source).await? == 14 {
        tokio::time::sleep(STATISTICS_DELAY).await;
    }
    saved.writes = catalog::writes(&source).await?;
    let tables = compare::same_tables(database, &source, &target).await?;
    target.execute("BEGIN").await?;
    if database.call.import.survey.online {
        for table in tables.iter().filter(|table| !table.replicates) {
            copy_rows(&source, &target, table).await?;
        }
    }
    copy_sequences(&source, &target).await?;
    roles::create(&source, &target).await?;
    roles::complete(&source, &target).await?;
    copy_properties(database, &source, &target, saved).await?;
    Ok(target.execute("COMMIT").await?)
}

async fn copy_rows(source: &Connection, target: &Connection, table: &Table) -> Outcome {
    let Table { name, written_columns, .. } = table;
    let encoding = literal(source.row("SHOW server_encoding").await?.text(0));
    let columns = if written_columns.is_empty() { String::new() } else { format!("({written_columns})") };
    let copy = |direction: &str| format!("COPY {name} {columns} {direction} (ENCODING {encoding})");
    target.execute(&format!("DELETE FROM ONLY {name}")).await?;
    Ok(source.copy_to(&copy("TO STDOUT"), target, &copy("FROM STDIN")).await?)
}

async fn copy_sequences(source: &Connection, target: &Connection) -> Outcome {
    let listed = format!(
        "SELECT oid::regclass {} AND relkind = 'S' AND ({IS_USERS} OR oid IN (SELECT unnest(extconfig) FROM pg_extension))",
        relations()
    );
    for sequences in names(source, &listed).await?.chunks(500) {
        let read = |name: &String| format!("SELECT {}, last_value, is_called FROM {name};", literal(name));
        let read: String = sequences.iter().map(read).collect();
        let values = source.rows(&read).await?;
        let write = values
            .iter()
            .map(|row| format!("SELECT setval({}, {}, {});", literal(row.text(0)), literal(row.text(1)), row.flag(2)));
        target.execute(&write.collect::<String>()).await?;
        if target.rows(&read).await? != values {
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
