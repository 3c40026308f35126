//! Streams one keyspace.
//!
//! Cassandra notes each range that a bootstrap or rebuild has received in `system.available_ranges_v2`. Cassandra 4.1 then skips
//! those ranges and reports success, and 5.0 refuses to rebuild (CASSANDRA-17679). So the keyspace's row is deleted before each
//! call. A truncation would not do: it reaches every node of the ring.

use super::resume::{Attempt, Part, Stream};
use super::state::{placements, target};
use crate::job::error::{JobError, ToolFailure};
use crate::job::limits::{QUERY_TIMEOUT, STALLED_AFTER_HOURS};
use crate::job::server::{Server, words};
use crate::quote::literal;
use crate::wire::{Access, Connection, CqlError, access};
use crate::{Cassandra, cql};
use driver_core::JobContext;
use driver_core::server_text::withhold;
use protocol::job::{Job, Piece};
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};
use tokio::time::{sleep, timeout};

/// The time allowed for one call.
const CALL_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Between two looks at a stream that an earlier call has started.
const POLL_EVERY: Duration = Duration::from_secs(3);
/// Between two checks for a stalled stream during a call.
const WATCH_EVERY: Duration = Duration::from_secs(600);

const STREAMS: &str = "SELECT operation, follower, status, toUnixTimestamp(id), toUnixTimestamp(last_updated_at) \
     FROM system_views.streaming";
const PARTITIONER: &str = "SELECT partitioner FROM system.local WHERE key = 'local'";
const RANGES: &str = "system.available_ranges_v2";

type StreamRow = (Option<String>, Option<bool>, Option<String>, Option<i64>, Option<i64>);

/// Runs one piece until it is finished or cancelled.
pub(in crate::job) async fn run(
    cassandra: &Cassandra,
    job: &Job,
    piece: &Piece,
    context: JobContext<'_>,
) -> Result<(), JobError> {
    let source = target(job)?.source;
    let server = Server { settings: &cassandra.settings, context };
    let rebuild = Rebuild { cassandra, server, job, keyspace: &piece.key, source: &source };
    tokio::select! {
        result = rebuild.complete() => result,
        () = cassandra.rebuilds.cancelled.notified() => Err(JobError::Cancelled),
    }
}

/// The rebuild of one keyspace.
struct Rebuild<'a> {
    cassandra: &'a Cassandra,
    server: Server<'a>,
    job: &'a Job,
    keyspace: &'a str,
    source: &'a str,
}

/// What Cassandra says before a call.
struct Before {
    connection: Connection,
    streams: Vec<Stream>,
    has_ranges: bool,
    can_slice: bool,
    /// Whether the keyspace has replicas here and in the source.
    is_shared: bool,
}

impl Rebuild<'_> {
    async fn complete(&self) -> Result<(), JobError> {
        let rebuilds = &self.cassandra.rebuilds;
        let target = target(self.job)?;
        // A member plans its pieces again after a join.
        if rebuilds.ledger().can_skip(self.keyspace, &self.job.id, &target) {
            return Ok(());
        }
        let mut before = self.wait_until_idle().await?;
        let mut next = match self.attempt() {
            Some(attempt) => attempt.resume(&before.streams, before.has_ranges, before.can_slice),
            None => Some(Part::Whole),
        };
        while let Some(part) = next {
            self.begin(part, before).await?;
            self.call(part).await?;
            next = part.next();
            if next.is_none() {
                break;
            }
            before = self.wait_until_idle().await?;
            self.attempt().ok_or_else(|| self.replication_changed())?;
        }
        self.attempt().ok_or_else(|| self.replication_changed())?;
        rebuilds.ledger().finish(self.source);
        rebuilds.save().await
    }

    /// This job's last call for this keyspace. The ledger drops it if the keyspace loses its replicas here, or gets more.
    fn attempt(&self) -> Option<Attempt> {
        let attempt = self.cassandra.rebuilds.ledger().attempt.clone();
        attempt.filter(|attempt| attempt.job == self.job.id && attempt.keyspace == self.keyspace)
    }

    fn replication_changed(&self) -> JobError {
        JobError::ReplicationChanged { keyspace: self.keyspace.to_owned() }
    }

    /// Waits for a stream that is still running, because Cassandra runs one rebuild at a time.
    async fn wait_until_idle(&self) -> Result<Before, JobError> {
        let mut connection = limited(self.connect()).await?;
        loop {
            let before = limited(self.look(connection)).await?;
            if !before.streams.iter().any(Stream::is_running) {
                return Ok(before);
            }
            check_progress(&before.streams, now())?;
            connection = before.connection;
            sleep(POLL_EVERY).await;
        }
    }

    /// The pilots' own role may not modify system tables.
    async fn connect(&self) -> Result<Connection, CqlError> {
        let settings = self.server.settings;
        let superuser = self.cassandra.superuser();
        let own = access(settings, true);
        let address = SocketAddr::new(self.server.context.address, settings.ports.native);
        Connection::open(address, Access { credentials: superuser.as_deref().or(own.credentials), ..own }).await
    }

    fn own_row(&self) -> String {
        format!("FROM {RANGES} WHERE keyspace_name = {}", literal(self.keyspace))
    }

    async fn look(&self, mut session: Connection) -> Result<Before, CqlError> {
        let connection = &mut session;
        // Streams first: one that has ended has noted its ranges.
        let streams = rebuild_streams(cql::rows(connection, STREAMS).await?);
        let ranges: Vec<(String,)> = cql::rows(connection, &format!("SELECT keyspace_name {}", self.own_row())).await?;
        let partitioner: Vec<(String,)> = cql::rows(connection, PARTITIONER).await?;
        let own = cql::data_center(connection).await?;
        let all = placements(&cql::keyspaces(connection).await?, &own);
        let placement = all.iter().find(|placement| placement.keyspace == self.keyspace);
        Ok(Before {
            connection: session,
            streams,
            has_ranges: !ranges.is_empty(),
            can_slice: partitioner.iter().any(|(name,)| name.ends_with("Murmur3Partitioner")),
            is_shared: placement
                .is_some_and(|placement| placement.is_here() && placement.elsewhere.contains(self.source)),
        })
    }

    /// Clears the noted ranges, and notes the call.
    async fn begin(&self, part: Part, mut before: Before) -> Result<(), JobError> {
        if !before.is_shared {
            return Err(self.replication_changed());
        }
        limited(before.connection.run(&format!("DELETE {}", self.own_row()))).await?;
        let after = before.streams.iter().map(|stream| stream.began).max().unwrap_or(0);
        let attempt = Attempt { job: self.job.id.clone(), keyspace: self.keyspace.to_owned(), part, after };
        self.cassandra.rebuilds.ledger().attempt = Some(attempt);
        self.cassandra.rebuilds.save().await
    }

    async fn call(&self, part: Part) -> Result<(), JobError> {
        let call = match part.tokens() {
            None => words(["rebuild", self.source, self.keyspace]),
            Some((low, high)) => {
                words(["rebuild-slice", self.source, self.keyspace, &low.to_string(), &high.to_string()])
            }
        };
        let result = tokio::select! {
            result = self.server.call(call, CALL_TIMEOUT) => result.map(drop),
            stalled = self.watch() => Err(stalled),
        };
        if let Err(JobError::Call(ToolFailure::Reported(why))) = &result
            && why.contains("still rebuilding")
        {
            // That rebuild had no stream yet, and its stream must not count as this call's.
            if let Some(attempt) = &mut self.cassandra.rebuilds.ledger().attempt {
                attempt.after = i64::MAX;
            }
        }
        result
    }

    /// Returns only if the stream has stalled.
    async fn watch(&self) -> JobError {
        loop {
            sleep(WATCH_EVERY).await;
            if let Ok(rows) = self.server.query::<StreamRow>(STREAMS).await
                && let Err(why) = check_progress(&rebuild_streams(rows), now())
            {
                return why;
            }
        }
    }
}

async fn limited<T>(query: impl Future<Output = Result<T, CqlError>>) -> Result<T, JobError> {
    match timeout(QUERY_TIMEOUT, query).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(CqlError::NotLetIn(why))) => Err(JobError::RangesDenied(withhold(why))),
        Ok(Err(error)) => Err(JobError::Cql(error)),
        Err(_) => Err(JobError::Unanswered),
    }
}

/// The rebuilds in which this member receives. It is a follower in those of another datacenter.
fn rebuild_streams(rows: Vec<StreamRow>) -> Vec<Stream> {
    let mut streams = Vec::new();
    for (operation, follower, status, began, updated) in rows {
        if operation.as_deref() == Some("Rebuild") && follower != Some(true) {
            let began = began.unwrap_or(0);
            streams.push(Stream { began, updated: updated.unwrap_or(began), status: status.unwrap_or_default() });
        }
    }
    streams
}

fn now() -> i64 {
    let elapsed = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX)
}

fn check_progress(streams: &[Stream], now: i64) -> Result<(), JobError> {
    let is_stalled = |stream: &Stream| now.saturating_sub(stream.updated) > STALLED_AFTER_HOURS * 3_600_000;
    if streams.iter().any(|stream| stream.is_running() && is_stalled(stream)) {
        return Err(JobError::Stalled);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_running_rebuild_of_this_member_can_stall() {
        let stalls = |operation: &str, follower: bool, status: &str, hours: i64| {
            let row = (Some(operation.to_owned()), Some(follower), Some(status.to_owned()), Some(0), Some(0));
            check_progress(&rebuild_streams(vec![row]), hours * 3_600_000).is_err()
        };
        assert!(stalls("Rebuild", false, "start", 4));
        assert!(!stalls("Rebuild", false, "start", 2));
        assert!(!stalls("Rebuild", false, "failure", 4));
        assert!(!stalls("Rebuild", true, "start", 4));
        assert!(!stalls("Repair", false, "start", 4));
    }
}
