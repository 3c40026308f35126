//! Reads the definitions of views and stored programs, and creates them on another server.

use super::rows::SESSION;
use crate::backup::catalog::{Item, Kind};
use crate::backup::server::require_row;
use crate::sql::{Connection, SqlError, identifier, literal};
use serde::{Deserialize, Serialize};

/// The server's codes for a table, routine, trigger and event that does not exist.
const ABSENT: [u16; 4] = [1146, 1305, 1360, 1539];
/// The column of `SHOW CREATE TRIGGER` that has the statement.
const OF_TRIGGER: &str = "SQL Original Statement";
/// The session variables that an object keeps from its creation. They name columns of `SHOW CREATE`.
const KEPT: [&str; 3] = ["collation_connection", "time_zone", "sql_mode"];

/// What creates a view or stored program again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) item: Item,
    pub(crate) statement: String,
    /// Assignments for `SET SESSION`.
    settings: Vec<String>,
    /// Whether the statement shows escapes for bytes that are not UTF-8. It can be compared, but not run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_escaped: bool,
}

impl Definition {
    /// The object's definition on this server, if it exists there. Its database must exist.
    pub(crate) async fn read(client: &mut Connection, item: &Item) -> Result<Option<Self>, SqlError> {
        client.execute(&format!("USE {}", identifier(&item.at.database))).await?;
        Self::show(client, item).await
    }

    /// As [`Self::read`], in the session's current database.
    pub(crate) async fn show(client: &mut Connection, item: &Item) -> Result<Option<Self>, SqlError> {
        let word = item.kind.word();
        let row = match require_row(client, &format!("SHOW CREATE {word} {}", item.at.quoted())).await {
            Err(error) if error.code().is_some_and(|code| ABSENT.contains(&code)) => return Ok(None),
            result => result?,
        };
        let create = format!("Create {word}");
        let is_escaped = row.is_escaped(&create) || row.is_escaped(OF_TRIGGER);
        let statement = row.named(&create).or_else(|| row.named(OF_TRIGGER));
        let statement = statement.ok_or_else(|| SqlError::Unexpected(format!("the {item} has no definition")))?;
        let mut settings = Vec::new();
        for name in KEPT {
            settings.extend(row.named(name).map(|value| format!("{name} = {}", literal(value))));
        }
        Ok(Some(Self { item: item.clone(), statement: statement.to_owned(), settings, is_escaped }))
    }

    /// Fails if the statement would create the object with other bytes.
    pub(super) fn require_exact(&self) -> Result<(), SqlError> {
        if !self.is_escaped {
            return Ok(());
        }
        Err(SqlError::Unexpected(format!(
            "the definition of the {} has bytes that are not UTF-8. Write them as X'E9', with no prefix such as \
             _binary or _latin1",
            self.item
        )))
    }

    /// Creates the object in this database, under the settings of its first creation.
    pub(crate) async fn create_in(&self, client: &mut Connection, database: &str) -> Result<(), SqlError> {
        self.require_exact()?;
        client.execute(&format!("USE {}", identifier(database))).await?;
        client.execute(&format!("SET SESSION {}", self.settings.join(", "))).await?;
        let created = client.execute(&self.statement).await;
        let reset = client.execute(&SESSION).await;
        created.and(reset)
    }

    /// Puts the object in place. One that is the same already stays, and so do the grants on it.
    async fn install(&self, live: &mut Connection, replaces: bool) -> Result<(), SqlError> {
        if let Some(current) = Self::read(live, &self.item).await? {
            // A restore that replaces nothing has checked that the name was free, so an earlier attempt has created it.
            if current == *self || !replaces {
                return Ok(());
            }
            live.execute(&format!("DROP {} {}", self.item.kind.word(), self.item.at.quoted())).await?;
        }
        self.create_in(live, &self.item.at.database).await
    }
}

/// Installs the objects of one kind, in their order. A view that reads another is tried again after that one.
pub(super) async fn install(
    live: &mut Connection,
    definitions: &[Definition],
    kind: Kind,
    replaces: bool,
) -> Result<(), SqlError> {
    let mut pending: Vec<&Definition> = definitions.iter().filter(|one| one.item.kind == kind).collect();
    loop {
        let mut later = Vec::new();
        let mut last_error = None;
        for definition in &pending {
            match definition.install(live, replaces).await {
                Ok(()) => {}
                Err(error) if kind == Kind::View && error.code().is_some() => {
                    later.push(*definition);
                    last_error = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        let Some(error) = last_error else { return Ok(()) };
        if later.len() == pending.len() {
            return Err(error);
        }
        pending = later;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn definition_with_escaped_bytes_is_not_run() {
        let item = Item::new(crate::backup::catalog::Name::new("shop", "open"), Kind::View);
        let mut definition = Definition { item, statement: String::new(), settings: Vec::new(), is_escaped: false };
        assert_eq!(definition.require_exact(), Ok(()));
        assert!(!serde_json::to_string(&definition).unwrap().contains("is_escaped"));
        definition.is_escaped = true;
        let error = definition.require_exact().unwrap_err().to_string();
        assert!(error.contains("view shop.open has bytes that are not UTF-8"), "{error}");
    }
}
