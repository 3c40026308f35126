//! The checks of `pilot doctor` for what each database has its own version of: collations and extensions.

use super::checks::warning;
use crate::Postgresql;
use crate::access::Access;
use crate::sql::SqlError;
use driver_core::health::scan_pace::ScanPace;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// How soon a warning is checked again.
const REPEAT_WARNING: Duration = Duration::from_secs(15);
/// How soon a pass is checked again. Another image starts another term, which is checked at once.
const REPEAT_PASS: Duration = Duration::from_secs(300);
const UNKNOWN_DATABASE: &str = "3D000";

const DATABASES: &str = "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1";
/// The collations in use in this database whose version is not the image's.
pub(crate) const OUTDATED_COLLATIONS: &str = "WITH used AS MATERIALIZED (SELECT oid, collname, collversion FROM pg_collation \
    WHERE oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)) \
    SELECT format('%s in %s', collname, current_database()) FROM used \
    WHERE collversion <> pg_collation_actual_version(oid) ORDER BY 1 LIMIT 100";
const OUTDATED_EXTENSIONS: &str = "SELECT format('%s in %s (%s, the image has %s)', extname, current_database(), extversion, \
    coalesce(default_version, 'none')) FROM pg_extension LEFT JOIN pg_available_extensions() ON name = extname \
    WHERE extversion IS DISTINCT FROM default_version ORDER BY 1 LIMIT 100";

struct Check {
    name: &'static str,
    query: &'static str,
    problem: &'static str,
    remedy: &'static str,
}

const CHECKS: [Check; 2] = [
    Check {
        name: "column collations",
        query: OUTDATED_COLLATIONS,
        problem: "the image has another version of collation",
        remedy: "REINDEX, then ALTER COLLATION ... REFRESH VERSION",
    },
    Check {
        name: "extensions",
        query: OUTDATED_EXTENSIONS,
        problem: "another version is installed of",
        remedy: "run ALTER EXTENSION ... UPDATE there, or use an image with that version",
    },
];

/// For each check, the names that it has found.
type Findings = [Vec<String>; CHECKS.len()];

/// Never returns.
pub(super) async fn watch(driver: &Postgresql) {
    let mut pace = ScanPace::default();
    let mut checked_in = None;
    let mut due = Instant::now();
    loop {
        sleep(LOOK_EVERY).await;
        let term = driver.live.opened_term();
        let is_reported = driver.live.shared().table_checks.contains_key(CHECKS[0].name);
        let began = Instant::now();
        if term.is_none() || (term == checked_in && is_reported && began < due) {
            continue;
        }
        let findings = match find(&driver.access).await {
            Ok(findings) => findings,
            Err(error) => {
                tracing::debug!(%error, "cannot check the versions of collations and extensions");
                sleep(pace.pause(began.elapsed(), REPEAT_WARNING)).await;
                continue;
            }
        };
        for (check, names) in CHECKS.iter().zip(&findings) {
            let found = warning(check.problem, check.remedy, names);
            driver.live.shared().table_checks.insert(check.name.to_owned(), found);
        }
        let has_passed = findings.iter().all(Vec::is_empty);
        checked_in = term;
        due = Instant::now() + pace.pause(began.elapsed(), if has_passed { REPEAT_PASS } else { REPEAT_WARNING });
    }
}

async fn find(access: &Access) -> Result<Findings, SqlError> {
    let mut findings = Findings::default();
    let databases = access.local().await?.rows(DATABASES).await?;
    for database in databases {
        let connection = match access.local_in(database.text(0)).await {
            // The pilots' role is not allowed into it, or it has just been dropped.
            Err(error) if error.is_refused_login() || error.code() == Some(UNKNOWN_DATABASE) => continue,
            result => result?,
        };
        for (check, names) in CHECKS.iter().zip(&mut findings) {
            let rows = connection.rows(check.query).await?;
            names.extend(rows.iter().map(|row| row.text(0).to_owned()));
        }
    }
    Ok(findings)
}
