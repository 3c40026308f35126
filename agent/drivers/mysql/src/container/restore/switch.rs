//! Puts the staged tables of a part in the place of the live ones. Every step is safe to repeat.

use super::programs::{self, Definition};
use super::refused;
use super::rows::SESSION;
use crate::backup::catalog::{Catalog, Item, Kind, Name, STAGED};
use crate::backup::selection::{Part, Selected};
use crate::backup::{notes, server};
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, UNLIMITED, identifier, literal};
use driver_core::backup::staging::Staging;
use driver_core::credentials::Credentials;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The [`Switch`].
pub(super) const SWITCH: &str = "switch";
/// Exists once the last check has passed. From then on, staged tables that are missing have been renamed.
const SWITCHING: &str = "switching";

/// What is staged in the live group, and what the switch does with it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) part: Part,
    pub(super) selected: Selected,
    /// The live objects that the user was shown would be dropped.
    pub(super) surplus: Vec<Item>,
    pub(super) definitions: Vec<Definition>,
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
}

/// Connects to the primary as the superuser, who alone may create objects for any definer.
pub(super) async fn primary(launch: &Launch) -> Result<Connection, TaskError> {
    let secret =
        launch.superuser.as_deref().ok_or_else(|| refused("driver.yaml names no `superuser` Secret: add it"))?;
    let superuser = Credentials::read(secret).map_err(refused)?;
    let endpoint = server::primary_endpoint(&launch.access).await?;
    let mut live = Connection::open(&endpoint, &superuser, &launch.access.security()).await?;
    live.execute(SESSION).await?;
    live.set_deadline(UNLIMITED);
    Ok(live)
}

/// Drops the staged databases of any restore.
pub(super) async fn drop_staged(client: &mut Connection) -> Result<(), TaskError> {
    client.execute("SET SESSION foreign_key_checks = 0").await?;
    for row in client.rows(&format!("SHOW DATABASES LIKE '{STAGED}%'")).await? {
        client.execute(&format!("DROP DATABASE IF EXISTS {}", identifier(row.text(0)))).await?;
    }
    Ok(())
}

async fn count_staged(live: &mut Connection) -> Result<usize, SqlError> {
    let query = format!("SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA LIKE '{STAGED}%'");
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
    let surplus = switch.part.fit(&switch.selected, &Catalog::read(&mut live).await?).map_err(refused)?;
    let shown: BTreeSet<(Kind, &Name)> = switch.surplus.iter().map(|item| (item.kind, &item.at)).collect();
    if let Some(new) = surplus.iter().find(|item| !shown.contains(&(item.kind, &item.at))) {
        return Err(refused(format!("the {new} was created after the staging, and would be dropped: restore again")));
    }
    require_definers(&mut live, &switch.selected).await?;
    live.close().await;
    Ok(())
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
    let staged = count_staged(&mut live).await?;
    if staged != 0 && staged != selected.moves.len() {
        return Err(refused("some staged tables are gone: start the restore again"));
    }
    for (database, collation) in &selected.databases {
        let name = identifier(database);
        live.execute(&format!("CREATE DATABASE IF NOT EXISTS {name} COLLATE {}", literal(collation))).await?;
    }
    // Triggers may call these.
    for kind in [Kind::Function, Kind::Procedure] {
        programs::install(&mut live, definitions, kind, part.replaces).await?;
    }
    if part.replaces {
        drop_replaced(&mut live, &switch, staged != 0).await?;
    }
    if staged != 0 {
        rename_locked(&mut live, &switch).await?;
    }
    programs::install(&mut live, definitions, Kind::Trigger, part.replaces).await?;
    live.execute("UNLOCK TABLES").await?;
    for kind in [Kind::View, Kind::Event] {
        programs::install(&mut live, definitions, kind, part.replaces).await?;
    }
    drop_staged(&mut live).await?;
    live.close().await;
    Ok(())
}

/// Drops the surplus, and the tables whose successors are still staged. Triggers go with their tables.
async fn drop_replaced(live: &mut Connection, switch: &Switch, is_staged: bool) -> Result<(), SqlError> {
    let mut doomed: BTreeSet<(Kind, &Name)> = switch.surplus.iter().map(|item| (item.kind, &item.at)).collect();
    if is_staged {
        doomed.extend(switch.selected.moves.iter().map(|one| (Kind::Table, &one.to)));
    }
    let catalog = Catalog::read(live).await?;
    let mut tables = Vec::new();
    for item in catalog.items.iter().filter(|item| doomed.contains(&(item.kind, &item.at))) {
        match item.kind {
            Kind::Table => tables.push(item.at.quoted()),
            Kind::Trigger => {}
            Kind::Function | Kind::Procedure | Kind::View | Kind::Event => {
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
async fn rename_locked(live: &mut Connection, switch: &Switch) -> Result<(), SqlError> {
    let mut locks = Vec::new();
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
    let catalog = Catalog::read(&mut live).await?;
    live.close().await;
    let present: BTreeSet<(Kind, Name)> = catalog.items.iter().map(Item::place).collect();
    // MySQL drops an event whose last time has passed.
    let missing = switch.selected.targets().filter(|item| item.kind != Kind::Event && !present.contains(&item.place()));
    match notes::about("the cluster lacks", missing) {
        Some(problem) => Err(refused(format!("{problem}: restore again"))),
        None => Ok(()),
    }
}
