//! Runs this image's `pg_dump`, `pg_restore` and `psql` on either side.

use super::archive::{self, Entry};
use super::sides::{Database, PREFIX, keywords};
use crate::access::SUPERVISOR;
use crate::container::binaries::Binaries;
use crate::container::restore::load::{first_error, run_pipe};
use crate::dialect::{OLDEST, login_options};
use crate::sql::session_options;
use bootstrap::database::postgresql::PORT;
use driver_core::import::{Failure, Outcome};
use driver_core::server_text::withhold;
use std::io;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};

pub(super) const PSQL_OPTIONS: [&str; 2] = ["-XAtq", "--set=ON_ERROR_STOP=1"];
/// The errors of a server that another attempt may not get.
const PASSING: [&str; 5] = ["timeout", "snapshot", "deadlock", "canceling statement", "cache lookup"];

pub(super) struct Tools<'a> {
    database: &'a Database<'a>,
    binaries: Binaries,
}

/// The source's data at the start of a slot. It can be read while this lives.
pub(super) struct Snapshot {
    pub(super) name: String,
    pub(super) lsn: String,
    _holder: Child,
}

fn cannot_run(error: io::Error) -> Failure {
    Failure::Transient(format!("cannot run a tool of PostgreSQL: {error}"))
}

fn failure(error: String) -> Failure {
    if error.contains("ERROR: ") && !PASSING.iter().any(|word| error.contains(word)) {
        return Failure::Refused(format!("pg_dump, pg_restore or psql has failed: {}", withhold(error)));
    }
    Failure::Transient(format!("a read was interrupted ({})", withhold(error)))
}

pub(super) async fn output(mut command: Command) -> Outcome<Vec<u8>> {
    let done = command.output().await.map_err(cannot_run)?;
    if done.status.success() { Ok(done.stdout) } else { Err(failure(first_error(&done))) }
}

pub(super) async fn pipe(from: Command, to: Command) -> Outcome {
    run_pipe(from, to).await?.map_or(Ok(()), |error| Err(failure(error)))
}

async fn dump_schema(mut dump: Command) -> Outcome<Vec<Entry>> {
    dump.args(["--format=custom", "--schema-only", "--quote-all-identifiers", "--lock-wait-timeout=30s"]);
    dump.args(["--no-subscriptions", "--no-publications", "--encoding=UTF8"]);
    dump.arg(format!("--exclude-schema={PREFIX}*"));
    let unknown = || Failure::Refused("this image's pg_dump writes an unknown format: upgrade the pilots".to_owned());
    archive::parse(&output(dump).await?).ok_or_else(unknown)
}

impl<'a> Tools<'a> {
    pub(super) async fn new(database: &'a Database<'a>) -> Outcome<Self> {
        Ok(Self { database, binaries: Binaries::installed(database.launch).await? })
    }

    fn command(&self, tool: &str, conninfo: &str, options: &str) -> Command {
        let mut command = self.binaries.command(tool);
        command.args(["--no-password", "--dbname", conninfo]);
        command.env("PGCLIENTENCODING", "UTF8");
        command.env("PGOPTIONS", format!("{options} -c lc_monetary=C -c TimeZone=UTC"));
        command
    }

    pub(super) fn on_source(&self, tool: &str) -> Outcome<Command> {
        Ok(self.command(tool, &self.database.tool_conninfo()?, &login_options(OLDEST, &session_options(false))))
    }

    pub(super) fn here(&self, tool: &str, database: &str) -> Command {
        // A socket's path has a limit that the directory's own may exceed.
        let local =
            [("host", "/proc/self/cwd"), ("port", &PORT.to_string()), ("user", SUPERVISOR), ("dbname", database)];
        let options = login_options(self.binaries.major, &session_options(true));
        let mut command = self.command(tool, &keywords(&local), &options);
        command.current_dir(self.database.launch.access.private_directory());
        command
    }

    pub(super) async fn source_schema(&self) -> Outcome<Vec<Entry>> {
        dump_schema(self.on_source("pg_dump")?).await
    }

    pub(super) async fn local_schema(&self, database: &str) -> Outcome<Vec<Entry>> {
        dump_schema(self.here("pg_dump", database)).await
    }

    pub(super) async fn copy_large_objects(&self) -> Outcome {
        let mut dump = self.on_source("pg_dump")?;
        dump.args(["--format=custom", "--compress=0", "--section=pre-data", "--section=data", "--blobs"]);
        // It has nothing to dump, so only the large objects remain.
        dump.arg("--table=pg_catalog.pg_roles").arg("--exclude-table=pg_catalog.pg_roles");
        let mut restore = self.here("pg_restore", self.database.target_name);
        restore.arg("--exit-on-error");
        pipe(dump, restore).await
    }

    /// Creates the slot that the subscription will read.
    pub(super) async fn first_snapshot(&self, major: u32) -> Outcome<Snapshot> {
        let options = if major >= 17 { "(SNAPSHOT 'export', FAILOVER true)" } else { "EXPORT_SNAPSHOT" };
        self.create_slot(&format!("{} LOGICAL pgoutput {options}", self.database.feed), major).await
    }

    pub(super) async fn later_snapshot(&self, major: u32) -> Outcome<Snapshot> {
        self.create_slot(&format!("{}_more TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT", self.database.feed), major)
            .await
    }

    async fn create_slot(&self, slot: &str, major: u32) -> Outcome<Snapshot> {
        let no_limit = if major >= 17 { "-c transaction_timeout=0" } else { "" };
        let options =
            format!("-c idle_in_transaction_session_timeout=0 -c statement_timeout=0 -c lock_timeout=1min {no_limit}");
        let mut command = self.command("psql", &(self.database.tool_conninfo()? + "replication=database"), &options);
        command.args(PSQL_OPTIONS).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(cannot_run)?;
        let mut line = String::new();
        if let (Some(input), Some(output)) = (&mut child.stdin, &mut child.stdout) {
            input.write_all(format!("CREATE_REPLICATION_SLOT {slot};\n").as_bytes()).await.map_err(cannot_run)?;
            BufReader::new(output).read_line(&mut line).await.map_err(cannot_run)?;
        }
        if let [_, lsn, name, _] = line.split('|').collect::<Vec<_>>()[..] {
            return Ok(Snapshot { name: name.to_owned(), lsn: lsn.to_owned(), _holder: child });
        }
        let error = withhold(first_error(&child.wait_with_output().await.map_err(cannot_run)?));
        Err(Failure::Transient(format!(
            "cannot create a slot on the source ({error}): end its long or prepared transactions"
        )))
    }
}
