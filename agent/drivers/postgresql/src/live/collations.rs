//! The check of `pilot doctor` for the collations that columns and indexes name. Each database has its own versions of them.

use super::checks::warning;
use crate::Postgresql;
use crate::access::Access;
use crate::sql::SqlError;
use driver_core::internal::ScanPace;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CHECK: &str = "column collations";
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// How often a warning is checked again. A pass holds for the term, because another image starts another one.
const REPEAT_EVERY: Duration = Duration::from_secs(15);
const UNKNOWN_DATABASE: &str = "3D000";

const DATABASES: &str = "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1";
/// The collations in use in this database whose version is not the image's.
pub(crate) const OUTDATED_COLLATIONS: &str = "WITH used AS MATERIALIZED (SELECT oid, collname, collversion FROM pg_collation \
    WHERE oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)) \
    SELECT format('%s in %s', collname, current_database()) FROM used \
    WHERE collversion <> pg_collation_actual_version(oid) ORDER BY 1 LIMIT 100";

/// Never returns.
pub(super) async fn watch(driver: &Postgresql) {
    let mut pace = ScanPace::default();
    let mut passed_in = None;
    loop {
        sleep(LOOK_EVERY).await;
        let term = driver.live.opened_term();
        let is_reported = driver.live.shared().table_checks.contains_key(CHECK);
        if term.is_none() || (term == passed_in && is_reported) {
            continue;
        }
        let began = Instant::now();
        match find(&driver.access).await {
            Ok(names) => {
                passed_in = term.filter(|_| names.is_empty());
                let problem = "the image has another version of collation";
                let found = warning(problem, "REINDEX, then ALTER COLLATION ... REFRESH VERSION", &names);
                driver.live.shared().table_checks.insert(CHECK.to_owned(), found);
            }
            Err(error) => tracing::debug!(%error, "cannot check the versions of collations"),
        }
        sleep(pace.pause(began.elapsed(), REPEAT_EVERY)).await;
    }
}

/// The outdated collations of the first database that has any.
async fn find(access: &Access) -> Result<Vec<String>, SqlError> {
    let databases = access.local().await?.rows(DATABASES).await?;
    for database in databases {
        let connection = match access.local_in(database.text(0)).await {
            // The pilots' role is not allowed into it, or it has just been dropped.
            Err(error) if error.is_refused_login() || error.code() == Some(UNKNOWN_DATABASE) => continue,
            result => result?,
        };
        let rows = connection.rows(OUTDATED_COLLATIONS).await?;
        if !rows.is_empty() {
            return Ok(rows.iter().map(|row| row.text(0).to_owned()).collect());
        }
    }
    Ok(Vec::new())
}
