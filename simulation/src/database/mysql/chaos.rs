//! MySQL's workload for `sandbox chaos`. Its clients have an ordinary account, which offline mode locks out.

use super::ENTRY;
use super::client::{ROWS, create_table};
use super::pymysql::{Connection, PATIENT, code};
use super::servers::{ROOT, log_in};
use crate::chaos::{
    ACCOUNTS, CallError, CasPromise, CasResult, Client, Habit, LONG_STATEMENT, OPENING_BALANCE, Obstruction, Promises,
    REQUEST_TIMEOUT, Replacement, Workload, fill_connections,
};
use crate::sandbox::addresses;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::layout::Layout;
use crate::sandbox::python::PythonError;
use async_trait::async_trait;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The database, and the clients' user.
const CHAOS: &str = "chaos";
const MEMBERS: &str = "performance_schema.replication_group_members";
/// After these errors, a write has no effect.
const REFUSALS: [i64; 3] = [code::READ_ONLY, code::CANNOT_CONNECT, code::OFFLINE_MODE];

pub(super) struct MySqlWorkload {
    layout: Arc<OnceLock<Layout>>,
    password: String,
    /// The pod's address for each `server_uuid`. A partition cuts only the addresses that the group lists.
    pods: Mutex<BTreeMap<String, SocketAddr>>,
}

impl MySqlWorkload {
    /// The layout is set when the sandbox starts.
    pub(super) fn new(layout: Arc<OnceLock<Layout>>) -> Self {
        Self { layout, password: format!("{:032x}", rand::random::<u128>()), pods: Mutex::default() }
    }

    fn client(&self, member: SocketAddr) -> Connection {
        let role = Some((CHAOS.to_owned(), self.password.clone()));
        Connection::to_member(member, &WriterSettings { role, ..WriterSettings::default() })
    }
}

#[async_trait]
impl Workload for MySqlWorkload {
    fn promises(&self) -> Promises {
        Promises {
            usage: "Each client reads rows and totals on its own member, and sends everything else to the primary that \
                    this member knows. Rows and registers are read with group_replication_consistency=BEFORE. A \
                    compare-and-set or a transfer is one transaction.",
            replacement: Replacement::FromCompleteReplica,
            compare_and_set: CasPromise::Linearizable,
            current_reads: true,
        }
    }

    fn has_transfers(&self) -> bool {
        true
    }

    fn kills_all_members(&self) -> bool {
        true
    }

    fn shares_peer_port(&self) -> bool {
        true
    }

    fn peer_port(&self) -> Option<u16> {
        Some(ENTRY.client_port)
    }

    fn peer_address(&self, pod: &str, pod_address: IpAddr) -> IpAddr {
        addresses::peer(pod, pod_address).unwrap_or(pod_address)
    }

    fn has_write_service(&self) -> bool {
        true
    }

    fn habits(&self) -> &'static [Habit] {
        Habit::ALL
    }

    fn obstructions(&self) -> &'static [Obstruction] {
        &[Obstruction::AllConnections]
    }

    async fn obstruct(&self, _obstruction: Obstruction, member: SocketAddr) -> Result<(), CallError> {
        let open = || async {
            let session = self.client(member);
            session.run("DO 1", REQUEST_TIMEOUT).await.is_ok().then_some(session)
        };
        fill_connections(open).await
    }

    async fn hold(&self, habit: Habit, member: SocketAddr) -> Result<(), CallError> {
        let seconds = LONG_STATEMENT.as_secs();
        let sql = match habit {
            Habit::IdleTransaction => format!("BEGIN; SELECT * FROM {CHAOS}.reports"),
            Habit::LongStatement => format!("INSERT INTO {CHAOS}.batches (value) VALUES (SLEEP({seconds}))"),
            Habit::SchemaChange => format!("ALTER TABLE {CHAOS}.reports FORCE"),
        };
        let session = self.client(member);
        session.run(&sql, 2 * LONG_STATEMENT).await.map_err(CallError::unknown)?;
        if habit == Habit::IdleTransaction {
            std::future::pending::<()>().await;
        }
        Ok(())
    }

    async fn prepare(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let layout = self.layout.get().ok_or_else(|| CallError::failed("the sandbox has not started"))?;
        let root = log_in(layout, ROOT, WriterSettings::default()).map_err(CallError::failed)?;
        let balances: Vec<String> = (0..ACCOUNTS).map(|id| format!("({id}, {OPENING_BALANCE})")).collect();
        let sql = format!(
            "{}; USE {CHAOS}; \
             CREATE TABLE IF NOT EXISTS registers (id BIGINT UNSIGNED PRIMARY KEY, value BIGINT UNSIGNED, calls BIGINT); \
             CREATE TABLE IF NOT EXISTS accounts (id BIGINT UNSIGNED PRIMARY KEY, balance BIGINT NOT NULL); \
             CREATE TABLE IF NOT EXISTS reports (id SERIAL PRIMARY KEY); \
             CREATE TABLE IF NOT EXISTS batches (id SERIAL PRIMARY KEY, value BIGINT); \
             INSERT IGNORE INTO accounts VALUES {}; \
             CREATE USER IF NOT EXISTS {CHAOS} IDENTIFIED BY '{}'; \
             GRANT SELECT, INSERT, UPDATE, DELETE, ALTER, CREATE ON {CHAOS}.* TO {CHAOS}; \
             GRANT SELECT ON {MEMBERS} TO {CHAOS}",
            create_table(CHAOS, ROWS),
            balances.join(", "),
            self.password
        );
        Connection::to_primary(members, &root).run(&sql, PATIENT).await.map(drop).map_err(CallError::failed)
    }

    async fn connect(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        let own = self.client(member);
        let sql =
            format!("SELECT @@server_uuid, (SELECT member_id FROM {MEMBERS} WHERE member_role = 'PRIMARY' LIMIT 1)");
        let rows = own.run(&sql, REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
        let mut pods = self.pods.lock().unwrap_or_else(PoisonError::into_inner);
        pods.insert(rows[0][0].to_string(), member);
        match pods.get(&rows[0][1].to_string()) {
            Some(primary) => Ok(Box::new(SqlClient { own, primary: self.client(*primary) })),
            None => Err(CallError::failed(format!("{member} knows no primary"))),
        }
    }

    async fn connect_directly(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        Ok(Box::new(SqlClient { own: self.client(member), primary: self.client(member) }))
    }

    /// Every member has applied all commits, and sees all members online.
    async fn check_redundancy(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let count = format!("SELECT COUNT(*) FROM {MEMBERS} WHERE member_state = 'ONLINE'");
        for member in members {
            let online = read_current(&self.client(*member), &count).await?;
            if online != members.len() {
                return Err(CallError::failed(format!("{member} sees {online} members online")));
            }
        }
        Ok(())
    }
}

/// The value of a query, once the member has applied everything that the group has committed.
async fn read_current(member: &Connection, query: &str) -> Result<Value, CallError> {
    // A server that has left its group ignores the consistency level.
    let sql = format!(
        "SET group_replication_consistency = 'BEFORE'; \
         SELECT ({query}), (SELECT member_state FROM {MEMBERS} WHERE member_id = @@server_uuid); \
         SET group_replication_consistency = DEFAULT"
    );
    let rows = member.run(&sql, REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
    if rows[0][1] != "ONLINE" {
        return Err(CallError::failed(format!("the member's state is {}", rows[0][1])));
    }
    Ok(rows[0][0].clone())
}

struct SqlClient {
    own: Connection,
    primary: Connection,
}

impl SqlClient {
    /// Returns the first value of the last result, or null.
    async fn change(&self, sql: &str) -> Result<Value, CallError> {
        let rows = self.primary.run(sql, REQUEST_TIMEOUT).await.map_err(outcome)?;
        Ok(rows[0][0].clone())
    }
}

#[async_trait]
impl Client for SqlClient {
    async fn write(&self, key: u64) -> Result<(), CallError> {
        self.change(&format!("INSERT INTO {CHAOS}.{ROWS} (id) VALUES ({key})")).await.map(drop)
    }

    async fn delete(&self, key: u64) -> Result<(), CallError> {
        let deleted = self.change(&format!("DELETE FROM {CHAOS}.{ROWS} WHERE id = {key}; SELECT ROW_COUNT()")).await?;
        // An acknowledged delete would hide that the row had been lost.
        if deleted == 1 { Ok(()) } else { Err(CallError::failed("the row was already missing")) }
    }

    async fn read(&self, key: u64) -> Result<bool, CallError> {
        Ok(read_current(&self.own, &format!("SELECT COUNT(*) FROM {CHAOS}.{ROWS} WHERE id = {key}")).await? == 1)
    }

    async fn read_many(&self, keys: &[u64]) -> Result<Vec<u64>, CallError> {
        let ids: Vec<String> = keys.iter().map(u64::to_string).collect();
        let ids = ids.join(", ");
        let query = format!("SELECT COALESCE(GROUP_CONCAT(id), '') FROM {CHAOS}.{ROWS} WHERE id IN ({ids})");
        let answer = read_current(&self.own, &query).await?;
        let found = answer.as_str().ok_or_else(|| CallError::failed(&answer))?;
        found.split_terminator(',').map(|id| id.parse::<u64>().map_err(CallError::failed)).collect()
    }

    async fn read_register(&self, key: u64) -> Result<Option<u64>, CallError> {
        let query = format!("SELECT value FROM {CHAOS}.registers WHERE id = {key}");
        Ok(read_current(&self.primary, &query).await?.as_u64())
    }

    async fn compare_and_set(&self, key: u64, expected: Option<u64>, new: u64) -> Result<CasResult, CallError> {
        let literal = expected.map_or_else(|| "NULL".to_owned(), |value| value.to_string());
        // Counting the call locks the row, and makes the group certify a rejection too.
        let sql = format!(
            "BEGIN; \
             INSERT INTO {CHAOS}.registers VALUES ({key}, NULL, 1) ON DUPLICATE KEY UPDATE calls = calls + 1; \
             SELECT value FROM {CHAOS}.registers WHERE id = {key} FOR UPDATE; \
             UPDATE {CHAOS}.registers SET value = {new} WHERE id = {key} AND value <=> {literal}; \
             COMMIT"
        );
        let found = self.change(&sql).await?.as_u64();
        Ok(if found == expected { CasResult::Applied } else { CasResult::Rejected(found) })
    }

    async fn transfer(&self, from: u64, to: u64, amount: u64) -> Result<(), CallError> {
        let mut changes = [(from, '-'), (to, '+')];
        // Transactions that lock accounts in the same order cannot deadlock.
        changes.sort_unstable();
        let [first, second] = changes
            .map(|(id, sign)| format!("UPDATE {CHAOS}.accounts SET balance = balance {sign} {amount} WHERE id = {id}"));
        self.change(&format!("BEGIN; {first}; {second}; COMMIT")).await.map(drop)
    }

    async fn read_total(&self) -> Result<i64, CallError> {
        let sql = format!("SELECT SUM(balance) FROM {CHAOS}.accounts");
        let rows = self.own.run(&sql, REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
        // The sum of no rows is null.
        Ok(rows[0][0].as_i64().unwrap_or_default())
    }
}

fn outcome(error: PythonError) -> CallError {
    if REFUSALS.iter().any(|code| error.has_code(*code)) { CallError::failed(error) } else { CallError::unknown(error) }
}
