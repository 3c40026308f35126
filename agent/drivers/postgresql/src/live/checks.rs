//! The checks of `pilot doctor` that the primary's catalog answers.

use super::subscriptions::Subscriptions;
use crate::sql::{Connection, SqlError};
use driver_core::server_text::withhold;
use std::collections::BTreeMap;

/// How many characters of a name a warning has, because the whole report must fit into 1 kB.
const LONGEST_NAME: usize = 80;

/// A query for the names of the affected objects, and the text of the warning.
struct Check {
    name: &'static str,
    query: &'static str,
    problem: &'static str,
    remedy: &'static str,
}

/// The first warning under each name is reported.
const CHECKS: [Check; 8] = [
    Check {
        name: "durability",
        query: "SELECT concat_ws(' in ', 'role ' || r.rolname, 'database ' || d.datname, \
            CASE WHEN s.setrole = 0 AND s.setdatabase = 0 THEN 'all roles' END) FROM pg_db_role_setting s \
            LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase \
            WHERE EXISTS (SELECT FROM unnest(s.setconfig) c WHERE c ILIKE 'synchronous\\_commit=%' \
            AND lower(split_part(c, '=', 2)) NOT IN ('on', 'true', 'yes', '1', 'remote_apply')) \
            UNION SELECT 'all roles' FROM pg_show_all_file_settings() WHERE applied \
            AND lower(name) = 'synchronous_commit' AND lower(setting) NOT IN ('on', 'true', 'yes', '1', 'remote_apply') \
            ORDER BY 1 LIMIT 100",
        problem: "a failover can lose the commits of",
        remedy: "RESET synchronous_commit with ALTER ROLE or ALTER DATABASE, or set it to on in the settings",
    },
    Check {
        name: "durability",
        query: "SELECT subname FROM pg_subscription \
            WHERE lower(subsynccommit) NOT IN ('on', 'true', 'yes', '1', 'remote_apply') ORDER BY 1 LIMIT 100",
        problem: "a failover can lose the rows of subscription",
        remedy: "run ALTER SUBSCRIPTION ... SET (synchronous_commit = on)",
    },
    Check {
        name: "accounts",
        query: "SELECT name FROM unnest('{pilotmesh_supervisor}'::name[]) AS name \
            WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name AND rolsuper AND rolcanlogin)",
        problem: "the pilots cannot use the role",
        remedy: "if this lasts, create or alter it with SUPERUSER LOGIN",
    },
    Check {
        name: "collations",
        query: "SELECT datname FROM pg_database WHERE datallowconn \
            AND (datcollversion IS NULL) <> (pg_database_collation_actual_version(oid) IS NULL) ORDER BY 1 LIMIT 100",
        problem: "the image has another C library than",
        // `REFRESH COLLATION VERSION` refuses a change from or to no version.
        remedy: "REINDEX, then UPDATE pg_database SET datcollversion = pg_database_collation_actual_version(oid) \
            WHERE datname = current_database()",
    },
    Check {
        name: "read-only",
        query: "SELECT datname FROM pg_database d JOIN pg_db_role_setting ON setdatabase = d.oid AND setrole = 0, \
            unnest(setconfig) c WHERE c ~* '^default_transaction_read_only=(on|t|y|1)' ORDER BY 1 LIMIT 100",
        problem: "`default_transaction_read_only` refuses writes to",
        remedy: "reset it with ALTER DATABASE, unless that is intended",
    },
    Check {
        name: "wraparound",
        query: "SELECT datname FROM pg_database \
            WHERE age(datfrozenxid) > 1000000000 OR mxid_age(datminmxid) > 1000000000 ORDER BY 1 LIMIT 100",
        problem: "half of the transaction IDs are used up in",
        remedy: "end old transactions, drop unused slots and run VACUUM",
    },
    Check {
        name: "collations",
        query: "SELECT datname FROM pg_database WHERE datallowconn \
            AND datcollversion <> pg_database_collation_actual_version(oid) ORDER BY 1 LIMIT 100",
        problem: "the image has another collation version than",
        remedy: "REINDEX, then ALTER DATABASE ... REFRESH COLLATION VERSION",
    },
    Check {
        name: "prepared transactions",
        query: "SELECT gid FROM pg_prepared_xacts WHERE prepared < now() - interval '1 hour' ORDER BY 1 LIMIT 100",
        problem: "VACUUM has been held back for over an hour by",
        remedy: "run COMMIT PREPARED or ROLLBACK PREPARED",
    },
];

/// Each check with its warning, or `None` if it has passed. One that the server refuses hides no other.
pub(super) async fn read(
    connection: &Connection,
    subscriptions: &mut Subscriptions,
) -> Result<BTreeMap<String, Option<String>>, SqlError> {
    let mut checks = BTreeMap::new();
    for check in &CHECKS {
        let found = connection.rows(check.query).await;
        let names = found.map(|rows| rows.iter().map(|row| row.text(0).to_owned()).collect());
        let warning = outcome(check.problem, check.remedy, names)?;
        let first: &mut Option<String> = checks.entry(check.name.to_owned()).or_default();
        if first.is_none() {
            *first = warning;
        }
    }
    let failing = subscriptions.failing(connection).await;
    let warning = outcome("changes are not applied by subscription", "see the error in the primary's log", failing)?;
    checks.insert("subscriptions".to_owned(), warning);
    Ok(checks)
}

fn outcome(problem: &str, remedy: &str, names: Result<Vec<String>, SqlError>) -> Result<Option<String>, SqlError> {
    match names {
        Ok(names) => Ok(warning(problem, remedy, &names)),
        Err(SqlError::Failed { code, message }) => {
            Ok(Some(format!("not checked: {} (SQLSTATE {code})", withhold(shortened(&message)))))
        }
        Err(error) => Err(error),
    }
}

pub(super) fn warning(problem: &str, remedy: &str, names: &[String]) -> Option<String> {
    let first = shortened(names.first()?);
    // Without quotes, the name would seem to end the sentence.
    let first = if first.contains(". ") { format!("\"{first}\"") } else { first };
    let others = match names.len() - 1 {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Some(format!("{problem} {first}{others}: {remedy}"))
}

fn shortened(text: &str) -> String {
    text.escape_debug().take(LONGEST_NAME).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_names_the_first_and_counts_the_rest() {
        let [durability, ..] = &CHECKS;
        assert_eq!(warning(durability.problem, durability.remedy, &[]), None);
        let names = ["role app", "role batch", "role etl"].map(String::from);
        let warning = warning(durability.problem, durability.remedy, &names).unwrap();
        assert!(warning.contains("commits of role app and 2 more: RESET"), "{warning}");
    }

    #[test]
    fn names_stay_short_and_on_one_line() {
        let [.., prepared] = &CHECKS;
        let warning = warning(prepared.problem, prepared.remedy, &["x\n".repeat(100)]).unwrap();
        assert!(warning.len() < 200 && !warning.contains('\n'), "{warning}");
    }
}
