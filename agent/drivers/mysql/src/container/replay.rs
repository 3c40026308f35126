//! Applies the archived transactions to a private server, as the relay logs of a channel that has no source.

use super::{TaskError, failed};
use crate::archive::{Relay, settled_position};
use crate::launch::Launch;
use crate::overrides;
use crate::sql::{Connection, Row, SqlError, literal};
use driver_core::volume::{ORDINARY, Volume};
use policies::job::backup::time;
use protocol::backup::Failure;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;

const PARALLEL_CHANNEL: &str = "pilot_restore";
const SERIAL_CHANNEL: &str = "pilot_restore_serial";
const UNKNOWN_TIME_ZONE: u16 = 1298;
const POLL_EVERY: Duration = Duration::from_millis(100);
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// A replay keeps its workers while they retry at most one transaction in so many seconds.
const SECONDS_PER_RETRY: u64 = 10;
/// The error of a worker that only gives up because an earlier transaction has failed.
const EARLIER_FAILURE: u16 = 3030;
/// The errors that say nothing about the transaction: a lack of space, memory or files, a lock, and a shutdown.
const CIRCUMSTANCES: [u16; 13] = [3, 1021, 1026, 1030, 1037, 1038, 1041, 1053, 1114, 1180, 1205, 1213, 1317];
/// The workers commit in the archive's order, and one that holds a lock out of turn tries again. A replay that is interrupted
/// starts over, so no commit has to be durable.
const SETTINGS: &str = "SET GLOBAL replica_parallel_workers = 4, replica_preserve_commit_order = ON, \
    replica_transaction_retries = 100, relay_log_purge = ON, innodb_flush_log_at_trx_commit = 0";
/// A new channel inherits the server's filters, and a filtered transaction counts as applied.
const NO_FILTERS: &str = "CHANGE REPLICATION FILTER REPLICATE_DO_DB = (), REPLICATE_IGNORE_DB = (), \
    REPLICATE_DO_TABLE = (), REPLICATE_IGNORE_TABLE = (), REPLICATE_WILD_DO_TABLE = (), \
    REPLICATE_WILD_IGNORE_TABLE = (), REPLICATE_REWRITE_DB = ()";

/// Moves the relay logs from `directory` into the server's `data` directory, applies them, and proves that by the GTIDs.
///
/// After an error or an interruption, the files are gone. `group` is the one in which the backup was taken.
pub(crate) async fn apply(
    connection: &mut Connection,
    launch: &Launch,
    directory: &Path,
    data: &Path,
    relay: &Relay,
    group: Option<GroupName>,
) -> Result<(), TaskError> {
    let volume = launch.files.volume();
    if relay.files > 0 {
        use_live_time_zone(connection, launch).await?;
        connection.execute(SETTINGS).await?;
        let mut channel = Channel::new(connection, PARALLEL_CHANNEL).await?;
        channel.install(volume, data, 1..=relay.closing_file(), |number| directory.join(Relay::file_name(number)))?;
        channel.start(connection, 1, relay).await?;
        if channel.await_end(connection, relay, data, group).await? == Ending::Contended {
            tracing::info!("going on with one worker, because several wait for each other's locks");
            channel = channel.hand_over(connection, volume, relay, data).await?;
            channel.await_end(connection, relay, data, group).await?;
        }
        channel.run(connection, "STOP REPLICA").await?;
        channel.run(connection, "RESET REPLICA ALL").await?;
        connection.execute("SET GLOBAL innodb_flush_log_at_trx_commit = 1").await?;
    }
    prove(&executed(connection).await?, relay)?;
    volume.remove_all(directory).map_err(failed("remove", directory))
}

/// The applier computes virtual columns and functional indexes again, and the log does not always have the zone for that.
async fn use_live_time_zone(connection: &mut Connection, launch: &Launch) -> Result<(), SqlError> {
    let Some(zone) = overrides::time_zone(&launch.overrides) else { return Ok(()) };
    match connection.execute(&format!("SET GLOBAL time_zone = {}", literal(&zone))).await {
        // The data has no zone tables, so it was not written in this zone.
        Err(error) if error.code() == Some(UNKNOWN_TIME_ZONE) => Ok(()),
        result => result,
    }
}

/// Why the wait for a channel has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    Applied,
    /// It is still running, but one worker would be faster.
    Contended,
}

/// A replication channel of the private server.
struct Channel {
    name: &'static str,
    /// The name that the server expects before the number of each of its files.
    prefix: String,
}

impl Channel {
    async fn new(connection: &mut Connection, name: &'static str) -> Result<Self, SqlError> {
        let path = connection.value("SELECT @@global.relay_log_basename").await?.unwrap_or_default();
        let base = path.rsplit('/').next().unwrap_or_default();
        Ok(Self { name, prefix: format!("{base}-{name}") })
    }

    fn file(&self, number: u32) -> String {
        format!("{}.{}", self.prefix, Relay::file_name(number))
    }

    async fn run(&self, connection: &mut Connection, statement: &str) -> Result<Vec<Row>, SqlError> {
        connection.rows(&format!("{statement} FOR CHANNEL '{}'", self.name)).await
    }

    /// Takes the files with these numbers from their `source`. The server reads the index when the channel is created.
    fn install(
        &self,
        volume: Volume<'_>,
        data: &Path,
        numbers: RangeInclusive<u32>,
        source: impl Fn(u32) -> PathBuf,
    ) -> Result<(), TaskError> {
        let mut index = String::new();
        for number in numbers {
            let name = self.file(number);
            let from = source(number);
            volume.rename(&from, &data.join(&name)).map_err(failed("move", &from))?;
            index.push_str(&format!("./{name}\n"));
        }
        let path = data.join(format!("{}.index", self.prefix));
        volume.replace(&path, index.as_bytes(), ORDINARY).map_err(failed("write", &path))
    }

    /// Creates the channel, and applies its files from the one with the number `first` on.
    async fn start(&self, connection: &mut Connection, first: u32, relay: &Relay) -> Result<(), SqlError> {
        // A channel needs a host, but only the applier is started.
        let source = format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'restore.invalid', SOURCE_AUTO_POSITION = 0, RELAY_LOG_FILE = {}, \
             RELAY_LOG_POS = 4",
            literal(&self.file(first))
        );
        self.run(connection, &source).await?;
        self.run(connection, NO_FILTERS).await?;
        let until = format!("RELAY_LOG_FILE = {}, RELAY_LOG_POS = {}", literal(&self.file(relay.files)), relay.end);
        self.run(connection, &format!("START REPLICA SQL_THREAD UNTIL {until}")).await.map(drop)
    }

    /// Goes on with one worker in a new channel, which skips the applied transactions by their GTIDs.
    ///
    /// This channel cannot start again. MySQL would look for its workers' gaps by the offsets in the sources' binary logs,
    /// and those do not rise in the archive.
    async fn hand_over(
        self,
        connection: &mut Connection,
        volume: Volume<'_>,
        relay: &Relay,
        data: &Path,
    ) -> Result<Self, TaskError> {
        self.run(connection, "STOP REPLICA").await?;
        let path = |number: u32| data.join(self.file(number));
        // The server has deleted the files that it has applied.
        let mut first = 1;
        while first < relay.files && !volume.exists(&path(first)).map_err(failed("inspect", data))? {
            first += 1;
        }
        let serial = Self::new(connection, SERIAL_CHANNEL).await?;
        serial.install(volume, data, first..=relay.closing_file(), path)?;
        self.run(connection, "RESET REPLICA ALL").await?;
        connection.execute("SET GLOBAL replica_parallel_workers = 1").await?;
        serial.start(connection, first, relay).await?;
        Ok(serial)
    }

    /// Whether the workers' locks get in each other's way, as those on the gaps of a unique index do. Each retry holds up all
    /// of them for a second or more, so one worker is then far faster.
    async fn is_contended(&self, connection: &mut Connection, running_for: Duration) -> Result<bool, SqlError> {
        let query = format!(
            "SELECT COUNT_TRANSACTIONS_RETRIES FROM performance_schema.replication_applier_status \
             WHERE CHANNEL_NAME = '{}'",
            self.name
        );
        let retries = connection.value(&query).await?.and_then(|count| count.parse::<u64>().ok());
        Ok(retries.unwrap_or_default() > running_for.as_secs() / SECONDS_PER_RETRY)
    }

    async fn await_end(
        &self,
        connection: &mut Connection,
        relay: &Relay,
        data: &Path,
        group: Option<GroupName>,
    ) -> Result<Ending, TaskError> {
        let began = Instant::now();
        let mut reported = began;
        loop {
            let rows = self.run(connection, "SHOW REPLICA STATUS").await?;
            let column = |name: &str| rows.first().and_then(|status| status.named(name)).unwrap_or_default();
            if column("Replica_SQL_Running") != "Yes" {
                return match column("Last_SQL_Errno") {
                    "" | "0" => Ok(Ending::Applied),
                    code => Err(self.explain(connection, code, data, group).await),
                };
            }
            if self.name == PARALLEL_CHANNEL && self.is_contended(connection, began.elapsed()).await? {
                return Ok(Ending::Contended);
            }
            if reported.elapsed() >= REPORT_EVERY {
                reported = Instant::now();
                let left = relay.gtids.subtract(&executed(connection).await?).count();
                tracing::info!(left, total = relay.gtids.count(), "replaying the archived transactions");
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// The server's message quotes rows and password hashes, so it stays in the server's log, beside the staging directory.
    async fn explain(
        &self,
        connection: &mut Connection,
        code: &str,
        data: &Path,
        group: Option<GroupName>,
    ) -> TaskError {
        let query = format!(
            "SELECT APPLYING_TRANSACTION, FLOOR(UNIX_TIMESTAMP(APPLYING_TRANSACTION_ORIGINAL_COMMIT_TIMESTAMP) * 1000), \
             LAST_ERROR_NUMBER FROM performance_schema.replication_applier_status_by_worker \
             WHERE CHANNEL_NAME = '{}' AND LAST_ERROR_NUMBER NOT IN (0, {EARLIER_FAILURE}) \
             AND APPLYING_TRANSACTION <> '' ORDER BY APPLYING_TRANSACTION_ORIGINAL_COMMIT_TIMESTAMP",
            self.name
        );
        let worker = connection.row(&query).await.unwrap_or_default();
        let transaction = worker.as_ref().and_then(|row| Some((row.text(0), row.number(1)?)));
        let code = worker.as_ref().map_or(code, |row| row.text(2));
        let mut failure = Failure::permanent(cannot_apply(code, transaction, data));
        // The workers commit in order, so the server has all that precedes the refused transaction, and nothing after it.
        if let Some(group) = group
            && transaction.is_some()
            && code.parse::<u16>().is_ok_and(|code| !CIRCUMSTANCES.contains(&code))
            && let Ok(applied) = executed(connection).await
        {
            failure.refused_after = Some(settled_position(group, &applied));
        }
        TaskError::Backup(failure)
    }
}

/// `transaction` is a GTID and its time.
fn cannot_apply(code: &str, transaction: Option<(&str, u64)>, data: &Path) -> String {
    let what = match transaction {
        Some((gtid, committed)) => format!("the archived transaction {gtid} of {}", time::format(committed)),
        None => "an archived transaction".to_owned(),
    };
    format!(
        "MySQL cannot apply {what} (error {code}): restore to an earlier time, or from a later backup. Its log is {}",
        data.parent().unwrap_or(data).with_extension("log").display()
    )
}

async fn executed(connection: &mut Connection) -> Result<GtidSet, SqlError> {
    let text = connection.value("SELECT @@global.gtid_executed").await?.unwrap_or_default();
    text.parse::<GtidSet>().map_err(|error| SqlError::Unexpected(error.to_string()))
}

pub(super) fn prove(executed: &GtidSet, relay: &Relay) -> Result<(), TaskError> {
    let missing = relay.gtids.subtract(executed);
    if !missing.is_empty() {
        return Err(TaskError::Refused(format!(
            "MySQL has not applied the archived transactions {}: start the restore again",
            missing.abbreviated()
        )));
    }
    match relay.total.saturating_sub(executed.count()) {
        0 => Ok(()),
        lacking => Err(TaskError::Refused(format!(
            "the backup and the log archive lack {lacking} transactions whose GTIDs have a tag or another UUID than the \
             group's: restore from another backup, or to an earlier time"
        ))),
    }
}

/// Rolls back the XA transactions that are prepared but not committed, and returns their number.
///
/// They would keep their locks in the restored cluster, and their transaction manager has long forgotten them.
pub(crate) async fn roll_back_prepared(connection: &mut Connection) -> Result<usize, TaskError> {
    let prepared = connection.rows("XA RECOVER CONVERT XID").await?;
    for row in &prepared {
        let unreadable = || SqlError::Unexpected(format!("XA RECOVER returned the ID {:?}", row.text(3)));
        let id = xid(row.text(0), row.text(1), row.text(3)).ok_or_else(unreadable)?;
        connection.execute(&format!("XA ROLLBACK {id}")).await?;
    }
    Ok(prepared.len())
}

/// An XA transaction's ID in SQL. `data` has its global part and then its branch, in hexadecimal.
fn xid(format: &str, global_length: &str, data: &str) -> Option<String> {
    let format: i64 = format.parse().ok()?;
    let bytes = hex::decode(data.trim_start_matches("0x")).ok()?;
    let (global, branch) = bytes.split_at_checked(global_length.parse().ok()?)?;
    Some(format!("X'{}', X'{}', {format}", hex::encode(global), hex::encode(branch)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(numbers: &str) -> GtidSet {
        format!("aaaaaaaa-0000-0000-0000-000000000001:{numbers}").parse().unwrap()
    }

    #[test]
    fn proof_needs_every_archived_transaction_and_the_total() {
        let relay = Relay { gtids: set("5-9"), total: 10, ..Relay::default() };
        assert!(prove(&set("1-9:tag:1"), &relay).is_ok());
        assert!(prove(&set("1-7:9:tag:1-5"), &relay).unwrap_err().to_string().contains("0001:8:"));
        assert!(prove(&set("1-9"), &relay).unwrap_err().to_string().contains("lack 1 transactions"));
    }

    #[test]
    fn failed_transaction_is_named_with_its_time_and_the_log() {
        let message = cannot_apply("1396", Some(("a:16", 86_400_000)), Path::new("/staged/restore/data"));
        assert!(message.starts_with("MySQL cannot apply the archived transaction a:16 of 1970-01-02"), "{message}");
        assert!(message.contains("(error 1396)") && message.ends_with("/staged/restore.log"), "{message}");
    }

    #[test]
    fn xid_is_split_into_its_global_part_and_branch() {
        assert_eq!(xid("7", "2", "0x27FF62").as_deref(), Some("X'27ff', X'62', 7"));
        assert_eq!(xid("1", "4", "0x27"), None);
    }
}
