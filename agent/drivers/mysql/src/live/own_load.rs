//! Tells the load of the pilots and of replication from that of the clients.

use super::local_account::LOCAL_USER;
use crate::access::REPLICATION_USER;
use crate::sql::{Connection, SqlError, literal};
use driver_core::Figure;
use driver_core::health::signs::{counter, gauge};
use driver_core::health::threads::OwnThreads;
use std::collections::BTreeSet;

pub(super) const SELECTS: &str = "mysql_selects";
pub(super) const OWN_SELECTS: &str = "mysql_own_selects";
pub(super) const OWN_QUERIES: &str = "mysql_own_queries";
pub(super) const CLIENT_CONNECTIONS: &str = "mysql_client_connections";

/// The threads of replication and of InnoDB's upkeep. Two kinds of InnoDB's threads read for clients.
const IS_BACKGROUND: &str = "NAME LIKE 'thread/group_rpl/%' OR NAME LIKE 'thread/sql/replica%' \
    OR (NAME LIKE 'thread/innodb/%' AND NAME NOT LIKE '%/parallel_read%' AND NAME NOT LIKE '%/io_read%')";

/// The accounts of the pilots and of the members, as an SQL list.
pub(super) fn own_users() -> String {
    format!("(SUBSTRING_INDEX(CURRENT_USER(), '@', 1), {}, {})", literal(REPLICATION_USER), literal(LOCAL_USER))
}

/// The figures, and the threads that work for no client.
pub(super) async fn read(connection: &mut Connection) -> Result<(Vec<Figure>, OwnThreads), SqlError> {
    let own = own_users();
    let query = format!(
        "SELECT 'selects', SUM(COUNT_STAR) FROM performance_schema.events_statements_summary_by_user_by_event_name \
             WHERE USER IN {own} AND EVENT_NAME = 'statement/sql/select' \
         UNION ALL SELECT 'queries', SUM(VARIABLE_VALUE) FROM performance_schema.status_by_user \
             WHERE USER IN {own} AND VARIABLE_NAME = 'Questions' \
         UNION ALL SELECT 'clients', COUNT(*) FROM performance_schema.threads \
             WHERE CONNECTION_TYPE IS NOT NULL AND PROCESSLIST_USER NOT IN {own} \
         UNION ALL SELECT 'thread', THREAD_OS_ID FROM performance_schema.threads \
             WHERE PROCESSLIST_USER IN {own} OR {IS_BACKGROUND}"
    );
    let mut figures = Vec::new();
    let mut threads = BTreeSet::new();
    for row in connection.rows(&query).await? {
        let Ok(value) = row.text(1).parse::<f64>() else { continue };
        match row.text(0) {
            "selects" => figures.push(counter(OWN_SELECTS, "SELECT statements of pilots and members.", value)),
            "queries" => figures.push(counter(OWN_QUERIES, "Statements of pilots and members.", value)),
            "clients" => figures.push(gauge(CLIENT_CONNECTIONS, "Open connections of clients.", value)),
            _ => {
                threads.insert(value as u32);
            }
        }
    }
    // No table has this counter. Unlike the statement events, it includes prepared statements.
    let selects = connection.rows("SHOW GLOBAL STATUS LIKE 'Com_select'").await?.pop().and_then(|row| row.number(1));
    figures.extend(selects.map(|count| counter(SELECTS, "SELECT statements of clients and pilots.", count as f64)));
    Ok((figures, OwnThreads::Listed(threads)))
}
