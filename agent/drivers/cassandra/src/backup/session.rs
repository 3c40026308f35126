//! CQL and `nodetool` on this pod's Cassandra.

use crate::job::server::output;
use crate::job::topology::Topology;
use crate::settings::Settings;
use crate::tools;
use crate::wire::{Access, Connection, CqlError, access};
use driver_core::JobContext;
use driver_core::backup::Result;
use driver_core::backup::format::Member;
use protocol::backup::Failure;
use scylla_cql::deserialize::row::DeserializeRow;
use scylla_cql::frame::response::error::DbError;
use scylla_cql::frame::types::Consistency;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

const QUERY_TIMEOUT: Duration = Duration::from_secs(120);
/// Imports, cleanups and repairs take as long as the data needs.
pub(super) const TOOL_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3_600);

#[derive(Clone, Copy)]
pub(super) struct Server<'a> {
    pub(super) settings: &'a Settings,
    pub(super) context: JobContext<'a>,
}

pub(super) struct Session(Connection);

/// What a node of another datacenter gossips.
pub(super) struct ForeignNode {
    pub(super) datacenter: String,
    pub(super) schema: Option<String>,
    /// Such as `NORMAL,TOKEN`.
    pub(super) status: String,
}

impl Server<'_> {
    /// Logs in as the pilots' role.
    pub(super) async fn session(self) -> Result<Session> {
        Session::open(self.address(), access(self.settings, true)).await
    }

    /// Logs in as the superuser, if the pilots have its Secret.
    pub(super) async fn admin_session(self) -> Result<Session> {
        let access = access(self.settings, true);
        let credentials = self.settings.superuser.as_deref().or(access.credentials);
        Session::open(self.address(), Access { credentials, ..access }).await
    }

    fn address(self) -> SocketAddr {
        SocketAddr::new(self.context.address, self.settings.ports.native)
    }

    pub(super) async fn nodetool(self, arguments: &[&str]) -> Result<()> {
        let outcome = self.context.tools.run(&tools::nodetool(self.settings, arguments), TOOL_TIMEOUT).await;
        let command = arguments.first().unwrap_or(&"");
        output(outcome.map_err(Failure::transient)?)
            .map(drop)
            .map_err(|why| Failure::transient(format!("nodetool {command}: {why}")))
    }
}

async fn limited<T>(query: impl Future<Output = std::result::Result<T, CqlError>>) -> Result<T> {
    let result = tokio::time::timeout(QUERY_TIMEOUT, query).await;
    result.map_err(|_| Failure::transient("Cassandra did not answer in time"))?.map_err(failure)
}

/// A statement that Cassandra finds invalid stays so.
fn failure(error: CqlError) -> Failure {
    let CqlError::Server { answer, .. } = &error else { return Failure::transient(error) };
    let invalid = [DbError::SyntaxError, DbError::Invalid, DbError::ConfigError];
    let permanent = invalid.iter().any(|kind| answer.ends_with(&format!(" ({kind})")));
    Failure { permanent, server_text: answer.clone(), ..Failure::permanent(&error) }
}

impl Session {
    pub(super) async fn open(address: SocketAddr, access: Access<'_>) -> Result<Self> {
        limited(Connection::open(address, access)).await.map(Self)
    }

    pub(super) async fn rows<R: for<'f, 'm> DeserializeRow<'f, 'm>>(&mut self, statement: &str) -> Result<Vec<R>> {
        self.rows_at(Consistency::One, statement).await
    }

    pub(super) async fn rows_at<R>(&mut self, consistency: Consistency, statement: &str) -> Result<Vec<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let answer = limited(self.0.rows_at(consistency, statement)).await?;
        answer.rows_iter().map_err(Failure::transient)?.map(|row| row.map_err(Failure::transient)).collect()
    }

    pub(super) async fn run(&mut self, statement: &str) -> Result<()> {
        limited(self.0.run(statement)).await
    }

    /// Runs a statement, and takes an error that holds one of these texts for success.
    pub(super) async fn run_unless(&mut self, statement: &str, harmless: &[&str]) -> Result<()> {
        match self.run(statement).await {
            Err(error) if harmless.iter().any(|text| error.server_text.contains(text)) => Ok(()),
            result => result,
        }
    }

    /// The keyspaces in which this member is compacting, or building an index or a view.
    pub(super) async fn busy_keyspaces(&mut self) -> Result<Vec<String>> {
        let tasks: Vec<(String,)> = self.rows("SELECT keyspace_name FROM system_views.sstable_tasks").await?;
        Ok(tasks.into_iter().map(|(keyspace,)| keyspace).collect())
    }

    /// A setting's value, if this version has it.
    pub(super) async fn setting(&mut self, name: &'static str) -> Result<Option<String>> {
        let statement = format!("SELECT value FROM system_views.settings WHERE name = '{name}'");
        Ok(self.rows::<(Option<String>,)>(&statement).await?.pop().and_then(|(value,)| value))
    }

    pub(super) async fn member(&mut self, pod: &str) -> Result<Member> {
        const LOCAL: &str = "SELECT cluster_name, release_version, partitioner, CAST(schema_version AS text), data_center, rack, \
                             tokens FROM system.local";
        let row = self.rows(LOCAL).await?.pop().ok_or_else(|| Failure::transient("system.local is empty"))?;
        let (cluster_name, version, partitioner, schema_version, datacenter, rack, tokens) = row;
        let (pod, compatibility_mode) = (pod.to_owned(), self.setting("storage_compatibility_mode").await?);
        Ok(Member {
            pod,
            cluster_name,
            version,
            compatibility_mode,
            partitioner,
            schema_version,
            datacenter,
            rack,
            tokens,
        })
    }

    pub(super) async fn topology(&mut self) -> Result<Topology> {
        limited(Topology::read(&mut self.0)).await
    }

    /// Each node of another datacenter that gossip knows, unless it has left.
    pub(super) async fn foreign_gossip(&mut self) -> Result<Vec<ForeignNode>> {
        const GOSSIP: &str = "SELECT dc, \"schema\", status_with_port, status FROM system_views.gossip_info";
        type Row = (Option<String>, Option<String>, Option<String>, Option<String>);
        let own = limited(crate::cql::data_center(&mut self.0)).await?;
        let mut nodes = Vec::new();
        for (datacenter, schema, with_port, status) in self.rows::<Row>(GOSSIP).await? {
            let status = with_port.or(status).unwrap_or_default();
            let has_left = status.starts_with("LEFT") || status.starts_with("removed");
            if let Some(datacenter) = datacenter.filter(|name| *name != own)
                && !has_left
            {
                nodes.push(ForeignNode { datacenter, schema, status });
            }
        }
        Ok(nodes)
    }

    /// The other datacenters, listed or not, and also one whose first node is still joining.
    pub(super) async fn other_datacenters(&mut self) -> Result<BTreeSet<String>> {
        let mut others = self.topology().await?.others();
        others.extend(self.foreign_gossip().await?.into_iter().map(|node| node.datacenter));
        Ok(others)
    }

    /// The host ID, rack and tokens of every member, and of replaced ones that Cassandra still lists.
    pub(super) async fn ring(&mut self) -> Result<Vec<(Option<String>, Option<String>, Vec<String>)>> {
        let mut ring = self.rows("SELECT CAST(host_id AS text), rack, tokens FROM system.local").await?;
        ring.extend(self.rows("SELECT CAST(host_id AS text), rack, tokens FROM system.peers_v2").await?);
        Ok(ring)
    }
}
