//! Reads `pg_stat_statements`, through the pilots' function or else the user's extension.

use super::rows;
use crate::container::statements::{FUNCTION, IS_FUNCTION, LIBRARY};
use crate::sql::{Connection, Row, SqlError};
use driver_core::top::totals::{MOST_ROWS, Ranking, Total, Totals};
use driver_core::top::{LONGEST_STATEMENT, RANKED, Table, TopResult};
use serde_json::json;

static RECENT: Ranking = Ranking {
    name: "recentStatements",
    title: "Statements by time",
    timed: Some("a statement"),
    counters: &["seconds", "calls", "rows", "cachedMib", "readMib", "dirtiedMib", "tempMib"],
    gauges: &[],
    also_by: &["tempMib", "dirtiedMib", "calls"],
    labels: &["database", "statement"],
};

/// A superuser calls the extension's function, so no other role may own its schema and thus replace it.
const EXTENSION: &str = "(SELECT quote_ident(nspname) FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace \
     JOIN pg_database ON datname = current_database() \
     JOIN pg_roles r ON r.oid = CASE nspowner WHEN 'pg_database_owner'::regrole THEN datdba ELSE nspowner END \
     WHERE extname = 'pg_stat_statements' AND rolsuper)";

/// To return any text, the server loads all of them, twice, and then spills them to a temporary file.
const MOST_TEXT_BYTES: u64 = 32 << 20;
const TEXT_BYTES: &str = "coalesce((pg_stat_file('pg_stat_tmp/pgss_query_texts.stat', true)).size, 0)";
/// Stands for a statement whose text is not read.
const STATEMENT: &str = "coalesce(query, 'queryid ' || queryid)";

/// The SQLSTATEs of a text that is invalid in its encoding, and of one that this database's encoding cannot represent.
const UNCONVERTIBLE: [&str; 2] = ["22021", "22P05"];

#[derive(Debug, thiserror::Error)]
enum Unavailable {
    #[error("{LIBRARY} is loaded at the member's next restart, if the image has it and its `track` is not `none`")]
    Library,
    #[error("they can be read once the primary has loaded {LIBRARY} too")]
    Function,
}

/// The `FROM` and `WHERE` clauses for the users' statements.
async fn source(
    connection: &Connection,
    own_roles: &str,
    wants_text: bool,
) -> Result<Result<String, Unavailable>, SqlError> {
    let query = format!(
        "SELECT current_setting('shared_preload_libraries') ~ '{LIBRARY}', \
         EXISTS (SELECT FROM pg_proc WHERE {IS_FUNCTION} AND proallargtypes IS NOT NULL), {EXTENSION}, \
         {TEXT_BYTES} <= {MOST_TEXT_BYTES}"
    );
    let found = rows(connection, &query).await?.pop().unwrap_or_default();
    let reads_text = wants_text && found.flag(3);
    let function = match (found.flag(0), found.flag(1), found.get(2)) {
        (false, ..) => return Ok(Err(Unavailable::Library)),
        (true, true, _) => format!("{FUNCTION}({reads_text})"),
        (true, false, Some(schema)) => format!("{schema}.{LIBRARY}({reads_text})"),
        (true, false, None) => return Ok(Err(Unavailable::Function)),
    };
    // The supervisor polls the catalogs as the first superuser. Statements about accounts may hold passwords.
    Ok(Ok(format!(
        "FROM {function} LEFT JOIN pg_database d ON d.oid = dbid WHERE pg_get_userbyid(userid) NOT IN {own_roles} \
         AND (query IS NULL OR query !~* '^\\s*(create|alter)\\s+(role|user|subscription)' \
         AND NOT (userid = 10 AND datname = current_database() AND query ~ '\\mpg_'))"
    )))
}

/// Runs a query of the [`source`]. The server converts all texts, so one from a database with another encoding can fail it. It is
/// then run without them.
async fn read(
    connection: &Connection,
    own_roles: &str,
    mut wants_text: bool,
    select: &str,
    end: &str,
) -> Result<Result<Vec<Row>, Unavailable>, SqlError> {
    loop {
        let source = match source(connection, own_roles, wants_text).await? {
            Ok(source) => source,
            Err(unavailable) => return Ok(Err(unavailable)),
        };
        match rows(connection, &format!("{select} {source} {end}")).await {
            Err(error) if wants_text && error.code().is_some_and(|code| UNCONVERTIBLE.contains(&code)) => {
                wants_text = false;
            }
            result => return result.map(Ok),
        }
    }
}

pub(super) async fn since_reset(connection: &Connection, own_roles: &str) -> TopResult<Table> {
    let select = format!(
        "SELECT total_exec_time / 1000, calls, mean_exec_time, rows, datname, left({STATEMENT}, {LONGEST_STATEMENT})"
    );
    let end = format!("ORDER BY total_exec_time DESC LIMIT {RANKED}");
    let found = read(connection, own_roles, true, &select, &end).await??;
    let cells = |row: &Row| {
        let time = |column| row.number::<f64>(column);
        let count = |column| row.number::<u64>(column);
        json!([time(0), count(1), time(2), count(3), row.text(4), row.text(5)])
    };
    Ok(Table::of_statements(found.iter().map(cells)))
}

/// `None` if statements are not counted. [`since_reset`] says why.
pub(super) async fn totals(connection: &Connection, own_roles: &str, with_text: bool) -> TopResult<Option<Totals>> {
    let length = if with_text { LONGEST_STATEMENT } else { 0 };
    let mib = |blocks: &str| format!("sum({blocks})::float8 * current_setting('block_size')::int / 1048576");
    let blocks =
        ["shared_blks_hit", "shared_blks_read", "shared_blks_dirtied", "temp_blks_written"].map(mib).join(", ");
    let select = format!(
        "SELECT sum(total_exec_time) / 1000, sum(calls), sum(rows), {blocks}, queryid, datname, \
         min(left({STATEMENT}, {length}))"
    );
    let end = format!("GROUP BY queryid, datname ORDER BY 1 DESC LIMIT {MOST_ROWS}");
    let Ok(found) = read(connection, own_roles, with_text, &select, &end).await? else { return Ok(None) };
    let total = |row: &Row| {
        Total::new((row.text(7), row.text(8)), (0..7).map(|column| row.number(column)), &[row.text(8), row.text(9)])
    };
    Ok(Some(Totals { ranking: &RECENT, rows: found.iter().map(total).collect() }))
}
