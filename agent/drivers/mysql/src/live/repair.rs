//! Restores the pilots' accounts, and after a dump has replaced the grant tables also those of the other Secrets.
//!
//! The repair keeps one session open. A session has the static privileges of its login for as long as it lasts, so it can create
//! its own account again.

use super::LiveError;
use super::accounts::{Secrets, run};
use super::damage::{Health, Inspector, Tables};
use super::local_account::{self, LOCAL_USER};
use super::process::Process;
use super::read::Server;
use crate::Mysql;
use crate::access::REPLICATION_USER;
use crate::accounts::{for_member, relax_policy, restore_policy, superuser};
use crate::sql::{Connection, SqlError, UNLIMITED, literal};
use std::time::Duration;
use steps::database::mysql::view::State;
use tokio::time::Instant;

/// Between two inspections while the grant tables look unchanged, and between two attempts at a repair.
const INSPECT_EVERY: Duration = Duration::from_secs(15);
/// For how long a member that takes no writes leaves the repair to the primary.
const PRIMARY_FIRST: Duration = Duration::from_secs(8);
/// `ER_NOT_VALID_PASSWORD`.
const WEAK_PASSWORD: u16 = 1819;
/// The session has no deadline, because that would close it.
const SESSION: &str = "SET SESSION lock_wait_timeout = 5, SESSION group_replication_consistency = 'EVENTUAL'";

/// What has to be restored.
#[derive(Debug, Clone, Copy)]
struct Damage {
    local: bool,
    shared: bool,
    /// Whether the grant tables were written to directly, as by a dump.
    is_overwritten: bool,
}

/// The repairs of one process.
#[derive(Default)]
pub(super) struct Repair {
    admin: Option<Connection>,
    inspector: Inspector,
    /// The tables at the last call.
    seen: Option<Tables>,
    /// When `mysql.user` was created, as of the last time that all was well.
    created: Option<String>,
    /// The superuser's hosts at that time.
    superuser_hosts: Vec<String>,
    inspected: Option<Instant>,
    damaged_since: Option<Instant>,
    attempted: Option<Instant>,
    /// Why the last attempt has failed.
    failure: Option<String>,
}

impl Repair {
    /// Checks and restores the accounts. It acts only if the grant tables are as at the last call, so that it disturbs no dump.
    pub(super) async fn run(&mut self, mysql: &Mysql, process: &Process) -> Result<(), LiveError> {
        let mut admin = match self.admin.take() {
            Some(admin) if !admin.is_broken() => admin,
            Some(_) | None => connect(mysql).await?,
        };
        let result = self.check(mysql, process, &mut admin).await;
        // The session may have been opened with too few privileges, or have met a limit. It is kept unless there is another.
        if matches!(&result, Err(LiveError::Sql(error)) if error.concerns_account())
            && let Ok(other) = connect(mysql).await
        {
            std::mem::replace(&mut admin, other).close().await;
        }
        self.admin = Some(admin);
        result
    }

    /// Why the accounts are still damaged.
    pub(super) fn failure(&self) -> Option<String> {
        self.failure.clone()
    }

    async fn check(&mut self, mysql: &Mysql, process: &Process, admin: &mut Connection) -> Result<(), LiveError> {
        let secrets = Secrets::read(mysql)?;
        let tables = Tables::read(admin, &mysql.access.pilot()?.username).await?;
        if let (None, Some(first)) = (&self.created, &tables) {
            self.remember(admin, &secrets, first).await?;
        }
        let before = std::mem::replace(&mut self.seen, tables.clone());
        let Some(tables) = tables.filter(|tables| before.as_ref() == Some(tables)) else {
            self.inspected = None;
            return Ok(());
        };
        if is_recent(self.inspected, INSPECT_EVERY) {
            return Ok(());
        }
        let Some(damage) = self.inspect(mysql, admin, &tables).await? else {
            self.remember(admin, &secrets, &tables).await?;
            self.inspected = Some(Instant::now());
            self.damaged_since = None;
            self.attempted = None;
            self.failure = None;
            return Ok(());
        };
        self.damaged_since.get_or_insert_with(Instant::now);
        if is_recent(self.attempted, INSPECT_EVERY) {
            return Ok(());
        }
        let restored = if takes_writes(&Server::read_without_statistics(admin).await?) {
            self.restore_on_primary(mysql, process, admin, &secrets, damage).await
        } else if is_recent(self.damaged_since, PRIMARY_FIRST) {
            return Ok(());
        } else {
            let _turn = process.membership.lock().await;
            self.restore_unlogged(mysql, admin, damage).await
        };
        self.attempted = Some(Instant::now());
        self.failure = restored.as_ref().err().map(ToString::to_string);
        if restored? {
            self.created = Some(tables.created);
        }
        Ok(())
    }

    async fn inspect(
        &self,
        mysql: &Mysql,
        admin: &mut Connection,
        tables: &Tables,
    ) -> Result<Option<Damage>, SqlError> {
        let local = self.inspector.local(&mysql.access, admin).await?;
        let shared = self.inspector.shared(&mysql.access, admin).await?;
        let is_replaced = self.created.as_ref().is_some_and(|created| *created != tables.created);
        // This pilot may have started after the dump.
        let are_gone = local == Health::Missing && shared == Health::Missing;
        let is_overwritten = is_replaced || are_gone || local.max(shared) == Health::OnlyCached;
        if !is_overwritten && local.max(shared) == Health::Intact {
            return Ok(None);
        }
        // Overwritten tables may hold anything, and the server shows only what it has cached.
        Ok(Some(Damage {
            local: is_overwritten || local != Health::Intact,
            shared: is_overwritten || shared != Health::Intact,
            is_overwritten,
        }))
    }

    /// Notes what a dump would change.
    async fn remember(&mut self, admin: &mut Connection, secrets: &Secrets, tables: &Tables) -> Result<(), SqlError> {
        if let Some(user) = secrets.superuser() {
            let query = format!("SELECT Host FROM mysql.user WHERE User = {}", literal(&user.username));
            self.superuser_hosts = admin.rows(&query).await?.iter().map(|row| row.text(0).to_owned()).collect();
        }
        self.created = Some(tables.created.clone());
        Ok(())
    }

    /// All but the local account is repaired with statements that replicate.
    async fn restore_on_primary(
        &mut self,
        mysql: &Mysql,
        process: &Process,
        admin: &mut Connection,
        secrets: &Secrets,
        damage: Damage,
    ) -> Result<bool, LiveError> {
        if damage.is_overwritten {
            admin.execute("SET SESSION sql_log_bin = 1").await?;
            admin.execute("FLUSH PRIVILEGES").await?;
        }
        if damage.local {
            self.restore_local(mysql, admin).await?;
        }
        admin.execute("SET SESSION sql_log_bin = 1").await?;
        if damage.shared {
            self.restore_shared(mysql, admin).await?;
        }
        if damage.is_overwritten {
            if let Some(user) = secrets.superuser() {
                define(admin, superuser(user, &self.superuser_hosts)).await?;
            }
            tracing::warn!("the grant tables were replaced, as by a dump, and are now in effect");
            process.facts().are_accounts_outdated = true;
        }
        Ok(true)
    }

    /// Repairs a read-only server for itself, and returns whether it could try. A logged statement would be an errant transaction.
    ///
    /// Within a group, the shared accounts are left to the primary, whose Secret may be newer.
    async fn restore_unlogged(
        &mut self,
        mysql: &Mysql,
        admin: &mut Connection,
        damage: Damage,
    ) -> Result<bool, LiveError> {
        let server = Server::read_without_statistics(admin).await?;
        let shared = damage.shared && !server.state().votes();
        if server.is_primary() || server.state() == State::Recovering || !(damage.local || shared) {
            return Ok(false);
        }
        if damage.is_overwritten {
            admin.execute("FLUSH LOCAL PRIVILEGES").await?;
        }
        // `read_only` stays on.
        admin.execute("SET SESSION sql_log_bin = 0, GLOBAL super_read_only = OFF").await?;
        let mut restored = self.restore_local(mysql, admin).await;
        if shared && restored.is_ok() {
            restored = self.restore_shared(mysql, admin).await;
        }
        // An election may have made it writable meanwhile.
        if !Server::read_without_statistics(admin).await?.is_primary() {
            admin.execute("SET GLOBAL super_read_only = ON").await?;
        }
        restored?;
        Ok(true)
    }

    async fn restore_local(&mut self, mysql: &Mysql, admin: &mut Connection) -> Result<(), SqlError> {
        let user = local_account::credentials(&mysql.access.config)?;
        admin.execute("SET SESSION sql_log_bin = 0").await?;
        define(admin, local_account::definition(&user.password)).await?;
        tracing::warn!("the account {LOCAL_USER} was dropped or changed, and has been restored");
        self.inspector.accept(admin, &[LOCAL_USER]).await
    }

    async fn restore_shared(&mut self, mysql: &Mysql, admin: &mut Connection) -> Result<(), SqlError> {
        let pilot = mysql.access.pilot()?;
        define(admin, for_member(&pilot)).await?;
        tracing::warn!("the pilots' accounts were dropped or changed, and have been restored");
        self.inspector.accept(admin, &[&pilot.username, REPLICATION_USER]).await
    }
}

/// A pilot that starts after the local account was lost may still get in as the superuser.
async fn connect(mysql: &Mysql) -> Result<Connection, SqlError> {
    let config = &mysql.access.config;
    let mut login = local_account::connect(config).await;
    if login.as_ref().is_err_and(SqlError::concerns_account)
        && let Some(user) = Secrets::read(mysql)?.superuser()
        && let Ok(admin) = local_account::log_in(config, user).await
    {
        login = Ok(admin);
    }
    let mut admin = login?;
    admin.execute(SESSION).await?;
    admin.set_deadline(UNLIMITED);
    Ok(admin)
}

fn is_recent(time: Option<Instant>, limit: Duration) -> bool {
    time.is_some_and(|time| time.elapsed() < limit)
}

/// `read_only` alone does not stop an administrator.
fn takes_writes(server: &Server) -> bool {
    let serves_alone = server.state() == State::Offline && server.is_open;
    !server.is_protected && (server.is_primary() || serves_alone)
}

/// Runs statements that give accounts the passwords that they had, which a later password policy may not allow.
async fn define(admin: &mut Connection, statements: Vec<String>) -> Result<(), SqlError> {
    match run(admin, statements.clone()).await {
        Err(error) if error.code() == Some(WEAK_PASSWORD) => {}
        result => return result,
    }
    run(admin, relax_policy()).await?;
    let defined = run(admin, statements).await;
    run(admin, restore_policy().into()).await.and(defined)
}
