//! Samples what the clients' sessions wait for. It needs none of the costly wait instruments.

use super::own_load::own_users;
use crate::sql::{Connection, Row, SqlError};
use driver_core::Figure;
use driver_core::health::signs::gauge;
use driver_core::health::waits::{LONG_SECONDS, Sample, Wait, WaitClock};

pub(super) const WAIT_SECONDS: &str = "mysql_wait_seconds";
pub(super) const LONG_STATEMENTS: &str = "mysql_long_statements";

/// A session's state shows neither that it reads a page, nor whether its commit waits for the log or for the group.
const FILES: &str = "SELECT SUM(IF(EVENT_NAME LIKE '%data_file', SUM_TIMER_READ, 0)) / 1e12, \
    SUM(IF(EVENT_NAME LIKE '%data_file', 0, SUM_TIMER_WRITE + SUM_TIMER_MISC)) / 1e12 \
    FROM performance_schema.file_summary_by_event_name WHERE EVENT_NAME IN \
    ('wait/io/file/innodb/innodb_data_file', 'wait/io/file/innodb/innodb_log_file', 'wait/io/file/sql/binlog')";

/// Adds a sample to the clock, and returns the figures.
pub(super) async fn read(connection: &mut Connection, clock: &mut WaitClock) -> Result<Vec<Figure>, SqlError> {
    let query = format!(
        "SELECT CASE WHEN trx_state = 'LOCK WAIT' THEN 'row lock' WHEN PROCESSLIST_COMMAND = 'Sleep' THEN 'idle' \
             WHEN trx_operation_state LIKE 'sleeping before%' THEN 'queued' ELSE PROCESSLIST_STATE END, \
         COUNT(*), SUM(PROCESSLIST_TIME >= {LONG_SECONDS}), MAX(IF(trx_id IS NULL, 0, PROCESSLIST_TIME)) \
         FROM performance_schema.threads LEFT JOIN information_schema.INNODB_TRX ON trx_mysql_thread_id = PROCESSLIST_ID \
         WHERE (CONNECTION_TYPE IN ('TCP/IP', 'SSL/TLS', 'Socket') OR NAME = 'thread/sql/event_worker') \
         AND PROCESSLIST_COMMAND NOT LIKE 'Binlog%' AND (PROCESSLIST_COMMAND <> 'Sleep' OR trx_id IS NOT NULL) \
         AND PROCESSLIST_USER NOT IN {} GROUP BY 1",
        own_users()
    );
    let mut sample = Sample::default();
    let mut idle: f64 = 0.0;
    for row in connection.rows(&query).await? {
        let number = |column| decimal(&row, column).unwrap_or_default();
        let wait = class(row.text(0));
        sample.add(wait, number(1), number(2));
        if wait == Wait::Client {
            idle = idle.max(number(3));
        }
    }
    if let Some(files) = connection.rows(FILES).await?.pop() {
        sample.disk_seconds = decimal(&files, 0);
        sample.log_seconds = decimal(&files, 1);
    }
    clock.add(sample);
    let mut figures = Vec::from(clock.figures(WAIT_SECONDS, LONG_STATEMENTS));
    let help = "The longest time for which an open transaction has done nothing.";
    figures.push(gauge("mysql_longest_idle_transaction_seconds", help, idle));
    Ok(figures)
}

fn decimal(row: &Row, column: usize) -> Option<f64> {
    row.get(column)?.parse().ok()
}

fn class(state: &str) -> Wait {
    match state {
        "idle" | "Sending to client" | "Receiving from client" | "User sleep" => Wait::Client,
        "System lock" | "queued" | "Opening tables" | "closing tables" | "login" => Wait::Internal,
        "waiting for handler commit" | "Executing hook on transaction begin." => Wait::Replication,
        "converting HEAP to ondisk" | "Creating tmp table" | "removing tmp table" => Wait::Temp,
        _ if state.ends_with(" lock") || state == "Waiting for table flush" => Wait::Locks,
        _ if state.contains("GTID") => Wait::Replication,
        _ => Wait::Cpu,
    }
}
