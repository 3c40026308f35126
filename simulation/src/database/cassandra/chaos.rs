//! Cassandra's workload for `sandbox chaos`: rows at `QUORUM`, and registers with lightweight transactions.

mod ledger;
mod typed;

use crate::chaos::typed::TypedData;
use crate::chaos::{CallError, CasPromise, CasResult, Client, Habit, Promises, REQUEST_TIMEOUT, Replacement, Workload};
use crate::sandbox::disk::Sickness;
use async_trait::async_trait;
use driver_cassandra::Ports;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::errors::ExecutionError;
use scylla::policies::host_filter::AllowListHostFilter;
use scylla::policies::retry::FallthroughRetryPolicy;
use scylla::response::query_result::QueryResult;
use scylla::statement::unprepared::Statement;
use scylla::statement::{Consistency, SerialConsistency};
use scylla::value::{CqlValue, Row};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

const SETTINGS: &str = "\
# Only this variant repairs Paxos state when ranges move, which linearizability needs across joins and replacements.
paxos_variant: v2
# QUORUM must hold without hints, which would hide a missing repair.
hinted_handoff_enabled: false
# A repair starts one JVM for each range.
num_tokens: 4
materialized_views_enabled: true
";

const SCHEMA: [&str; 4] = [
    "CREATE KEYSPACE IF NOT EXISTS chaos WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}",
    "CREATE TABLE IF NOT EXISTS chaos.rows (id bigint PRIMARY KEY, value bigint)",
    "CREATE TABLE IF NOT EXISTS chaos.reports (id bigint PRIMARY KEY)",
    // Plain writes never touch this table, because they would bypass Paxos.
    "CREATE TABLE IF NOT EXISTS chaos.registers (id bigint PRIMARY KEY, value bigint)",
];

#[derive(Default)]
pub(super) struct CassandraWorkload {
    typed: typed::Tables,
}

#[async_trait]
impl Workload for CassandraWorkload {
    fn promises(&self) -> Promises {
        Promises {
            usage: "Rows have three replicas, and are written and read at QUORUM with client timestamps and without hints. \
                    Registers use lightweight transactions and SERIAL reads, with Paxos v2.",
            current_reads: true,
            compare_and_set: CasPromise::Linearizable,
            replacement: Replacement::AfterRepair,
        }
    }

    fn typed_data(&self) -> Option<&dyn TypedData> {
        Some(&self.typed)
    }

    fn peer_port(&self) -> Option<u16> {
        Some(Ports::default().storage)
    }

    fn server_settings(&self) -> Option<&'static str> {
        Some(SETTINGS)
    }

    fn longest_gap(&self, _sickness: Sickness) -> Duration {
        Duration::from_secs(60)
    }

    fn habits(&self) -> &'static [Habit] {
        &[Habit::SchemaChange]
    }

    async fn hold(&self, _habit: Habit, member: SocketAddr) -> Result<(), CallError> {
        let session = session_builder().known_node_addr(member).build().await.map_err(CallError::failed)?;
        let statement = format!("ALTER TABLE chaos.reports WITH comment = '{}'", rand::random::<u32>());
        session.query_unpaged(statement, &[]).await.map(drop).map_err(CallError::unknown)
    }

    async fn prepare(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let session = session_builder().known_nodes_addr(members).build().await.map_err(CallError::failed)?;
        for statement in SCHEMA.into_iter().chain(typed::SCHEMA) {
            session.query_unpaged(statement, &[]).await.map_err(CallError::unknown)?;
        }
        Ok(())
    }

    async fn connect(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        Ok(Box::new(CqlClient::connect(member).await?))
    }
}

fn session_builder() -> SessionBuilder {
    SessionBuilder::new()
        .disallow_shard_aware_port(true)
        .fetch_schema_metadata(false)
        .connection_timeout(REQUEST_TIMEOUT)
}

struct CqlClient(Session);

impl CqlClient {
    async fn connect(member: SocketAddr) -> Result<Self, CallError> {
        let profile = ExecutionProfile::builder()
            .serial_consistency(Some(SerialConsistency::Serial))
            .retry_policy(Arc::new(FallthroughRetryPolicy::new()))
            .build();
        let only_this_member = AllowListHostFilter::new([member]).map_err(CallError::failed)?;
        let builder = session_builder()
            .known_node_addr(member)
            .host_filter(Arc::new(only_this_member))
            .default_execution_profile_handle(profile.into_handle());
        Ok(Self(builder.build().await.map_err(CallError::failed)?))
    }

    async fn execute(&self, cql: String, consistency: Consistency) -> Result<QueryResult, CallError> {
        let mut statement = Statement::new(cql);
        statement.set_consistency(consistency);
        match self.0.query_unpaged(statement, &[]).await {
            Ok(result) => Ok(result),
            Err(error @ (ExecutionError::EmptyPlan | ExecutionError::ConnectionPoolError(_))) => {
                Err(CallError::failed(error))
            }
            // Even `Unavailable` can come from the commit of a transaction that was already accepted.
            Err(error) => Err(CallError::unknown(error)),
        }
    }

    /// The columns of the first row. Empty if there is none.
    async fn query(&self, cql: String, consistency: Consistency) -> Result<Vec<Option<CqlValue>>, CallError> {
        let rows = self.execute(cql, consistency).await?.into_rows_result().map_err(CallError::unknown)?;
        let row = rows.maybe_first_row::<Row>().map_err(CallError::unknown)?;
        Ok(row.map(|row| row.columns).unwrap_or_default())
    }
}

#[async_trait]
impl Client for CqlClient {
    async fn write(&self, key: u64) -> Result<(), CallError> {
        // With fixed timestamps, the delete wins whatever the clocks say and however late the write arrives.
        let cql = format!("INSERT INTO chaos.rows (id, value) VALUES ({key}, {key}) USING TIMESTAMP 1");
        self.execute(cql, Consistency::Quorum).await.map(drop)
    }

    async fn delete(&self, key: u64) -> Result<(), CallError> {
        let cql = format!("DELETE FROM chaos.rows USING TIMESTAMP 2 WHERE id = {key}");
        self.execute(cql, Consistency::Quorum).await.map(drop)
    }

    async fn read(&self, key: u64) -> Result<bool, CallError> {
        let columns = self.query(format!("SELECT value FROM chaos.rows WHERE id = {key}"), Consistency::Quorum).await?;
        Ok(number(&columns) == Some(key))
    }

    async fn read_many(&self, keys: &[u64]) -> Result<Vec<u64>, CallError> {
        let ids: Vec<String> = keys.iter().map(u64::to_string).collect();
        let cql = format!("SELECT id, value FROM chaos.rows WHERE id IN ({})", ids.join(", "));
        let result = self.execute(cql, Consistency::Quorum).await?.into_rows_result().map_err(CallError::failed)?;
        let mut present = Vec::new();
        for row in result.rows::<(i64, Option<i64>)>().map_err(CallError::failed)? {
            let (id, value) = row.map_err(CallError::failed)?;
            if value == Some(id) {
                present.push(id.cast_unsigned());
            }
        }
        Ok(present)
    }

    async fn read_register(&self, key: u64) -> Result<Option<u64>, CallError> {
        let cql = format!("SELECT value FROM chaos.registers WHERE id = {key}");
        Ok(number(&self.query(cql, Consistency::Serial).await?))
    }

    async fn compare_and_set(&self, key: u64, expected: Option<u64>, new: u64) -> Result<CasResult, CallError> {
        let expected = expected.map_or_else(|| "null".to_owned(), |value| value.to_string());
        let cql = format!("UPDATE chaos.registers SET value = {new} WHERE id = {key} IF value = {expected}");
        match &self.query(cql, Consistency::Quorum).await?[..] {
            [Some(CqlValue::Boolean(true)), ..] => Ok(CasResult::Applied),
            [Some(CqlValue::Boolean(false)), found @ ..] => Ok(CasResult::Rejected(number(found))),
            other => Err(CallError::unknown(format!("unexpected result {other:?}"))),
        }
    }
}

/// The number in the first column, if there is one.
fn number(columns: &[Option<CqlValue>]) -> Option<u64> {
    let [Some(CqlValue::BigInt(value)), ..] = columns else { return None };
    Some(value.cast_unsigned())
}
