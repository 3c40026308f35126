//! The accounts named `root` that have the password of a superuser with another name. They must follow each change of it.
//!
//! Such an account is *linked* by getting the superuser's very digest, salt included. The link outlasts the former password, which
//! is stored nowhere, and ends when an administrator gives `root` a password of its own.

use super::local_account;
use crate::accounts::{PRIVATE_USER, digest_of, without_limits};
use crate::sql::{Connection, Row, SqlError, account};
use driver_core::credentials::Credentials;
use std::path::Path;

const ROOT: &str = "root";

/// The quoted names of the linked accounts.
pub(super) async fn linked(admin: &mut Connection, superuser: &Credentials) -> Result<Vec<String>, SqlError> {
    let mut roots = read(admin, superuser).await?;
    roots.retain(|root| root.text(1) == root.text(2));
    Ok(roots.iter().map(|root| account(ROOT, root.text(0))).collect())
}

/// Links each `root` that has the superuser's current password.
pub(super) async fn link(config: &Path, admin: &mut Connection, superuser: &Credentials) -> Result<(), SqlError> {
    for root in read(admin, superuser).await? {
        let Some(wanted) = root.get(2).filter(|wanted| *wanted != root.text(1)) else { continue };
        if is_digest_of(config, root.text(1), &superuser.password).await? {
            let name = account(ROOT, root.text(0));
            admin.execute(&format!("ALTER USER IF EXISTS {name} {}", identified_as(wanted))).await?;
        }
    }
    Ok(())
}

/// The host and the digest of each `root`, and the superuser's digest.
async fn read(admin: &mut Connection, superuser: &Credentials) -> Result<Vec<Row>, SqlError> {
    if superuser.username == ROOT {
        return Ok(Vec::new());
    }
    let query = format!(
        "SELECT Host, HEX(authentication_string), ({} AND plugin = 'caching_sha2_password') FROM mysql.user \
         WHERE User = '{ROOT}' AND plugin = 'caching_sha2_password' AND authentication_string <> ''",
        digest_of(&superuser.username)
    );
    admin.rows(&query).await
}

fn identified_as(digest: &str) -> String {
    format!("IDENTIFIED WITH caching_sha2_password AS 0x{digest}")
}

/// Tries the password on an unlogged account without privileges. `root` itself may be for another host, or count failed logins.
pub(super) async fn is_digest_of(config: &Path, digest: &str, password: &str) -> Result<bool, SqlError> {
    static ONE_AT_A_TIME: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let _turn = ONE_AT_A_TIME.lock().await;
    let name = account(PRIVATE_USER, "localhost");
    let remove = format!("DROP USER IF EXISTS {name}");
    let mut admin = local_account::connect(config).await?;
    admin.execute("SET SESSION sql_log_bin = 0").await?;
    admin.execute(&remove).await?;
    admin.execute(&format!("CREATE USER {name} {} {}", identified_as(digest), without_limits(0))).await?;
    let trial = Credentials { username: PRIVATE_USER.to_owned(), password: password.to_owned() };
    let is_accepted = local_account::is_accepted(config, &trial).await;
    admin.execute(&remove).await?;
    admin.close().await;
    is_accepted
}
