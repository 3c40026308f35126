//! Finds out whether the pilots' accounts were dropped, locked, limited, given another password or deprived of a privilege.

use super::local_account::{self, LOCAL_USER};
use super::read::only_row;
use crate::access::{Access, REPLICATION_USER, TOO_MANY_CONNECTIONS, replication_for};
use crate::accounts::{MOST_SESSIONS, PILOT_GRANTS, REPLICATION_GRANT};
use crate::sql::{Connection, Endpoint, Security, SqlError, account, literal};
use driver_core::credentials::Credentials;
use std::collections::BTreeMap;

/// `ER_NONEXISTING_GRANT`.
const NO_SUCH_ACCOUNT: u16 = 1141;
/// `ER_NO_SUCH_TABLE` and `ER_LOCK_WAIT_TIMEOUT`.
const BEING_LOADED: [u16; 2] = [1146, 1205];
/// The part of `ALL` that the local account uses.
const LOCAL_GRANTS: &[&str] = &[
    "SELECT, CREATE, DROP, RELOAD, PROCESS, SUPER, CREATE VIEW, CREATE USER, EVENT ON *.*",
    "BACKUP_ADMIN, CONNECTION_ADMIN, SET_ANY_DEFINER, SYSTEM_USER ON *.*",
];

/// A summary of the grant tables that is cheap to read. Other accounts do not change it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tables {
    /// When `mysql.user` was created. A dump replaces it.
    pub(super) created: String,
    summary: String,
}

impl Tables {
    /// `None` while a dump is replacing a table of the schema `mysql`.
    pub(super) async fn read(admin: &mut Connection, pilot: &str) -> Result<Option<Self>, SqlError> {
        let own = format!("User IN ({}, '{REPLICATION_USER}', '{LOCAL_USER}')", literal(pilot));
        let query = format!(
            "SELECT EXISTS (SELECT 1 FROM performance_schema.metadata_locks \
             WHERE OBJECT_SCHEMA = 'mysql' AND LOCK_TYPE = 'SHARED_NO_READ_WRITE'), \
             MAX(IF(TABLE_NAME = 'user', CREATE_TIME, NULL)), CONCAT_WS(' ', SUM(UNIX_TIMESTAMP(CREATE_TIME)), \
             (SELECT SUM(CRC32(CONCAT(HEX(authentication_string), account_locked, password_expired, ssl_type))) \
             FROM mysql.user WHERE {own}), (SELECT COUNT(*) FROM mysql.global_grants WHERE {own}), \
             (SELECT COUNT(*) FROM mysql.db WHERE {own})) \
             FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'mysql' AND TABLE_TYPE = 'BASE TABLE'"
        );
        match only_row(admin, &query).await {
            Ok(row) if row.flag(0) => Ok(None),
            Ok(row) => Ok(Some(Self { created: row.text(1).to_owned(), summary: row.text(2).to_owned() })),
            Err(error) if error.code().is_some_and(|code| BEING_LOADED.contains(&code)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// The condition of an account, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    Intact,
    Damaged,
    Missing,
    /// It is gone from the tables, but the server has not read them again. No statement can change it until then.
    OnlyCached,
}

/// Inspects the accounts of one process.
#[derive(Default)]
pub(super) struct Inspector {
    /// Each account's grants after the last repair. They count as complete, however this version of the server spells them.
    restored: BTreeMap<String, Vec<String>>,
}

impl Inspector {
    /// The account that has another password on each member.
    pub(super) async fn local(&self, access: &Access, admin: &mut Connection) -> Result<Health, SqlError> {
        let user = local_account::credentials(&access.config)?;
        self.inspect(access, admin, &user, LOCAL_GRANTS).await
    }

    /// The pilot's account and the one for replication. While the Secret changes, either password will do.
    pub(super) async fn shared(&self, access: &Access, admin: &mut Connection) -> Result<Health, SqlError> {
        let pilot = access.pilot()?;
        let health = self.pair(access, admin, &pilot).await?;
        match access.applied() {
            Some(applied) if health != Health::Intact && applied != pilot => self.pair(access, admin, &applied).await,
            Some(_) | None => Ok(health),
        }
    }

    /// Takes the grants of these repaired accounts for complete.
    pub(super) async fn accept(&mut self, admin: &mut Connection, users: &[&str]) -> Result<(), SqlError> {
        for user in users {
            self.restored.insert((*user).to_owned(), grants(admin, user).await?);
        }
        Ok(())
    }

    async fn pair(&self, access: &Access, admin: &mut Connection, pilot: &Credentials) -> Result<Health, SqlError> {
        let own = self.inspect(access, admin, pilot, PILOT_GRANTS).await?;
        let replication = self.inspect(access, admin, &replication_for(pilot), &[REPLICATION_GRANT]).await?;
        Ok(own.max(replication))
    }

    async fn inspect(
        &self,
        access: &Access,
        admin: &mut Connection,
        user: &Credentials,
        needed: &[&str],
    ) -> Result<Health, SqlError> {
        let shown = match grants(admin, &user.username).await {
            Err(error) if error.code() == Some(NO_SUCH_ACCOUNT) => return Ok(Health::Missing),
            shown => shown?,
        };
        let Some(is_unlimited) = admin.row(&limits_query(&user.username)).await? else { return Ok(Health::OnlyCached) };
        let is_complete = needed.iter().all(|grant| is_granted(grant, &shown));
        if !is_unlimited.flag(0) || (!is_complete && self.restored.get(&user.username) != Some(&shown)) {
            return Ok(Health::Damaged);
        }
        let login = if user.username == LOCAL_USER {
            local_account::log_in(&access.config, user).await
        } else {
            // The replication account requires TLS, which the socket does not have.
            Connection::open(&Endpoint::Tcp(access.admin_interface()), user, &Security::Encrypted).await
        };
        match login {
            Ok(connection) => connection.close().await,
            Err(error) if error.concerns_account() => return Ok(Health::Damaged),
            Err(error) if error.code() == Some(TOO_MANY_CONNECTIONS) => {}
            Err(error) => return Err(error),
        }
        Ok(Health::Intact)
    }
}

fn host(username: &str) -> &'static str {
    if username == LOCAL_USER { "localhost" } else { "%" }
}

/// Whether the account is free of the restrictions that a single login would not reveal.
fn limits_query(username: &str) -> String {
    format!(
        "SELECT max_questions = 0 AND max_updates = 0 AND max_connections = 0 AND password_lifetime <=> 0 \
         AND IF(max_user_connections = 0, @@GLOBAL.max_user_connections = 0 OR User = '{LOCAL_USER}', \
         max_user_connections >= {MOST_SESSIONS}) \
         AND (ssl_type = '' OR User = '{REPLICATION_USER}') FROM mysql.user WHERE User = {} AND Host = '{}'",
        literal(username),
        host(username)
    )
}

async fn grants(admin: &mut Connection, username: &str) -> Result<Vec<String>, SqlError> {
    let rows = admin.rows(&format!("SHOW GRANTS FOR {}", account(username, host(username)))).await?;
    Ok(rows.iter().map(|row| row.text(0).replace('`', "")).collect())
}

/// Whether these lines of `SHOW GRANTS` have every privilege of `A, B ON SCOPE`.
fn is_granted(grant: &str, shown: &[String]) -> bool {
    let Some((needed, scope)) = grant.split_once(" ON ") else { return false };
    let scope = format!(" ON {scope} TO ");
    let lists = shown.iter().filter_map(|line| Some(line.strip_prefix("GRANT ")?.split_once(&scope)?.0));
    let held: Vec<&str> = lists.flat_map(|list| list.split(',')).map(str::trim).collect();
    needed.split(", ").all(|privilege| held.contains(&privilege))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revoked_privilege_is_found_missing() {
        let shown = [
            "GRANT PROCESS, REPLICATION CLIENT ON *.* TO pilot@%",
            "GRANT BACKUP_ADMIN,SERVICE_CONNECTION_ADMIN ON *.* TO pilot@%",
            "GRANT SELECT ON performance_schema.* TO pilot@%",
        ]
        .map(str::to_owned);
        assert!(is_granted("REPLICATION CLIENT, BACKUP_ADMIN ON *.*", &shown));
        assert!(is_granted("SELECT ON performance_schema.*", &shown));
        assert!(!is_granted("PROCESS, CONNECTION_ADMIN ON *.*", &shown));
        assert!(!is_granted("SELECT ON mysql.pilot_heartbeat", &shown));
    }
}
