//! Logs in as a new client would. The supervisor's lasting sessions show neither a hung postmaster nor a full server.

use crate::Postgresql;
use crate::access::DATABASE;
use crate::sql::{Connection, SqlError, literal, within};
use bootstrap::database::postgresql::PORT;
use driver_core::credentials::Credentials;
use driver_core::health::{LOGIN_WITHIN, broken_login, server_is_full, slow_login};
use protocol::health::LoginProbe;
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

/// Beside a login that takes longer, the postmaster itself is tried.
const USUALLY_WITHIN: Duration = Duration::from_secs(1);
/// What only an administrator changes is left out of most logins, because a new session reads the catalog slowly.
const EXAMINE_EVERY: Duration = Duration::from_secs(12);

const RULES_NOT_LOADED: &str = "the server has not loaded the access rules, so it refuses every client. Correct the rule that the \
    condition `SettingsRejected` names";
const PASSWORD_EXPIRED: &str =
    "the password of the application's role has expired. Extend it with ALTER ROLE and VALID UNTIL";

/// This session may have one of the reserved connections.
const IS_FULL: &str = "SELECT count(*) > current_setting('max_connections')::int \
    - current_setting('superuser_reserved_connections')::int - coalesce(current_setting('reserved_connections', true)::int, 0) \
    FROM pg_stat_get_activity(NULL) WHERE backend_type = 'client backend'";
/// Each database, whether the sessions of its owner begin read-only, and whether it is closed or full.
const DATABASES: &str = "SELECT datname, coalesce( \
    (SELECT split_part(c, '=', 2) FROM pg_db_role_setting, unnest(setconfig) c WHERE c ^@ 'default_transaction_read_only=' \
     AND setdatabase IN (0, d.oid) AND setrole IN (0, datdba) ORDER BY setrole DESC, setdatabase DESC LIMIT 1), \
    (SELECT max(setting) FROM pg_show_all_file_settings() WHERE applied AND lower(name) = 'default_transaction_read_only'), \
    'off')::bool, NOT datallowconn OR datconnlimit BETWEEN 0 AND pg_stat_get_db_numbackends(d.oid) \
    FROM pg_database d WHERE NOT datistemplate ORDER BY 1";

pub(super) async fn probe(driver: &Postgresql, address: IpAddr) -> LoginProbe {
    let is_open = || driver.live.read(|voter| Some(voter.observation()?.admitted)) == Some(true);
    if !is_open() {
        return LoginProbe::Unknown;
    }
    let mut login = pin!(within(LOGIN_WITHIN, log_in(driver, address)));
    let greeting = async { timeout(LOGIN_WITHIN - USUALLY_WITHIN, greet(address)).await };
    let outcome = match timeout(USUALLY_WITHIN, &mut login).await {
        Ok(Ok(result)) => return result,
        Ok(Err(error)) => (Err(error), greeting.await),
        Err(_) => tokio::join!(login, greeting),
    };
    match outcome {
        _ if !is_open() => LoginProbe::Unknown,
        (Ok(result), _) => result,
        (Err(SqlError::TimedOut), Err(_)) => LoginProbe::Unanswered,
        (Err(SqlError::TimedOut), Ok(Ok(()))) => slow_login(),
        (Err(_), Ok(Err(error))) => broken_login(error.to_string()),
        (Err(_), _) => LoginProbe::Unknown,
    }
}

async fn greet(address: IpAddr) -> io::Result<()> {
    crate::greeting::exchange(TcpStream::connect((address, PORT)).await?).await
}

/// A login that waits for a lock keeps its backend even if the client has gone, so it is awaited instead of repeated.
async fn connect(driver: &Postgresql, address: IpAddr) -> Result<Connection, SqlError> {
    let mut pending = driver.live.login.lock().await;
    let access = driver.access.clone();
    let login = pending.get_or_insert_with(|| tokio::spawn(async move { access.member_patiently(address).await }));
    let result = login.await;
    *pending = None;
    result.map_err(|error| SqlError::Unexpected(error.to_string()))?
}

async fn log_in(driver: &Postgresql, address: IpAddr) -> Result<LoginProbe, SqlError> {
    let session = match connect(driver, address).await {
        Ok(session) => session,
        // In any language, the message names a database whose own limit is reached. That says nothing about the others.
        Err(error) if error.is_server_full() && error.says(DATABASE) => return Ok(LoginProbe::Unknown),
        Err(error) if error.is_server_full() => return Ok(server_is_full("max_connections")),
        Err(SqlError::NotAccepting(why)) => return Ok(LoginProbe::Failed(why)),
        Err(error) => return Err(error),
    };
    let result = examine(driver, &session).await;
    session.close().await;
    result
}

async fn examine(driver: &Postgresql, session: &Connection) -> Result<LoginProbe, SqlError> {
    // Without a limit, each attempt would leave a backend behind that waits for a lock.
    session.execute(&format!("SET statement_timeout = {}", LOGIN_WITHIN.as_millis() / 2)).await?;
    if session.row(IS_FULL).await?.flag(0) {
        return Ok(server_is_full("max_connections"));
    }
    let term = driver.live.opened_term();
    let examined = driver.live.shared().examined;
    if examined.is_some_and(|(at, in_term)| in_term == term && at.elapsed() < EXAMINE_EVERY) {
        return Ok(LoginProbe::Accepted);
    }
    let result = examine_admission(driver, session).await?;
    driver.live.shared().examined = matches!(result, LoginProbe::Accepted).then(|| (Instant::now(), term));
    Ok(result)
}

/// Whether the rules, the application's role and its database admit clients.
async fn examine_admission(driver: &Postgresql, session: &Connection) -> Result<LoginProbe, SqlError> {
    if super::gate::is_stuck(&driver.access).await {
        return Ok(LoginProbe::Failed(RULES_NOT_LOADED.to_owned()));
    }
    if driver.live.opened_term().is_none() || driver.access.fence_marker().exists() {
        return Ok(LoginProbe::Accepted);
    }
    let secret = driver.settings.application.as_ref();
    if let Some(role) = secret.and_then(|secret| Credentials::read(secret).ok())
        && has_expired(session, &role.username).await?
    {
        return Ok(LoginProbe::Failed(PASSWORD_EXPIRED.to_owned()));
    }
    let rows = session.rows(DATABASES).await?;
    let databases: Vec<(&str, bool)> = rows.iter().map(|row| (row.text(0), row.flag(1) || row.flag(2))).collect();
    let application = secret.and_then(|secret| std::fs::read_to_string(secret.join("database")).ok());
    let Some(name) = refusing_database(&databases, application.as_deref().map(str::trim)) else {
        return Ok(LoginProbe::Accepted);
    };
    if rows.iter().any(|row| row.text(0) == name && row.flag(2)) {
        return Ok(LoginProbe::Failed(format!(
            "database {name:?} admits no client. Check its ALLOW_CONNECTIONS and CONNECTION LIMIT"
        )));
    }
    Ok(LoginProbe::Failed(format!(
        "database {name:?} refuses writes. Reset `default_transaction_read_only`, unless an import has moved it to another cluster"
    )))
}

/// A role that an administrator has locked is no fault.
async fn has_expired(session: &Connection, role: &str) -> Result<bool, SqlError> {
    let role = literal(role);
    let query = format!("SELECT FROM pg_roles WHERE rolname = {role} AND rolcanlogin AND rolvaliduntil < now()");
    Ok(!session.rows(&query).await?.is_empty())
}

/// The application's database if it refuses clients or their writes, or any if all do. One read-only archive among others is no fault.
fn refusing_database<'a>(databases: &[(&'a str, bool)], application: Option<&str>) -> Option<&'a str> {
    if let Some((name, true)) = databases.iter().find(|(name, _)| Some(*name) == application) {
        return Some(name);
    }
    let mut used = databases.iter().filter(|(name, _)| *name != DATABASE || databases.len() == 1).peekable();
    let first = used.peek()?.0;
    used.all(|(_, refuses)| *refuses).then_some(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_only_database_is_a_fault_only_if_the_application_needs_it() {
        let databases = [("archive", true), ("postgres", false), ("shop", false)];
        assert_eq!(refusing_database(&databases, None), None);
        assert_eq!(refusing_database(&databases, Some("shop")), None);
        assert_eq!(refusing_database(&databases, Some("archive")), Some("archive"));
        assert_eq!(refusing_database(&databases[..2], None), Some("archive"));
        assert_eq!(refusing_database(&[("postgres", true)], None), Some("postgres"));
    }
}
