//! Cassandra's jobs. Each piece is one `nodetool` command.
//!
//! Killing `nodetool` does not stop the work it started, so the virtual tables are checked for running work before each piece.

mod cleanup;
mod error;
mod full_repair;
pub(crate) mod ranges;
mod rebuild;
mod repair;
mod segments;
mod sstables;
pub(crate) mod topology;

pub(super) use error::JobError;
pub(super) use full_repair::Timeouts;
pub(super) use rebuild::{Rebuilds, noted_unbuilt};
pub(super) use repair::{TokenRange, local_ranges};

use super::settings::Settings;
use super::wire::{Connection, CqlError};
use super::{Cassandra, access, cql, tools};
use driver_core::{BoxFuture, JobContext, JobDriver};
use error::ToolFailure;
use protocol::coverage::STAGING_PREFIX;
use protocol::datacenter::is_lock_keyspace;
use protocol::job::job_type::JobType;
use protocol::job::{Job, JobKind, Piece};
use protocol::launcher::{Program, ToolOutcome};
use protocol::rebuild::RebuildStage;
use scylla_cql::deserialize::row::DeserializeRow;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;
use topology::Topology;

/// The time allowed for a CQL query or a short `nodetool` command.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Keyspaces that are not repaired, because they are local or hold diagnostics only.
const SKIPPED_KEYSPACES: [&str; 4] = ["system", "system_schema", "system_distributed", "system_traces"];
const DISK_USAGE: &str = "SELECT keyspace_name, table_name, mebibytes FROM system_views.disk_usage";

/// Whether repair jobs cover this keyspace.
pub(super) fn needs_repair(keyspace: &str) -> bool {
    !SKIPPED_KEYSPACES.contains(&keyspace) && !keyspace.starts_with(STAGING_PREFIX) && !is_lock_keyspace(keyspace)
}

/// This pod's Cassandra.
#[derive(Clone, Copy)]
pub(super) struct Server<'a> {
    pub(super) settings: &'a Settings,
    pub(super) context: JobContext<'a>,
}

impl Server<'_> {
    async fn connect(&self) -> Result<Connection, CqlError> {
        let address = SocketAddr::new(self.context.address, self.settings.ports.native);
        Connection::open(address, access(self.settings, true)).await
    }

    async fn query<R>(&self, statement: &str) -> Result<Vec<R>, JobError>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        limited(statement, async { cql::rows(&mut self.connect().await?, statement).await }).await
    }

    async fn topology(&self) -> Result<Topology, JobError> {
        limited("SELECT ... FROM system.peers_v2", async { Topology::read(&mut self.connect().await?).await }).await
    }

    /// Whether a compaction of this kind is running.
    async fn runs_task(&self, wanted: &str) -> Result<bool, JobError> {
        let tasks: Vec<(Option<String>,)> = self.query("SELECT kind FROM system_views.sstable_tasks").await?;
        Ok(tasks.iter().any(|(kind,)| kind.as_deref() == Some(wanted)))
    }

    /// Runs `nodetool` and returns its output.
    async fn nodetool(&self, arguments: &[String], within: Duration) -> Result<String, JobError> {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        self.run(arguments.first().unwrap_or(&""), &tools::nodetool(self.settings, &arguments), within).await
    }

    async fn run(&self, command: &str, program: &Program, within: Duration) -> Result<String, JobError> {
        let outcome = self.context.tools.run(program, within).await?;
        output(outcome).map_err(|failure| JobError::Nodetool { command: command.to_owned(), failure })
    }
}

async fn limited<T>(statement: &str, query: impl Future<Output = Result<T, CqlError>>) -> Result<T, JobError> {
    match timeout(QUERY_TIMEOUT, query).await {
        Ok(rows) => Ok(rows?),
        Err(_) => Err(JobError::QueryTimedOut { statement: statement.to_owned() }),
    }
}

/// The output of a successful `nodetool`, or the line that says why it failed. A stack trace follows that line.
pub(super) fn output(outcome: ToolOutcome) -> Result<String, ToolFailure> {
    if outcome.timed_out {
        return Err(ToolFailure::TimedOut);
    }
    if outcome.code == Some(0) {
        return Ok(outcome.stdout);
    }
    let lines = || outcome.stderr.lines().chain(outcome.stdout.lines()).map(str::trim).filter(|line| !line.is_empty());
    let reason = lines().find_map(|line| line.strip_prefix("error: ").or_else(|| line.strip_prefix("nodetool: ")));
    Err(match (reason.or_else(|| lines().next_back()), outcome.code) {
        (Some(reason), _) => ToolFailure::Reported(reason.to_owned()),
        (None, Some(code)) => ToolFailure::Exited(code),
        (None, None) => ToolFailure::Killed,
    })
}

fn words<const N: usize>(words: [&str; N]) -> Vec<String> {
    words.map(str::to_owned).to_vec()
}

fn unsupported(job: &Job) -> JobError {
    JobError::UnknownKind(job.id.clone())
}

impl Cassandra {
    async fn cancel_job(&self, job: &Job, server: Server<'_>) -> Result<(), JobError> {
        let compaction_type = match JobType::decode(job.kind, &job.id) {
            JobType::Cleanup => "CLEANUP",
            JobType::UpgradeSstables => "UPGRADE_SSTABLES",
            JobType::FullRepair => return full_repair::terminate(server).await,
            // nodetool cannot stop a repair that has reached its streaming phase.
            JobType::Repair => "VALIDATION",
            JobType::Rebuild => {
                self.rebuilds.cancel();
                return Ok(());
            }
            JobType::Unknown => return Err(unsupported(job)),
        };
        server.nodetool(&words(["stop", compaction_type]), QUERY_TIMEOUT).await.map(drop)
    }
}

impl JobDriver for Cassandra {
    fn kinds(&self) -> Vec<JobKind> {
        vec![JobKind::Cleanup, JobKind::Repair, JobKind::FullRepair, JobKind::UpgradeSstables]
    }

    fn plan<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<Vec<Piece>, String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move {
            let result = match JobType::decode(job.kind, &job.id) {
                JobType::Cleanup => cleanup::plan(server).await,
                JobType::Repair => repair::plan(server, &job.lost).await,
                JobType::FullRepair => full_repair::plan(server, job, &self.repair_timeouts).await,
                JobType::UpgradeSstables => sstables::plan(server).await,
                JobType::Rebuild => rebuild::plan(self, job),
                JobType::Unknown => Err(unsupported(job)),
            };
            result.map_err(|error| error.to_string())
        })
    }

    fn is_busy<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<bool, String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move {
            let result = match JobType::decode(job.kind, &job.id) {
                JobType::Cleanup => server.runs_task("cleanup").await,
                JobType::UpgradeSstables => server.runs_task("upgrade sstables").await,
                JobType::FullRepair => repair::is_running(server, job.repair.segment_timeout).await,
                JobType::Repair => repair::is_running(server, repair::PIECE_TIMEOUT).await,
                // A piece waits for an earlier stream itself, and takes over its result.
                JobType::Rebuild => Ok(false),
                JobType::Unknown => Err(unsupported(job)),
            };
            result.map_err(|error| error.to_string())
        })
    }

    fn run<'a>(&'a self, job: &'a Job, piece: &'a Piece, context: JobContext<'a>) -> BoxFuture<'a, Result<(), String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move {
            let result = match JobType::decode(job.kind, &job.id) {
                JobType::Cleanup => cleanup::run(server, piece).await,
                JobType::Repair => repair::run(server, piece).await,
                JobType::FullRepair => full_repair::run(server, job, piece, &self.repair_timeouts).await,
                JobType::UpgradeSstables => sstables::run(server, piece).await,
                JobType::Rebuild => rebuild::run(self, job, piece, context).await,
                JobType::Unknown => Err(unsupported(job)),
            };
            result.map_err(|error| error.to_string())
        })
    }

    fn cancel<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<(), String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move { self.cancel_job(job, server).await.map_err(|error| error.to_string()) })
    }

    fn rebuild_stage(&self) -> Option<RebuildStage> {
        self.rebuilds.stage()
    }

    fn note_rebuild_stage(&self, stage: RebuildStage) {
        self.rebuilds.raise(stage);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(code: Option<i32>, stdout: &str, stderr: &str) -> ToolOutcome {
        ToolOutcome { code, stdout: stdout.to_owned(), stderr: stderr.to_owned(), timed_out: false }
    }

    #[test]
    fn failure_is_reported_by_its_message_not_its_stack_trace() {
        let trace =
            "error: Not enough space\n-- StackTrace --\njava.io.IOException\n\tat Thread.run(Thread.java:840)\n";
        let message = |outcome| output(outcome).expect_err("has failed").to_string();
        assert_eq!(message(failed(Some(2), "", trace)), "Not enough space");
        assert_eq!(message(failed(Some(2), "Failed marking\n", "")), "Failed marking");
        assert_eq!(message(failed(None, "", "")), "killed by a signal");
        assert_eq!(message(ToolOutcome { timed_out: true, ..failed(Some(0), "", "") }), "timed out");
    }
}
