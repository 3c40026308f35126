//! Declared databases and accounts. An account's attribute records its grant, so that privileges are written only on a change.

use super::application::without_wildcards;
use super::password::has_password;
use super::{local_account, locked_users};
use crate::Mysql;
use crate::prepare::is_usable;
use crate::sql::{Connection, SqlError, account, identifier, literal};
use bootstrap::access::declared::{AccessLevel, DeclaredUser};
use driver_core::accounts::{
    AccountCall, AccountError, Grant, OpenAccount, Refusal, UsersDriver, refuse_own_account, without_own_accounts,
};
use driver_core::credentials::Credentials;
use std::net::IpAddr;
use std::path::Path;

/// The expression for an account's mark: its [`Grant`], [`IMPORTED`], or an empty text if only its password is declared.
pub(crate) const MARK_OF_ACCOUNT: &str = "User_attributes->>'$.metadata.pilotmesh'";
/// Marks an account that has the privileges of an import's source.
pub(crate) const IMPORTED: &str = "imported";
const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];
const READ: &str = "SELECT, SHOW VIEW";
const WRITE: &str = "INSERT, UPDATE, DELETE, EXECUTE, LOCK TABLES, CREATE TEMPORARY TABLES";
const DEFINE: &str =
    "CREATE, ALTER, DROP, INDEX, REFERENCES, CREATE VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT, TRIGGER";

impl UsersDriver for Mysql {
    fn declare_users(&self, users: &[DeclaredUser]) {
        self.restored_users.declare(users);
    }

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
            self.require_declarable(user)?;
            let mut admin = self.open_for_accounts().await?;
            locked_users::unlock(&mut admin, &user.username).await?;
            let mut accounts = find(&mut admin, &user.username).await?;
            // An administrator may have restricted a declared account's host. One without a mark may be a definer.
            if !accounts.iter().any(Found::is_declarable) {
                let name = account(&user.username, "%");
                admin
                    .execute(&format!("CREATE USER {name} IDENTIFIED BY {} {}", literal(&user.password), attribute("")))
                    .await?;
                accounts = find(&mut admin, &user.username).await?;
            }
            // The source's privileges go before the account gets a password.
            for imported in accounts.iter().filter(|found| found.mark.as_deref() == Some(IMPORTED)) {
                admin.execute(&format!("REVOKE ALL PRIVILEGES, GRANT OPTION FROM {}", imported.name)).await?;
            }
            let needs_password = self.needs_password(&mut admin, user, &accounts).await?;
            for found in &accounts {
                let last = found.grant();
                if last.as_ref() != Some(grant) {
                    replace_grant(&mut admin, &found.name, last, grant).await?;
                }
            }
            // Last, because a session keeps the privileges that it had at its login.
            if needs_password {
                write_password(&mut admin, user, &accounts).await?;
            }
            admin.close().await;
            Ok(())
        })
    }

    fn open_accounts(&self, _address: IpAddr) -> AccountCall<'_, Vec<OpenAccount>> {
        Box::pin(async move {
            let mut admin = self.open_for_accounts().await?;
            let accounts = locked_users::open_accounts(&mut admin).await?;
            admin.close().await;
            without_own_accounts(accounts, &self.own_secrets())
        })
    }

    fn lock_user<'a>(&'a self, _address: IpAddr, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let mut admin = self.open_for_accounts().await?;
            locked_users::lock(&mut admin, name).await?;
            admin.close().await;
            Ok(())
        })
    }

    fn apply_password<'a>(&'a self, _address: IpAddr, user: &'a Credentials) -> AccountCall<'a> {
        Box::pin(async move {
            self.require_declarable(user)?;
            let mut admin = self.open_for_accounts().await?;
            locked_users::unlock(&mut admin, &user.username).await?;
            let accounts = find(&mut admin, &user.username).await?;
            if self.needs_password(&mut admin, user, &accounts).await? {
                write_password(&mut admin, user, &accounts).await?;
            }
            for unmarked in accounts.iter().filter(|found| found.mark.is_none()) {
                admin.execute(&format!("ALTER USER {} {}", unmarked.name, attribute(""))).await?;
            }
            admin.close().await;
            Ok(())
        })
    }
}

/// An account with a declared user's name.
pub(crate) struct Found {
    /// Quoted, with its host.
    pub(crate) name: String,
    pub(crate) host: String,
    pub(crate) mark: Option<String>,
}

impl Found {
    /// Whether an entry with an `access` applies to it.
    pub(crate) fn is_declarable(&self) -> bool {
        self.host == "%" || self.mark.is_some()
    }

    /// The grant that its mark records.
    pub(crate) fn grant(&self) -> Option<Grant> {
        serde_json::from_slice(&hex::decode(self.mark.as_ref()?).ok()?).ok()
    }
}

/// The user's main account, and then the marked ones for other hosts, which an import creates for definers.
pub(crate) async fn find(admin: &mut Connection, user: &str) -> Result<Vec<Found>, SqlError> {
    let query = format!(
        "SELECT Host, {MARK_OF_ACCOUNT} FROM mysql.user WHERE User = {} ORDER BY Host <> '%', {MARK_OF_ACCOUNT} IS NULL",
        literal(user)
    );
    let mut accounts = Vec::new();
    for row in admin.rows(&query).await? {
        let mark = row.get(1).map(str::to_owned);
        if accounts.is_empty() || mark.is_some() {
            accounts.push(Found { name: account(user, row.text(0)), host: row.text(0).to_owned(), mark });
        }
    }
    Ok(accounts)
}

impl Mysql {
    fn own_secrets(&self) -> [Option<&Path>; 3] {
        let settings = &self.settings;
        [&settings.credentials, &settings.superuser, &settings.application].map(Option::as_deref)
    }

    fn require_declarable(&self, user: &Credentials) -> Result<(), AccountError> {
        refuse_own_account(&user.username, &self.own_secrets())?;
        if !is_usable(&user.username) || user.username == "root" {
            return Err(Refusal::Name.into());
        }
        Ok(())
    }

    /// A statement that waits behind a user's lock must not outlive the pilot's deadline.
    async fn open_for_accounts(&self) -> Result<Connection, SqlError> {
        let mut admin = local_account::connect(&self.access.config).await?;
        admin.execute("SET SESSION lock_wait_timeout = 2").await?;
        Ok(admin)
    }

    async fn needs_password(
        &self,
        admin: &mut Connection,
        user: &Credentials,
        accounts: &[Found],
    ) -> Result<bool, AccountError> {
        let main = accounts.first().ok_or(Refusal::Missing)?;
        if has_password(&self.access.config, admin, user).await? {
            return Ok(false);
        }
        if main.mark.is_none() {
            return Err(Refusal::Taken.into());
        }
        Ok(true)
    }
}

async fn write_password(admin: &mut Connection, user: &Credentials, accounts: &[Found]) -> Result<(), SqlError> {
    // The main one comes last, so that an interrupted pass is repeated.
    for found in accounts.iter().rev() {
        admin.execute(&format!("ALTER USER {} IDENTIFIED BY {}", found.name, literal(&user.password))).await?;
    }
    Ok(())
}

/// The server logs an attribute without escapes, so a grant must be in hexadecimal.
pub(crate) fn attribute(mark: &str) -> String {
    format!("ATTRIBUTE '{{\"pilotmesh\": \"{mark}\"}}'")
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
    Ok(admin.execute(&format!("ALTER USER {account} {}", attribute(&hex::encode(serde_json::to_vec(grant)?)))).await?)
}
