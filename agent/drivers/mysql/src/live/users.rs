//! Declared databases and accounts. An account's attribute records its grant, so that privileges are written only on a change.

use super::application::without_wildcards;
use super::local_account;
use super::password::has_password;
use crate::Mysql;
use crate::prepare::is_usable;
use crate::sql::{Connection, SqlError, account, identifier, literal};
use bootstrap::internal::AccessLevel;
use driver_core::credentials::Credentials;
use driver_core::internal::accounts::{AccountCall, AccountError, Grant, Refusal, UsersDriver, refuse_own_account};
use std::net::IpAddr;

const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];
const READ: &str = "SELECT, SHOW VIEW";
const WRITE: &str = "INSERT, UPDATE, DELETE, EXECUTE, LOCK TABLES, CREATE TEMPORARY TABLES";
const DEFINE: &str =
    "CREATE, ALTER, DROP, INDEX, REFERENCES, CREATE VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT, TRIGGER";

impl UsersDriver for Mysql {
    fn create_database<'a>(&'a self, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            if SYSTEM_DATABASES.contains(&name.to_lowercase().as_str()) {
                return Err(Refusal::Name.into());
            }
            let mut admin = self.open_for_accounts().await?;
            let query = format!("SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}", literal(name));
            if admin.row(&query).await?.is_none() {
                admin.execute(&format!("CREATE DATABASE IF NOT EXISTS {}", identifier(name))).await?;
            }
            admin.close().await;
            Ok(())
        })
    }

    fn apply_user<'a>(&'a self, _address: IpAddr, user: &'a Credentials, grant: &'a Grant) -> AccountCall<'a> {
        Box::pin(async move {
            let settings = &self.settings;
            let own = [&settings.credentials, &settings.superuser, &settings.application];
            refuse_own_account(&user.username, &own.map(Option::as_deref))?;
            if !is_usable(&user.username) || user.username == "root" {
                return Err(Refusal::Name.into());
            }
            let mut admin = self.open_for_accounts().await?;
            let last = self.write_account(&mut admin, user).await?;
            if last.as_ref() != Some(grant) {
                replace_grant(&mut admin, &account(&user.username, "%"), last, grant).await?;
            }
            admin.close().await;
            Ok(())
        })
    }
}

impl Mysql {
    /// A statement that waits behind a user's lock must not outlive the pilot's deadline.
    async fn open_for_accounts(&self) -> Result<Connection, SqlError> {
        let mut admin = local_account::connect(&self.access.config).await?;
        admin.execute("SET SESSION lock_wait_timeout = 2").await?;
        Ok(admin)
    }

    /// Creates the account or sets its password, and returns what it was last given.
    async fn write_account(&self, admin: &mut Connection, user: &Credentials) -> Result<Option<Grant>, AccountError> {
        let query = format!(
            "SELECT Host, User_attributes->>'$.metadata.pilotmesh' FROM mysql.user WHERE User = {} ORDER BY Host = '%' DESC",
            literal(&user.username)
        );
        let password = format!("IDENTIFIED BY {}", literal(&user.password));
        let Some(found) = admin.row(&query).await? else {
            admin
                .execute(&format!("CREATE USER {} {password} {}", account(&user.username, "%"), attribute(b"")))
                .await?;
            return Ok(None);
        };
        let mark = found.get(1);
        if !has_password(&self.access.config, admin, user).await? {
            mark.ok_or(Refusal::Taken)?;
            admin.execute(&format!("ALTER USER {} {password}", account(&user.username, found.text(0)))).await?;
        }
        Ok(mark.and_then(|mark| serde_json::from_slice(&hex::decode(mark).ok()?).ok()))
    }
}

/// The grant is in hexadecimal, because the server logs an attribute without escapes.
fn attribute(json: &[u8]) -> String {
    format!("ATTRIBUTE '{{\"pilotmesh\": \"{}\"}}'", hex::encode(json))
}

fn privileges(access: AccessLevel) -> &'static [&'static str] {
    match access {
        AccessLevel::Owner => &[READ, WRITE, DEFINE],
        AccessLevel::ReadWrite => &[READ, WRITE],
        AccessLevel::ReadOnly => &[READ],
    }
}

/// A privilege that both grants have is never missing.
async fn replace_grant(
    admin: &mut Connection,
    account: &str,
    last: Option<Grant>,
    grant: &Grant,
) -> Result<(), AccountError> {
    let is_literal = admin.value("SELECT @@partial_revokes").await?.as_deref() == Some("1");
    let scope = |name: &str| if is_literal { identifier(name) } else { identifier(&without_wildcards(name)) };
    let wanted = privileges(grant.access);
    admin.execute(&format!("GRANT {} ON {}.* TO {account}", wanted.join(", "), scope(&grant.database))).await?;
    if let Some(last) = last {
        for group in privileges(last.access) {
            if last.database != grant.database || !wanted.contains(group) {
                admin
                    .execute(&format!("REVOKE IF EXISTS {group} ON {}.* FROM {account}", scope(&last.database)))
                    .await?;
            }
        }
    }
    Ok(admin.execute(&format!("ALTER USER {account} {}", attribute(&serde_json::to_vec(grant)?))).await?)
}
