//! The foreign keys between a restored table and a live one that stays.
//!
//! The two have their rows from different times, so a key returns only if every row finds its parent.

use super::explain;
use crate::backup::catalog::{Constraint, Name};
use crate::container::TaskError;
use crate::sql::{Connection, SqlError, identifier, literal};
use serde::{Deserialize, Serialize};

const TAKE_ROWS: &str = "restore a copy with `--as`, and take the rows from there";

/// A foreign key, under the names that its tables have after the switch.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ForeignKey {
    pub(super) child: Name,
    pub(super) parent: Name,
    name: String,
    /// The quoted columns of the child.
    columns: Vec<String>,
    /// Those of the parent, in the same order.
    referenced: Vec<String>,
    /// `ON UPDATE` and `ON DELETE`.
    actions: String,
}

impl ForeignKey {
    /// The key as this server has it, if it does.
    pub(super) async fn read(client: &mut Connection, table: &Name, name: &str) -> Result<Option<Self>, SqlError> {
        let query = format!(
            "SELECT k.REFERENCED_TABLE_SCHEMA, k.REFERENCED_TABLE_NAME, COLUMN_NAME, REFERENCED_COLUMN_NAME, UPDATE_RULE, \
             DELETE_RULE FROM information_schema.KEY_COLUMN_USAGE AS k JOIN information_schema.REFERENTIAL_CONSTRAINTS \
             USING (CONSTRAINT_SCHEMA, CONSTRAINT_NAME, TABLE_NAME) WHERE CONSTRAINT_SCHEMA = {} AND TABLE_NAME = {} \
             AND CONSTRAINT_NAME = {} AND REFERENCED_COLUMN_NAME IS NOT NULL ORDER BY ORDINAL_POSITION",
            literal(&table.database),
            literal(&table.name),
            literal(name)
        );
        let rows = client.rows(&query).await?;
        let Some(first) = rows.first() else { return Ok(None) };
        Ok(Some(Self {
            child: table.clone(),
            parent: Name::new(first.text(0), first.text(1)),
            name: name.to_owned(),
            columns: rows.iter().map(|row| identifier(row.text(2))).collect(),
            referenced: rows.iter().map(|row| identifier(row.text(3))).collect(),
            actions: format!("ON UPDATE {} ON DELETE {}", first.text(4), first.text(5)),
        }))
    }

    /// These keys, which the server's catalog has named.
    pub(super) async fn read_all(client: &mut Connection, keys: &[Constraint]) -> Result<Vec<Self>, SqlError> {
        let mut all = Vec::new();
        for key in keys {
            let gone = || SqlError::Unexpected(format!("a foreign key of {} has no definition", key.table));
            all.push(Self::read(client, &key.table, &key.name).await?.ok_or_else(gone)?);
        }
        Ok(all)
    }

    /// Gives the key to the staged child, unless an earlier attempt has. The session checks no rows.
    pub(super) async fn add(&self, live: &mut Connection, staged: &Name) -> Result<(), TaskError> {
        if Self::read(live, staged, &self.name).await?.is_some() {
            return Ok(());
        }
        let statement = format!(
            "ALTER TABLE {} ADD CONSTRAINT {} FOREIGN KEY ({}) REFERENCES {} ({}) {}",
            staged.quoted(),
            identifier(&self.name),
            self.columns.join(", "),
            self.parent.quoted(),
            self.referenced.join(", "),
            self.actions
        );
        live.execute(&statement).await.map_err(|error| self.misfit(error))
    }

    /// Fails if a row lacks its parent. `child` and `parent` are the names that the tables have now.
    pub(super) async fn require_parents(
        &self,
        live: &mut Connection,
        child: &Name,
        parent: &Name,
    ) -> Result<(), TaskError> {
        let orphan = live.row(&self.orphans(child, parent)).await.map_err(|error| self.misfit(error))?;
        if orphan.is_none() {
            return Ok(());
        }
        Err(TaskError::Refused(format!(
            "{} would have rows without a parent in {}, so nothing is restored: restore to another time with `--to`, or \
             {TAKE_ROWS}",
            self.child, self.parent
        )))
    }

    /// A row with NULL in one of the key's columns needs no parent.
    fn orphans(&self, child: &Name, parent: &Name) -> String {
        let mut filled = Vec::new();
        let mut equal = Vec::new();
        for (column, referenced) in self.columns.iter().zip(&self.referenced) {
            filled.push(format!("c.{column} IS NOT NULL"));
            equal.push(format!("p.{referenced} = c.{column}"));
        }
        format!(
            "SELECT 1 FROM {} AS c WHERE {} AND NOT EXISTS (SELECT 1 FROM {} AS p WHERE {}) LIMIT 1",
            child.quoted(),
            filled.join(" AND "),
            parent.quoted(),
            equal.join(" AND ")
        )
    }

    fn misfit(&self, error: SqlError) -> TaskError {
        explain(error, &format!("the foreign key of {} no longer fits {}", self.child, self.parent), TAKE_ROWS)
    }
}
