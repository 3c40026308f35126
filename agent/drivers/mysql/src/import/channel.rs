//! The replication channel from the source.
//!
//! It starts from a position, because a running group cannot be told which GTIDs the snapshot has.

use super::ledger::Ledger;
use super::snapshot::{self, Position};
use crate::backup::catalog::Name;
use crate::launch::Launch;
use crate::live::application::without_wildcards;
use crate::live::channels::{IMPORT, is_handing_over};
use crate::relaxed::NOT_STRICT;
use crate::sql::{Connection, Row, literal};
use driver_core::import::container::Call;
use driver_core::import::{ARRIVES_WITHIN, Failure, Outcome, SslMode};
use driver_core::server_text::withhold;
use std::time::{Duration, Instant};

const POLL_EVERY: Duration = Duration::from_millis(20);
/// The source cannot send its log from the position.
const LOG_IS_GONE: [&str; 2] = ["1236", "13114"];

/// The applier has stopped at a transaction.
pub(super) struct Stopped {
    pub(super) code: u16,
    /// A place before that transaction.
    pub(super) applied: Position,
}

impl From<Stopped> for Failure {
    /// The applier's own message may quote a row.
    fn from(stopped: Stopped) -> Self {
        Self::Transient(format!("the replication has stopped with MySQL error {}: see `pilot logs`", stopped.code))
    }
}

struct Status(Row);

impl Status {
    async fn read(target: &mut Connection) -> Outcome<Option<Self>> {
        let all = target.rows("SHOW REPLICA STATUS").await?;
        Ok(all.into_iter().map(Self).find(|status| status.field("Channel_Name") == IMPORT))
    }

    fn field(&self, name: &str) -> &str {
        self.0.named(name).unwrap_or_default()
    }

    fn applied(&self) -> Position {
        let offset = self.field("Exec_Source_Log_Pos").parse().unwrap_or_default();
        Position { file: self.field("Relay_Source_Log_File").to_owned(), offset }
    }

    fn require_source(&self) -> Outcome {
        let error = self.field("Last_IO_Error");
        let code = self.field("Last_IO_Errno");
        let shown = || format!("MySQL error {code}: {}", withhold(error));
        if LOG_IS_GONE.contains(&code) {
            return Err(Failure::Diverged(format!(
                "cannot read the source's binary log ({}): make it keep its logs longer",
                shown()
            )));
        }
        if error.is_empty() {
            return Ok(());
        }
        Err(Failure::Transient(format!("the replication cannot reach the source: {}", shown())))
    }
}

async fn on_channel(target: &mut Connection, statement: &str) -> Outcome {
    let result = target.execute(&format!("{statement} FOR CHANNEL '{IMPORT}'")).await;
    result.map_err(|error| Failure::Transient(error.to_string()))
}

pub(super) async fn remove(target: &mut Connection) -> Outcome {
    if Status::read(target).await?.is_some() {
        on_channel(target, "STOP REPLICA").await?;
        on_channel(target, "RESET REPLICA ALL").await?;
    }
    Ok(())
}

pub(super) async fn is_running(target: &mut Connection) -> Outcome<bool> {
    let running = [("Replica_IO_Running", "Yes"), ("Replica_SQL_Running", "Yes"), ("Until_Condition", "None")];
    let Some(status) = Status::read(target).await? else { return Ok(false) };
    Ok(running.iter().all(|(name, value)| status.field(name) == *value))
}

/// Creates the channel. The password is given only to the start, so that it is never stored.
pub(super) async fn start(launch: &Launch, call: &Call, target: &mut Connection, ledger: &Ledger) -> Outcome {
    if is_handing_over(&launch.access.config) {
        return Err(Failure::Transient("the primary is switching over".to_owned()));
    }
    let source = &call.source;
    let ca = if source.ssl_mode.verifies() { call.private_file("ca.crt", &source.ca)? } else { String::new() };
    let define = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = {}, SOURCE_PORT = {}, {}, SOURCE_SSL = {}, SOURCE_SSL_CA = {}, \
         SOURCE_SSL_VERIFY_SERVER_CERT = {}, GET_SOURCE_PUBLIC_KEY = 1, SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_RETRY_COUNT = 1",
        literal(&source.host),
        source.port,
        ledger.applied.clauses(),
        u8::from(source.ssl_mode != SslMode::Disable),
        literal(&ca),
        u8::from(source.ssl_mode == SslMode::VerifyFull)
    );
    on_channel(target, &define).await?;
    target.execute(NOT_STRICT).await?;
    let databases = &call.import.source.databases;
    let pattern = |name: &String| literal(&format!("{}.%", without_wildcards(name)));
    let tables = databases.iter().map(pattern).collect::<Vec<_>>().join(", ");
    let ignored = ledger.pending.iter().map(Name::quoted).collect::<Vec<_>>().join(", ");
    // The filter also drops account statements.
    let filter = format!("REPLICATE_WILD_DO_TABLE = ({tables}), REPLICATE_IGNORE_TABLE = ({ignored})");
    on_channel(target, &format!("CHANGE REPLICATION FILTER {filter}")).await?;
    let login = format!("USER = {} PASSWORD = {}", literal(&source.username), literal(&source.password));
    on_channel(target, &format!("START REPLICA {login}")).await
}

pub(super) async fn await_applied(target: &mut Connection, position: &Position) -> Outcome<Result<(), Stopped>> {
    let started = Instant::now();
    while let Some(status) = Status::read(target).await? {
        if status.applied().has_reached(position) {
            return Ok(Ok(()));
        }
        if let Ok(code @ 1..) = status.field("Last_SQL_Errno").parse::<u16>() {
            return Ok(Err(Stopped { code, applied: status.applied() }));
        }
        status.require_source()?;
        if status.field("Replica_IO_Running") == "No" {
            break;
        }
        if started.elapsed() > ARRIVES_WITHIN {
            let behind = status.field("Seconds_Behind_Source");
            return Err(Failure::Transient(format!(
                "the copy is {behind} s behind: if that grows, reduce the source's writes"
            )));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
    Err(Failure::Transient("the replication channel was stopped".to_owned()))
}

/// Begins a snapshot of the source, and stops the applier once the copy has the same commits.
pub(super) async fn align(call: &Call, target: &mut Connection, reader: &mut Connection) -> Outcome<Position> {
    stop_applier(target).await?;
    let position = snapshot::begin(call, reader).await?;
    on_channel(target, &format!("START REPLICA SQL_THREAD UNTIL {}", position.clauses())).await?;
    await_applied(target, &position).await??;
    stop_applier(target).await?;
    Ok(position)
}

pub(super) async fn stop_applier(target: &mut Connection) -> Outcome {
    on_channel(target, "STOP REPLICA SQL_THREAD").await
}

pub(super) async fn start_applier(target: &mut Connection) -> Outcome {
    on_channel(target, "START REPLICA SQL_THREAD").await
}
