//! Sessions, locks, statements and tables, for `pilot top`.

mod objects;
mod pending_lists;
mod sampled;
mod statements;
mod tables;

use crate::Postgresql;
use crate::access::{Access, SUPERVISOR};
use crate::sql::{Connection, NOT_UTF8, Row, SqlError, literal};
use driver_core::BoxFuture;
use driver_core::top::locks::Lock;
use driver_core::top::totals::Totals;
use driver_core::top::{LONGEST_STATEMENT, Session, Snapshot, Table, TopDriver, TopResult, locks};
use serde_json::json;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The locks on whatever has a waiter. A parallel worker counts as its leader, and a prepared transaction has no process.
const LOCKS: &str = "WITH l AS MATERIALIZED (SELECT *, \
    (locktype, database, relation, page, tuple, virtualxid, transactionid, classid, objid, objsubid)::text AS resource \
    FROM pg_locks WHERE mode <> 'SIReadLock') \
    SELECT resource, coalesce(a.leader_pid::text, l.pid::text, (SELECT 'prepared-' || p.transaction FROM l own \
        JOIN pg_prepared_xacts p ON p.transaction = own.transactionid WHERE own.virtualtransaction = l.virtualtransaction LIMIT 1)), \
    mode, granted FROM l LEFT JOIN pg_stat_get_activity(NULL) a USING (pid) \
    WHERE resource IN (SELECT resource FROM l WHERE NOT granted) ORDER BY waitstart";
const PREPARED: &str = "SELECT 'prepared-' || transaction, owner, database, extract(epoch FROM now() - prepared), \
    'PREPARE TRANSACTION ' || quote_literal(gid) FROM pg_prepared_xacts";
const SLOTS: &str = "SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END \
    - restart_lsn) / 1048576, active, slot_type, database, slot_name FROM pg_replication_slots \
    WHERE slot_name !~ '^(pilotmesh_archive|v[0-9a-f]{16}_on_[0-9a-f]{16})$' ORDER BY 1 DESC NULLS LAST";
/// What keeps vacuum from removing dead rows. A member's slot stands for the sessions of that replica.
const HORIZON: &str = "SELECT age, holder FROM ( \
    SELECT greatest(age(backend_xmin), age(backend_xid)), 'session ' || pid FROM pg_stat_get_activity(NULL) \
        WHERE backend_type = 'client backend' \
    UNION ALL SELECT age(transaction), 'prepared-' || transaction FROM pg_prepared_xacts \
    UNION ALL SELECT age(xmin), CASE WHEN slot_name ~ '^v[0-9a-f]{16}_on_[0-9a-f]{16}$' \
        THEN 'a session on a replica: see --all' ELSE 'slot ' || slot_name END FROM pg_replication_slots \
    ) h (age, holder) WHERE age >= 100 AND (holder !~ '^session' OR substr(holder, 9) IN \
        (SELECT pid::text FROM pg_stat_get_activity(NULL) WHERE xact_start < now() - interval '5 s')) \
    ORDER BY 1 DESC LIMIT 10";
/// The counters of a statement get its temporary files only when it ends.
const TEMPORARY_FILES: &str = "SELECT sum(size) / 1048576, substring(name FROM '[0-9]+') FROM pg_ls_tmpdir() \
    WHERE size > 0 GROUP BY 2 ORDER BY 1 DESC LIMIT 10";
/// Each lock mode, and an `x` for each mode of this list that it conflicts with.
const MODES: [(&str, &[u8; 8]); 8] = [
    ("AccessShareLock", b".......x"),
    ("RowShareLock", b"......xx"),
    ("RowExclusiveLock", b"....xxxx"),
    ("ShareUpdateExclusiveLock", b"...xxxxx"),
    ("ShareLock", b"..xx.xxx"),
    ("ShareRowExclusiveLock", b"..xxxxxx"),
    ("ExclusiveLock", b".xxxxxxx"),
    ("AccessExclusiveLock", b"xxxxxxxx"),
];

#[derive(Debug, thiserror::Error)]
enum Unavailable {
    #[error("the session has already ended")]
    Session,
    #[error("superusers hold the reserved connections too: run `pg_ctl kill TERM {0}` in the database's container")]
    Connection(String),
}

impl TopDriver for Postgresql {
    fn snapshot(&self, _address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>> {
        Box::pin(async move {
            let own_roles = own_roles(self)?;
            match self.access.supervisor().await {
                Ok(connection) => {
                    let snapshot = read(&self.access, &connection, &own_roles).await;
                    connection.close().await;
                    snapshot
                }
                // An application that logs in as a superuser takes the reserved connections too.
                Err(error) => {
                    let connection = self.live.statistics_connection().ok_or(error)?;
                    read(&self.access, &connection, &own_roles).await
                }
            }
        })
    }

    fn sessions(&self, _address: IpAddr) -> Option<BoxFuture<'_, TopResult<Vec<Session>>>> {
        Some(Box::pin(async move {
            let own_roles = own_roles(self)?;
            let connection = self.access.supervisor().await?;
            let sessions = sessions(&connection, &own_roles).await;
            connection.close().await;
            sessions
        }))
    }

    fn totals(&self, _address: IpAddr, with_labels: bool) -> BoxFuture<'_, TopResult<Vec<Totals>>> {
        Box::pin(async move {
            let own_roles = own_roles(self)?;
            let connection = borrow(self).await?;
            let totals = statements::totals(&connection, &own_roles, with_labels).await;
            release(connection).await;
            Ok(Vec::from_iter(totals?))
        })
    }

    fn table_totals(&self, _address: IpAddr, is_shown: bool) -> BoxFuture<'_, TopResult<Vec<Totals>>> {
        Box::pin(async move {
            let connection = borrow(self).await?;
            let totals = tables::totals(&self.access, &connection, is_shown).await;
            release(connection).await;
            totals
        })
    }

    fn end<'a>(&'a self, _address: IpAddr, session: &'a Session) -> BoxFuture<'a, TopResult<()>> {
        Box::pin(async move {
            let connection = match self.access.supervisor().await {
                Err(error) if error.is_server_full() => return Err(Unavailable::Connection(session.id.clone()).into()),
                result => result?,
            };
            let statement = format!(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity({}) WHERE extract(epoch FROM backend_start) = {}",
                literal(&session.id),
                literal(&session.incarnation)
            );
            let ended = rows(&connection, &statement).await;
            connection.close().await;
            if ended?.iter().any(|row| row.flag(0)) { Ok(()) } else { Err(Unavailable::Session.into()) }
        })
    }
}

/// A new session, or the pilot's lasting one if the server is full.
async fn borrow(driver: &Postgresql) -> Result<Arc<Connection>, SqlError> {
    match driver.access.supervisor().await {
        Ok(connection) => Ok(Arc::new(connection)),
        Err(error) => driver.live.statistics_connection().ok_or(error),
    }
}

async fn release(connection: Arc<Connection>) {
    if let Some(connection) = Arc::into_inner(connection) {
        connection.close().await;
    }
}

/// The roles of the pilots, as an SQL list.
fn own_roles(driver: &Postgresql) -> TopResult<String> {
    Ok(format!("({}, {})", literal(SUPERVISOR), literal(&driver.access.pilot()?.username)))
}

/// Without a limit, each reading would leave a backend behind that waits for a locked catalog.
async fn rows(connection: &Connection, query: &str) -> Result<Vec<Row>, SqlError> {
    connection.rows(&format!("SET LOCAL statement_timeout = '3s'; {query}")).await
}

async fn read(access: &Access, connection: &Connection, own_roles: &str) -> TopResult<Snapshot> {
    let mut snapshot = Snapshot { sessions: sessions(connection, own_roles).await?, ..Snapshot::default() };
    if snapshot.sessions.iter().any(|session| session.wait.starts_with("Lock:")) {
        let linked = link(connection, &mut snapshot.sessions).await;
        snapshot.optional("who blocks whom", linked);
        let named = objects::name(access, connection, &mut snapshot.sessions).await;
        snapshot.optional("the locked objects", named);
    }
    let slots = slots(connection).await;
    let table = snapshot.optional("replication slots", slots);
    snapshot.tables.extend(table.filter(|table| !table.rows.is_empty()));
    let horizon = horizon(connection).await;
    let table = snapshot.optional("what holds back vacuum", horizon);
    snapshot.tables.extend(table.filter(|table| !table.rows.is_empty()));
    let files = temporary_files(connection).await;
    let table = snapshot.optional("temporary files", files);
    snapshot.tables.extend(table.filter(|table| !table.rows.is_empty()));
    if sampled::are_at_work(&snapshot.sessions) {
        snapshot.add_samples(sampled::read(connection, own_roles).await);
    }
    let statements = statements::since_reset(connection, own_roles).await;
    let table = snapshot.optional("the most expensive statements", statements);
    snapshot.tables.extend(table);
    Ok(snapshot)
}

async fn sessions(connection: &Connection, own_roles: &str) -> TopResult<Vec<Session>> {
    // `left` is avoided if possible, because it may fail on a statement from a database with another encoding.
    let query = format!(
        "SELECT pid, extract(epoch FROM backend_start), usename, datname, \
         concat_ws(' ', host(client_addr), nullif(application_name, '')), \
         CASE backend_type WHEN 'client backend' THEN state ELSE backend_type END, \
         xact_start IS NULL AND (state IS DISTINCT FROM 'active' OR backend_type = 'walsender'), \
         extract(epoch FROM clock_timestamp() - state_change), extract(epoch FROM clock_timestamp() - xact_start), \
         nullif(wait_event_type || ':' || wait_event, 'Client:ClientRead'), \
         CASE WHEN usename IN {own_roles} THEN '' \
              WHEN octet_length(query) > {LONGEST_STATEMENT} THEN left(query, {LONGEST_STATEMENT}) ELSE query END, \
         backend_type <> 'client backend' OR usesysid IS NULL OR usename IN {own_roles} \
              OR application_name ~ '^pilotmesh( pooler|_import_)' \
         FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND backend_type <> 'parallel worker'"
    );
    let mut sessions = Vec::new();
    for row in rows(connection, &query).await? {
        sessions.push(Session {
            id: row.text(0).to_owned(),
            incarnation: row.text(1).to_owned(),
            user: row.text(2).to_owned(),
            database: row.text(3).to_owned(),
            client: row.text(4).to_owned(),
            state: row.text(5).to_owned(),
            idle: row.flag(6),
            seconds: row.number(7),
            transaction_seconds: row.number(8),
            wait: row.text(9).to_owned(),
            wait_object: String::new(),
            blocked_by: Vec::new(),
            statement: match row.text(10) {
                NOT_UTF8 => "(not UTF-8: read pg_stat_activity in that database)".to_owned(),
                statement => statement.to_owned(),
            },
            protected: row.flag(11),
        });
    }
    for row in rows(connection, PREPARED).await? {
        sessions.push(Session {
            id: row.text(0).to_owned(),
            user: row.text(1).to_owned(),
            database: row.text(2).to_owned(),
            state: "prepared".to_owned(),
            transaction_seconds: row.number(3),
            statement: row.text(4).to_owned(),
            protected: true,
            ..Session::default()
        });
    }
    Ok(sessions)
}

async fn link(connection: &Connection, sessions: &mut [Session]) -> TopResult<()> {
    let rows = rows(connection, LOCKS).await?;
    let mut listed = Vec::new();
    for row in &rows {
        listed.push(Lock { resource: row.text(0), session: row.text(1), mode: row.text(2), is_granted: row.flag(3) });
    }
    locks::link(sessions, &listed, conflicts);
    forget_outdated_links(sessions);
    Ok(())
}

/// The locks are read after the sessions. An idle session waits for none, and holds only advisory ones, so it has moved on since.
fn forget_outdated_links(sessions: &mut [Session]) {
    let idle = sessions.iter().filter(|session| session.idle && !session.protected);
    let idle: BTreeSet<String> = idle.map(|session| session.id.clone()).collect();
    for session in sessions {
        if idle.contains(&session.id) {
            session.blocked_by.clear();
        } else if session.wait != "Lock:advisory" {
            session.blocked_by.retain(|blocker| !idle.contains(blocker));
        }
    }
}

fn conflicts(wanted: &str, other: &str) -> bool {
    let index = |mode: &str| MODES.iter().position(|(name, _)| *name == mode);
    index(wanted).zip(index(other)).is_some_and(|(wanted, other)| MODES[wanted].1[other] == b'x')
}

async fn slots(connection: &Connection) -> TopResult<Table> {
    let cells = |row: &Row| json!([row.number::<f64>(0), row.flag(1), row.text(2), row.text(3), row.text(4)]);
    let columns = ["keptMib", "active", "type", "database", "slot"];
    let slots = rows(connection, SLOTS).await?;
    Ok(Table::new("slots", "Replication slots, and the WAL that they keep", &columns, slots.iter().map(cells)))
}

async fn horizon(connection: &Connection) -> TopResult<Table> {
    let cells = |row: &Row| json!([row.number::<u64>(0), row.text(1)]);
    let holders = rows(connection, HORIZON).await?;
    Ok(Table::new("horizon", "What holds back vacuum", &["transactions", "holder"], holders.iter().map(cells)))
}

async fn temporary_files(connection: &Connection) -> TopResult<Table> {
    let cells = |row: &Row| json!([row.number::<f64>(0), row.text(1)]);
    let files = rows(connection, TEMPORARY_FILES).await?;
    Ok(Table::new("temporaryFiles", "Temporary files in use", &["mib", "session"], files.iter().map(cells)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_session_blocks_only_through_an_advisory_lock() {
        let waiter =
            |wait: &str| Session { wait: wait.to_owned(), blocked_by: vec!["7".to_owned()], ..Session::default() };
        let idle = Session { id: "7".to_owned(), idle: true, ..Session::default() };
        let mut sessions = [idle, waiter("Lock:object"), waiter("Lock:advisory")];
        forget_outdated_links(&mut sessions);
        assert!(sessions[1].blocked_by.is_empty());
        assert_eq!(sessions[2].blocked_by, ["7"]);
    }
}
