//! Lets `pg_restore` load tables whose generated columns, checks or indexes call a function that relies on `search_path`.
//!
//! A dump is loaded with an empty path. So such functions get a path of their own in the private server, and lose it again in
//! the loaded database.

use crate::sql::{Connection, Name, SqlError, literal, name_column};

/// The user's functions that loading rows may call, and that have no path.
const CALLED: &str = concat!(
    "SELECT ",
    name_column!("p.oid::regprocedure"),
    ", pronamespace FROM pg_proc p \
    WHERE p.oid >= 16384 AND prokind = 'f' \
    AND EXISTS (SELECT FROM pg_depend WHERE refclassid = p.tableoid AND refobjid = p.oid \
        AND classid IN ('pg_attrdef'::regclass, 'pg_constraint'::regclass, 'pg_class'::regclass)) \
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = p.tableoid AND objid = p.oid AND deptype = 'e') \
    AND NOT EXISTS (SELECT FROM unnest(proconfig) AS setting WHERE starts_with(setting, 'search_path=')) ORDER BY p.oid"
);
/// The path that the database's owner works with, if that is not the default.
const OWNERS_PATH: &str = "SELECT substring(setting FROM '=(.*)') \
    FROM pg_database d, pg_db_role_setting, unnest(setconfig) AS setting \
    WHERE datname = current_database() AND setdatabase IN (0, d.oid) AND setrole IN (0, datdba) \
    AND starts_with(setting, 'search_path=') ORDER BY setrole DESC, setdatabase DESC LIMIT 1";

/// Gives those functions the owner's path and their own schema. Returns their signatures.
pub(super) async fn pin(saved: &Connection) -> Result<Vec<Name>, SqlError> {
    let configured = saved.rows(OWNERS_PATH).await?;
    let owners = configured.first().map_or("public", |row| row.text(0));
    let mut pinned = Vec::new();
    for function in saved.rows(CALLED).await? {
        let signature = function.name(0);
        let path = format!("{} || ', ' || {}::oid::regnamespace", literal(owners), function.text(1));
        let alter = signature.statement("ALTER FUNCTION ", " SET search_path FROM CURRENT");
        saved.execute(&format!("SELECT set_config('search_path', {path}, true); {alter}")).await?;
        pinned.push(signature);
    }
    Ok(pinned)
}

/// Makes the functions what they were in the backup.
pub(super) async fn unpin(loaded: &Connection, pinned: &[Name]) -> Result<(), SqlError> {
    for signature in pinned {
        loaded.execute(&signature.statement("ALTER FUNCTION ", " RESET search_path")).await?;
    }
    Ok(())
}
