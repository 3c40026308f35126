//! Computes the materialized views that are populated on the source.

use super::catalog::{QUOTED_NAME, names, relations};
use super::schema::attempt;
use super::settings::Settings;
use crate::sql::{Connection, SqlError};
use driver_core::import::Outcome;

/// Returns those that fail.
pub(super) async fn refresh(
    source: &Connection,
    target: &Connection,
    settings: &Settings,
) -> Outcome<Vec<(String, SqlError)>> {
    refresh_where(source, target, settings, "true").await
}

/// The same for those that have no rows yet.
pub(super) async fn populate(
    source: &Connection,
    target: &Connection,
    settings: &Settings,
) -> Outcome<Vec<(String, SqlError)>> {
    refresh_where(source, target, settings, "NOT relispopulated").await
}

async fn refresh_where(
    source: &Connection,
    target: &Connection,
    settings: &Settings,
    is_due: &str,
) -> Outcome<Vec<(String, SqlError)>> {
    let views = format!("{} AND relkind = 'm'", relations());
    let populated = names(source, &format!("SELECT {QUOTED_NAME} {views} AND relispopulated")).await?;
    // They were created in the order of their dependencies.
    let local = format!("SELECT {QUOTED_NAME}, pg_get_userbyid(relowner), {is_due} {views} ORDER BY oid");
    let mut failed = Vec::new();
    for row in target.rows(&local).await? {
        let view = row.text(0).to_owned();
        let refresh = format!("REFRESH MATERIALIZED VIEW {view}");
        if !populated.contains(&view) {
            target.execute(&format!("{refresh} WITH NO DATA")).await?;
        } else if row.flag(2) {
            let sql =
                format!("SET LOCAL row_security = on; {} {refresh}; ANALYZE {view}", settings.of_role(row.text(1)));
            failed.extend(attempt(target, &sql).await?.map(|error| (view, error)));
        }
    }
    Ok(failed)
}

pub(super) fn difference((view, error): &(String, SqlError)) -> String {
    format!("{view} cannot be refreshed here ({error}): correct that, and refresh it after the cut-over")
}
