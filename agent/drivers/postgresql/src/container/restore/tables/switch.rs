//! Moves the staged tables into their schemas in the live database, all in one transaction.

use super::catalog::{self, IS_STAGED, Object};
use super::{connect, locks, other_way, shown};
use crate::backup::handover::{Dependent, StagedTables};
use crate::backup::part::{Move, PartError, is_leftover};
use crate::backup::tables::{free_name, name_in_copy};
use crate::container::restore::live::Primary;
use crate::container::restore::notes::about_all;
use crate::container::restore::{explained, is_passing};
use crate::container::{TaskError, refused};
use crate::sql::{Connection, Row, SqlError, identifier, literal};
use std::collections::{BTreeMap, BTreeSet};

/// Clients queue behind a lock that is only requested, so the switch gives up soon and is tried again.
const BEGIN: &str = "BEGIN; SET LOCAL lock_timeout = '2s'";
const USE_A_COPY: &str = "restore under another name with `--as`, and copy the rows";

/// Does the switch, and takes it back. So a refusal, or a wait for a lock, comes while a cancellation is still harmless.
pub(crate) async fn check(primary: &Primary<'_>, staged: &StagedTables) -> Result<(), TaskError> {
    let live = connect(primary, &staged.database).await?;
    if is_staged(&live, staged).await? {
        let watcher = connect(primary, &staged.database).await?;
        locks::watch(&watcher, &live, begin(&live, staged)).await?;
        live.execute("ROLLBACK").await?;
    }
    Ok(())
}

/// Does the switch, or what an earlier attempt has left of it. Returns the notes.
pub(crate) async fn switch(primary: &Primary<'_>, staged: &StagedTables) -> Result<Vec<String>, TaskError> {
    let live = connect(primary, &staged.database).await?;
    let mut remedies = Vec::new();
    if is_staged(&live, staged).await? {
        let watcher = connect(primary, &staged.database).await?;
        remedies = locks::watch(&watcher, &live, begin(&live, staged)).await?;
        live.execute("COMMIT").await?;
        tracing::info!(database = staged.database, "gave the staged tables their names");
    }
    let mut lost = Vec::new();
    let mut violated = Vec::new();
    for Dependent { what, lookup, validation, .. } in &staged.dependents {
        if !catalog::exists(&live, lookup).await? {
            lost.push(what.clone());
        } else if let Some(validation) = validation
            && refusal(&live, validation, what).await?.is_some()
        {
            violated.push(what.clone());
        }
    }
    // A missing policy changes who sees which rows, and the note has room for few names.
    lost.sort_by_key(|what| !what.starts_with("policy "));
    let mut notes = Vec::from_iter(about_all("warning: not restored:", &lost));
    notes.extend(about_all("warning: NOT VALID, because rows fail it:", &violated));
    notes.extend(remedies);
    Ok(notes)
}

/// Does the switch up to its commit. Returns the remedy for each partition that stays detached.
async fn begin(live: &Connection, staged: &StagedTables) -> Result<Vec<String>, TaskError> {
    live.execute(BEGIN).await?;
    place(live, staged).await?;
    let mut remedies = Vec::new();
    for dependent in &staged.dependents {
        if let Some(error) = add(live, dependent).await?
            && dependent.is_parent
        {
            remedies.push(remedy_for_detached(dependent, &error));
        }
    }
    Ok(remedies)
}

fn remedy_for_detached(parent: &Dependent, error: &SqlError) -> String {
    let attach = parent.attempts.concat();
    if error.says("default partition") {
        return format!(
            "the default partition has rows in a restored partition's range: move them to the restored one, and run: {attach}"
        );
    }
    format!("a restored table does not fit its parent ({error}): fix that, and run: {attach}")
}

pub(crate) async fn confirm(primary: &Primary<'_>, staged: &StagedTables) -> Result<(), TaskError> {
    if is_staged(&connect(primary, &staged.database).await?, staged).await? {
        return Err(refused("a restored table does not have its name: restore again"));
    }
    Ok(())
}

/// Takes back what an unfinished restore has done to this database, if that still takes connections.
pub(crate) async fn unstage(primary: &Primary<'_>, database: &str) -> Result<(), SqlError> {
    let query = format!(
        "SELECT FROM pg_database WHERE datname = {} AND datallowconn AND datconnlimit <> -2",
        literal(database)
    );
    if primary.connect_to(crate::access::DATABASE).await?.rows(&query).await?.is_empty() {
        return Ok(());
    }
    drop_leftovers(&primary.connect_to(database).await?).await
}

/// Drops the staged schemas of any restore.
pub(super) async fn drop_leftovers(session: &Connection) -> Result<(), SqlError> {
    for schema in session.rows("SELECT nspname FROM pg_namespace").await? {
        if is_leftover(schema.text(0)) {
            session.execute(&format!("DROP SCHEMA {} CASCADE", identifier(schema.text(0)))).await?;
        }
    }
    Ok(())
}

pub(super) async fn has_schema(session: &Connection, name: &str) -> Result<bool, SqlError> {
    Ok(!session.rows(&format!("SELECT FROM pg_namespace WHERE nspname = {}", literal(name))).await?.is_empty())
}

/// Staged tables are known by their OIDs, so a switch that has happened is not repeated.
async fn is_staged(live: &Connection, staged: &StagedTables) -> Result<bool, TaskError> {
    let oids: Vec<String> = staged.oids.iter().map(u32::to_string).collect();
    let found = live.rows(&format!("SELECT {IS_STAGED} FROM pg_class c WHERE oid IN ({})", oids.join(", "))).await?;
    if found.len() < oids.len() {
        return Err(refused("a restored table has been dropped: start the restore again"));
    }
    Ok(found.iter().any(|row| row.flag(0)))
}

async fn place(live: &Connection, staged: &StagedTables) -> Result<(), TaskError> {
    if staged.copy.is_none() {
        make_way(live, staged).await?;
    }
    for schema in &staged.schemas {
        let placed = place_schema(live, staged, schema).await;
        placed.map_err(|error| explained(error, "cannot give the tables their names", &other_way(&staged.database)))?;
    }
    // A partition that has given way must not leave a hole in its table.
    for parent in staged.dependents.iter().filter(|dependent| staged.replaces && dependent.is_parent) {
        let problem = format!("cannot restore {}", parent.what);
        let attached = live.execute(&parent.attempts.concat()).await;
        attached.map_err(|error| explained(error, &problem, USE_A_COPY))?;
    }
    Ok(())
}

/// Drops the live tables that have the names of staged ones.
async fn make_way(live: &Connection, staged: &StagedTables) -> Result<(), TaskError> {
    let mut tables = Vec::new();
    let mut others = BTreeMap::new();
    for Move { from, to } in &staged.schemas {
        let staged_relations = relations_in(live, from).await?;
        let wanted: BTreeSet<&str> = staged_relations.iter().filter(has_kind).map(|row| row.text(1)).collect();
        for old in relations_in(live, to).await?.iter().filter(|row| has_kind(row) && wanted.contains(row.text(1))) {
            if !staged.replaces {
                return Err(refused(PartError::TableExists(shown(to, old.text(1)))));
            }
            let name = format!("{}.{}", identifier(to), identifier(old.text(1)));
            match old.text(2) {
                "TABLE" => tables.push(name),
                kind => _ = others.insert(old.number::<u32>(0), format!("DROP {kind} {name}")),
            }
        }
    }
    // A view is usually younger than what it reads. Tables go in one statement, because their keys may form a circle.
    let mut statements: Vec<String> = others.into_values().rev().collect();
    if !tables.is_empty() {
        statements.push(format!("DROP TABLE {}", tables.join(", ")));
    }
    let remedy = format!("if a view or foreign key depends on it, {USE_A_COPY}");
    live.execute(&statements.join("; ")).await.map_err(|error| explained(error, "cannot drop the live table", &remedy))
}

fn has_kind(relation: &&Row) -> bool {
    relation.get(2).is_some()
}

async fn place_schema(live: &Connection, staged: &StagedTables, schema: &Move) -> Result<(), SqlError> {
    let (from, to) = (identifier(&schema.from), identifier(&schema.to));
    rename_relations(live, staged, schema).await?;
    if !has_schema(live, &schema.to).await? {
        return live.execute(&format!("ALTER SCHEMA {from} RENAME TO {to}")).await;
    }
    // A table's own sequences move with it.
    let contents = format!(
        "SELECT classid, objid FROM pg_depend d WHERE refclassid = 'pg_namespace'::regclass AND refobjid = {}::regnamespace \
         AND NOT EXISTS (SELECT FROM pg_sequence, pg_depend own WHERE d.classid = 'pg_class'::regclass AND seqrelid = d.objid \
         AND own.classid = d.classid AND own.objid = d.objid AND own.deptype IN ('a', 'i'))",
        literal(&from)
    );
    for row in live.rows(&contents).await? {
        Object::of(&row).move_to(live, &schema.to).await?;
    }
    // Without `CASCADE`, this proves that nothing was left behind.
    live.execute(&format!("DROP SCHEMA {from}")).await
}

/// Gives a copy its names, and a free one to any index or sequence whose name is taken, as by a renamed table's.
async fn rename_relations(live: &Connection, staged: &StagedTables, schema: &Move) -> Result<(), SqlError> {
    let relations = relations_in(live, &schema.from).await?;
    let live_names = names_in(live, &schema.to).await?;
    let mut taken = &live_names | &names_in(live, &schema.from).await?;
    taken.extend(staged.copy.iter().map(|table| table.to.clone()));
    for relation in &relations {
        let old = relation.text(1);
        let is_named = relation.number(0).is_some_and(|oid| staged.oids.contains(&oid));
        let new = match &staged.copy {
            Some(table) if is_named => table.to.clone(),
            Some(table) => free_name(&name_in_copy(old, table), &taken),
            None if live_names.contains(old) => free_name(old, &taken),
            None => continue,
        };
        let (from, old_name, new_name) = (identifier(&schema.from), identifier(old), identifier(&new));
        live.execute(&format!("ALTER TABLE {from}.{old_name} RENAME TO {new_name}")).await?;
        taken.insert(new);
    }
    Ok(())
}

/// The OID and name of each relation that is no type, and the keyword for a table or view.
async fn relations_in(live: &Connection, schema: &str) -> Result<Vec<Row>, SqlError> {
    let query = format!(
        "SELECT c.oid, relname, CASE WHEN relkind IN ('r', 'p') THEN 'TABLE' WHEN relkind = 'f' THEN 'FOREIGN TABLE' \
         WHEN relkind = 'v' THEN 'VIEW' WHEN relkind = 'm' THEN 'MATERIALIZED VIEW' END FROM pg_class c, pg_namespace n \
         WHERE n.oid = relnamespace AND nspname = {} AND relkind <> 'c' ORDER BY 1",
        literal(schema)
    );
    live.rows(&query).await
}

async fn names_in(live: &Connection, schema: &str) -> Result<BTreeSet<String>, SqlError> {
    Ok(relations_in(live, schema).await?.iter().map(|row| row.text(1).to_owned()).collect())
}

/// Runs the first of a dependent's statements that the live database accepts. Returns the last error if it accepts none.
async fn add(live: &Connection, dependent: &Dependent) -> Result<Option<SqlError>, SqlError> {
    if dependent.attempts.is_empty() || !live.rows(&dependent.lookup).await?.is_empty() {
        return Ok(None);
    }
    let mut error = None;
    for attempt in &dependent.attempts {
        live.execute("SAVEPOINT attempt").await?;
        error = refusal(live, attempt, &dependent.what).await?;
        if error.is_none() {
            live.execute("RELEASE attempt").await?;
            break;
        }
        live.execute("ROLLBACK TO attempt; RELEASE attempt").await?;
    }
    Ok(error)
}

/// Runs the statement, and returns the error if the server refuses it for good.
async fn refusal(live: &Connection, statement: &str, what: &str) -> Result<Option<SqlError>, SqlError> {
    match live.execute(statement).await {
        Ok(()) => Ok(None),
        Err(error) if is_passing(&error) => Err(error),
        Err(error) => {
            tracing::warn!(%error, what, "the live database refuses this");
            Ok(Some(error))
        }
    }
}
