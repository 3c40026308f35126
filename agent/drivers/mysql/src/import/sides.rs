//! Sessions on the source and on the copy.

use crate::container::restore::rows;
use crate::launch::Launch;
use crate::live::local_account;
use crate::sql::{Connection, UNLIMITED, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome, SslMode, Step};
use mysql_async::{OptsBuilder, SslOpts};

/// What [`rows::SESSION`] is for a member. It needs no privilege, and works on every 8.0.
const SOURCE_SESSION: &str = "SET NAMES utf8mb4, SESSION time_zone = '+00:00', sql_mode = 'ALLOW_INVALID_DATES', autocommit = 1, \
    sql_quote_show_create = ON, sql_select_limit = 18446744073709551615, sql_big_selects = ON, max_execution_time = 0, \
    net_write_timeout = 3600, wait_timeout = 86400, lock_wait_timeout = 10, transaction_isolation = 'REPEATABLE-READ', \
    completion_type = 'NO_CHAIN', information_schema_stats_expiry = 0 \
    /*!80030 , show_gipk_in_create_table_and_information_schema = ON */";
const TARGET_SESSION: &str = "SET SESSION information_schema_stats_expiry = 0";
/// `mysql_async` skips the name only if the error's text has this word. The text of rustls has the expected name instead.
/// rustls looks at the name only after it has verified the chain.
const ANY_NAME: &str = "NotValidForName.invalid";

/// A call with a session on each side.
pub(super) struct Sides<'a> {
    pub(super) launch: &'a Launch,
    pub(super) call: &'a Call,
    pub(super) source: Connection,
    pub(super) target: Connection,
}

impl<'a> Sides<'a> {
    pub(super) async fn connect(launch: &'a Launch, call: &'a Call) -> Outcome<Self> {
        Ok(Self { launch, call, source: source(call).await?, target: target(launch).await? })
    }
}

pub(super) async fn target(launch: &Launch) -> Outcome<Connection> {
    let mut session = local_account::connect(&launch.access.config).await?;
    session.set_deadline(UNLIMITED);
    session.execute(&rows::SESSION).await?;
    session.execute(TARGET_SESSION).await?;
    Ok(session)
}

/// Proves that this member is the primary of a majority. The statement is logged although there is no such view.
pub(super) async fn await_majority(target: &mut Connection) -> Outcome {
    Ok(target.execute("DROP VIEW IF EXISTS mysql.pilot_import_probe").await?)
}

pub(super) async fn source(call: &Call) -> Outcome<Connection> {
    let source = &call.source;
    source.tls_config()?;
    let mut tls = SslOpts::default()
        .with_disable_built_in_roots(source.ssl_mode.verifies())
        .with_danger_accept_invalid_certs(!source.ssl_mode.verifies())
        .with_danger_tls_hostname_override((source.ssl_mode == SslMode::VerifyCa).then_some(ANY_NAME))
        .with_danger_skip_domain_validation(source.ssl_mode != SslMode::VerifyFull);
    if source.ssl_mode.verifies() {
        tls = tls.with_root_certs(vec![source.ca.clone().into_bytes().into()]);
    }
    let options = OptsBuilder::default()
        .prefer_socket(false)
        .ip_or_hostname(source.host.clone())
        .tcp_port(source.port)
        .user(Some(source.username.clone()))
        .pass(Some(source.password.clone()))
        .ssl_opts((source.ssl_mode != SslMode::Disable).then_some(tls));
    let mut session = Connection::to_source(options).await.map_err(|error| source.unreachable(error))?;
    let version = session.value("SELECT VERSION()").await?.unwrap_or_default();
    if version.starts_with("5.") || version.contains("MariaDB") {
        return Err(Failure::Refused(format!(
            "the source is {version}, not MySQL 8.0 or later: upgrade it, or load a dump"
        )));
    }
    session.execute(SOURCE_SESSION).await?;
    match call.require_identity(&session.value("SELECT @@server_uuid").await?.unwrap_or_default()) {
        // Its log has other positions, and the former one has nothing of the import.
        Err(_) if call.import.step != Step::Unfence => {
            Err(Failure::Diverged("the source is now another server".to_owned()))
        }
        result => result.map(|()| session),
    }
}

/// Fences earlier calls: one of a former primary either has its session ended here, or finds no majority.
pub(super) async fn source_for_changes(launch: &Launch, call: &Call) -> Outcome<Connection> {
    let mut session = source(call).await?;
    let target = &mut target(launch).await?;
    let lock = literal(&format!("pilotmesh import {}", call.import.cluster));
    if let Some(holder) = session.row(&format!("SELECT IS_USED_LOCK({lock})")).await?.and_then(|row| row.number(0)) {
        await_majority(target).await?;
        // It may have ended by itself. The lock decides.
        let _ = session.execute(&format!("KILL {holder}")).await;
    }
    if session.value(&format!("SELECT GET_LOCK({lock}, 5)")).await?.as_deref() != Some("1") {
        return Err(Failure::Transient("an earlier session of the import is still ending on the source".to_owned()));
    }
    await_majority(target).await?;
    Ok(session)
}

/// The imported databases, for `IN`.
pub(super) fn database_list(call: &Call) -> String {
    let names: Vec<String> = call.import.source.databases.iter().map(|name| literal(name)).collect();
    format!("({})", names.join(", "))
}
