//! Changes the live data, from the sealed files alone.

use super::folders::Attempt;
use super::jmx::{self, Call};
use super::plan::{self, RestorePlan};
use super::sealed::{SEALED, Sealed, sealed_folder};
use super::share::is_index_file;
use super::{agreement, declared_users, fit, grants, salvage, shared_ring};
use crate::backup::session::Session;
use crate::backup::task::Task;
use crate::backup::{gate, roles, schema};
use crate::mutex::locked;
use crate::quote::name as quoted;
use driver_core::backup::Result;
use driver_core::backup::format::{Schema, SchemaObject};
use protocol::backup::Failure;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The workspace entry that shows that this member has staged and checked everything.
const RECHECKED: &str = "rechecked";
/// The workspace entry with [`Loaded`].
pub(super) const LOADED: &str = "loaded";
/// The number of tables that one JVM imports, and so the most that an interruption repeats.
const TABLES_AT_ONCE: usize = 50;

/// The folder of each live table that has taken its sealed files.
pub(super) type Loaded = BTreeMap<String, String>;

/// An approval can take hours, in which the schema, the passwords and the volume may have changed.
pub(super) async fn recheck(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    for (table, files) in task.workspace.require::<Sealed>(SEALED)? {
        for (file, size) in files {
            let path = sealed_folder(task, &table).join(file);
            if !task.workspace.volume().metadata(&path).is_ok_and(|found| found.len() == size) {
                return Err(Failure::permanent(format!(
                    "the staged file {} has changed or is gone: run the restore again",
                    path.display()
                )));
            }
        }
    }
    let session = &mut task.server.admin_session().await?;
    roles::read(task.server).await?;
    shared_ring::check_unchanged(session, plan).await?;
    if plan::ring(task, session).await? != plan.ring {
        return Err(Failure::permanent("token ranges have moved since the data was staged: run the restore again"));
    }
    agreement::await_agreement(task, session).await?;
    let live = schema::read(session).await?;
    plan.fit(&live)?;
    salvage::spare_live_tables(task, &live)?;
    task.workspace.save(RECHECKED, &())
}

pub(super) async fn prepare(task: &Task<'_>, mut plan: RestorePlan) -> Result<()> {
    let workspace = task.workspace;
    workspace.require::<()>(RECHECKED)?;
    let session = &mut task.server.admin_session().await?;
    let live_roles = workspace.once("roles", roles::read(task.server)).await?;
    // The users may have changed while the restore waited for its approval, so the saved plan has the backup's own rows.
    let datacenter = session.topology().await?.datacenter;
    declared_users::enforce(&mut plan.roles, &live_roles, &locked(task.declared_users), &datacenter);
    let plan = &plan;
    let surviving: Schema = workspace.once("surviving", async { plan.fit(&schema::read(session).await?) }).await?;
    workspace.once("dropped", drop_replaced(session, plan)).await?;
    // A member that sees a table's drop and creation at once could take them for a change of the same table.
    agreement::await_agreement(task, session).await?;
    // An index would keep a repeated attempt from dropping and adding a column again.
    workspace.once("created", create_tables(session, plan, &surviving)).await?;
    let is_early = |index: &&SchemaObject| {
        let name = index.table.as_ref().filter(|table| !surviving.tables.contains_key(*table));
        let table = name.and_then(|name| schema::table_object(&plan.schema, name));
        table.is_some_and(|table| !gate::blocks(table, index))
    };
    // These come before the import, so that it uses their files.
    for index in plan.schema.objects.iter().filter(|object| fit::is_storage_attached(object)).filter(is_early) {
        create(session, index).await?;
    }
    grants::restore(session, plan, &surviving, &live_roles).await?;
    agreement::await_agreement(task, session).await
}

async fn drop_replaced(session: &mut Session, plan: &RestorePlan) -> Result<()> {
    shared_ring::check_unchanged(session, plan).await?;
    let live = schema::read(session).await?;
    let surviving = fit::surviving(&plan.schema, &live, &plan.mode);
    for keyspace in live.replication.keys().filter(|keyspace| !surviving.replication.contains_key(*keyspace)) {
        session.run(&format!("DROP KEYSPACE IF EXISTS {}", quoted(keyspace))).await?;
    }
    let mut tables: Vec<_> = live.tables.iter().collect();
    tables.retain(|(name, _)| {
        surviving.replication.contains_key(schema::split(name).0) && !surviving.tables.contains_key(*name)
    });
    // Cassandra refuses to drop a table that has views.
    tables.sort_by_key(|(_, table)| table.base.is_none());
    for (name, table) in tables {
        session.run(&format!("DROP {}", schema::reference(name, table))).await?;
    }
    Ok(())
}

async fn create_tables(session: &mut Session, plan: &RestorePlan, surviving: &Schema) -> Result<()> {
    let comes_first = |object: &&SchemaObject| object.table.is_none() || object.kind == "table";
    for object in plan.schema.objects.iter().filter(comes_first).filter(|object| fit::is_missing(object, surviving)) {
        if object.kind == "table" {
            create(session, &gate::closed(object)).await?;
        } else {
            create(session, object).await?;
        }
    }
    // A client that creates its schema when it starts may have been quicker.
    let interfered =
        |error| Failure::permanent(format!("a client has changed the schema meanwhile, so stop it: {error}"));
    let live = schema::read(session).await?;
    let without_closed = fit::surviving(&plan.schema, &live, &fit::Mode::Merge);
    fit::check(&plan.schema, &without_closed, &fit::Mode::Merge).map_err(interfered)
}

async fn create(session: &mut Session, object: &SchemaObject) -> Result<()> {
    // These are the answers to statements that an interrupted attempt has run.
    const REPEATED: &[&str] = &["already exist", "was not found in table"];
    for statement in schema::create_statements(object, &[]) {
        session.run_unless(&statement, REPEATED).await.map_err(|error| schema::not_created(object, error))?;
    }
    Ok(())
}

pub(super) async fn load(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    task.workspace.require::<()>(RECHECKED)?;
    let sealed: Sealed = task.workspace.require(SEALED)?;
    let mut loaded: Loaded = task.workspace.load(LOADED)?.unwrap_or_default();
    let (done, left): (Vec<_>, Vec<_>) = sealed.iter().partition(|(name, _)| loaded.contains_key(*name));
    let bytes =
        |tables: &[(&String, &BTreeMap<String, u64>)]| tables.iter().flat_map(|(_, files)| files.values()).sum::<u64>();
    task.meter.set(bytes(&done), bytes(&done) + bytes(&left));
    let live = schema::read(&mut task.server.session().await?).await?;
    for tables in left.chunks(TABLES_AT_ONCE) {
        let mut attempt = Attempt::new(task.workspace);
        let mut calls = Vec::new();
        for (name, files) in tables {
            let live_table = live
                .tables
                .get(*name)
                .ok_or_else(|| Failure::permanent(format!("table {name} has been dropped meanwhile")))?;
            loaded.insert((*name).clone(), live_table.folder.clone());
            let uses_index_files = fit::has_same_index_files(name, &plan.schema, &live);
            let files = files.keys().filter(|file| uses_index_files || !is_index_file(file));
            let paths: Vec<PathBuf> = files.map(|file| sealed_folder(task, name).join(file)).collect();
            if !paths.is_empty() {
                let (keyspace, table) = schema::split(name);
                let folder = attempt.link_for_import(keyspace, table, &paths)?;
                calls.push(Call::Import { keyspace, table, folder, verify: false });
            }
        }
        // Cassandra has accepted these files before, and giving up would leave the tables empty.
        jmx::run(task, &calls).await.map_err(Failure::transient)?;
        attempt.finish()?;
        // Cassandra does not sync the moves of an import, and the sealed files are removed next.
        task.workspace.sync_volume()?;
        task.workspace.save(LOADED, &loaded)?;
        for (name, _) in tables {
            task.workspace.remove_below(&sealed_folder(task, name))?;
        }
        task.meter.advance(bytes(tables));
    }
    shared_ring::spread(task, &sealed).await
}

/// Opens the new tables, and creates the views, indexes and triggers that are missing. They are built from the loaded rows.
pub(super) async fn finish(task: &Task<'_>, plan: &RestorePlan) -> Result<()> {
    let session = &mut task.server.admin_session().await?;
    let live = schema::read(session).await?;
    for object in &plan.schema.objects {
        let Some(table) = &object.table else { continue };
        if object.kind != "table" && fit::is_missing(object, &live) {
            create(session, object).await?;
        } else if object.kind == "table"
            && live.tables.get(table).is_some_and(gate::is_closed)
            && let Some(open) = gate::open(object)
        {
            session.run(&open).await?;
        }
    }
    agreement::await_agreement(task, session).await
}
