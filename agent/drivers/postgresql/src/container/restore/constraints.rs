//! Lets a load keep the rows that a check or foreign key would not accept again.
//!
//! A check may depend on the time, and a key is not enforced while triggers are off. So the dump adds such constraints as
//! `NOT VALID`, after the rows, and each is then validated by itself.

use super::is_passing;
use super::notes::about_all;
use crate::sql::{Connection, Name, SqlError, identifier, name_column};

/// Before 18, a partitioned table takes no foreign key that is not valid.
const RELAX: &str = "UPDATE pg_constraint k SET convalidated = false FROM pg_class c \
    WHERE c.oid = conrelid AND c.oid >= 16384 AND convalidated AND conparentid = 0 AND relpersistence <> 't' \
    AND (contype = 'c' OR contype = 'f' AND (relkind = 'r' OR current_setting('server_version_num')::int >= 180000)) \
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')";
const RELAXED: &str = concat!("RETURNING ", name_column!("conrelid::regclass"), ", conname, conislocal");

/// A constraint that was valid in the backup.
pub(super) struct Constraint {
    pub(super) table: Name,
    pub(super) name: String,
}

/// Marks the private server's constraints as not valid, for the tables `c` that meet the condition.
pub(super) async fn relax(saved: &Connection, condition: &str) -> Result<Vec<Constraint>, SqlError> {
    let rows = saved.rows(&format!("{RELAX} AND {condition} {RELAXED}")).await?;
    // The validation of a parent's check covers its children.
    let own = rows.iter().filter(|row| row.flag(2));
    Ok(own.map(|row| Constraint { table: row.name(0), name: row.text(1).to_owned() }).collect())
}

/// Validates those that the rows satisfy. Returns the note about the others.
pub(super) async fn validate(live: &Connection, constraints: &[Constraint]) -> Result<Option<String>, SqlError> {
    let mut violated = Vec::new();
    for Constraint { table, name } in constraints {
        let statement = table.statement("ALTER TABLE ", &format!(" VALIDATE CONSTRAINT {}", identifier(name)));
        match live.execute(&statement).await {
            Ok(()) => {}
            Err(error) if is_passing(&error) => return Err(error),
            Err(error) => {
                tracing::warn!(%error, %table, name, "a restored constraint stays NOT VALID");
                violated.push(name.escape_debug().to_string());
            }
        }
    }
    Ok(about_all("warning: rows fail these constraints, so they are NOT VALID:", &violated))
}
