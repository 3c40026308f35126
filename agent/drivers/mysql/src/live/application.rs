//! The application's account. It gets its database and its privileges once, and after that they are the administrator's.
//!
//! The databases that were granted are recorded in an attribute of the replication account. So the record replicates, is in backups,
//! and is replaced together with the grant tables. The application could change an attribute of its own account.

use super::accounts::run;
use super::password::has_password;
use super::read::only_row;
use crate::access::REPLICATION_USER;
use crate::sql::{Connection, SqlError, account, identifier, literal};
use driver_core::credentials::Credentials;
use std::collections::BTreeSet;
use std::path::Path;

/// What the server has of the application.
#[derive(Debug, Default)]
struct Found {
    /// The hosts of the accounts with its name. An administrator restricts the host with `RENAME USER`.
    hosts: Vec<String>,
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
        "SELECT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}), \
         (SELECT User_attributes->'$.metadata.{}' FROM mysql.user WHERE User = {} AND Host = '%'), @@partial_revokes",
        literal(database),
        attribute(user),
        literal(REPLICATION_USER)
    );
    let row = only_row(admin, &query).await?;
    let hosts = admin.rows(&format!("SELECT Host FROM mysql.user WHERE User = {}", literal(&user.username))).await?;
    let found = Found {
        hosts: hosts.iter().map(|host| host.text(0).to_owned()).collect(),
        has_password: has_password(config, admin, user).await?,
        has_database: row.flag(0),
        granted: serde_json::from_str(row.text(1)).ok(),
        has_partial_revokes: row.flag(2),
    };
    run(admin, statements(user, database, found)).await
}

/// An interrupted sequence is finished by the next one.
fn statements(user: &Credentials, database: &str, found: Found) -> Vec<String> {
    let names = own_accounts(user, &found.hosts);
    let name = names.join(", ");
    let password = literal(&user.password);
    let mut statements = Vec::new();
    let mut granted = found.granted;
    if found.hosts.is_empty() {
        statements.push(record(user, granted.insert(BTreeSet::new())));
        statements.push(format!("CREATE USER IF NOT EXISTS {name} IDENTIFIED BY {password}"));
    } else if !found.has_password {
        statements.extend(names.iter().map(|name| format!("ALTER USER {name} IDENTIFIED BY {password}")));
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

/// The account for any host. Accounts for other hosts count only if they have taken its place.
fn own_accounts(user: &Credentials, hosts: &[String]) -> Vec<String> {
    if hosts.is_empty() || hosts.iter().any(|host| host == "%") {
        return vec![account(&user.username, "%")];
    }
    hosts.iter().map(|host| account(&user.username, host)).collect()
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
pub(crate) fn without_wildcards(database: &str) -> String {
    database.replace('\\', "\\\\").replace('_', "\\_").replace('%', "\\%")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn existing(granted: Option<&str>) -> Found {
        let granted = granted.map(|database| BTreeSet::from([hex::encode(database)]));
        Found { hosts: vec!["%".to_owned()], has_password: true, has_database: true, granted, ..Found::default() }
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
        assert!(grants(Found { hosts: Vec::new(), ..existing(Some("shop")) }));
        assert!(grants(existing(Some("reports"))));
    }

    #[test]
    fn account_with_a_restricted_host_only_gets_the_password() {
        let renamed = Found { hosts: vec!["10.%".to_owned()], has_password: false, ..existing(Some("shop")) };
        assert_eq!(for_shop(renamed), ["ALTER USER 'app'@'10.%' IDENTIFIED BY 'secret'"]);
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
