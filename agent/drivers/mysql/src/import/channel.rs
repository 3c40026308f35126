//! The replication channel from the source.
//!
//! It starts from a position, because a running group cannot be told which GTIDs the snapshot has.

use super::snapshot::{self, Position};
use crate::launch::Launch;
use crate::live::application::without_wildcards;
use crate::live::channels::{IMPORT, is_handing_over};
use crate::sql::{Connection, Row, literal};
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{ARRIVES_WITHIN, Failure, Outcome, SslMode};
use std::time::{Duration, Instant};

const POLL_EVERY: Duration = Duration::from_millis(20);
/// The source cannot send its log from the position.
const LOG_IS_GONE: [&str; 2] = ["1236", "13114"];
/// A row, object or transaction is missing or exists already, or the columns differ.
const CANNOT_APPLY: [&str; 12] =
    ["1032", "1049", "1050", "1051", "1062", "1146", "1305", "1397", "1451", "1452", "1539", "13146"];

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

    /// The applier's own message may quote a row.
    fn require_no_error(&self) -> Outcome {
        let error = self.field("Last_IO_Error");
        if LOG_IS_GONE.contains(&self.field("Last_IO_Errno")) {
            return Err(Failure::Diverged(format!(
                "cannot read the source's binary log ({error}): make it keep its logs longer"
            )));
        }
        match self.field("Last_SQL_Errno") {
            "0" if error.is_empty() => Ok(()),
            "0" => Err(Failure::Transient(format!("the replication cannot reach the source: {error}"))),
            code if CANNOT_APPLY.contains(&code) => {
                Err(Failure::Diverged(format!("a change of the source does not fit the copy (MySQL error {code})")))
            }
            code => Err(Failure::Transient(format!(
                "the replication has stopped with MySQL error {code}: see `pilot logs`. For a large transaction, raise \
                 `group_replication_transaction_size_limit`"
            ))),
        }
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

/// Replaces a channel that does not run. The password is given only to the start, so that it is never stored.
pub(super) async fn keep_running(launch: &Launch, call: &Call, target: &mut Connection, from: &Position) -> Outcome {
    let running = [("Replica_IO_Running", "Yes"), ("Replica_SQL_Running", "Yes"), ("Until_Condition", "None")];
    if Status::read(target)
        .await?
        .is_some_and(|status| running.iter().all(|(name, value)| status.field(name) == *value))
    {
        return Ok(());
    }
    if is_handing_over(&launch.access.config) {
        return Err(Failure::Transient("the primary is handing over".to_owned()));
    }
    remove(target).await?;
    let source = &call.source;
    let ca = if source.ssl_mode.verifies() { call.private_file("ca.crt", &source.ca)? } else { String::new() };
    let define = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = {}, SOURCE_PORT = {}, {}, SOURCE_SSL = {}, SOURCE_SSL_CA = {}, \
         SOURCE_SSL_VERIFY_SERVER_CERT = {}, GET_SOURCE_PUBLIC_KEY = 1, SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_RETRY_COUNT = 1",
        literal(&source.host),
        source.port,
        from.clauses(),
        u8::from(source.ssl_mode != SslMode::Disable),
        literal(&ca),
        u8::from(source.ssl_mode == SslMode::VerifyFull)
    );
    on_channel(target, &define).await?;
    let databases = &call.import.source.databases;
    let pattern = |name: &String| literal(&format!("{}.%", without_wildcards(name)));
    let tables = databases.iter().map(pattern).collect::<Vec<_>>().join(", ");
    // The filter also drops account statements.
    on_channel(target, &format!("CHANGE REPLICATION FILTER REPLICATE_WILD_DO_TABLE = ({tables})")).await?;
    let login = format!("USER = {} PASSWORD = {}", literal(&source.username), literal(&source.password));
    on_channel(target, &format!("START REPLICA {login}")).await
}

pub(super) async fn await_applied(target: &mut Connection, position: &Position) -> Outcome<Duration> {
    let started = Instant::now();
    while let Some(status) = Status::read(target).await? {
        if status.applied().has_reached(position) {
            return Ok(started.elapsed());
        }
        status.require_no_error()?;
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

/// Gives both readers a snapshot with the same commits.
pub(super) async fn align(
    call: &Call,
    admin: &mut Connection,
    source: &mut Connection,
    target: &mut Connection,
) -> Outcome {
    on_channel(admin, "STOP REPLICA SQL_THREAD").await?;
    let position = snapshot::begin(call, source).await?;
    on_channel(admin, &format!("START REPLICA SQL_THREAD UNTIL {}", position.clauses())).await?;
    await_applied(admin, &position).await?;
    target.execute(snapshot::BEGIN).await?;
    on_channel(admin, "STOP REPLICA SQL_THREAD").await?;
    on_channel(admin, "START REPLICA SQL_THREAD").await
}
