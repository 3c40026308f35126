//! The application's account. It gets its database and its privileges once, and after that they are the administrator's.
//!
//! The databases that were granted are recorded in an attribute of the replication account. So the record replicates, is in backups,
//! and is replaced together with the grant tables. The application could change an attribute of its own account.

use super::accounts::run;
use super::local_account::is_accepted;
use super::read::only_row;
use crate::access::REPLICATION_USER;
use crate::sql::{Connection, SqlError, account, identifier, literal};
use driver_core::credentials::Credentials;
use std::collections::BTreeSet;
use std::path::Path;

/// What the server has of the application.
#[derive(Debug, Default)]
struct Found {
    has_account: bool,
    has_password: bool,
    has_database: bool,
    /// The recorded databases, in hexadecimal. `None` for an account from an earlier release, an adoption or a dump.
    granted: Option<BTreeSet<String>>,
    /// Whether `GRANT` takes a database's name literally.
    has_partial_revokes: bool,
}

/// Makes the account on a writable server agree with its Secret.
pub(super) async fn apply(
    config: &Path,
    admin: &mut Connection,
    user: &Credentials,
    database: &str,
) -> Result<(), SqlError> {
    let query = format!(
        "SELECT EXISTS (SELECT 1 FROM mysql.user WHERE User = {} AND Host = '%'), \
         EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}), \
         (SELECT User_attributes->'$.metadata.{}' FROM mysql.user WHERE User = {} AND Host = '%'), @@partial_revokes",
        literal(&user.username),
        literal(database),
        attribute(user),
        literal(REPLICATION_USER)
    );
    let row = only_row(admin, &query).await?;
    let found = Found {
        has_account: row.flag(0),
        has_password: is_accepted(config, user).await?,
        has_database: row.flag(1),
        granted: serde_json::from_str(row.text(2)).ok(),
        has_partial_revokes: row.flag(3),
    };
    run(admin, statements(user, database, found)).await
}

/// An interrupted sequence is finished by the next one.
fn statements(user: &Credentials, database: &str, found: Found) -> Vec<String> {
    let name = account(&user.username, "%");
    let password = literal(&user.password);
    let mut statements = Vec::new();
    let mut granted = found.granted;
    if !found.has_account {
        statements.push(record(user, granted.insert(BTreeSet::new())));
        statements.push(format!("CREATE USER IF NOT EXISTS {name} IDENTIFIED BY {password}"));
    } else if !found.has_password {
        statements.push(format!("ALTER USER {name} IDENTIFIED BY {password}"));
    }
    // An account without a record may have been narrowed, so it gets only a database that is new.
    let is_due = granted.is_some() || !found.has_database;
    let mut granted = granted.unwrap_or_default();
    if !granted.insert(hex::encode(database)) {
        return statements;
    }
    if is_due {
        let pattern = if found.has_partial_revokes { database.to_owned() } else { without_wildcards(database) };
        statements.push(format!("GRANT ALL ON {}.* TO {name}", identifier(&pattern)));
    }
    if !found.has_database {
        statements.push(format!("CREATE DATABASE IF NOT EXISTS {}", identifier(database)));
    }
    statements.push(record(user, &granted));
    statements
}

/// Names are in hexadecimal, so that they need no escapes in a JSON path or in the logged statement.
fn attribute(user: &Credentials) -> String {
    format!("granted_to_{}", hex::encode(&user.username))
}

fn record(user: &Credentials, granted: &BTreeSet<String>) -> String {
    let json = serde_json::json!({ attribute(user): granted }).to_string();
    format!("ALTER USER IF EXISTS {} ATTRIBUTE {}", account(REPLICATION_USER, "%"), literal(&json))
}

/// `GRANT` reads a database's name as a pattern, unless `partial_revokes` is on.
fn without_wildcards(database: &str) -> String {
    database.replace('\\', "\\\\").replace('_', "\\_").replace('%', "\\%")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn existing(granted: Option<&str>) -> Found {
        let granted = granted.map(|database| BTreeSet::from([hex::encode(database)]));
        Found { has_account: true, has_password: true, has_database: true, granted, ..Found::default() }
    }

    fn for_shop(found: Found) -> Vec<String> {
        statements(&Credentials { username: "app".to_owned(), password: "secret".to_owned() }, "shop", found)
    }

    fn grants(found: Found) -> bool {
        for_shop(found).contains(&"GRANT ALL ON `shop`.* TO 'app'@'%'".to_owned())
    }

    #[test]
    fn granted_database_is_left_to_the_administrator() {
        assert_eq!(for_shop(existing(Some("shop"))), [""; 0]);
        assert_eq!(for_shop(Found { has_database: false, ..existing(Some("shop")) }), [""; 0]);
        assert!(!grants(Found { has_password: false, ..existing(Some("shop")) }));
    }

    #[test]
    fn new_account_or_newly_named_database_is_granted() {
        assert!(grants(Found::default()));
        assert!(grants(Found { has_account: false, ..existing(Some("shop")) }));
        assert!(grants(existing(Some("reports"))));
    }

    #[test]
    fn account_without_a_record_gets_no_existing_database() {
        assert!(!grants(existing(None)));
        assert!(grants(Found { has_database: false, ..existing(None) }));
    }

    #[test]
    fn grant_covers_only_the_named_database() {
        assert_eq!(without_wildcards("shop_%"), "shop\\_\\%");
    }
}
