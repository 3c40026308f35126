//! Copies databases from the private server into the live cluster, under names that no client uses.

use super::files::{EVERYTHING, Zeros};
use super::live::{self, Primary};
use super::notes::{about_all, unstaged};
use super::{constraints, explained, generated, imports, jobs, progress, refused, search_path, switch, tables, whole};
use crate::access::DATABASE;
use crate::backup::files::RESERVE;
use crate::backup::handover::{LOADING, Loaded, Proof};
use crate::backup::part::{Move, Part, STAGED};
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::dialect;
use crate::launch::Launch;
use crate::sql::{Connection, Row, SqlError, identifier, literal, name_column, session_options};
use driver_core::backup::notes::about;
use driver_core::backup::require_space;
use driver_core::backup::staging::Staging;
use driver_core::server_text::withhold;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Instant;
use tokio::process::Command;

const DATABASES: &str = "SELECT datname FROM pg_database WHERE datname <> 'template0' ORDER BY 1";
/// The relations whose rows a load does not bring back, and whether each is a materialized view.
const NOT_COPIED: &str = concat!(
    "SELECT ",
    name_column!("oid::regclass"),
    ", relkind = 'm' FROM pg_class c \
     WHERE (relkind = 'm' AND relispopulated OR relkind = 'r' AND relpersistence = 'u')"
);
/// The tables whose rows `pg_dump` copies in full. With `pg_catalog` alone in the search path, their names are qualified.
const TABLES: &str = concat!(
    "SELECT ",
    name_column!("c.oid::regclass"),
    " FROM pg_class c WHERE relkind = 'r' AND relpersistence <> 't' AND c.oid >= 16384 \
     AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')"
);
/// A loaded database is on the volume as its files, and for a while as the WAL that has written them.
const COPIES: u64 = 2;
const LONGEST_ERROR: usize = 250;

/// Loads the databases or tables that `part` names, and compares them with the backup's.
pub(super) async fn part(
    launch: &Launch,
    staging: &Staging<'_>,
    server: &PrivateServer,
    part: &Part,
    zeros: &Zeros<'_>,
) -> Result<Proof, TaskError> {
    let saved: Vec<String> = server.client.rows(DATABASES).await?.iter().map(|row| row.text(0).to_owned()).collect();
    if let Some(tables) = part.tables(&saved).map_err(refused)? {
        return Box::pin(tables::stage(launch, staging, server, &tables, zeros)).await;
    }
    let moves = part.select(&saved).map_err(refused)?;
    open(server, &moves).await?;
    let mut notes = Vec::from_iter(imports::allow_part(server, &moves).await?);
    let primary = Primary::find(launch).await?;
    let session = primary.connect().await?;
    notes.extend(switch::describe(&session, part, &moves).await?);
    for Move { from, .. } in &moves {
        zeros.require_none(server, from, EVERYTHING).await?;
    }
    let names: Vec<String> = moves.iter().map(|one| literal(&one.from)).collect();
    let chosen = format!("FROM pg_database WHERE datname IN ({})", names.join(", "));
    let size = server.client.row(&format!("SELECT sum(pg_database_size(oid)) {chosen}")).await?.number::<u64>(0);
    let size = size.unwrap_or_default();
    require_room(launch, size)?;
    let subscriptions = format!("SELECT subname FROM pg_subscription WHERE subdbid IN (SELECT oid {chosen})");
    let subscriptions = server.client.rows(&subscriptions).await?;
    notes.extend(about("leaves out the subscriptions", subscriptions.iter().map(|row| row.text(0).escape_debug())));
    notes.extend(whole::roll_back_prepared(server, |name| moves.iter().any(|one| one.from == name)).await?);
    notes.extend(super::declared_users::enforce_in_part(launch, staging, server, &moves).await?);

    staging.save(LOADING, &true).map_err(failed("write to", &staging.directory()))?;
    switch::drop_leftovers(&session).await?;
    let mut loaded = Vec::new();
    let mut without_rows = Vec::new();
    let so_far = format!("SELECT sum(pg_database_size(oid)) FROM pg_database WHERE starts_with(datname, '{STAGED}')");
    for (number, names) in moves.into_iter().enumerate() {
        let staged = format!("{STAGED}{number}");
        let loading = load(server, &primary, &session, &names, &staged, &mut notes);
        let oid = progress::watch(staging, primary.connect().await?, &so_far, size, loading).await?;
        without_rows.extend(not_copied_rows(&server.connect(&staged).await?, EVERYTHING).await?);
        loaded.push(Loaded { names, oid });
    }
    notes.extend(not_copied(&without_rows, &[]));
    Ok(Proof { loaded, notes, tables: None })
}

/// Lets these databases of the private server take connections.
pub(super) async fn open(server: &PrivateServer, moves: &[Move]) -> Result<(), TaskError> {
    require_none_dropped(moves, &whole::half_dropped(&server.client).await?)?;
    for Move { from, .. } in moves {
        server.client.execute(&format!("ALTER DATABASE {} ALLOW_CONNECTIONS true", identifier(from))).await?;
    }
    Ok(())
}

/// Fails unless this member can take a load of so many bytes.
pub(super) fn require_room(launch: &Launch, bytes: u64) -> Result<(), TaskError> {
    require_space(&launch.files.root, bytes.saturating_mul(COPIES).saturating_add(RESERVE)).map_err(refused)
}

/// The rows for [`not_copied`], of the relations `c` that meet the condition.
pub(super) async fn not_copied_rows(saved: &Connection, condition: &str) -> Result<Vec<Row>, SqlError> {
    saved.rows(&format!("{NOT_COPIED} AND {condition} ORDER BY oid")).await
}

/// The notes about the relations whose rows a load does not bring back. They may be in these staged schemas.
pub(super) fn not_copied(rows: &[Row], schemas: &[Move]) -> Vec<String> {
    let shown = |row: &Row| unstaged(&row.name(0), schemas);
    let views: Vec<String> = rows.iter().filter(|row| row.flag(1)).map(shown).collect();
    let unlogged: Vec<String> = rows.iter().filter(|row| !row.flag(1)).map(shown).collect();
    let notes = [
        about_all("these materialized views are computed again, and may differ from the backup's:", &views),
        about_all("these unlogged tables are empty:", &unlogged),
    ];
    notes.into_iter().flatten().collect()
}

/// A `DROP DATABASE` makes its database unusable well before it commits.
fn require_none_dropped(moves: &[Move], half_dropped: &[String]) -> Result<(), TaskError> {
    let Some(Move { from, .. }) = moves.iter().find(|one| half_dropped.contains(&one.from)) else { return Ok(()) };
    Err(refused(format!(
        "a DROP DATABASE of {from:?} had begun by then: choose a time or a backup from before that statement started, or \
         leave that database out"
    )))
}

/// Loads one database under the name `staged`, and returns its OID.
async fn load(
    server: &PrivateServer,
    primary: &Primary<'_>,
    session: &Connection,
    names: &Move,
    staged: &str,
    notes: &mut Vec<String>,
) -> Result<u32, TaskError> {
    let started = Instant::now();
    let from = &names.from;
    let renamed = rename(&server.client, from, staged).await;
    renamed.map_err(|error| explained(error, &format!("cannot open {from:?} in the backup"), "restore all of it"))?;
    notes.extend(jobs::leave_out(&server.connect(staged).await?, names).await?);
    let saved = server.connect(staged).await?;
    let mut pinned = Vec::new();
    let mut relaxed = Vec::new();
    while let Some(error) = pipe(server, primary, staged).await? {
        let remedies = pinned.len() + relaxed.len();
        if error.contains("does not exist") {
            pinned.extend(search_path::pin(&saved).await?);
        } else if error.contains("violate") {
            relaxed.extend(constraints::relax(&saved, EVERYTHING).await?);
        }
        if pinned.len() + relaxed.len() == remedies {
            // After a failover, another attempt may succeed.
            session.execute("SELECT 1").await?;
            let error = withhold(error);
            return Err(refused(format!(
                "cannot load the database {from:?} ({error}): if it lacks a role or an extension, create that. Otherwise \
                 restore only the tables that you need, or the whole backup into a new cluster"
            )));
        }
        tracing::info!(from, functions = pinned.len(), constraints = relaxed.len(), "loading the database again");
        session.execute(&format!("DROP DATABASE IF EXISTS {} WITH (FORCE)", identifier(staged))).await?;
    }
    let loaded = primary.connect_to(staged).await?;
    notes.extend(constraints::validate(&loaded, &relaxed).await?);
    search_path::unpin(&loaded, &pinned).await?;
    notes.extend(about("rows were loaded with the search_path of the database's owner for", pinned.iter()));
    compare(&saved, &loaded, from, EVERYTHING, &[]).await?;
    tracing::info!(from, staged, took = ?started.elapsed(), "loaded a database");
    let databases = live::databases(session).await?;
    let found = databases.iter().find(|database| database.name == staged);
    found.map(|database| database.oid).ok_or_else(|| refused(format!("{staged} was dropped: start the restore again")))
}

/// Renames a database of the private server, so that its dump creates it with its owner, locale, privileges and settings.
async fn rename(saved: &Connection, from: &str, to: &str) -> Result<(), SqlError> {
    let to = identifier(to);
    saved.execute(&format!("DROP DATABASE IF EXISTS {to}")).await?;
    if from == DATABASE {
        // A session cannot rename its own database.
        let owner = saved.row("SELECT datdba::regrole FROM pg_database WHERE datname = current_database()").await?;
        saved.execute(&format!("CREATE DATABASE {to} TEMPLATE {DATABASE} OWNER {}", owner.text(0))).await?;
    } else {
        saved.execute(&format!("ALTER DATABASE {} RENAME TO {to}", identifier(from))).await?;
    }
    saved.execute(&format!("ALTER DATABASE {to} IS_TEMPLATE false")).await
}

/// Runs `pg_dump | pg_restore`, and returns the error of the one that has failed first.
async fn pipe(server: &PrivateServer, primary: &Primary<'_>, database: &str) -> Result<Option<String>, TaskError> {
    let mut dump = dump_command(server, database).await?;
    dump.arg("--create");
    let mut command = primary.restore_command(&server.binaries, DATABASE)?;
    command.args(["--create", "--exit-on-error"]);
    run_pipe(dump, command).await
}

/// `pg_dump` for a database of the private server.
pub(super) async fn dump_command(server: &PrivateServer, database: &str) -> Result<Command, SqlError> {
    let query = format!("SELECT pg_encoding_to_char(encoding) FROM pg_database WHERE datname = {}", literal(database));
    let encoding = server.client.row(&query).await?;
    let mut dump = server.tool("pg_dump");
    // A default of the user's could be unable to represent the rows.
    dump.arg(format!("--encoding={}", encoding.text(0)));
    dump.env("PGOPTIONS", dialect::tool_options(server.binaries.major, &session_options(true)));
    // As an argument, a name with `=` would be read as a connection string.
    dump.env("PGDATABASE", database);
    dump.args(["--format=custom", "--compress=0", "--no-subscriptions"]);
    Ok(dump)
}

/// As [`pipe`], for given commands.
pub(crate) async fn run_pipe(mut dump: Command, mut command: Command) -> Result<Option<String>, TaskError> {
    let cannot_run = |name: &str| failed("run", Path::new(name));
    let mut dump = dump.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(cannot_run("pg_dump"))?;
    let archive: Stdio = match dump.stdout.take() {
        Some(output) => output.try_into().map_err(cannot_run("pg_dump"))?,
        None => return Err(refused("pg_dump has no output")),
    };
    let restore = command.stdin(archive).stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
    // It holds the pipe open, so pg_dump would wait forever after a failure of pg_restore.
    drop(command);
    let restore = restore.map_err(cannot_run("pg_restore"))?;
    let (dumped, restored) = tokio::join!(dump.wait_with_output(), restore.wait_with_output());
    let dumped = dumped.map_err(cannot_run("pg_dump"))?;
    let restored = restored.map_err(cannot_run("pg_restore"))?;
    // A broken pipe is only the consequence of the other's failure.
    let is_cause = dumped.status.code().is_some() && !String::from_utf8_lossy(&dumped.stderr).contains("Broken pipe");
    match (dumped.status.success(), restored.status.success()) {
        (true, true) => Ok(None),
        (false, true) => Ok(Some(first_error(&dumped))),
        (false, false) if is_cause => Ok(Some(first_error(&dumped))),
        (_, false) => Ok(Some(first_error(&restored))),
    }
}

/// Later lines may quote a row.
pub(crate) fn first_error(output: &Output) -> String {
    match String::from_utf8_lossy(&output.stderr)
        .lines()
        .find(|line| line.contains(": error: ") || line.contains("ERROR: "))
    {
        Some(line) => line[..line.floor_char_boundary(LONGEST_ERROR)].to_owned(),
        None => output.status.to_string(),
    }
}

/// Checks that every table `c` that meets the condition has as many rows as in the backup, and the same generated values.
pub(super) async fn compare(
    saved: &Connection,
    loaded: &Connection,
    database: &str,
    condition: &str,
    schemas: &[Move],
) -> Result<(), TaskError> {
    for table in saved.rows(&format!("{TABLES} AND {condition}")).await? {
        let table = table.name(0);
        let count = table.query("SELECT count(*) FROM ONLY ", "");
        let (expected, found) = tokio::try_join!(saved.row(&count), loaded.row(&count))?;
        if found != expected {
            return Err(refused(format!(
                "{} in {database:?} has {} rows in the backup, but {} were loaded: restore the whole backup into a \
                 new cluster",
                unstaged(&table, schemas),
                expected.text(0),
                found.text(0)
            )));
        }
    }
    let changed = generated::changed(saved, loaded, condition).await?;
    let changed: Vec<String> = changed.iter().map(|table| unstaged(table, schemas)).collect();
    if let Some(problem) = about_all("a load would change the stored values of generated columns in", &changed) {
        return Err(refused(format!(
            "{problem}. Their expressions now give other results in {database:?}: restore the whole backup into a new \
             cluster, which keeps the values"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    #[test]
    fn database_that_was_being_dropped_is_refused_by_name() {
        let moves = ["shop", "shop_eu"].map(|name| Move { from: name.to_owned(), to: name.to_owned() });
        assert!(require_none_dropped(&moves, &["other".to_owned()]).is_ok());
        let refusal = require_none_dropped(&moves, &["shop_eu".to_owned()]).unwrap_err();
        assert!(refusal.to_string().contains("DROP DATABASE of \"shop_eu\""), "{refusal}");
    }

    #[test]
    fn error_of_a_tool_is_reported_without_its_row() {
        let error = "pg_restore: error: COPY failed for table \"cards\": ERROR:  violates check constraint";
        let stderr = format!("pg_restore: warning: slow\n{error}\nDETAIL:  Failing row contains (4111).\n");
        let output = Output { status: ExitStatus::from_raw(256), stdout: Vec::new(), stderr: stderr.into_bytes() };
        assert_eq!(first_error(&output), error);
    }
}
