//! Finds stored generated values that a load has changed.
//!
//! No statement can write such a column, so a load computes it again, with functions that may have been replaced since.

use crate::sql::{Connection, Name, SqlError, name_column};

/// Each table with such a column, and the end of a query for a digest of its rows in any order. The columns go by name,
/// because a dump may reorder those of a child table.
const DIGESTS: &str = concat!(
    "SELECT ",
    name_column!("c.oid::regclass"),
    ", ",
    name_column!(
        "format('sum(hashtextextended(ROW(%s)::text COLLATE \"C\", 0)) FROM ONLY %s', \
         string_agg(quote_ident(attname), ', ' ORDER BY attname), c.oid::regclass)"
    ),
    " FROM pg_class c, pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v' \
     AND relkind = 'r' AND relpersistence <> 't' \
     AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')"
);
const ONLY_GENERATED: &str = "GROUP BY c.oid HAVING bool_or(attgenerated = 's') ORDER BY c.oid";
/// The two servers may have different defaults for the text of a value.
const SAME_TEXT: &str = "SET LOCAL TimeZone = 'UTC'; SET LOCAL IntervalStyle = postgres; \
    SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex; SET LOCAL lc_monetary = 'C'";

/// Those of the tables `c` that meet the condition whose loaded rows differ from the backup's.
pub(super) async fn changed(saved: &Connection, loaded: &Connection, condition: &str) -> Result<Vec<Name>, SqlError> {
    let mut changed = Vec::new();
    for table in saved.rows(&format!("{DIGESTS} AND {condition} {ONLY_GENERATED}")).await? {
        let digest = format!("{SAME_TEXT}; {}", table.name(1).query("SELECT ", ""));
        let (expected, found) = tokio::try_join!(saved.row(&digest), loaded.row(&digest))?;
        if found != expected {
            changed.push(table.name(0));
        }
    }
    Ok(changed)
}
