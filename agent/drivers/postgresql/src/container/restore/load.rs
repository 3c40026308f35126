//! Copies databases from the private server into the live cluster, under names that no client uses.

use super::live::{self, Primary};
use super::{explained, imports, jobs, refused, search_path, switch, whole};
use crate::access::DATABASE;
use crate::backup::files::RESERVE;
use crate::backup::handover::{LOADING, Loaded, Proof};
use crate::backup::part::{Move, Part, STAGED};
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::dialect;
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier, literal, name_column, session_options};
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
    ", relkind = 'm' FROM pg_class \
     WHERE (relkind = 'm' AND relispopulated) OR (relkind = 'r' AND relpersistence = 'u') ORDER BY oid"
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

/// Loads the databases that `part` names, and compares them with the backup's.
pub(super) async fn part(
    launch: &Launch,
    staging: &Staging<'_>,
    server: &PrivateServer,
    part: &Part,
) -> Result<Proof, TaskError> {
    let saved: Vec<String> = server.client.rows(DATABASES).await?.iter().map(|row| row.text(0).to_owned()).collect();
    let moves = part.select(&saved).map_err(refused)?;
    require_none_dropped(&moves, &whole::half_dropped(&server.client).await?)?;
    let mut notes = Vec::from_iter(imports::allow_part(server, &moves).await?);
    let primary = Primary::find(launch).await?;
    let session = primary.connect().await?;
    notes.extend(switch::describe(&session, part, &moves).await?);
    let names: Vec<String> = moves.iter().map(|one| literal(&one.from)).collect();
    let chosen = format!("FROM pg_database WHERE datname IN ({})", names.join(", "));
    let size = server.client.row(&format!("SELECT sum(pg_database_size(oid)) {chosen}")).await?.number::<u64>(0);
    let needed = size.unwrap_or_default().saturating_mul(COPIES).saturating_add(RESERVE);
    require_space(&launch.files.root, needed).map_err(refused)?;
    let subscriptions = format!("SELECT subname FROM pg_subscription WHERE subdbid IN (SELECT oid {chosen})");
    let subscriptions = server.client.rows(&subscriptions).await?;
    notes.extend(about("leaves out the subscriptions", subscriptions.iter().map(|row| row.text(0).escape_debug())));
    notes.extend(whole::roll_back_prepared(server).await?);
    notes.extend(super::declared_users::enforce_in_part(launch, staging, server, &moves).await?);

    staging.save(LOADING, &true).map_err(failed("write to", &staging.directory()))?;
    switch::drop_leftovers(&session).await?;
    let mut loaded = Vec::new();
    let mut not_copied = Vec::new();
    for (number, names) in moves.into_iter().enumerate() {
        let staged = format!("{STAGED}{number}");
        let oid = load(server, &primary, &session, &names, &staged, &mut notes).await?;
        not_copied.extend(server.connect(&staged).await?.rows(NOT_COPIED).await?);
        loaded.push(Loaded { names, oid });
    }
    let views = not_copied.iter().filter(|row| row.flag(1)).map(|row| row.name(0));
    notes.extend(about("these materialized views are computed again, and may differ from the backup's:", views));
    let unlogged = not_copied.iter().filter(|row| !row.flag(1)).map(|row| row.name(0));
    notes.extend(about("these unlogged tables are empty:", unlogged));
    Ok(Proof { loaded, notes })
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
    let mut failure = pipe(server, primary, staged).await?;
    let mut pinned = Vec::new();
    if failure.as_ref().is_some_and(|error| error.contains("does not exist")) {
        pinned = search_path::pin(&server.connect(staged).await?).await?;
    }
    if !pinned.is_empty() {
        tracing::info!(from, "loading the database again, with a search_path for its functions");
        session.execute(&format!("DROP DATABASE IF EXISTS {} WITH (FORCE)", identifier(staged))).await?;
        failure = pipe(server, primary, staged).await?;
    }
    if let Some(error) = failure {
        // After a failover, another attempt may succeed.
        session.execute("SELECT 1").await?;
        let error = withhold(error);
        return Err(refused(format!(
            "cannot load the database {from:?} ({error}): if it lacks a role or an extension, create that. Otherwise \
             restore the whole backup into a new cluster"
        )));
    }
    let loaded = primary.connect_to(staged).await?;
    search_path::unpin(&loaded, &pinned).await?;
    notes.extend(about("rows were loaded with the search_path of the database's owner for", pinned.iter()));
    compare(&server.connect(staged).await?, &loaded, from).await?;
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
    saved.execute(&format!("ALTER DATABASE {to} ALLOW_CONNECTIONS true IS_TEMPLATE false")).await
}

/// Runs `pg_dump | pg_restore`, and returns the error of the one that has failed first.
async fn pipe(server: &PrivateServer, primary: &Primary<'_>, database: &str) -> Result<Option<String>, TaskError> {
    let options = dialect::tool_options(server.binaries.major, &session_options(true));
    let query = format!("SELECT pg_encoding_to_char(encoding) FROM pg_database WHERE datname = {}", literal(database));
    let encoding = server.client.row(&query).await?;
    let mut dump = server.tool("pg_dump");
    // A default of the user's could be unable to represent the rows.
    dump.arg(format!("--encoding={}", encoding.text(0)));
    dump.env("PGOPTIONS", &options);
    dump.args(["--format=custom", "--compress=0", "--create", "--no-subscriptions", "--dbname", database]);
    let mut command = primary.restore_command(&server.binaries)?;
    command.env("PGOPTIONS", &options);
    run_pipe(dump, command).await
}

/// The same for given commands.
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

/// Checks that every table has as many rows as in the backup.
async fn compare(saved: &Connection, loaded: &Connection, database: &str) -> Result<(), TaskError> {
    for table in saved.rows(TABLES).await? {
        let table = table.name(0);
        let count = table.query("SELECT count(*) FROM ONLY ", "");
        let (expected, found) = tokio::try_join!(saved.row(&count), loaded.row(&count))?;
        if found != expected {
            return Err(refused(format!(
                "{table} in {database:?} has {} rows in the backup, but {} were loaded: restore the whole backup into a \
                 new cluster",
                expected.text(0),
                found.text(0)
            )));
        }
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
