//! Compares a member's tables with the backup, and waits until its indexes and views are built.

use super::fit;
use super::plan::RestorePlan;
use super::sealed::{SEALED, Sealed};
use super::switch::{LOADED, Loaded};
use crate::backup::schema;
use crate::backup::session::Session;
use crate::backup::task::Task;
use driver_core::backup::Result;
use driver_core::backup::format::{Schema, SchemaObject};
use protocol::backup::Failure;
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_millis(250);
/// The number of polls after which a build that is not running is reported. They take two minutes.
const MOST_IDLE_POLLS: u32 = 480;

pub(super) async fn confirm(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let session = &mut task.server.admin_session().await?;
    let sealed: Sealed = task.workspace.require(SEALED)?;
    let loaded: Loaded = task.workspace.load(LOADED)?.unwrap_or_default();
    let mut idle_polls = 0;
    loop {
        let live = schema::read(session).await?;
        compare(&plan.schema, &live, &sealed, &loaded)?;
        let Some(unbuilt) = first_unbuilt(session, &plan.schema, &live).await? else { return Ok(()) };
        let is_building = session.busy_keyspaces().await?.contains(&unbuilt.keyspace);
        idle_polls = if is_building { 0 } else { idle_polls + 1 };
        if idle_polls > MOST_IDLE_POLLS {
            let name = format!("{} {}.{}", unbuilt.kind.replace('_', " "), unbuilt.keyspace, unbuilt.name);
            return Err(Failure::transient(format!(
                "{name} is not built, and no build is running: see the database's log"
            )));
        }
        tokio::time::sleep(if is_building { POLL_EVERY * 4 } else { POLL_EVERY }).await;
    }
}

fn compare(saved: &Schema, live: &Schema, sealed: &Sealed, loaded: &Loaded) -> Result<()> {
    for (name, _) in saved.tables.iter().filter(|(_, table)| table.base.is_none()) {
        fit::compare(name, saved, live)
            .map_err(|why| Failure::permanent(format!("table {name} does not match the backup, because {why}")))?;
        let folder = live.tables.get(name).map(|table| &table.folder);
        if !sealed.contains_key(name) || loaded.get(name) != folder {
            let message = format!("table {name} is not the one that was loaded: a client has created it again");
            return Err(Failure::permanent(message));
        }
    }
    for object in &saved.objects {
        let is_other_type =
            object.kind == "type" && schema::find(live, object).is_some_and(|live| !fit::type_fits(object, live));
        if fit::is_missing(object, live) || is_other_type {
            let message = format!("{} {}.{} does not match the backup", object.kind, object.keyspace, object.name);
            return Err(Failure::permanent(message));
        }
    }
    Ok(())
}

async fn first_unbuilt<'a>(
    session: &mut Session,
    saved: &'a Schema,
    live: &Schema,
) -> Result<Option<&'a SchemaObject>> {
    // The first column holds the keyspace, whatever its name says.
    let mut built: Vec<(String, String)> =
        session.rows("SELECT table_name, index_name FROM system.\"IndexInfo\"").await?;
    built.extend(session.rows("SELECT keyspace_name, view_name FROM system.built_views").await?);
    let needs_build = |object: &&SchemaObject| {
        (object.kind == "index" || object.kind == "materialized_view") && schema::find(live, object).is_some()
    };
    let is_built = |object: &SchemaObject| built.contains(&(object.keyspace.clone(), object.name.clone()));
    Ok(saved.objects.iter().filter(needs_build).find(|object| !is_built(object)))
}
