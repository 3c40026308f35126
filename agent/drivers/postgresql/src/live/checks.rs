//! The checks of `pilot doctor` that the primary's catalog answers.

use crate::sql::{Connection, SqlError};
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

const CHECKS: [Check; 4] = [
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

/// Each check with its warning, or `None` if it has passed.
pub(super) async fn read(connection: &Connection) -> Result<BTreeMap<String, Option<String>>, SqlError> {
    let mut checks = BTreeMap::new();
    for check in &CHECKS {
        let rows = connection.rows(check.query).await?;
        let names: Vec<&str> = rows.iter().map(|row| row.text(0)).collect();
        checks.insert(check.name.to_owned(), check.warning(&names));
    }
    Ok(checks)
}

impl Check {
    fn warning(&self, names: &[&str]) -> Option<String> {
        let first = names.first()?;
        let first: String = first.escape_debug().take(LONGEST_NAME).collect();
        let others = match names.len() - 1 {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Some(format!("{} {first}{others}: {}", self.problem, self.remedy))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_names_the_first_and_counts_the_rest() {
        let [durability, ..] = &CHECKS;
        assert_eq!(durability.warning(&[]), None);
        let warning = durability.warning(&["role app", "role batch", "role etl"]).unwrap();
        assert!(warning.contains("commits of role app and 2 more: RESET"), "{warning}");
    }

    #[test]
    fn names_stay_short_and_on_one_line() {
        let [.., prepared] = &CHECKS;
        let warning = prepared.warning(&[&"x\n".repeat(100)]).unwrap();
        assert!(warning.len() < 200 && !warning.contains('\n'), "{warning}");
    }
}
