//! PostgreSQL's workload for `sandbox chaos`. Its clients have the application's account.

mod recovery;

use super::ENTRY;
use super::client::{ROWS, create_table};
use super::servers::{APPLICATION, APPLICATION_DATABASE, SUPERUSER};
use super::sql::{PATIENT, Session, SqlError, Target, first};
use crate::chaos::{
    ACCOUNTS, CallError, CasPromise, CasResult, Client, Habit, LONG_STATEMENT, OPENING_BALANCE, Obstruction, Promises,
    REQUEST_TIMEOUT, Recovery, Replacement, Workload, fill_connections,
};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::layout::Layout;
use crate::sandbox::{secrets, unprivileged};
use async_trait::async_trait;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_postgres::error::SqlState;

const SCHEMA: &str = "chaos";
const REPLAY_POLL: Duration = Duration::from_millis(5);

pub(super) struct PostgresWorkload {
    layout: Arc<OnceLock<Layout>>,
    logs: Mutex<recovery::Logs>,
}

impl PostgresWorkload {
    /// The layout is set when the sandbox starts.
    pub(super) fn new(layout: Arc<OnceLock<Layout>>) -> Self {
        Self { layout, logs: Mutex::default() }
    }

    fn layout(&self) -> Result<&Layout, CallError> {
        self.layout.get().ok_or_else(|| CallError::failed("the sandbox has not started"))
    }

    fn application(&self) -> Result<WriterSettings, CallError> {
        secrets::log_in(self.layout()?, APPLICATION, WriterSettings::default()).map_err(CallError::failed)
    }

    /// The addresses that the headless Service would resolve to. This member is the first, so a deposed primary keeps its clients.
    fn hosts(&self, member: SocketAddr) -> Result<Vec<SocketAddr>, CallError> {
        let seeds = std::fs::read_to_string(self.layout()?.root().join("seeds")).map_err(CallError::failed)?;
        let pilots = seeds.lines().filter_map(|line| line.parse::<SocketAddr>().ok());
        let others = pilots.map(|pilot| SocketAddr::new(pilot.ip(), member.port())).filter(|other| *other != member);
        Ok(std::iter::once(member).chain(others).collect())
    }
}

async fn open(target: Target) -> Result<Session, CallError> {
    target.in_database(APPLICATION_DATABASE).open().await.map_err(CallError::failed)
}

#[async_trait]
impl Workload for PostgresWorkload {
    fn promises(&self) -> Promises {
        Promises {
            usage: "Each client finds the primary through a connection string that lists all members, and takes a \
                    warning for a failure. It reads rows on its own member, between two commits that prove them \
                    current. Registers are read in a transaction that also writes. A compare-and-set or a transfer is \
                    one transaction.",
            current_reads: true,
            compare_and_set: CasPromise::Linearizable,
            replacement: Replacement::FromCompleteReplica,
        }
    }

    /// Only the pods' groups distinguish the members from the clients.
    fn peer_port(&self) -> Option<u16> {
        if unprivileged::applies() { Some(ENTRY.client_port) } else { None }
    }

    fn pod_group(&self, pod: &str) -> Option<u32> {
        unprivileged::group_of(pod)
    }

    fn has_transfers(&self) -> bool {
        true
    }

    fn kills_all_members(&self) -> bool {
        true
    }

    fn has_write_service(&self) -> bool {
        true
    }

    fn habits(&self) -> &'static [Habit] {
        Habit::ALL
    }

    fn recovery(&self, pods: &[String]) -> Option<Recovery> {
        let mut logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(layout) = self.layout.get() {
            logs.read(layout, pods);
        }
        Some(logs.recovery())
    }

    fn obstructions(&self) -> &'static [Obstruction] {
        &[Obstruction::AllConnections, Obstruction::CatalogLock]
    }

    async fn obstruct(&self, obstruction: Obstruction, member: SocketAddr) -> Result<(), CallError> {
        // A superuser takes the reserved connections too.
        let settings =
            secrets::log_in(self.layout()?, SUPERUSER, WriterSettings::default()).map_err(CallError::failed)?;
        let session = open(Target::member(member, &settings)).await?;
        match obstruction {
            Obstruction::AllConnections => {
                fill_connections(|| async { open(Target::member(member, &settings)).await.ok() }).await
            }
            Obstruction::CatalogLock => {
                query(&session, "BEGIN; LOCK pg_authid").await?;
                std::future::pending().await
            }
        }
    }

    async fn hold(&self, habit: Habit, member: SocketAddr) -> Result<(), CallError> {
        let seconds = LONG_STATEMENT.as_secs();
        let sql = match habit {
            Habit::IdleTransaction => format!("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE {SCHEMA}.reports"),
            Habit::LongStatement => format!("INSERT INTO {SCHEMA}.batches VALUES (1); SELECT pg_sleep({seconds})"),
            Habit::SchemaChange => format!("ALTER TABLE {SCHEMA}.reports ALTER id TYPE bigint USING id + 1"),
        };
        let session = open(Target::member(member, &self.application()?)).await?;
        session.run(&sql, 2 * LONG_STATEMENT).await.map_err(CallError::unknown)?;
        if habit == Habit::IdleTransaction {
            std::future::pending::<()>().await;
        }
        Ok(())
    }

    async fn prepare(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let sql = format!(
            "{}; \
             CREATE TABLE IF NOT EXISTS {SCHEMA}.barriers (id bigint PRIMARY KEY); \
             CREATE TABLE IF NOT EXISTS {SCHEMA}.reports (id bigint); \
             CREATE TABLE IF NOT EXISTS {SCHEMA}.batches (id bigint); \
             CREATE TABLE IF NOT EXISTS {SCHEMA}.registers (id bigint PRIMARY KEY, value bigint); \
             CREATE TABLE IF NOT EXISTS {SCHEMA}.accounts (id bigint PRIMARY KEY, balance bigint NOT NULL); \
             INSERT INTO {SCHEMA}.accounts SELECT generate_series(0, {ACCOUNTS} - 1), {OPENING_BALANCE} \
             ON CONFLICT DO NOTHING",
            create_table(SCHEMA, ROWS)
        );
        let target = Target::primary(members, &self.application()?);
        let password = target.password().replace('\'', "''");
        let primary = open(target).await?;
        // All clients log in again and again during an outage. With the usual hash, that takes the CPU from the election.
        // 15 lacks the setting.
        let cheap_hash = "SELECT set_config(name, '1', false) FROM pg_settings WHERE name = 'scram_iterations'";
        query(&primary, &format!("{cheap_hash}; ALTER ROLE CURRENT_USER PASSWORD '{password}'")).await?;
        primary.run(&sql, PATIENT).await.map(drop).map_err(CallError::failed)
    }

    async fn connect(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        let settings = self.application()?;
        let own = open(Target::member(member, &settings)).await?;
        let primary = open(Target::primary(&self.hosts(member)?, &settings)).await?;
        Ok(Box::new(SqlClient { own, primary }))
    }

    async fn connect_directly(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        let target = Target::member(member, &self.application()?);
        let (own, primary) = tokio::try_join!(open(target.clone()), open(target))?;
        Ok(Box::new(SqlClient { own, primary }))
    }

    /// Every member replays a new commit.
    async fn check_redundancy(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let settings = self.application()?;
        let barrier = commit_barrier(&open(Target::primary(members, &settings)).await?).await?;
        for member in members {
            await_barrier(&open(Target::member(*member, &settings)).await?, barrier).await?;
        }
        Ok(())
    }
}

/// Commits a new row, and returns its ID. All WAL before it is then on a majority.
async fn commit_barrier(primary: &Session) -> Result<i64, CallError> {
    let id: i64 = rand::random();
    query(primary, &format!("INSERT INTO {SCHEMA}.barriers VALUES ({id})")).await?;
    Ok(id)
}

async fn await_barrier(member: &Session, id: i64) -> Result<(), CallError> {
    let deadline = Instant::now() + REQUEST_TIMEOUT;
    while query(member, &format!("SELECT count(*) FROM {SCHEMA}.barriers WHERE id = {id}")).await? != "1" {
        if Instant::now() > deadline {
            return Err(CallError::failed("the member does not replay the primary's commits"));
        }
        sleep(REPLAY_POLL).await;
    }
    Ok(())
}

/// The first value of statements that change nothing that the history tracks.
async fn query(session: &Session, sql: &str) -> Result<String, CallError> {
    let rows = session.run(sql, REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
    Ok(first(&rows).to_owned())
}

/// Locks a register and returns its value. The update makes the transaction wait for the standbys.
fn lock_register(key: u64) -> String {
    format!(
        "INSERT INTO {SCHEMA}.registers VALUES ({key}, NULL) \
         ON CONFLICT (id) DO UPDATE SET value = registers.value RETURNING value"
    )
}

struct SqlClient {
    own: Session,
    primary: Session,
}

impl SqlClient {
    /// Returns the first value of the last query.
    async fn change(&self, sql: &str) -> Result<String, CallError> {
        match self.primary.run(sql, REQUEST_TIMEOUT).await {
            Ok(rows) => Ok(first(&rows).to_owned()),
            Err(error @ SqlError::NotSent(_)) => Err(CallError::failed(error)),
            Err(error) if error.is(&SqlState::READ_ONLY_SQL_TRANSACTION) => Err(CallError::failed(error)),
            Err(error) => Err(CallError::unknown(error)),
        }
    }
}

#[async_trait]
impl Client for SqlClient {
    async fn write(&self, key: u64) -> Result<(), CallError> {
        self.change(&format!("INSERT INTO {SCHEMA}.{ROWS} (id) VALUES ({key})")).await.map(drop)
    }

    async fn delete(&self, key: u64) -> Result<(), CallError> {
        let deleted = self.change(&format!("DELETE FROM {SCHEMA}.{ROWS} WHERE id = {key} RETURNING id")).await?;
        // An acknowledged delete would hide that the row had been lost.
        if deleted.is_empty() { Err(CallError::failed("the row was already missing")) } else { Ok(()) }
    }

    async fn read(&self, key: u64) -> Result<bool, CallError> {
        await_barrier(&self.own, commit_barrier(&self.primary).await?).await?;
        let count = query(&self.own, &format!("SELECT count(*) FROM {SCHEMA}.{ROWS} WHERE id = {key}")).await?;
        // A standby also shows commits that no majority has yet.
        commit_barrier(&self.primary).await?;
        Ok(count == "1")
    }

    async fn read_many(&self, keys: &[u64]) -> Result<Vec<u64>, CallError> {
        let ids: Vec<String> = keys.iter().map(u64::to_string).collect();
        let ids = ids.join(", ");
        let sql = format!("SELECT coalesce(string_agg(id::text, ','), '') FROM {SCHEMA}.{ROWS} WHERE id IN ({ids})");
        await_barrier(&self.own, commit_barrier(&self.primary).await?).await?;
        let found = query(&self.own, &sql).await?;
        commit_barrier(&self.primary).await?;
        found.split_terminator(',').map(|id| id.parse::<u64>().map_err(CallError::failed)).collect()
    }

    async fn read_register(&self, key: u64) -> Result<Option<u64>, CallError> {
        Ok(query(&self.primary, &lock_register(key)).await?.parse().ok())
    }

    async fn compare_and_set(&self, key: u64, expected: Option<u64>, new: u64) -> Result<CasResult, CallError> {
        let old = expected.map_or("NULL".to_owned(), |value| value.to_string());
        let update = format!(
            "UPDATE {SCHEMA}.registers SET value = {new} WHERE id = {key} AND value IS NOT DISTINCT FROM {old}"
        );
        let found: Option<u64> = self.change(&format!("{}; {update}", lock_register(key))).await?.parse().ok();
        Ok(if found == expected { CasResult::Applied } else { CasResult::Rejected(found) })
    }

    async fn transfer(&self, from: u64, to: u64, amount: u64) -> Result<(), CallError> {
        // Transactions that lock accounts in the same order cannot deadlock.
        let sql = format!(
            "SELECT id FROM {SCHEMA}.accounts WHERE id IN ({from}, {to}) ORDER BY id FOR UPDATE; \
             UPDATE {SCHEMA}.accounts SET balance = balance - {amount} WHERE id = {from}; \
             UPDATE {SCHEMA}.accounts SET balance = balance + {amount} WHERE id = {to}"
        );
        self.change(&sql).await.map(drop)
    }

    async fn read_total(&self) -> Result<i64, CallError> {
        let total = query(&self.own, &format!("SELECT coalesce(sum(balance), 0) FROM {SCHEMA}.accounts")).await?;
        total.parse().map_err(CallError::failed)
    }
}
