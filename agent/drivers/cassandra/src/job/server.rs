//! Runs a job's queries and tools on this pod's Cassandra.

use super::error::{JobError, ToolFailure};
use super::limits::QUERY_TIMEOUT;
use super::topology::Topology;
use crate::settings::Settings;
use crate::wire::{Connection, CqlError, access};
use crate::{cql, tools};
use driver_core::JobContext;
use protocol::launcher::{Program, ToolOutcome};
use scylla_cql::deserialize::row::DeserializeRow;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

pub(super) const DISK_USAGE: &str = "SELECT keyspace_name, table_name, mebibytes FROM system_views.disk_usage";

/// This pod's Cassandra.
#[derive(Clone, Copy)]
pub(crate) struct Server<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) context: JobContext<'a>,
}

impl Server<'_> {
    async fn connect(&self) -> Result<Connection, CqlError> {
        let address = SocketAddr::new(self.context.address, self.settings.ports.native);
        Connection::open(address, access(self.settings, true)).await
    }

    pub(super) async fn query<R>(&self, statement: &str) -> Result<Vec<R>, JobError>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        limited(statement, async { cql::rows(&mut self.connect().await?, statement).await }).await
    }

    pub(super) async fn topology(&self) -> Result<Topology, JobError> {
        limited("SELECT ... FROM system.peers_v2", async { Topology::read(&mut self.connect().await?).await }).await
    }

    /// Whether a compaction of this kind is running.
    pub(super) async fn runs_task(&self, wanted: &str) -> Result<bool, JobError> {
        let tasks: Vec<(Option<String>,)> = self.query("SELECT kind FROM system_views.sstable_tasks").await?;
        Ok(tasks.iter().any(|(kind,)| kind.as_deref() == Some(wanted)))
    }

    /// Runs `nodetool` and returns its output.
    pub(super) async fn nodetool(&self, arguments: &[String], within: Duration) -> Result<String, JobError> {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        self.run(arguments.first().unwrap_or(&""), &tools::nodetool(self.settings, &arguments), within).await
    }

    pub(super) async fn run(&self, command: &str, program: &Program, within: Duration) -> Result<String, JobError> {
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
pub(crate) fn output(outcome: ToolOutcome) -> Result<String, ToolFailure> {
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

pub(super) fn words<const N: usize>(words: [&str; N]) -> Vec<String> {
    words.map(str::to_owned).to_vec()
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
