//! The counters of each statement digest and table.

use super::{USERS_DIGESTS, decimal};
use crate::sql::{Connection, Row};
use driver_core::top::totals::{MOST_ROWS, Ranking, Total, Totals};
use driver_core::top::{LONGEST_STATEMENT, TopResult};

static STATEMENTS: Ranking = Ranking {
    name: "recentStatements",
    title: "Statements by time",
    timed: Some("a statement"),
    counters: &["seconds", "calls", "rows", "rowsExamined", "withoutIndex", "spills", "lockSeconds", "errors"],
    gauges: &[],
    also_by: &["spills", "errors", "calls"],
    labels: &["database", "statement"],
};
static TABLES: Ranking = Ranking {
    name: "recentTables",
    title: "Tables by rows scanned",
    timed: None,
    counters: &["rowsScanned", "rowsByIndex", "rowsWritten"],
    gauges: &[],
    also_by: &["rowsByIndex", "rowsWritten"],
    labels: &["database", "table"],
};

pub(super) async fn statements(connection: &mut Connection, with_text: bool) -> TopResult<Vec<Totals>> {
    let length = if with_text { LONGEST_STATEMENT } else { 0 };
    let query = format!(
        "SELECT SUM_TIMER_WAIT / 1e12, COUNT_STAR, SUM_ROWS_SENT + SUM_ROWS_AFFECTED, SUM_ROWS_EXAMINED, SUM_NO_INDEX_USED, \
         SUM_CREATED_TMP_DISK_TABLES + SUM_SORT_MERGE_PASSES, SUM_LOCK_TIME / 1e12, SUM_ERRORS, DIGEST, SCHEMA_NAME, \
         LEFT(DIGEST_TEXT, {length}) {USERS_DIGESTS} ORDER BY SUM_TIMER_WAIT DESC LIMIT {MOST_ROWS}"
    );
    let statement = |row: &Row| {
        let numbers = (0..8).map(|column| decimal(row, column));
        Total::new((row.text(8), row.text(9)), numbers, &[row.text(9), row.text(10)])
    };
    let rows = connection.rows(&query).await?.iter().map(statement).collect();
    Ok(vec![Totals { ranking: &STATEMENTS, rows }])
}

pub(super) async fn tables(connection: &mut Connection) -> TopResult<Vec<Totals>> {
    let query = format!(
        "SELECT SUM(IF(INDEX_NAME IS NULL, COUNT_FETCH, 0)), SUM(IF(INDEX_NAME IS NULL, 0, COUNT_FETCH)), SUM(COUNT_WRITE), \
         OBJECT_SCHEMA, OBJECT_NAME FROM performance_schema.table_io_waits_summary_by_index_usage \
         WHERE COUNT_STAR > 0 AND OBJECT_SCHEMA NOT IN ('mysql', 'performance_schema', 'sys') \
         GROUP BY OBJECT_SCHEMA, OBJECT_NAME ORDER BY SUM(COUNT_STAR) DESC LIMIT {MOST_ROWS}"
    );
    let table = |row: &Row| {
        let name = [row.text(3), row.text(4)];
        Total::new(name, (0..3).map(|column| decimal(row, column)), &name)
    };
    let rows = connection.rows(&query).await?.iter().map(table).collect();
    Ok(vec![Totals { ranking: &TABLES, rows }])
}
