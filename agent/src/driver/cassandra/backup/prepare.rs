//! Creates the schema and roles of a restore, and keeps tombstones until it ends. One member does this.

use super::plan::{self, RestorePlan, selects_keyspace};
use super::session::{Server, Session};
use super::{Task, roles, schema};
use crate::backup::format::{Schema, SchemaObject};
use crate::backup::{Result, Workspace};
use crate::driver::cassandra::roles::name as quoted;
use protocol::backup::{Action, Failure};
use std::collections::BTreeMap;
use std::time::Duration;

/// The workspace entry with each table's own and raised `gc_grace_seconds`.
const RAISED: &str = "gc-grace";
/// How long after its start a restore keeps tombstones, in seconds.
const KEEP_FOR: u64 = 30 * 86_400;

pub(super) async fn run(task: &Task<'_>) -> Result<()> {
    let (work, workspace) = (&task.run.task.work, task.workspace);
    let plan: RestorePlan = workspace.require(plan::SAVED)?;
    let session = &mut task.server.admin_session().await?;
    let live_roles = workspace.once("roles", roles::read(task.server)).await?;
    if work.action == Action::Replace {
        workspace.once("dropped", drop_selected(session, &plan.schema, &work.only)).await?;
        // A member that sees a table's drop and creation at once could take them for a change of the same table.
        await_agreement(task, session).await?;
    }
    let datacenter = session.member("").await?.datacenter;
    let before = workspace.once("schema", schema::read(session)).await?;
    for object in plan.schema.objects.iter().filter(|object| is_missing(object, &before)) {
        for statement in schema::create_statements(object, &plan.datacenter, &datacenter) {
            // These are the answers to statements that an interrupted attempt has run.
            let is_repeat = |error: &Failure| {
                ["already exist", "was not found in table"].iter().any(|text| error.message.contains(text))
            };
            if let Some(error) = session.run(&statement).await.err().filter(|error| !is_repeat(error)) {
                return Err(Failure::transient(format!("cannot create {} {}: {error}", object.kind, object.name)));
            }
        }
    }
    if work.action == Action::Replace {
        roles::grant_again(session, &live_roles).await?;
    }
    if work.from.is_some() && work.only.is_empty() {
        roles::add_missing(session, &plan.roles, &live_roles).await?;
    }
    keep_tombstones(task, session, &plan).await?;
    await_agreement(task, session).await
}

/// A table that exists keeps the indexes that it has.
fn is_missing(object: &SchemaObject, live: &Schema) -> bool {
    let is_same = |other: &SchemaObject| {
        (&other.keyspace, &other.kind, &other.name) == (&object.keyspace, &object.kind, &object.name)
    };
    object.table.as_ref().map_or_else(|| !live.objects.iter().any(is_same), |table| !live.tables.contains_key(table))
}

async fn drop_selected(session: &mut Session, saved: &Schema, only: &[String]) -> Result<()> {
    for keyspace in saved.replication.keys().filter(|keyspace| selects_keyspace(only, keyspace)) {
        session.run(&format!("DROP KEYSPACE IF EXISTS {}", quoted(keyspace))).await?;
    }
    let mut tables: Vec<_> = schema::read(session).await?.tables.into_iter().collect();
    tables.retain(|(name, table)| saved.tables.contains_key(table.base.as_ref().unwrap_or(name)));
    // Cassandra refuses to drop a table that has views.
    tables.sort_by_key(|(_, table)| table.base.is_none());
    for (name, table) in tables {
        session.run(&format!("DROP {}", schema::reference(&name, &table))).await?;
    }
    Ok(())
}

async fn await_agreement(task: &Task<'_>, session: &mut Session) -> Result<()> {
    const PEERS: &str = "SELECT CAST(host_id AS text), CAST(schema_version AS text) FROM system.peers_v2";
    task.rank()?;
    for _ in 0..300 {
        let own = Some(session.member("").await?.schema_version);
        let peers: Vec<(Option<String>, Option<String>)> = session.rows(PEERS).await?;
        let mut others = task.run.ring.iter().filter(|host| **host != task.run.host);
        if others.all(|host| peers.contains(&(Some(host.to_string()), own.clone()))) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Err(Failure::transient("the members do not agree on the schema: check `nodetool describecluster`"))
}

/// Raises `gc_grace_seconds` by the age of the backup. Otherwise compaction could purge a restored tombstone before the row
/// that it deletes arrives from another replica. Unlike `nodetool disableautocompaction`, this survives a restart.
async fn keep_tombstones(task: &Task<'_>, session: &mut Session, plan: &RestorePlan) -> Result<()> {
    let extra = i32::try_from(task.run.task.started.saturating_sub(plan.created) + KEEP_FOR).unwrap_or(i32::MAX);
    let live = schema::read(session).await?;
    let tables = live.tables.iter().filter(|(name, _)| plan.schema.tables.contains_key(*name));
    let values = tables.map(|(name, table)| (name.clone(), (table.gc_grace, table.gc_grace.saturating_add(extra))));
    let raised: BTreeMap<String, (i32, i32)> = task.workspace.once(RAISED, async { Ok(values.collect()) }).await?;
    change_gc_grace(session, raised).await
}

/// Sets `gc_grace_seconds` back, if this member has raised it.
pub(super) async fn release_tombstones(server: Server<'_>, workspace: Workspace<'_>) -> Result<()> {
    let Some(raised) = workspace.load::<BTreeMap<String, (i32, i32)>>(RAISED)? else { return Ok(()) };
    let lowered = raised.into_iter().map(|(name, (own, raised))| (name, (raised, own)));
    change_gc_grace(&mut server.admin_session().await?, lowered.collect()).await
}

/// Changes each table from the first value to the second. A value that the user has set meanwhile stays.
async fn change_gc_grace(session: &mut Session, changes: BTreeMap<String, (i32, i32)>) -> Result<()> {
    for (name, table) in schema::read(session).await?.tables {
        if let Some((_, to)) = changes.get(&name).filter(|(from, _)| *from == table.gc_grace) {
            session.run(&format!("ALTER {} WITH gc_grace_seconds = {to}", schema::reference(&name, &table))).await?;
        }
    }
    Ok(())
}
