//! CQL and `nodetool` for scenarios on real Cassandra.

use super::{PATIENCE, Stage, StoryError, failed, must};
use crate::sandbox::engine::Sandbox;
use driver_cassandra::{Cassandra, Settings};
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::response::PagingState;
use scylla::statement::{Consistency, Statement};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

/// The command that runs `nodetool` against a pod's database.
pub(crate) fn nodetool_command(sandbox: &Sandbox, pod: &str) -> Result<Vec<String>, StoryError> {
    let uid = sandbox.pod(pod).ok_or_else(|| failed(format!("there is no pod {pod}")))?.uid;
    let file = sandbox.options().layout.driver_settings(&uid);
    let settings: Settings = serde_json::from_slice(&std::fs::read(file).map_err(failed)?).map_err(failed)?;
    nodetool_for(settings)
}

/// The command that runs `nodetool` against the server with these settings.
pub(crate) fn nodetool_for(settings: Settings) -> Result<Vec<String>, StoryError> {
    Ok(Cassandra::new(settings).nodetool(&[]).argv)
}

/// Runs `nodetool` against a pod's database and returns its output.
pub(super) async fn nodetool(stage: &Stage, pod: &str, arguments: &[&str]) -> Result<String, StoryError> {
    let command = nodetool_command(&stage.sandbox, pod)?;
    let [program, options @ ..] = command.as_slice() else { return Err(failed("nodetool has no command")) };
    let output = tokio::process::Command::new(program).args(options).args(arguments).output().await.map_err(failed)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    must(output.status.success(), format!("nodetool {} failed on {pod}: {errors}", arguments.join(" ")))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs `nodetool` against every pod in turn.
pub async fn nodetool_on_all(stage: &Stage, arguments: &[&str]) -> Result<(), StoryError> {
    for pod in stage.sandbox.pods() {
        nodetool(stage, &pod.name, arguments).await?;
    }
    Ok(())
}

/// A table `rows (id int, value blob)` in a keyspace of its own with three replicas.
pub(super) struct Table {
    session: Session,
    keyspace: &'static str,
}

impl Table {
    /// Connects to the present members, and creates the table with these options if it is missing.
    pub(super) async fn open(stage: &Stage, keyspace: &'static str, options: &str) -> Result<Self, StoryError> {
        let contacts = stage.sandbox.contacts().borrow().clone();
        let builder = SessionBuilder::new().known_nodes_addr(contacts).schema_agreement_timeout(PATIENCE);
        let table = Self { session: builder.disallow_shard_aware_port(true).build().await.map_err(failed)?, keyspace };
        let replication = "{'class': 'SimpleStrategy', 'replication_factor': 3}";
        let columns = "(id int PRIMARY KEY, value blob)";
        for cql in [
            format!("CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {replication}"),
            format!("CREATE TABLE IF NOT EXISTS {keyspace}.rows {columns} WITH {options}"),
        ] {
            table.session.query_unpaged(statement(cql, Consistency::Quorum), &[]).await.map_err(failed)?;
        }
        Ok(table)
    }

    /// Runs any statement.
    pub(super) async fn execute(&self, cql: &str) -> Result<(), StoryError> {
        self.session.query_unpaged(statement(cql.to_owned(), Consistency::Quorum), &[]).await.map(drop).map_err(failed)
    }

    /// The tables that Cassandra itself has logged a repair for, as `keyspace.table`.
    pub(super) async fn repaired_tables(&self) -> Result<BTreeSet<String>, StoryError> {
        let cql = "SELECT DISTINCT keyspace_name, columnfamily_name FROM system_distributed.repair_history";
        let result = self.session.query_unpaged(statement(cql.to_owned(), Consistency::All), &[]).await;
        let result = result.map_err(failed)?.into_rows_result().map_err(failed)?;
        let rows = result.rows::<(String, String)>().map_err(failed)?;
        rows.map(|row| row.map(|(keyspace, table)| format!("{keyspace}.{table}")).map_err(failed)).collect()
    }

    /// Drops another keyspace, if it exists.
    pub(super) async fn drop_keyspace(&self, keyspace: &str) -> Result<(), StoryError> {
        let cql = format!("DROP KEYSPACE IF EXISTS {keyspace}");
        self.session.query_unpaged(statement(cql, Consistency::Quorum), &[]).await.map(drop).map_err(failed)
    }

    /// Writes one row at QUORUM.
    pub(super) async fn insert(&self, id: i32, value: &[u8]) -> Result<(), StoryError> {
        let cql = format!("INSERT INTO {}.rows (id, value) VALUES (?, ?)", self.keyspace);
        self.session.query_unpaged(statement(cql, Consistency::Quorum), (id, value)).await.map(drop).map_err(failed)
    }

    /// Deletes one row on all of its replicas.
    pub(super) async fn delete(&self, id: i32) -> Result<(), StoryError> {
        let cql = format!("DELETE FROM {}.rows WHERE id = ?", self.keyspace);
        self.session.query_unpaged(statement(cql, Consistency::All), (id,)).await.map(drop).map_err(failed)
    }

    /// The number of rows that a read at this consistency finds.
    pub(super) async fn count(&self, consistency: Consistency) -> Result<usize, StoryError> {
        let cql = format!("SELECT id FROM {}.rows", self.keyspace);
        // Replicas load a page with all its columns, and the sandbox's heap is small.
        let statement = statement(cql, consistency).with_page_size(50);
        let (mut rows, mut paging) = (0, PagingState::start());
        loop {
            let (page, next) = self.session.query_single_page(statement.clone(), &[], paging).await.map_err(failed)?;
            rows += page.into_rows_result().map_err(failed)?.rows_num();
            match next.into_paging_control_flow() {
                ControlFlow::Continue(state) => paging = state,
                ControlFlow::Break(()) => return Ok(rows),
            }
        }
    }
}

fn statement(cql: String, consistency: Consistency) -> Statement {
    let mut statement = Statement::new(cql);
    statement.set_consistency(consistency);
    statement.set_request_timeout(Some(Duration::from_secs(60)));
    statement
}

/// The lines of a pod's pilot log, over all its restarts, that contain this text.
pub fn logged(stage: &Stage, pod: &str, text: &str) -> Vec<String> {
    let log = std::fs::read_to_string(stage.sandbox.options().layout.log(pod, "pilot")).unwrap_or_default();
    log.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
}
