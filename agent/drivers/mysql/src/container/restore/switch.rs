//! Puts the staged tables of a part in the place of the live ones. Every step is safe to repeat.

use super::keys::ForeignKey;
use super::programs::{self, Definition};
use super::rows::SESSION;
use super::{read_only, refused, views};
use crate::backup::catalog::{Catalog, Item, Kind, Name, STAGED};
use crate::backup::selection::{Part, Selected};
use crate::backup::{notes, server};
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, Row, SqlError, UNLIMITED, identifier, literal};
use driver_core::backup::staging::Staging;
use driver_core::credentials::Credentials;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The [`Switch`].
pub(super) const SWITCH: &str = "switch";
/// Exists once the last check has passed. From then on, staged tables that are missing have been renamed.
const SWITCHING: &str = "switching";
/// The server's named lock that the session of a switch holds.
const LOCK: &str = "'pilotmesh-switch'";
const NO_SUCH_THREAD: u16 = 1094;

/// What is staged in the live group, and what the switch does with it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) part: Part,
    pub(super) selected: Selected,
    /// The live objects that the user was shown would be dropped.
    pub(super) surplus: Vec<Item>,
    pub(super) definitions: Vec<Definition>,
    /// The foreign keys to live tables, which the staged tables get in the last check.
    pub(super) keys: Vec<ForeignKey>,
    /// The views under their staged names.
    #[serde(default)]
    pub(super) trials: Vec<Definition>,
}

impl Switch {
    fn load(staging: &Staging<'_>) -> Result<Self, TaskError> {
        staging.load(SWITCH).map_err(failed("read the staged part in", &staging.directory()))
    }

    /// The database that holds the tables for this one until the switch.
    pub(super) fn staged_database(&self, database: &str) -> String {
        let number = self.selected.databases.keys().take_while(|other| *other != database).count();
        format!("{STAGED}{number}")
    }

    /// The name of this table until the switch.
    pub(super) fn staged(&self, table: &Name) -> Name {
        Name::new(&self.staged_database(&table.database), &table.name)
    }

    /// Fails unless every row finds its parent, in the foreign keys between the staged tables and the live ones.
    pub(super) async fn require_parents(&self, live: &mut Connection, catalog: &Catalog) -> Result<(), TaskError> {
        for key in &self.keys {
            key.require_parents(live, &self.staged(&key.child), &key.parent).await?;
        }
        for key in ForeignKey::read_all(live, &self.selected.inward(catalog, &self.surplus)).await? {
            key.require_parents(live, &key.child, &self.staged(&key.parent)).await?;
        }
        Ok(())
    }
}

/// Connects to the primary as the superuser, the only account that may create objects for any definer.
pub(super) async fn primary(launch: &Launch) -> Result<Connection, TaskError> {
    let secret =
        launch.superuser.as_deref().ok_or_else(|| refused("driver.yaml names no `superuser` Secret: add it"))?;
    let superuser = Credentials::read(secret).map_err(refused)?;
    let endpoint = server::primary_endpoint(&launch.access).await?;
    let mut live = Connection::open(&endpoint, &superuser, &launch.access.security()).await?;
    live.execute(&SESSION).await?;
    live.set_deadline(UNLIMITED);
    Ok(live)
}

/// Drops the staged databases of any restore.
pub(super) async fn drop_staged(client: &mut Connection) -> Result<(), TaskError> {
    client.execute("SET SESSION foreign_key_checks = 0").await?;
    for row in staged_databases(client).await? {
        client.execute(&format!("DROP DATABASE IF EXISTS {}", identifier(row.text(0)))).await?;
    }
    Ok(())
}

async fn staged_databases(client: &mut Connection) -> Result<Vec<Row>, SqlError> {
    client.rows(&format!("SHOW DATABASES LIKE '{STAGED}%'")).await
}

async fn count_staged(live: &mut Connection) -> Result<usize, SqlError> {
    let query = format!(
        "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA LIKE '{STAGED}%' AND TABLE_TYPE = 'BASE TABLE'"
    );
    Ok(live.rows(&query).await?.len())
}

/// An object whose definer is missing can be created, but fails whenever it is used.
pub(super) async fn require_definers(live: &mut Connection, selected: &Selected) -> Result<(), TaskError> {
    let rows = live.rows("SELECT User, Host FROM mysql.user").await?;
    let accounts: BTreeSet<String> = rows.iter().map(|row| format!("{}@{}", row.text(0), row.text(1))).collect();
    for item in &selected.programs {
        if let Some(definer) = item.definer.as_ref().filter(|definer| !accounts.contains(*definer)) {
            return Err(refused(format!(
                "the {item} is defined by the account {definer:?}, which this cluster lacks: create the account, or restore \
                 only the tables with `--as`"
            )));
        }
    }
    Ok(())
}

/// The last chance for a harmless refusal.
pub(super) async fn check(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let switch = Switch::load(staging)?;
    let mut live = primary(launch).await?;
    if count_staged(&mut live).await? != switch.selected.moves.len() {
        return Err(refused("the staged tables are gone: start the restore again"));
    }
    let catalog = Catalog::read_all(&mut live).await?;
    let surplus = switch.part.fit(&switch.selected, &catalog).map_err(refused)?;
    let shown: BTreeSet<(Kind, &Name)> = switch.surplus.iter().map(|item| (item.kind, &item.at)).collect();
    if let Some(new) = surplus.iter().find(|item| !shown.contains(&(item.kind, &item.at))) {
        return Err(refused(format!("the {new} was created after the staging, and would be dropped: restore again")));
    }
    require_definers(&mut live, &switch.selected).await?;
    read_only::require_writable(&mut live, &catalog, &switch.selected, &surplus).await?;
    views::try_all(&mut live, &switch).await?;
    // The keys come first, so that no parent is deleted after the proof.
    for key in &switch.keys {
        key.add(&mut live, &switch.staged(&key.child)).await?;
    }
    switch.require_parents(&mut live, &catalog).await?;
    live.close().await;
    Ok(())
}

/// Ends the session of an interrupted switch. Its `RENAME TABLE` could still commit, and this one would then drop the result.
async fn take_over(live: &mut Connection) -> Result<(), SqlError> {
    if let Some(id) = server::require_row(live, &format!("SELECT IS_USED_LOCK({LOCK})")).await?.number(0)
        && let Err(error) = live.execute(&format!("KILL {id}")).await
        && error.code() != Some(NO_SUCH_THREAD)
    {
        return Err(error);
    }
    let is_held = server::require_row(live, &format!("SELECT GET_LOCK({LOCK}, 60)")).await?.flag(0);
    if is_held { Ok(()) } else { Err(SqlError::TimedOut) }
}

pub(super) async fn switch(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let directory = staging.directory();
    if !staging.has(SWITCHING).map_err(failed("inspect", &directory))? {
        check(launch, staging).await?;
        staging.save(SWITCHING, &true).map_err(failed("write to", &directory))?;
    }
    let switch = Switch::load(staging)?;
    let Switch { part, selected, definitions, .. } = &switch;
    let mut live = primary(launch).await?;
    take_over(&mut live).await?;
    let staged = count_staged(&mut live).await?;
    // The databases outlast the switch. Without them, the tables may have been dropped instead of renamed.
    let has_databases = staged_databases(&mut live).await?.len() == selected.databases.len();
    if !has_databases || (staged != 0 && staged != selected.moves.len()) {
        return Err(refused("some staged tables are gone: start the restore again"));
    }
    for (database, collation) in &selected.databases {
        let name = identifier(database);
        live.execute(&format!("CREATE DATABASE IF NOT EXISTS {name} COLLATE {}", literal(collation))).await?;
    }
    // Triggers may call these.
    for kind in [Kind::Library, Kind::Function, Kind::Procedure] {
        programs::install(&mut live, definitions, kind, part.replaces).await?;
    }
    let catalog = Catalog::read_all(&mut live).await?;
    if part.replaces {
        drop_replaced(&mut live, &switch, &catalog, staged != 0).await?;
    }
    if staged != 0 {
        rename_locked(&mut live, &switch, &catalog).await?;
    }
    programs::install(&mut live, definitions, Kind::Trigger, part.replaces).await?;
    live.execute("UNLOCK TABLES").await?;
    for kind in [Kind::View, Kind::Event] {
        programs::install(&mut live, definitions, kind, part.replaces).await?;
    }
    live.close().await;
    Ok(())
}

/// Drops the surplus, and the tables whose successors are still staged. Triggers go with their tables.
async fn drop_replaced(
    live: &mut Connection,
    switch: &Switch,
    catalog: &Catalog,
    is_staged: bool,
) -> Result<(), SqlError> {
    let mut doomed: BTreeSet<(Kind, &Name)> = switch.surplus.iter().map(|item| (item.kind, &item.at)).collect();
    if is_staged {
        doomed.extend(switch.selected.moves.iter().map(|one| (Kind::Table, &one.to)));
    }
    let mut tables = Vec::new();
    for item in catalog.items.iter().filter(|item| doomed.contains(&(item.kind, &item.at))) {
        match item.kind {
            Kind::Table => tables.push(item.at.quoted()),
            Kind::Trigger => {}
            Kind::Library | Kind::Function | Kind::Procedure | Kind::View | Kind::Event => {
                live.execute(&format!("DROP {} {}", item.kind.word(), item.at.quoted())).await?;
            }
        }
    }
    if tables.is_empty() {
        return Ok(());
    }
    live.execute(&format!("DROP TABLE {}", tables.join(", "))).await
}

/// Renames all tables at once. They stay locked, so that no client writes to one before it has its triggers.
async fn rename_locked(live: &mut Connection, switch: &Switch, catalog: &Catalog) -> Result<(), SqlError> {
    // MySQL also needs a lock on each table that gets its parent back.
    let inward = switch.selected.inward(catalog, &switch.surplus);
    let children: BTreeSet<&Name> = inward.iter().map(|key| &key.table).collect();
    let mut locks: Vec<String> = children.iter().map(|child| format!("{} WRITE", child.quoted())).collect();
    let mut renames = Vec::new();
    for one in &switch.selected.moves {
        let staged = switch.staged(&one.to).quoted();
        locks.push(format!("{staged} WRITE"));
        renames.push(format!("{staged} TO {}", one.to.quoted()));
    }
    live.execute(&format!("LOCK TABLES {}", locks.join(", "))).await?;
    live.execute(&format!("RENAME TABLE {}", renames.join(", "))).await
}

/// The rows were compared before the switch. Clients may be changing them by now.
pub(super) async fn confirm(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let switch = Switch::load(staging)?;
    let mut live = primary(launch).await?;
    drop_staged(&mut live).await?;
    let catalog = Catalog::read_all(&mut live).await?;
    live.close().await;
    let present: BTreeSet<(Kind, Name)> = catalog.items.iter().map(Item::place).collect();
    // MySQL drops an event whose last time has passed.
    let missing = switch.selected.targets().filter(|item| item.kind != Kind::Event && !present.contains(&item.place()));
    match notes::about("the cluster lacks", missing) {
        Some(problem) => Err(refused(format!("{problem}: restore again"))),
        None => Ok(()),
    }
}
