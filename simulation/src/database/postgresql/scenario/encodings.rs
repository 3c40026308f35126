//! Names that are not UTF-8, which a database with the encoding `SQL_ASCII` allows.

use super::{Postgres, primary};
use crate::database::postgresql::sql::{Connection, Target};
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::{admin, await_condition, await_no_condition, contacts, drill, eventually};
use crate::scenario::sandbox::{Stage, StoryError, must};
use policies::plan::condition::ROWS_AT_RISK;

/// Runs a statement, with `caf\xe9` in place of its `%I`.
async fn execute_with_name(client: &Connection, statement: &str) -> Result<(), StoryError> {
    client.execute(&format!(r"DO $$ BEGIN EXECUTE format('{statement}', E'caf\xe9'); END $$")).await
}

/// The guard of unlogged rows names such a table. A drill and a restore of its database pass, also beside such a database.
pub(super) async fn names_need_not_be_utf8(stage: &mut Stage) -> Result<(), StoryError> {
    let client_of = |stage: &Stage, database: &str| -> Result<Connection, StoryError> {
        Ok(Target::primary(&contacts(stage), &admin(stage)?).in_database(database).client())
    };
    primary(stage)?.execute("CREATE DATABASE legacy TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'").await?;
    primary(stage)?.execute("CREATE DATABASE unnamed").await?;
    let legacy = client_of(stage, "legacy")?;
    execute_with_name(&legacy, "ALTER DATABASE unnamed RENAME TO %I").await?;
    execute_with_name(&legacy, "CREATE UNLOGGED TABLE %I AS SELECT 1 AS id").await?;
    eventually(async || {
        let message = await_condition(stage, ROWS_AT_RISK.name).await?;
        must(message.contains(r#"legacy.public."caf\xe9""#), message)
    })
    .await?;
    execute_with_name(&legacy, "ALTER TABLE %I SET LOGGED").await?;
    await_no_condition(stage, ROWS_AT_RISK.name).await?;

    drill::back_up::<Postgres>(stage).await?;
    drill::passes(stage, &[r"legacy: SELECT E'caf\xe9'"]).await?;
    backup(stage, "restore latest --only legacy --as earlier").await?;
    let has_table = r"SELECT count(*) FROM pg_class WHERE relname = E'caf\xe9' AND pg_relation_size(oid) > 0";
    client_of(stage, "earlier")?.must_return(has_table, "1").await?;

    execute_with_name(&legacy, "ALTER DATABASE %I RENAME TO unnamed").await?;
    for database in ["unnamed", "earlier", "legacy"] {
        primary(stage)?.execute(&format!("DROP DATABASE {database} WITH (FORCE)")).await?;
    }
    Ok(())
}
