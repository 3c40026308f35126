//! Statement statistics without any setup: `pg_stat_statements` is preloaded if the image has it, and one function reads it.
//!
//! The extension is not created, so a user still can. The function is in `pg_catalog`, which no dump or upgrade copies.

use super::binaries::Binaries;
use crate::sql::{Connection, SqlError};
use std::path::Path;

pub(crate) const LIBRARY: &str = "pg_stat_statements";
/// The function, in the database `postgres`. Its argument says whether to read the texts.
pub(crate) const FUNCTION: &str = "pg_catalog.pilotmesh_statements";
/// Its `OUT` parameters, in a layout that every supported version still offers.
///
/// The library checks only their number. If a caller could choose their types, it would follow a number as a pointer.
const COLUMNS: [(&str, &str); 23] = [
    ("userid", "oid"),
    ("dbid", "oid"),
    ("queryid", "int8"),
    ("query", "text"),
    ("calls", "int8"),
    ("total_exec_time", "float8"),
    ("min_exec_time", "float8"),
    ("max_exec_time", "float8"),
    ("mean_exec_time", "float8"),
    ("stddev_exec_time", "float8"),
    ("rows", "int8"),
    ("shared_blks_hit", "int8"),
    ("shared_blks_read", "int8"),
    ("shared_blks_dirtied", "int8"),
    ("shared_blks_written", "int8"),
    ("local_blks_hit", "int8"),
    ("local_blks_read", "int8"),
    ("local_blks_dirtied", "int8"),
    ("local_blks_written", "int8"),
    ("temp_blks_read", "int8"),
    ("temp_blks_written", "int8"),
    ("blk_read_time", "float8"),
    ("blk_write_time", "float8"),
];
/// Selects the function's row in `pg_proc`.
pub(crate) const IS_FUNCTION: &str = "proname = 'pilotmesh_statements' AND pronamespace = 'pg_catalog'::regnamespace";
/// The library's settings if the pilots preload it. Utility statements are kept with their literals, such as passwords.
pub(super) const DEFAULTS: [(&str, &str); 3] = [
    ("pg_stat_statements.max", "1000"),
    ("pg_stat_statements.save", "off"),
    ("pg_stat_statements.track_utility", "off"),
];
/// No standby is waited for, and no user's event trigger runs.
const QUIETLY: &str = "SET LOCAL synchronous_commit = local; SET LOCAL session_replication_role = replica";

/// Whether these binaries can preload the library. No server may be running on the data.
pub(super) async fn can_preload(binaries: &Binaries, data: &Path) -> bool {
    // The server loads its libraries to compute this setting.
    let data = data.to_string_lossy();
    let preload = format!("--shared_preload_libraries={LIBRARY}");
    let arguments = ["-C", "shared_memory_size", "-D", &data, "--config_file=/dev/null", &preload];
    let tried = binaries.output("postgres", arguments).await;
    tried.inspect_err(|error| tracing::info!(%error, "cannot load {LIBRARY}, so statements are not counted")).is_ok()
}

/// Creates the function on a primary that has loaded the library, or completes the one that its data has.
pub(super) async fn create_function(session: &Connection) -> Result<(), SqlError> {
    if lacks_columns(session).await? {
        return declare_columns(session).await;
    }
    let query = format!(
        "SELECT quote_ident(rolname) FROM pg_authid WHERE oid = 10 AND to_regproc('{FUNCTION}') IS NULL \
         AND EXISTS (SELECT FROM pg_settings WHERE name = '{LIBRARY}.max')"
    );
    let Some(owner) = session.rows(&query).await?.pop() else { return Ok(()) };
    let columns = COLUMNS.map(|(name, kind)| format!("OUT {name} {kind}")).join(", ");
    // As with the extension, the library itself hides the statements of other roles.
    let create = format!(
        "{QUIETLY}; CREATE FUNCTION {FUNCTION}(boolean, {columns}) RETURNS SETOF record LANGUAGE c STRICT \
         AS '$libdir/{LIBRARY}', 'pg_stat_statements_1_3'; ALTER FUNCTION {FUNCTION} OWNER TO {}",
        owner.text(0)
    );
    session.execute(&create).await
}

/// Whether the function exists without its `OUT` parameters, as release 0.4.0 created it. Any role can ask.
pub(crate) async fn lacks_columns(session: &Connection) -> Result<bool, SqlError> {
    let query = format!("SELECT 1 FROM pg_proc WHERE {IS_FUNCTION} AND proallargtypes IS NULL");
    Ok(!session.poll_rows(&query).await?.is_empty())
}

/// Gives such a function its `OUT` parameters, as a superuser on the primary.
///
/// No DDL can do that in place, and any role could make a `DROP` fail with a temporary view of the function.
pub(crate) async fn declare_columns(session: &Connection) -> Result<(), SqlError> {
    let names = COLUMNS.map(|(name, _)| name).join(",");
    let kinds = COLUMNS.map(|(_, kind)| kind).join(",");
    let modes = COLUMNS.map(|_| "o").join(",");
    let update = format!(
        "{QUIETLY}; UPDATE pg_proc SET proallargtypes = '{{bool,{kinds}}}'::regtype[]::oid[], \
         proargmodes = '{{i,{modes}}}', proargnames = '{{showtext,{names}}}' \
         WHERE {IS_FUNCTION} AND proallargtypes IS NULL"
    );
    session.execute(&update).await?;
    tracing::info!("declared the result columns of {FUNCTION}");
    Ok(())
}

/// `pg_upgrade` refuses data with a function whose library the new version lacks.
pub(super) async fn drop_function(session: &Connection) -> Result<(), SqlError> {
    session.execute(&format!("{QUIETLY}; DROP FUNCTION IF EXISTS {FUNCTION}(boolean)")).await
}
