//! Tells an import's unopened copies from other databases, in the live server or in a backup.

use super::roles::MARK;
use super::sides::PREFIX;
use crate::sql::{Connection, SqlError, identifier, literal};
use driver_core::import::restore::Databases;

/// Marks a new copy with a role that is named after its OID. An administrator may set the connection limit 0 too, and the
/// database's own comment and settings become the source's before it opens.
pub(super) async fn set(session: &Connection, database: &str) -> Result<(), SqlError> {
    let found = session.row(&format!("SELECT oid FROM pg_database WHERE datname = {}", literal(database))).await?;
    let role = format!("{PREFIX}{}", found.text(0));
    session.execute(&format!("CREATE ROLE {role}; COMMENT ON ROLE {role} IS '{MARK}'")).await
}

/// Drops those roles for the copies that have been opened or dropped.
pub(crate) async fn remove_unused(session: &Connection) -> Result<(), SqlError> {
    session.execute(&removals(session).await?.join("; ")).await
}

/// The statements for that.
pub(super) async fn removals(session: &Connection) -> Result<Vec<String>, SqlError> {
    let unused = format!(
        "SELECT rolname FROM pg_roles WHERE rolname ~ '^{PREFIX}[0-9]+$' \
         AND rolname NOT IN (SELECT '{PREFIX}' || oid FROM pg_database WHERE datconnlimit = 0)"
    );
    Ok(session.rows(&unused).await?.iter().map(|role| format!("DROP ROLE {}", identifier(role.text(0)))).collect())
}

/// A copy that a release before 0.4.0 has made shows by its subscription or its owner.
pub(crate) async fn databases(session: &Connection) -> Result<Databases, SqlError> {
    let query = format!(
        "SELECT datname, datconnlimit = 0 AND (\
            EXISTS (SELECT FROM pg_subscription WHERE subdbid = d.oid AND subname ^@ '{PREFIX}') OR \
            EXISTS (SELECT FROM pg_roles r WHERE (r.oid = datdba OR rolname = '{PREFIX}' || d.oid) \
                AND shobj_description(r.oid, 'pg_authid') = '{MARK}')) \
         FROM pg_database d WHERE datname <> 'template0' AND datconnlimit <> -2"
    );
    let mut found = Databases::default();
    for row in session.rows(&query).await? {
        let names = if row.flag(1) { &mut found.copies } else { &mut found.open };
        names.insert(row.text(0).to_owned());
    }
    Ok(found)
}
