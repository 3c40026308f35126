//! Sessions and statement digests, for `pilot top`.

mod totals;
mod waits;

use crate::Mysql;
use crate::access::{Access, REPLICATION_USER, SOCKET};
use crate::live::local_account::LOCAL_USER;
use crate::sql::{Connection, Row, literal};
use driver_core::BoxFuture;
use driver_core::top::samples::{Running, Samples};
use driver_core::top::totals::Totals;
use driver_core::top::{LONGEST_STATEMENT, RANKED, Session, Snapshot, Table, TopDriver, TopResult};
use serde_json::json;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;

/// With a stricter consistency, a new primary holds these queries until its backlog is applied.
const SESSION: &str = "SET SESSION max_execution_time = 3000, SESSION group_replication_consistency = 'EVENTUAL'";
/// Digests name no user, so the pilots' polling is recognized by what it reads.
const USERS_DIGESTS: &str = "FROM performance_schema.events_statements_summary_by_digest \
    WHERE SCHEMA_NAME IS NOT NULL OR (DIGEST_TEXT RLIKE '^(SELECT .* FROM|INSERT|UPDATE|DELETE|REPLACE|WITH|CALL|ALTER TABLE)' \
    AND DIGEST_TEXT NOT RLIKE '`(performance_schema|information_schema|mysql)`')";
/// A prepared XA transaction has no connection, and keeps its locks.
const DETACHED: &str = "SELECT trx_id, ABS(TIMESTAMPDIFF(SECOND, trx_started, CONVERT_TZ(NOW(), @@time_zone, 'SYSTEM'))) \
    FROM information_schema.INNODB_TRX WHERE trx_mysql_thread_id = 0 AND trx_rows_modified > 0";
/// Once the table is full, the server adds all new statements to one row.
const OVERFLOW: &str = "SELECT 1 FROM performance_schema.events_statements_summary_by_digest \
    WHERE SCHEMA_NAME IS NULL AND DIGEST IS NULL";
const DIGESTS_ARE_FULL: &str = "new statements are not ranked, because the server's table of digests is full: run \
    `TRUNCATE performance_schema.events_statements_summary_by_digest`, or raise `performance_schema_digests_size`";

impl TopDriver for Mysql {
    fn snapshot(&self, _address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>> {
        Box::pin(async move {
            let mut connection = self.access.local().await?;
            let snapshot = read(&mut connection, &self.access).await;
            connection.close().await;
            snapshot
        })
    }

    fn sessions(&self, _address: IpAddr) -> Option<BoxFuture<'_, TopResult<Vec<Session>>>> {
        Some(Box::pin(async move {
            let mut connection = self.access.local().await?;
            connection.execute(SESSION).await?;
            let sessions = sessions(&mut connection, &self.access).await;
            connection.close().await;
            sessions
        }))
    }

    fn totals(&self, _address: IpAddr, with_labels: bool) -> BoxFuture<'_, TopResult<Vec<Totals>>> {
        Box::pin(async move {
            let mut connection = self.access.local().await?;
            connection.execute(SESSION).await?;
            let totals = totals::statements(&mut connection, with_labels).await;
            connection.close().await;
            totals
        })
    }

    fn table_totals(&self, _address: IpAddr, _is_shown: bool) -> BoxFuture<'_, TopResult<Vec<Totals>>> {
        Box::pin(async move {
            let mut connection = self.access.local().await?;
            connection.execute(SESSION).await?;
            let totals = totals::tables(&mut connection).await;
            connection.close().await;
            totals
        })
    }

    fn end<'a>(&'a self, _address: IpAddr, session: &'a Session) -> BoxFuture<'a, TopResult<()>> {
        Box::pin(async move {
            let id: u64 = session.id.parse()?;
            let mut connection = self.access.local().await?;
            let killed = connection.execute(&format!("KILL CONNECTION {id}")).await;
            connection.close().await;
            Ok(killed?)
        })
    }
}

async fn read(connection: &mut Connection, access: &Access) -> TopResult<Snapshot> {
    connection.execute(SESSION).await?;
    let mut snapshot = Snapshot { sessions: sessions(connection, access).await?, ..Snapshot::default() };
    let found = detached(connection).await;
    let found = snapshot.optional("prepared transactions", found);
    snapshot.sessions.extend(found.unwrap_or_default());
    let linked = waits::link_metadata_locks(connection, &mut snapshot.sessions).await;
    snapshot.optional("metadata locks", linked);
    let linked = waits::link_flushes(connection, &mut snapshot.sessions).await;
    snapshot.optional("who holds up a flush", linked);
    let linked = waits::link_row_locks(connection, &mut snapshot).await;
    snapshot.optional("row locks", linked);
    if snapshot.sessions.iter().any(|session| !session.protected) {
        snapshot.add_samples(sample(connection).await);
    }
    let statements = statements(connection).await;
    let table = snapshot.optional("the most expensive statements", statements);
    snapshot.tables.extend(table);
    if connection.rows(OVERFLOW).await.is_ok_and(|rows| !rows.is_empty()) {
        snapshot.notes.push(DIGESTS_ARE_FULL.to_owned());
    }
    Ok(snapshot)
}

fn decimal(row: &Row, column: usize) -> Option<f64> {
    row.get(column)?.parse().ok()
}

async fn sessions(connection: &mut Connection, access: &Access) -> TopResult<Vec<Session>> {
    // IDs begin again at each start, which also creates the socket.
    let started = std::fs::symlink_metadata(access.config.join(SOCKET))?.mtime();
    // A connection gives its transaction up at `XA PREPARE`, but its row stays active, even after `XA COMMIT`.
    let query = format!(
        "SELECT PROCESSLIST_ID, t.THREAD_ID, PROCESSLIST_USER, PROCESSLIST_DB, PROCESSLIST_HOST, PROCESSLIST_COMMAND, \
         COALESCE((SELECT MAX(s.TIMER_WAIT) / 1e12 FROM performance_schema.events_statements_current s \
             WHERE s.THREAD_ID = t.THREAD_ID AND s.END_EVENT_ID IS NULL AND PROCESSLIST_COMMAND <> 'Sleep'), PROCESSLIST_TIME), \
         IF(x.STATE = 'ACTIVE' AND (NOT x.XA_STATE <=> 'PREPARED' OR PROCESSLIST_ID IN \
             (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX)), x.TIMER_WAIT / 1e12, NULL), PROCESSLIST_STATE, \
         LEFT(COALESCE(PROCESSLIST_INFO, (SELECT SQL_TEXT FROM performance_schema.events_statements_current s \
             WHERE s.THREAD_ID = t.THREAD_ID LIMIT 1)), {LONGEST_STATEMENT}), \
         PROCESSLIST_USER IN (SUBSTRING_INDEX(CURRENT_USER(), '@', 1), {}, {}), \
         (CONNECTION_TYPE IN ('TCP/IP', 'SSL/TLS', 'Socket') OR NAME = 'thread/sql/event_worker') \
             AND PROCESSLIST_USER IS NOT NULL AND PROCESSLIST_COMMAND NOT LIKE 'Binlog%' \
         FROM performance_schema.threads t LEFT JOIN performance_schema.events_transactions_current x USING (THREAD_ID) \
         WHERE PROCESSLIST_ID <> CONNECTION_ID()",
        literal(REPLICATION_USER),
        literal(LOCAL_USER)
    );
    let mut sessions = Vec::new();
    for row in connection.rows(&query).await? {
        let is_own = row.flag(10);
        let protected = is_own || !row.flag(11);
        let transaction_seconds = decimal(&row, 7);
        let state = match (row.text(5), transaction_seconds) {
            ("Sleep", Some(_)) => "idle in transaction",
            ("Sleep", None) => "idle",
            ("Query" | "Execute", _) => "active",
            (command, _) => command,
        };
        sessions.push(Session {
            id: row.text(0).to_owned(),
            incarnation: format!("{started}/{}", row.text(1)),
            user: row.text(2).to_owned(),
            database: row.text(3).to_owned(),
            client: row.text(4).to_owned(),
            state: state.to_owned(),
            idle: state == "idle" || (protected && transaction_seconds.is_none()),
            seconds: decimal(&row, 6),
            transaction_seconds,
            wait: row.text(8).to_owned(),
            wait_object: String::new(),
            blocked_by: Vec::new(),
            // The pilots' statements may hold passwords.
            statement: if is_own { String::new() } else { row.text(9).to_owned() },
            protected,
        });
    }
    Ok(sessions)
}

async fn detached(connection: &mut Connection) -> TopResult<Vec<Session>> {
    let session = |row: &Row| Session {
        id: detached_id(row.text(0)),
        state: "without a connection".to_owned(),
        transaction_seconds: decimal(row, 1),
        statement: "(XA RECOVER lists it if it is prepared, and XA COMMIT or XA ROLLBACK ends it)".to_owned(),
        protected: true,
        ..Session::default()
    };
    Ok(connection.rows(DETACHED).await?.iter().map(session).collect())
}

fn detached_id(transaction: &str) -> String {
    format!("trx-{transaction}")
}

/// The table of digests leaves out the statements that a driver prepares on the server.
async fn sample(connection: &mut Connection) -> TopResult<Table> {
    let query = format!(
        "SELECT PROCESSLIST_DB, PROCESSLIST_STATE, LEFT(PROCESSLIST_INFO, {LONGEST_STATEMENT}) FROM performance_schema.threads \
         WHERE PROCESSLIST_COMMAND IN ('Query', 'Execute') AND PROCESSLIST_INFO IS NOT NULL \
         AND CONNECTION_TYPE IN ('TCP/IP', 'SSL/TLS', 'Socket') \
         AND PROCESSLIST_USER NOT IN (SUBSTRING_INDEX(CURRENT_USER(), '@', 1), {}, {})",
        literal(REPLICATION_USER),
        literal(LOCAL_USER)
    );
    let running = |row: &Row| Running {
        database: row.text(0).to_owned(),
        wait: row.text(1).to_owned(),
        statement: row.text(2).to_owned(),
    };
    let mut samples = Samples::begin();
    while samples.is_due().await {
        samples.add(connection.rows(&query).await?.iter().map(running));
    }
    Ok(samples.into_table("Statements by sampled sessions, with prepared ones"))
}

async fn statements(connection: &mut Connection) -> TopResult<Table> {
    let query = format!(
        "SELECT SUM_TIMER_WAIT / 1e12, COUNT_STAR, AVG_TIMER_WAIT / 1e9, SUM_ROWS_SENT + SUM_ROWS_AFFECTED, SCHEMA_NAME, \
         LEFT(DIGEST_TEXT, {LONGEST_STATEMENT}) {USERS_DIGESTS} ORDER BY SUM_TIMER_WAIT DESC LIMIT {RANKED}"
    );
    let cells =
        |row: &Row| json!([decimal(row, 0), row.number(1), decimal(row, 2), row.number(3), row.text(4), row.text(5)]);
    Ok(Table::of_statements(connection.rows(&query).await?.iter().map(cells)))
}
