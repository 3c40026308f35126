//! The scans and dead rows of each table, and the use of each index. The server shows them only inside the table's database.

use super::{pending_lists, rows};
use crate::access::{Access, DATABASE};
use crate::sql::{Connection, Row, SqlError, name_column};
use driver_core::top::TopResult;
use driver_core::top::totals::{MOST_ROWS, Ranking, Total, Totals};

static RECENT: Ranking = Ranking {
    name: "recentTables",
    title: "Tables by rows scanned and dead rows",
    timed: None,
    counters: &["rowsScanned", "scans", "rowsByIndex", "rowsWritten"],
    gauges: &["deadRows", "liveRows"],
    also_by: &["rowsByIndex", "deadRows", "rowsWritten"],
    labels: &["database", "table"],
};
static RECENT_INDEXES: Ranking = Ranking {
    name: "recentIndexes",
    title: "Indexes by the blocks that reads and writes use",
    timed: None,
    counters: &["usedMib", "scans"],
    gauges: &[],
    also_by: &[],
    labels: &["method", "database", "index"],
};

/// Each costs a connection. A session in a template would keep it from being copied.
const DATABASES: &str = "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2 \
    ORDER BY pg_stat_get_db_tuples_returned(oid) DESC LIMIT 5";
/// Otherwise the session keeps a copy of every relation's counters.
const UNCACHED: &str = "SET LOCAL stats_fetch_consistency = none";
const MOST_INDEXES: usize = 200;

/// It takes no lock on a table. `pg_stat_user_tables` would compute all of its columns for every table before it sorts.
fn tables_query(most: usize) -> String {
    let name = name_column!("nspname || '.' || relname");
    format!(
        "{UNCACHED}; SELECT pg_stat_get_tuples_returned(c.oid), pg_stat_get_numscans(c.oid), \
         pg_stat_get_tuples_fetched(c.oid) + \
             (SELECT sum(pg_stat_get_tuples_fetched(indexrelid)) FROM pg_index WHERE indrelid = c.oid), \
         pg_stat_get_tuples_inserted(c.oid) + pg_stat_get_tuples_updated(c.oid) + pg_stat_get_tuples_deleted(c.oid), \
         pg_stat_get_dead_tuples(c.oid), pg_stat_get_live_tuples(c.oid), c.oid, {name} \
         FROM (SELECT oid, relnamespace, relname FROM pg_class WHERE relkind IN ('r', 'm') AND oid >= 16384 \
             ORDER BY pg_stat_get_tuples_returned(oid) + pg_stat_get_blocks_fetched(oid) + pg_stat_get_dead_tuples(oid) DESC \
             LIMIT {most}) c JOIN pg_namespace n ON n.oid = relnamespace"
    )
}

/// An index that makes writes slow has many blocks and few scans.
fn indexes_query(most: usize) -> String {
    let name = name_column!("relnamespace::regnamespace || '.' || relname");
    format!(
        "{UNCACHED}; SELECT blocks::float8 * current_setting('block_size')::int / 1048576, pg_stat_get_numscans(c.oid), \
         c.oid, amname, {name} \
         FROM (SELECT oid, relam, relnamespace, relname, pg_stat_get_blocks_fetched(oid) AS blocks FROM pg_class \
             WHERE relkind = 'i' AND oid >= 16384 ORDER BY blocks DESC LIMIT {most}) c JOIN pg_am a ON a.oid = relam"
    )
}

/// The pending lists need no earlier reading, and are left out in the background.
pub(super) async fn totals(access: &Access, connection: &Connection, is_shown: bool) -> TopResult<Vec<Totals>> {
    let databases = rows(connection, DATABASES).await?;
    let count = databases.len().max(1);
    let queries = Queries {
        tables: tables_query(MOST_ROWS / count),
        indexes: indexes_query(MOST_INDEXES / count),
        with_pending_lists: is_shown,
    };
    let mut tables = Totals { ranking: &RECENT, rows: Vec::new() };
    let mut indexes = Totals { ranking: &RECENT_INDEXES, rows: Vec::new() };
    let mut lists = Totals { ranking: &pending_lists::RANKING, rows: Vec::new() };
    for database in databases.iter().map(|row| row.text(0)) {
        let found = if database == DATABASE {
            read(connection, &queries).await
        } else {
            read_in(access, database, &queries).await
        };
        let table = |row: &Row| {
            let name = row.name(7).to_string();
            Total::new((database, row.text(6)), (0..6).map(|column| row.number(column)), &[database, &name])
        };
        let index = |row: &Row| {
            let name = row.name(4).to_string();
            Total::new((database, row.text(2)), [row.number(0), row.number(1)], &[row.text(3), database, &name])
        };
        match found {
            Ok([of_tables, of_indexes, of_lists]) => {
                tables.rows.extend(of_tables.iter().map(table));
                indexes.rows.extend(of_indexes.iter().map(index));
                lists.rows.extend(of_lists.iter().map(|row| pending_lists::total(database, row)));
            }
            // The server may be full, or the database just dropped.
            Err(error) => tracing::debug!(%error, "cannot read the tables of a database"),
        }
    }
    let mut totals = vec![tables, indexes];
    if !lists.rows.is_empty() {
        totals.push(lists);
    }
    Ok(totals)
}

/// What is read in each database.
struct Queries {
    tables: String,
    indexes: String,
    with_pending_lists: bool,
}

async fn read(connection: &Connection, queries: &Queries) -> Result<[Vec<Row>; 3], SqlError> {
    let tables = rows(connection, &queries.tables).await?;
    let indexes = rows(connection, &queries.indexes).await?;
    let lists = if queries.with_pending_lists { rows(connection, pending_lists::QUERY).await? } else { Vec::new() };
    Ok([tables, indexes, lists])
}

async fn read_in(access: &Access, database: &str, queries: &Queries) -> Result<[Vec<Row>; 3], SqlError> {
    let connection = access.supervisor_in(database).await?;
    let found = read(&connection, queries).await;
    connection.close().await;
    found
}
