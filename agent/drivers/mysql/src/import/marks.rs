//! Tells an import's unopened copies from other databases, in the live server or in a backup.

use crate::backup::catalog::INTERNAL;
use crate::sql::{Connection, SqlError};
use driver_core::import::restore::Databases;

/// The view that marks a database as an unopened copy.
pub(crate) const MARK: &str = "pilotmesh_import";
/// Marks a new database until it has that view. It is a 7-bit Swedish collation, which no user's empty database has.
pub(super) const NEW: &str = "swe7_bin";

/// One statement reads all, so that a copy that is just being created or dropped never counts as open.
pub(crate) async fn databases(session: &mut Connection) -> Result<Databases, SqlError> {
    let tables = "SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = SCHEMA_NAME";
    let query = format!(
        "SELECT SCHEMA_NAME, EXISTS ({tables} AND TABLE_NAME = '{MARK}' AND TABLE_TYPE = 'VIEW') \
         OR (DEFAULT_COLLATION_NAME = '{NEW}' AND NOT EXISTS ({tables})) FROM information_schema.SCHEMATA"
    );
    let mut found = Databases::default();
    for row in session.rows(&query).await?.iter().filter(|row| !INTERNAL.contains(&row.text(0))) {
        let names = if row.flag(1) { &mut found.copies } else { &mut found.open };
        names.insert(row.text(0).to_owned());
    }
    Ok(found)
}
