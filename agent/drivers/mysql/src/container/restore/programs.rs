//! Reads the definitions of views and stored programs, and creates them on another server.

use super::client_charset::{self, UTF8};
use super::rows::SESSION;
use crate::backup::catalog::{Item, Kind};
use crate::backup::server::require_row;
use crate::sql::{Connection, Row, SqlError, identifier, literal};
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
    /// The statement as the server converts it to UTF-8, which may change the bytes of a literal.
    statement: String,
    /// Assignments for `SET SESSION`.
    settings: Vec<String>,
    /// The object's `character_set_client`. Release 0.4.0 did not store it, and ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    character_set: Option<String>,
    /// The unconverted statement, if it differs. Each character stands for one byte, so that it can be edited as text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    bytes: Option<String>,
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
        let show = format!("SHOW CREATE {word} {}", item.at.quoted());
        let mut row = match require_row(client, &show).await {
            Err(error) if is_absent(&error) => return Ok(None),
            result => result?,
        };
        let create = format!("Create {word}");
        let column = if item.kind == Kind::Trigger { OF_TRIGGER } else { create.as_str() };
        let missing = || SqlError::Unexpected(format!("the {item} has no definition"));
        let statement = row.named(column).ok_or_else(missing)?.to_owned();
        let mut settings = Vec::new();
        for name in KEPT {
            settings.extend(row.named(name).map(|value| format!("{name} = {}", literal(value))));
        }
        let character_set = row.named("character_set_client").unwrap_or(UTF8).to_owned();
        if character_set != UTF8 {
            row = match unconverted(client, &show).await {
                Err(error) if is_absent(&error) => return Ok(None),
                result => result?,
            };
        }
        let bytes = row.bytes(column).ok_or_else(missing)?;
        let bytes = (bytes != statement.as_bytes()).then(|| bytes.iter().copied().map(char::from).collect::<String>());
        Ok(Some(Self { item: item.clone(), statement, settings, character_set: Some(character_set), bytes }))
    }

    /// The statement in UTF-8, for comparisons.
    pub(crate) fn text(&self) -> &str {
        &self.statement
    }

    /// Changes keywords of the statement. `change` must add only ASCII.
    pub(crate) fn edit(&mut self, change: impl Fn(&str) -> String) {
        self.statement = change(&self.statement);
        self.bytes = self.bytes.as_deref().map(change);
    }

    /// A definition with a statement that was derived from [`Self::text`]. Its literals may differ, so it suits only a trial.
    pub(crate) fn with_text(self, statement: String) -> Self {
        Self { statement, character_set: None, bytes: None, ..self }
    }

    /// Whether the server's `current` object is this one. If release 0.4.0 has stored this one, only the text is known.
    pub(crate) fn matches(&self, current: &Self) -> bool {
        (&self.item, &self.statement, &self.settings) == (&current.item, &current.statement, &current.settings)
            && (self.character_set.is_none()
                || (&self.character_set, &self.bytes) == (&current.character_set, &current.bytes))
    }

    fn shown_bytes(&self) -> Vec<u8> {
        match &self.bytes {
            Some(bytes) => bytes.chars().map(|byte| byte as u8).collect(),
            None => self.statement.clone().into_bytes(),
        }
    }

    /// The `character_set_client` and the statement that create the object.
    pub(super) async fn encode(&self, client: &mut Connection) -> Result<(&str, Vec<u8>), SqlError> {
        let shown = self.shown_bytes();
        client_charset::encode(client, &self.item, &shown, self.character_set.as_deref().unwrap_or(UTF8)).await
    }

    /// Creates the object in this database, under the settings of its first creation.
    pub(crate) async fn create_in(&self, client: &mut Connection, database: &str) -> Result<(), SqlError> {
        let (character_set, statement) = self.encode(client).await?;
        client.execute(&format!("USE {}", identifier(database))).await?;
        // An object does not keep `character_set_results`, so that stays, and errors arrive in UTF-8.
        let mut settings = self.settings.clone();
        settings.push(format!("character_set_client = {}", literal(character_set)));
        client.execute(&format!("SET SESSION {}", settings.join(", "))).await?;
        let created = client.execute_bytes(&statement).await;
        let reset = client.execute(&SESSION).await;
        created.and(reset)
    }

    /// Puts the object in place. One that is the same already stays, and so do the grants on it.
    async fn install(&self, live: &mut Connection, replaces: bool) -> Result<(), SqlError> {
        if let Some(current) = Self::read(live, &self.item).await? {
            // A restore that replaces nothing has checked that the name was free, so an earlier attempt has created it.
            if self.matches(&current) || !replaces {
                return Ok(());
            }
            live.execute(&format!("DROP {} {}", self.item.kind.word(), self.item.at.quoted())).await?;
        }
        self.create_in(live, &self.item.at.database).await
    }
}

fn is_absent(error: &SqlError) -> bool {
    error.code().is_some_and(|code| ABSENT.contains(&code))
}

/// The first row of a query, with the bytes that the server has stored.
async fn unconverted(client: &mut Connection, query: &str) -> Result<Row, SqlError> {
    client.execute("SET SESSION character_set_results = 'binary'").await?;
    let row = require_row(client, query).await;
    client.execute("SET SESSION character_set_results = 'utf8mb4'").await?;
    row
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

    fn latin1() -> Definition {
        Definition {
            item: Item::new(crate::backup::catalog::Name::new("shop", "open"), Kind::Event),
            statement: "ENABLE DO _binary'€ÿ'".to_owned(),
            settings: Vec::new(),
            character_set: Some("latin1".to_owned()),
            bytes: Some("ENABLE DO _binary'\u{80}\u{ff}'".to_owned()),
        }
    }

    #[test]
    fn bytes_survive_storage_and_an_edit() {
        let mut stored: Definition = serde_json::from_str(&serde_json::to_string(&latin1()).unwrap()).unwrap();
        stored.edit(|text| text.replace("ENABLE", "DISABLE"));
        assert_eq!(stored.shown_bytes(), b"DISABLE DO _binary'\x80\xff'");
        assert_eq!(stored.text(), "DISABLE DO _binary'€ÿ'");
    }

    #[test]
    fn same_text_with_other_bytes_does_not_match() {
        assert!(latin1().matches(&latin1()));
        assert!(!latin1().matches(&Definition { character_set: Some(UTF8.to_owned()), bytes: None, ..latin1() }));
    }

    #[test]
    fn definition_stored_by_0_4_0_is_compared_and_sent_as_text() {
        let current = latin1();
        let json = serde_json::json!({ "item": current.item, "statement": current.statement, "settings": [] });
        assert_eq!(serde_json::to_value(&current).unwrap()["statement"], json["statement"]);
        let stored: Definition = serde_json::from_value(json).unwrap();
        assert!(stored.matches(&current));
        assert_eq!(stored.shown_bytes(), current.text().as_bytes());
    }
}
