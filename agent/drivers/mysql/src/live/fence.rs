//! Keeps clients out of a member of a standby or a demoted site.
//!
//! The probe leaves `offline_mode` on. That spares administrators, but `super_read_only` would also stop joins and the archive.

use super::LiveError;
use super::clients::{self, IS_CLIENT, IS_REMOTE};
use super::local_account::{self, LOCAL_USER};
use crate::Mysql;
use crate::access::REPLICATION_USER;
use crate::sql::{Connection, SqlError, literal};
use crate::volume::Files;
use driver_core::standby;
use driver_core::standby::FENCE;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The entry that says that the fence has stopped the event scheduler.
const EVENTS: &str = "events";
/// Has a row unless the scheduler runs, or the settings have turned it off since.
const STOPPED_SINCE_START: &str = "SELECT 1 FROM performance_schema.variables_info \
    WHERE VARIABLE_NAME = 'event_scheduler' AND VARIABLE_SOURCE = 'DYNAMIC' AND @@event_scheduler = 'OFF'";
const SERVING: &str = "'pilotmesh_serves_behind_fence'";
const CHANNELS: &str = "SELECT CHANNEL_NAME FROM performance_schema.replication_applier_status \
    WHERE SERVICE_STATE = 'ON' AND CHANNEL_NAME NOT LIKE 'group_replication%'";
/// The users and roles that `offline_mode` spares, and those to which they are granted.
const ADMINISTRATORS: &str = "WITH RECURSIVE spared (name) AS (SELECT User FROM mysql.user WHERE Super_priv = 'Y' \
    UNION SELECT USER FROM mysql.global_grants WHERE PRIV = 'CONNECTION_ADMIN' \
    UNION SELECT TO_USER FROM mysql.role_edges JOIN spared ON FROM_USER = name) SELECT name FROM spared";

pub(super) fn is_set(files: &Files) -> bool {
    standby::is_fenced(files.volume(), &files.staging_dir(FENCE))
}

/// Tells the other pilots whether only the fence keeps this server closed, by a named lock of the probe's session.
pub(super) async fn show_serving(probe: &mut Connection, serves: bool) -> Result<(), SqlError> {
    let statement = match serves {
        true => format!("DO IF(IS_FREE_LOCK({SERVING}), GET_LOCK({SERVING}, 0), 0)"),
        false => format!("DO RELEASE_LOCK({SERVING})"),
    };
    probe.execute(&statement).await
}

/// Reads that.
pub(super) async fn is_serving(member: &mut Connection) -> Result<bool, SqlError> {
    Ok(member.value(&format!("SELECT IS_FREE_LOCK({SERVING})")).await?.as_deref() == Some("0"))
}

/// For a query of the pilot's account.
fn own_users() -> String {
    format!("SUBSTRING_INDEX(CURRENT_USER(), '@', 1), {}, {}", literal(REPLICATION_USER), literal(LOCAL_USER))
}

fn users_query(condition: &str) -> String {
    format!(
        "SELECT PROCESSLIST_USER FROM performance_schema.threads WHERE {condition} AND PROCESSLIST_USER NOT IN ({})",
        own_users()
    )
}

pub(crate) async fn keep(mysql: &Mysql) -> Result<(), SqlError> {
    let mut local = mysql.access.local().await?;
    // Setting it again would also end the logins of pilots and members that are under way.
    if local.value("SELECT @@offline_mode").await?.as_deref() != Some("1") {
        local.execute("SET GLOBAL offline_mode = ON").await?;
    }
    stop_events(mysql, &mut local).await?;
    clients::disconnect(&mut local).await?;
    local.close().await;
    Ok(())
}

/// A restart turns the scheduler on again, and events would run as soon as the server is a primary.
pub(super) async fn prepare_for_group(mysql: &Mysql, local: &mut Connection) -> Result<(), LiveError> {
    if mysql.on_volume(|files| Ok(is_set(files))).await? {
        stop_events(mysql, local).await?;
    }
    Ok(())
}

async fn stop_events(mysql: &Mysql, local: &mut Connection) -> Result<(), SqlError> {
    if local.value("SELECT @@event_scheduler").await?.as_deref() == Some("ON") {
        let saved = mysql.on_volume(|files| files.staging(FENCE).save(EVENTS, &true)).await;
        saved.map_err(|error| SqlError::Unexpected(error.to_string()))?;
        local.execute("SET GLOBAL event_scheduler = OFF").await?;
    }
    Ok(())
}

pub(crate) async fn lift(mysql: &Mysql) -> Result<(), SqlError> {
    let staging = mysql.files.staging(FENCE);
    if !staging.has(EVENTS).unwrap_or(false) {
        return Ok(());
    }
    let mut local = mysql.access.local().await?;
    if local.row(STOPPED_SINCE_START).await?.is_some() {
        local.execute("SET GLOBAL event_scheduler = ON").await?;
    }
    local.close().await;
    mysql.files.volume().remove_file(&staging.path(EVENTS)).map_err(|error| SqlError::Unexpected(error.to_string()))
}

/// A killed session may still be committing.
pub(crate) async fn require_no_client(mysql: &Mysql) -> Result<(), SqlError> {
    let mut local = mysql.access.local().await?;
    let user = local.value(&users_query(&format!("{IS_CLIENT} AND PROCESSLIST_COMMAND <> 'Connect'"))).await?;
    local.close().await;
    user.map_or(Ok(()), |user| Err(SqlError::Unexpected(format!("a session of {user:?} has not ended"))))
}

/// Gives killed sessions a moment to end. An administrator who has connected again must not delay the check for writes.
pub(crate) async fn await_last_commits(mysql: &Mysql) {
    let until = Instant::now() + Duration::from_secs(2);
    while require_no_client(mysql).await.is_err() && Instant::now() < until {
        sleep(Duration::from_millis(100)).await;
    }
}

/// Why a hand-over could lose commits.
pub(crate) async fn obstacle(mysql: &Mysql) -> Result<Option<String>, SqlError> {
    let mut local = mysql.access.local().await?;
    let connected = local.rows(&users_query(IS_REMOTE)).await?;
    let channel = local.value(CHANNELS).await?;
    local.close().await;
    let mut admin = local_account::connect(&mysql.access.config).await?;
    let spared = admin.rows(ADMINISTRATORS).await?;
    let prepared = admin.rows("XA RECOVER CONVERT XID").await?;
    admin.close().await;
    let user = connected.iter().map(|row| row.text(0)).find(|user| spared.iter().any(|row| row.text(0) == *user));
    let obstacles = [
        user.map(|user| {
            format!("a client is connected as {user:?}, which can pass the fence: stop it, or give it an ordinary user")
        }),
        channel.map(|name| format!("the replication channel {name:?} would go on writing here: stop it")),
        prepared.first().map(|_| "a prepared XA transaction would be lost: commit it or roll it back".to_owned()),
    ];
    Ok(obstacles.into_iter().flatten().next())
}

/// The rows that clients have changed on this server, and their changes of schemas and accounts.
///
/// `SELECT … INTO` counts as a changed row. The writes of a function that it calls count under another name.
pub(crate) async fn client_writes(mysql: &Mysql) -> Result<u64, SqlError> {
    let query = format!(
        "SELECT SUM(SUM_ROWS_AFFECTED + (COUNT_STAR - SUM_ERRORS) * (EVENT_NAME REGEXP '/(create|alter|drop|rename|truncate|grant|revoke|set_password)')) \
         FROM performance_schema.events_statements_summary_by_user_by_event_name \
         WHERE COUNT_STAR > 0 AND EVENT_NAME <> 'statement/sql/select' AND USER NOT IN ({}, 'mysql.session', 'system user')",
        own_users()
    );
    let mut local = mysql.access.local().await?;
    let writes = local.row(&query).await?.and_then(|row| row.number(0));
    local.close().await;
    Ok(writes.unwrap_or_default())
}
