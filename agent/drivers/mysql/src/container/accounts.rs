//! The accounts that each server gets before it takes connections.
//!
//! No statement here is logged. A member runs them outside the group, where a logged one would be an errant transaction.

use crate::access::replication_for;
use crate::sql::{SESSION, account, literal};
use driver_core::credentials::Credentials;

/// The account through which a task administers a private server.
pub(super) const PRIVATE_USER: &str = "pilotmesh_private";

/// What the pilot may do. It can read no table of the user's: `REFERENCES` and `EVENT` let it list tables and events.
const PILOT_GRANTS: &[&str] = &[
    "PROCESS, REPLICATION CLIENT, REFERENCES, EVENT, SHOW DATABASES, SHOW_ROUTINE ON *.*",
    "GROUP_REPLICATION_ADMIN, REPLICATION_SLAVE_ADMIN, SYSTEM_VARIABLES_ADMIN ON *.*",
    "CONNECTION_ADMIN, SYSTEM_USER, BACKUP_ADMIN, BINLOG_ADMIN ON *.*",
    "SELECT ON performance_schema.*",
    "CREATE, SELECT, INSERT, UPDATE ON mysql.pilot_heartbeat",
];
const REPLICATION_GRANT: &str = "REPLICATION SLAVE, CONNECTION_ADMIN, BACKUP_ADMIN, GROUP_REPLICATION_STREAM ON *.*";
/// The same password is set at every start, which a server-wide policy could forbid.
const EXEMPT: &str = "PASSWORD EXPIRE NEVER PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY ACCOUNT UNLOCK";

/// Creates the account, or gives it this password.
fn define(name: &str, password: &str, requirement: &str) -> Vec<String> {
    let identified = format!("IDENTIFIED WITH caching_sha2_password BY {}", literal(password));
    vec![
        format!("CREATE USER IF NOT EXISTS {name} {identified}"),
        format!("ALTER USER {name} {identified}{requirement} {EXEMPT}"),
    ]
}

/// Defines an account with all privileges.
pub(super) fn administrator(user: &Credentials, host: &str) -> Vec<String> {
    let name = account(&user.username, host);
    let mut statements = define(&name, &user.password, "");
    statements.push(format!("GRANT ALL ON *.* TO {name} WITH GRANT OPTION"));
    statements
}

/// The `GRANT` statements for the pilot's account of this name.
pub(crate) fn pilot_grants(username: &str) -> Vec<String> {
    let name = account(username, "%");
    PILOT_GRANTS.iter().map(|grant| format!("GRANT {grant} TO {name}")).collect()
}

/// Defines the pilot's account and the one for replication, and removes what a private server has left.
pub(super) fn for_member(pilot: &Credentials) -> Vec<String> {
    let mut statements = define(&account(&pilot.username, "%"), &pilot.password, "");
    statements.extend(pilot_grants(&pilot.username));
    let replication = replication_for(pilot);
    let name = account(&replication.username, "%");
    statements.extend(define(&name, &replication.password, " REQUIRE SSL"));
    statements.push(format!("GRANT {REPLICATION_GRANT} TO {name}"));
    statements.push(format!("DROP USER IF EXISTS {}", account(PRIVATE_USER, "localhost")));
    statements
}

/// The text of an `--init-file` with these statements.
pub(super) fn init_file(statements: &[String]) -> String {
    let mut text = format!("{SESSION}, SESSION sql_log_bin = 0;\n");
    for statement in statements {
        text.push_str(statement);
        text.push_str(";\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn init_file_logs_nothing_and_keeps_each_statement_on_a_line() {
        let pilot = Credentials { username: "pi'lot".to_owned(), password: "a';\rb\\".to_owned() };
        let statements = for_member(&pilot);
        let text = init_file(&statements);
        assert!(text.lines().next().unwrap().ends_with("sql_log_bin = 0;"));
        assert_eq!(text.lines().count(), statements.len() + 1);
        assert!(text.contains(r"ALTER USER 'pi''lot'@'%' IDENTIFIED WITH caching_sha2_password BY 'a'';\rb\\' "));
    }
}
