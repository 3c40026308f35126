//! The databases of a server, and the objects that users have made in them.

use crate::sql::{Connection, Row, SqlError, identifier};
use derive_more::Display;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use strum::IntoStaticStr;

/// The databases that MySQL keeps for itself.
pub(crate) const INTERNAL: [&str; 4] = ["mysql", "sys", "information_schema", "performance_schema"];
/// Starts the names of the databases that hold a restore's tables until its switch.
pub(crate) const STAGED: &str = "pilotmesh-staged-";
/// Starts the names of the databases in which an import's check tries the schema.
pub(crate) const REHEARSAL: &str = "pilotmesh-rehearsal-";
/// The only engine whose rows a clone copies.
const INNODB: &str = "InnoDB";
/// The status of an event that runs.
pub(crate) const ENABLED: &str = "ENABLED";
/// The status of an event that a user has turned off.
pub(crate) const DISABLED: &str = "DISABLED";

const DATABASES: &str = "SELECT SCHEMA_NAME, DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA";
const TABLES: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, ENGINE FROM information_schema.TABLES";
/// A unique key on columns that cannot be null is shown as a primary key, and serves as one.
const KEYS: &str = "SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS WHERE COLUMN_KEY = 'PRI'";
const ROUTINES: &str = "SELECT ROUTINE_SCHEMA, ROUTINE_NAME, ROUTINE_TYPE, DEFINER FROM information_schema.ROUTINES";
const LIBRARIES: &str = "SELECT LIBRARY_SCHEMA, LIBRARY_NAME FROM information_schema.LIBRARIES";
/// The server's code for a table of `information_schema` that its version lacks.
const UNKNOWN_TABLE: u16 = 1109;
const TRIGGERS: &str = "SELECT TRIGGER_SCHEMA, TRIGGER_NAME, EVENT_OBJECT_TABLE, DEFINER \
                        FROM information_schema.TRIGGERS ORDER BY ACTION_ORDER";
const EVENTS: &str = "SELECT EVENT_SCHEMA, EVENT_NAME, STATUS, DEFINER, UNIX_TIMESTAMP(LAST_ALTERED) \
                      FROM information_schema.EVENTS";
const VIEWS: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, DEFINER FROM information_schema.VIEWS";
const SOURCES: &str = "SELECT VIEW_SCHEMA, VIEW_NAME, TABLE_SCHEMA, TABLE_NAME \
                       FROM information_schema.VIEW_TABLE_USAGE UNION ALL \
                       SELECT TABLE_SCHEMA, TABLE_NAME, SPECIFIC_SCHEMA, SPECIFIC_NAME \
                       FROM information_schema.VIEW_ROUTINE_USAGE";
const FOREIGN_KEYS: &str = "SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_NAME, REFERENCED_TABLE_SCHEMA, \
                            REFERENCED_TABLE_NAME FROM information_schema.KEY_COLUMN_USAGE \
                            WHERE REFERENCED_TABLE_NAME IS NOT NULL";
const CHECKS: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_NAME FROM information_schema.TABLE_CONSTRAINTS \
                      WHERE CONSTRAINT_TYPE = 'CHECK'";

/// `DATABASE.NAME`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[display("{}.{}", self.database.escape_debug(), self.name.escape_debug())]
pub(crate) struct Name {
    pub(crate) database: String,
    pub(crate) name: String,
}

impl Name {
    pub(crate) fn new(database: &str, name: &str) -> Self {
        Self { database: database.to_owned(), name: name.to_owned() }
    }

    /// The name in two columns of a row.
    fn at(row: &Row, column: usize) -> Self {
        Self::new(row.text(column), row.text(column + 1))
    }

    /// Its form in a statement.
    pub(crate) fn quoted(&self) -> String {
        format!("{}.{}", identifier(&self.database), identifier(&self.name))
    }
}

/// What an object is. A restore creates objects in this order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "camelCase")]
#[strum(serialize_all = "UPPERCASE")]
pub(crate) enum Kind {
    #[default]
    Table,
    /// Only [`Catalog::read_libraries`] finds these.
    Library,
    Function,
    Procedure,
    Trigger,
    View,
    Event,
}

impl Kind {
    /// Its keyword.
    pub(crate) fn word(self) -> &'static str {
        self.into()
    }
}

/// A table, view or stored program. Fields that do not apply to its kind are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, Display)]
#[serde(rename_all = "camelCase", default)]
#[display("{} {at}", self.kind.word().to_lowercase())]
pub(crate) struct Item {
    pub(crate) at: Name,
    pub(crate) kind: Kind,
    /// A table's engine, unless that is InnoDB.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) other_engine: Option<String>,
    /// True for a table without a primary key.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_key: bool,
    /// `USER@HOST`, unquoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) definer: Option<String>,
    /// A trigger's table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) table: Option<Name>,
    /// The tables, views and functions that a view reads.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) sources: Vec<Name>,
    /// An event's status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) status: Option<String>,
    /// When an event was last altered, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) altered: Option<u64>,
}

impl Item {
    pub(crate) fn new(at: Name, kind: Kind) -> Self {
        Self { at, kind, ..Self::default() }
    }

    /// What no two objects of a server have in common. Tables and views share their names.
    pub(crate) fn place(&self) -> (Kind, Name) {
        match self.kind {
            Kind::Table | Kind::View => (Kind::Table, self.at.clone()),
            Kind::Trigger => (self.kind, self.at.clone()),
            Kind::Library | Kind::Function | Kind::Procedure | Kind::Event => {
                (self.kind, Name::new(&self.at.database, &self.at.name.to_lowercase()))
            }
        }
    }

    /// The table that a trigger belongs to, and otherwise the object itself.
    pub(crate) fn owner(&self) -> &Name {
        self.table.as_ref().unwrap_or(&self.at)
    }
}

/// A foreign key or a check constraint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Constraint {
    pub(crate) table: Name,
    pub(crate) name: String,
    /// The table that a foreign key refers to.
    pub(crate) parent: Option<Name>,
}

/// What an account can see. The pilot's sees neither triggers nor the sources of views.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Catalog {
    /// Each database's default collation.
    pub(crate) databases: BTreeMap<String, String>,
    /// Triggers are in the order in which they fire.
    pub(crate) items: Vec<Item>,
    pub(crate) constraints: Vec<Constraint>,
    /// Whether the server turns the names of databases and tables into lower case.
    pub(crate) folds_case: bool,
}

/// Whether a database holds no data of users.
pub(crate) fn is_reserved(database: &str) -> bool {
    INTERNAL.contains(&database) || database.starts_with(STAGED) || database.starts_with(REHEARSAL)
}

/// The rows that start with the name of a user's database.
async fn user_rows(client: &mut Connection, query: &str) -> Result<Vec<Row>, SqlError> {
    let mut rows = client.rows(query).await?;
    rows.retain(|row| !is_reserved(row.text(0)));
    Ok(rows)
}

impl Catalog {
    pub(crate) async fn read(client: &mut Connection) -> Result<Self, SqlError> {
        client.execute("/*!80030 SET SESSION show_gipk_in_create_table_and_information_schema = ON */").await?;
        let folds_case = client.value("SELECT @@lower_case_table_names").await?.as_deref() == Some("1");
        let mut catalog = Self { folds_case, ..Self::default() };
        for row in user_rows(client, DATABASES).await? {
            catalog.databases.insert(row.text(0).to_owned(), row.text(1).to_owned());
        }
        catalog.read_tables(client).await?;
        catalog.read_programs(client).await?;
        for row in user_rows(client, FOREIGN_KEYS).await? {
            let parent = Some(Name::at(&row, 3));
            catalog.constraints.push(Constraint { table: Name::at(&row, 0), name: row.text(2).to_owned(), parent });
        }
        for row in user_rows(client, CHECKS).await? {
            let name = row.text(2).to_owned();
            catalog.constraints.push(Constraint { table: Name::at(&row, 0), name, parent: None });
        }
        Ok(catalog)
    }

    /// As [`Self::read`], with the libraries.
    pub(crate) async fn read_all(client: &mut Connection) -> Result<Self, SqlError> {
        let mut catalog = Self::read(client).await?;
        catalog.read_libraries(client).await?;
        Ok(catalog)
    }

    /// Adds the libraries of MySQL 9.2 and later. A backup's description lists none.
    pub(crate) async fn read_libraries(&mut self, client: &mut Connection) -> Result<(), SqlError> {
        let rows = match user_rows(client, LIBRARIES).await {
            Err(error) if error.code() == Some(UNKNOWN_TABLE) => return Ok(()),
            result => result?,
        };
        self.items.extend(rows.iter().map(|row| Item::new(Name::at(row, 0), Kind::Library)));
        Ok(())
    }

    async fn read_tables(&mut self, client: &mut Connection) -> Result<(), SqlError> {
        let keyed: BTreeSet<Name> = user_rows(client, KEYS).await?.iter().map(|row| Name::at(row, 0)).collect();
        for row in user_rows(client, TABLES).await? {
            if row.text(2) != "BASE TABLE" {
                continue;
            }
            let mut item = Item::new(Name::at(&row, 0), Kind::Table);
            item.lacks_key = !keyed.contains(&item.at);
            if row.text(3) != INNODB {
                item.other_engine = Some(row.get(3).unwrap_or("unknown").to_owned());
            }
            self.items.push(item);
        }
        let mut sources: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
        for row in user_rows(client, SOURCES).await? {
            sources.entry(Name::at(&row, 0)).or_default().push(Name::at(&row, 2));
        }
        for row in user_rows(client, VIEWS).await? {
            let mut item = Item::new(Name::at(&row, 0), Kind::View);
            item.definer = row.get(2).map(str::to_owned);
            item.sources = sources.remove(&item.at).unwrap_or_default();
            self.items.push(item);
        }
        Ok(())
    }

    async fn read_programs(&mut self, client: &mut Connection) -> Result<(), SqlError> {
        let program =
            |row: &Row, kind| Item { definer: row.get(3).map(str::to_owned), ..Item::new(Name::at(row, 0), kind) };
        for row in user_rows(client, ROUTINES).await? {
            let kind = if row.text(2) == "FUNCTION" { Kind::Function } else { Kind::Procedure };
            self.items.push(program(&row, kind));
        }
        for row in user_rows(client, TRIGGERS).await? {
            let table = Some(Name::new(row.text(0), row.text(2)));
            self.items.push(Item { table, ..program(&row, Kind::Trigger) });
        }
        for row in user_rows(client, EVENTS).await? {
            let status = Some(row.text(2).to_owned());
            self.items.push(Item { status, altered: row.number(4), ..program(&row, Kind::Event) });
        }
        Ok(())
    }

    pub(crate) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(move |item| item.kind == kind)
    }
}
