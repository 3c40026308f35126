//! Restores the pilots' accounts after they were dropped, locked, given another password or deprived of a privilege.
//!
//! Such a change replicates and spares open sessions, so it would show only at the next join or hand-over.

use super::local_account;
use super::read::Server;
use crate::access::{Access, replication_for};
use crate::accounts::{PILOT_GRANTS, REPLICATION_GRANT, for_member};
use crate::sql::{Connection, Endpoint, Security, SqlError, account};
use driver_core::credentials::Credentials;
use std::collections::BTreeMap;
use steps::database::mysql::view::State;

/// `ER_NONEXISTING_GRANT`.
const NO_SUCH_ACCOUNT: u16 = 1141;

/// The checks of one process.
#[derive(Default)]
pub(super) struct Repair {
    /// Each account's grants after the last repair. They count as complete, however this version of the server spells them.
    restored: BTreeMap<String, Vec<String>>,
}

impl Repair {
    /// Checks the accounts on a server that takes writes. The repair replicates.
    pub(super) async fn run(&mut self, access: &Access) -> Result<(), SqlError> {
        let pilot = access.pilot()?;
        // A changed Secret is applied with an overlap, which a repair would cut short.
        if access.applied().as_ref() != Some(&pilot) {
            return Ok(());
        }
        let mut admin = local_account::connect(&access.config).await?;
        let result = self.restore(access, &mut admin, &pilot).await;
        admin.close().await;
        result
    }

    async fn restore(&mut self, access: &Access, admin: &mut Connection, pilot: &Credentials) -> Result<(), SqlError> {
        let server = Server::read_without_statistics(admin).await?;
        let serves_alone = server.state() == State::Offline && server.is_open;
        let is_primary = server.peer.view.primary().is_some_and(|primary| primary.id == server.peer.id);
        if !server.is_writable || !(is_primary || serves_alone) {
            return Ok(());
        }
        let replication = replication_for(pilot);
        if self.is_intact(access, admin, pilot, PILOT_GRANTS).await?
            && self.is_intact(access, admin, &replication, &[REPLICATION_GRANT]).await?
        {
            return Ok(());
        }
        for statement in for_member(pilot) {
            admin.execute(&statement).await?;
        }
        for user in [pilot, &replication] {
            self.restored.insert(user.username.clone(), grants(admin, user).await?);
        }
        tracing::warn!("the pilots' accounts were dropped or changed, and have been restored");
        Ok(())
    }

    async fn is_intact(
        &self,
        access: &Access,
        admin: &mut Connection,
        user: &Credentials,
        needed: &[&str],
    ) -> Result<bool, SqlError> {
        let shown = match grants(admin, user).await {
            Err(error) if error.code() == Some(NO_SUCH_ACCOUNT) => return Ok(false),
            shown => shown?,
        };
        let is_complete = needed.iter().all(|grant| is_granted(grant, &shown));
        if !is_complete && self.restored.get(&user.username) != Some(&shown) {
            return Ok(false);
        }
        // The replication account requires TLS, which the socket does not have.
        match Connection::open(&Endpoint::Tcp(access.admin_interface()), user, &Security::Encrypted).await {
            Ok(connection) => connection.close().await,
            Err(SqlError::Denied(_)) => return Ok(false),
            Err(error) => return Err(error),
        }
        Ok(true)
    }
}

async fn grants(admin: &mut Connection, user: &Credentials) -> Result<Vec<String>, SqlError> {
    let rows = admin.rows(&format!("SHOW GRANTS FOR {}", account(&user.username, "%"))).await?;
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
