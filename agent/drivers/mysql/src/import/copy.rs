//! Creates, holds, opens and drops the databases of the copy.

use super::accounts;
use super::marks::{self, MARK, NEW};
use super::schema::{self, is_true};
use crate::backup::catalog::{Catalog, Name};
use crate::container::restore::rows::SESSION;
use crate::live::clients::disconnect_holders;
use crate::sql::{Connection, identifier, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome, name_is_taken};
use std::collections::BTreeMap;

const LOCK_WAIT_TIMEOUT: u16 = 1205;

/// The statement waits for each transaction that has read the copy. An idle one would hold up the opening for good.
async fn hold(target: &mut Connection, database: &str, is_held: bool) -> Outcome {
    let alter = format!("ALTER DATABASE {} READ ONLY = {}", identifier(database), u8::from(is_held));
    target.execute("SET SESSION lock_wait_timeout = 1").await?;
    let first = target.execute(&alter).await;
    target.execute(&SESSION).await?;
    match first {
        Err(error) if error.code() == Some(LOCK_WAIT_TIMEOUT) => {
            disconnect_holders(target, database).await?;
            Ok(target.execute(&alter).await?)
        }
        result => Ok(result?),
    }
}

/// Allows changes until [`require_held`]. A foreign key or a view may lead into any of the databases.
pub(super) async fn lift_hold(call: &Call, target: &mut Connection) -> Outcome {
    for database in &call.import.source.databases {
        hold(target, database, false).await?;
    }
    Ok(())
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

pub(super) async fn create(call: &Call, catalog: &Catalog, target: &mut Connection) -> Outcome {
    if let Some(taken) = schema::catalog(call, target).await?.databases.keys().next() {
        return Err(Failure::Refused(name_is_taken(taken)));
    }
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
    Ok(())
}

pub(super) async fn counters(call: &Call, session: &mut Connection) -> Outcome<BTreeMap<Name, u64>> {
    schema::by_table(call, session, "AUTO_INCREMENT").await
}

/// A rollback or a deleted row leaves the source's counter ahead.
pub(super) async fn raise_counters(call: &Call, target: &mut Connection, mut wanted: BTreeMap<Name, u64>) -> Outcome {
    let own = schema::by_table(call, target, "IFNULL(AUTO_INCREMENT, 1)").await?;
    wanted.retain(|table, next| own.get(table).is_some_and(|own| *next > *own));
    if wanted.is_empty() {
        return Ok(());
    }
    lift_hold(call, target).await?;
    for (table, next) in wanted {
        target.execute(&format!("ALTER TABLE {} AUTO_INCREMENT = {next}", table.quoted())).await?;
    }
    require_held(call, target).await
}

pub(super) async fn open(call: &Call, target: &mut Connection) -> Outcome {
    for database in &call.import.source.databases {
        match hold(target, database, false).await {
            Err(Failure::Refused(why)) => {
                call.leave_out(format!("cannot open the database {database:?} ({why}): import it again"));
                continue;
            }
            result => result?,
        }
        target.execute(&format!("DROP VIEW IF EXISTS {}.{MARK}", identifier(database))).await?;
    }
    Ok(())
}

pub(super) async fn drop_marked(call: &Call, target: &mut Connection) -> Outcome {
    let copies = marks::databases(target).await?.copies;
    let mut marked = Vec::new();
    for database in &call.import.source.databases {
        if copies.contains(database) {
            hold(target, database, false).await?;
            marked.push(database.clone());
        }
    }
    accounts::withdraw(target, &marked).await?;
    for name in marked {
        target.execute(&format!("DROP DATABASE {}", identifier(&name))).await?;
    }
    Ok(())
}
