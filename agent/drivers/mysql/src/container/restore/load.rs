//! Copies tables from a private server into databases of the live group that have temporary names.
//!
//! The tables first get those names in the private server. So MySQL itself rewrites their foreign keys and constraints, and no
//! definition is edited as text.

use super::keys::ForeignKey;
use super::programs::Definition;
use super::rows::{Rows, SESSION, UTC, default_zone};
use super::switch::{self, SWITCH, Switch};
use super::{PASSING, explain, may_pass, read_only, refused, views};
use crate::backup::catalog::{Catalog, Item, Kind, Name};
use crate::backup::handover::{LOADING, PROGRESS};
use crate::backup::notes;
use crate::backup::selection::{Part, Selected};
use crate::backup::server::require_row;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier, literal};
use driver_core::backup::staging::Staging;
use mysql_async::prelude::Queryable;

/// A loaded table is on each member's volume as itself, and in the binary log.
const COPIES: u64 = 2;
const NEW_CLUSTER: &str = "name the other tables with `--only`, or restore into a new cluster";

/// Loads what the user has named, and returns the notes. No live object changes.
pub(super) async fn part(
    launch: &Launch,
    staging: &Staging<'_>,
    saved: &mut Connection,
    part: &Part,
    mut selected: Selected,
) -> Result<Vec<String>, TaskError> {
    let directory = staging.directory();
    saved.execute(&SESSION).await?;
    let broken = take_broken_views(saved, &mut selected).await?;
    let mut live = switch::primary(launch).await?;
    let catalog = Catalog::read_all(&mut live).await?;
    let surplus = part.fit(&selected, &catalog).map_err(refused)?;
    switch::require_definers(&mut live, &selected).await?;
    read_only::require_writable(&mut live, &catalog, &selected, &surplus).await?;
    let definitions = read_definitions(saved, &selected).await?;
    let keys = ForeignKey::read_all(saved, &selected.outward).await?;
    let mut switch = Switch { part: part.clone(), selected, surplus, definitions, keys, trials: Vec::new() };
    switch.trials = views::trials(saved, &switch).await?;
    let mut lines = Vec::from_iter(notes::about("leaves out what is broken in the backup:", &broken));
    lines.extend(notes::of_part(&switch.selected, &switch.surplus));
    lines.extend(side_effects(&mut live, &catalog, &switch).await?);
    lines.extend(other_collations(saved, &catalog, &switch.selected).await?);
    let sizes = require_space(launch, saved, &switch.selected).await?;

    staging.save(LOADING, &true).map_err(failed("write to", &directory))?;
    switch::drop_staged(&mut live).await?;
    for (database, collation) in &switch.selected.databases {
        let name = identifier(&switch.staged_database(database));
        let create = format!("CREATE DATABASE {name} COLLATE {}", literal(collation));
        saved.execute(&create).await?;
        live.execute(&create).await?;
    }
    try_routines(&mut live, &switch).await?;
    rename_in_backup(saved, &switch).await?;
    let total: u64 = sizes.iter().sum();
    let mut done = 0;
    let mut retyped = Vec::new();
    for (one, bytes) in switch.selected.moves.iter().zip(sizes) {
        let progress = |rows: u64, all: u64| {
            let share = bytes / 1000 * (rows * 1000 / all.max(1));
            staging.save(PROGRESS, &(done + share, total)).map_err(failed("write to", &directory))
        };
        let at = switch.staged(&one.to);
        let rows = Rows::of(saved, &at).await?;
        load_table(saved, &mut live, &rows, &at, &one.from, progress).await?;
        if rows.changes_documents(saved).await? {
            retyped.push(&one.to);
        }
        // The first queries after the switch need statistics.
        live.execute(&format!("ANALYZE TABLE {}", at.quoted())).await?;
        done += bytes;
    }
    try_triggers(&mut live, &switch).await?;
    views::try_all(&mut live, &switch).await?;
    switch.require_parents(&mut live, &catalog).await?;
    live.close().await;
    lines.extend(notes::about("dates, blobs and long decimals inside JSON become strings and doubles in", retyped));
    staging.save(SWITCH, &switch).map_err(failed("write to", &directory))?;
    Ok(lines)
}

/// Creates and fills the staged table `at`, which the user knows as `shown`.
///
/// Generated columns, their indexes and checks were computed in the writers' time zone. That is usually the server's or UTC.
async fn load_table(
    saved: &mut Connection,
    live: &mut Connection,
    rows: &Rows,
    at: &Name,
    shown: &Name,
    progress: impl Fn(u64, u64) -> Result<(), TaskError>,
) -> Result<(), TaskError> {
    let cannot_create = |error| explain(error, &format!("this cluster cannot create {shown}"), NEW_CLUSTER);
    if let Some(zone) = default_zone(live).await? {
        create_table_in(saved, live, at, &at.database).await.map_err(cannot_create)?;
        match rows.copy(saved, live, shown, &zone, &progress).await {
            Err(error) if !may_pass(&error) => tracing::info!(%error, zone, "loading {shown} again, in UTC"),
            result => return result,
        }
        live.execute(&SESSION).await?;
        live.execute(&format!("DROP TABLE {}", at.quoted())).await?;
    }
    create_table_in(saved, live, at, &at.database).await.map_err(cannot_create)?;
    rows.copy(saved, live, shown, UTC, &progress).await
}

/// Removes and returns the views that cannot be read in the backup. The switch could not create them.
async fn take_broken_views(saved: &mut Connection, selected: &mut Selected) -> Result<Vec<Item>, TaskError> {
    let mut broken = Vec::new();
    for view in selected.programs.iter().filter(|item| item.kind == Kind::View) {
        match saved.execute(&format!("SELECT 1 FROM {} LIMIT 0", view.at.quoted())).await {
            Ok(()) => {}
            Err(error) if error.code().is_some_and(|code| !PASSING.contains(&code)) => broken.push(view.clone()),
            Err(error) => return Err(error.into()),
        }
    }
    selected.programs.retain(|item| !broken.contains(item));
    if !broken.is_empty() && selected.targets().next().is_none() {
        return Err(refused(format!("the backup cannot read the {}: use an earlier one", notes::listed(&broken))));
    }
    Ok(broken)
}

async fn read_definitions(saved: &mut Connection, selected: &Selected) -> Result<Vec<Definition>, TaskError> {
    let mut definitions = Vec::new();
    for item in &selected.programs {
        let definition = Definition::read(saved, item).await?;
        let definition = definition.ok_or_else(|| refused(format!("the backup has no definition of the {item}")))?;
        // The switch would notice only after it has dropped the live object.
        definition.encode(saved).await.map_err(|error| explain(error, "this part cannot be restored", NEW_CLUSTER))?;
        definitions.push(definition);
    }
    Ok(definitions)
}

fn is_routine(item: &Item) -> bool {
    matches!(item.kind, Kind::Library | Kind::Function | Kind::Procedure)
}

/// Notes on what the switch loses, or leaves unlike the backup.
async fn side_effects(live: &mut Connection, catalog: &Catalog, switch: &Switch) -> Result<Vec<String>, SqlError> {
    let mut replaced = Vec::new();
    for definition in switch.definitions.iter().filter(|one| is_routine(&one.item)) {
        let item = &definition.item;
        if catalog.databases.contains_key(&item.at.database)
            && Definition::read(live, item).await?.is_some_and(|current| !definition.matches(&current))
        {
            replaced.push(&item.at);
        }
    }
    let mut unlike = Vec::new();
    for (database, collation) in &switch.selected.databases {
        if catalog.databases.get(database).is_some_and(|current| current != collation) {
            unlike.push(database.escape_debug().to_string());
        }
    }
    let lines = [
        notes::about("MySQL drops the grants on a routine that is replaced, so repeat those on", replaced),
        notes::about("the default collation for new tables stays unlike the backup's in", unlike),
    ];
    Ok(lines.into_iter().flatten().collect())
}

/// A program takes its database's current collation. Changing that for a moment would lock all of the live database's tables.
async fn other_collations(
    saved: &mut Connection,
    live: &Catalog,
    selected: &Selected,
) -> Result<Option<String>, SqlError> {
    let mut changed = Vec::new();
    for item in &selected.programs {
        let shown = require_row(saved, &format!("SHOW CREATE {} {}", item.kind.word(), item.at.quoted())).await?;
        let current = live.databases.get(&item.at.database).or(selected.databases.get(&item.at.database));
        if shown.named("Database Collation").zip(current).is_some_and(|(own, current)| own != current) {
            changed.push(&item.at);
        }
    }
    Ok(notes::about("variables may get the database's newer collation, so test", changed))
}

/// The size of each table, if all fit. The other members' volumes hold no backup, so this one has the least room.
async fn require_space(launch: &Launch, saved: &mut Connection, selected: &Selected) -> Result<Vec<u64>, TaskError> {
    let mut sizes = Vec::new();
    for one in &selected.moves {
        saved.execute(&format!("ANALYZE TABLE {}", one.from.quoted())).await?;
        let query = format!(
            "SELECT DATA_LENGTH + INDEX_LENGTH FROM information_schema.TABLES WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {}",
            literal(&one.from.database),
            literal(&one.from.name)
        );
        sizes.push(require_row(saved, &query).await?.number(0).unwrap_or(0));
    }
    let needed = COPIES * sizes.iter().sum::<u64>();
    let free = launch.files.disk().map_or(u64::MAX, |disk| disk.total.saturating_sub(disk.used));
    if free < needed {
        return Err(refused(format!(
            "loading the tables needs {} MiB on each volume, but {} MiB are free beside the backup: expand the volumes",
            needed >> 20,
            free >> 20
        )));
    }
    Ok(sizes)
}

/// Proves that the live server accepts the routines. They go with the staged databases.
async fn try_routines(live: &mut Connection, switch: &Switch) -> Result<(), TaskError> {
    for definition in switch.definitions.iter().filter(|one| is_routine(&one.item)) {
        let item = &definition.item;
        let created = definition.create_in(live, &switch.staged_database(&item.at.database)).await;
        created.map_err(|error| explain(error, &format!("this cluster cannot create the {item}"), NEW_CLUSTER))?;
    }
    Ok(())
}

/// Proves the same for the triggers, of which one may name a column that was dropped before the backup.
async fn try_triggers(live: &mut Connection, switch: &Switch) -> Result<(), TaskError> {
    for definition in switch.definitions.iter().filter(|one| one.item.kind == Kind::Trigger) {
        let item = &definition.item;
        let staged = switch.staged(&item.at);
        let created = definition.create_in(live, &staged.database).await;
        let remedy = "restore only the tables with `--as`";
        created.map_err(|error| explain(error, &format!("this cluster cannot create the {item}"), remedy))?;
        // A table with a trigger cannot leave its database.
        live.execute(&format!("DROP TRIGGER {}", staged.quoted())).await?;
    }
    Ok(())
}

async fn rename_in_backup(saved: &mut Connection, switch: &Switch) -> Result<(), SqlError> {
    let Selected { moves, programs, left_out, cut, outward, .. } = &switch.selected;
    // A table with a trigger cannot leave its database.
    for trigger in programs.iter().chain(left_out).filter(|item| item.kind == Kind::Trigger) {
        saved.execute(&format!("DROP TRIGGER {}", trigger.at.quoted())).await?;
    }
    // A key to a live table would restrict its clients while the restore waits for approval.
    for key in cut.iter().chain(outward) {
        saved
            .execute(&format!("ALTER TABLE {} DROP FOREIGN KEY {}", key.table.quoted(), identifier(&key.name)))
            .await?;
    }
    for one in moves {
        saved.execute(&format!("RENAME TABLE {} TO {}", one.from.quoted(), switch.staged(&one.to).quoted())).await?;
    }
    Ok(())
}

/// The definition travels as bytes. Its expressions have literals in their own character sets, which a conversion garbles.
pub(crate) async fn create_table_in(
    saved: &mut Connection,
    live: &mut Connection,
    at: &Name,
    database: &str,
) -> Result<(), SqlError> {
    saved.execute("SET SESSION character_set_results = 'binary'").await?;
    let show = format!("SHOW CREATE TABLE {}", at.quoted());
    let shown = saved.session()?.query_first::<mysql_async::Row, _>(show).await;
    saved.execute("SET NAMES utf8mb4").await?;
    let definition = shown?.and_then(|mut row| row.take::<Vec<u8>, _>("Create Table"));
    let definition = definition.ok_or_else(|| SqlError::Unexpected(format!("{at} has no definition")))?;
    live.execute(&format!("USE {}", identifier(database))).await?;
    Ok(live.session()?.query_drop(definition).await?)
}
