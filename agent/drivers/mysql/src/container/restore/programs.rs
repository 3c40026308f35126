//! Reads the definitions of views and stored programs, and creates them on another server.

use super::rows::SESSION;
use crate::backup::catalog::{Item, Kind};
use crate::backup::server::require_row;
use crate::sql::{Connection, SqlError, identifier, literal};
use serde::{Deserialize, Serialize};

/// The server's codes for a table, routine, trigger and event that does not exist.
const ABSENT: [u16; 4] = [1146, 1305, 1360, 1539];
/// The session variables that an object keeps from its creation. They name columns of `SHOW CREATE`.
const KEPT: [&str; 3] = ["collation_connection", "time_zone", "sql_mode"];

/// What creates a view or stored program again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) item: Item,
    pub(crate) statement: String,
    /// Assignments for `SET SESSION`.
    settings: Vec<String>,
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
        let statement = row.named(&format!("Create {word}")).or_else(|| row.named("SQL Original Statement"));
        let statement = statement.ok_or_else(|| SqlError::Unexpected(format!("the {item} has no definition")))?;
        let mut settings = Vec::new();
        for name in KEPT {
            settings.extend(row.named(name).map(|value| format!("{name} = {}", literal(value))));
        }
        Ok(Some(Self { item: item.clone(), statement: statement.to_owned(), settings }))
    }

    /// Creates the object in this database, under the settings of its first creation.
    pub(crate) async fn create_in(&self, client: &mut Connection, database: &str) -> Result<(), SqlError> {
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
