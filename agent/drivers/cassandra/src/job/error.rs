//! Why a job cannot be planned, or a piece has failed.

use super::limits::{QUERY_TIMEOUT, STALLED_AFTER_HOURS};
use super::segments::DivisionError;
use crate::wire::CqlError;
use driver_core::ToolError;
use driver_core::server_text::withhold;
use protocol::id::OperationId;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use tokio::task::JoinError;

/// Why a tool that was started did not succeed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ToolFailure {
    #[error("timed out")]
    TimedOut,
    /// The line of its output that gives the reason.
    #[error("{}", withhold(.0))]
    Reported(String),
    #[error("exit code {0}")]
    Exited(i32),
    #[error("killed by a signal")]
    Killed,
}

/// A failure of a job. The message includes the cause.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JobError {
    #[error("job {0} is of a kind that this pilot does not know: upgrade the pilot image")]
    UnknownKind(OperationId),
    #[error(transparent)]
    Thread(#[from] JoinError),

    // Queries and tools.
    #[error(transparent)]
    Cql(#[from] CqlError),
    #[error("Cassandra did not answer `{statement}` within {} s", QUERY_TIMEOUT.as_secs())]
    QueryTimedOut { statement: String },
    #[error(transparent)]
    Launcher(#[from] ToolError),
    #[error("nodetool {command}: {failure}")]
    Nodetool { command: String, failure: ToolFailure },
    #[error("cannot write to {}: {source}", folder.display())]
    InstallCalls { folder: PathBuf, source: io::Error },
    #[error(transparent)]
    Call(ToolFailure),

    // Cleanup and the upgrade of SSTables.
    #[error("nodetool: {line}")]
    Aborted { line: String },
    #[error("an SSTable still has the old format: {}", .0.display())]
    OldSstable(PathBuf),
    #[error("cannot list the SSTables: {0}")]
    ListSstables(io::Error),

    // Repairs.
    #[error("system.local is empty")]
    NoLocalRow,
    #[error("replica {0} is not in system.peers_v2")]
    UnknownReplica(IpAddr),
    #[error("Cassandra printed token ranges of {keyspace} that the pilot cannot read")]
    UnreadableRanges { keyspace: String },
    #[error(transparent)]
    Division(#[from] DivisionError),
    #[error("piece {key} is not a repair of one range")]
    NotOneRange { key: String },
    #[error("{keyspace}: a segment exceeded `repair.segmentTimeout`, and is retried in smaller ones")]
    SegmentTimedOut { keyspace: String },
    #[error("{keyspace}: {failure}")]
    Segment { keyspace: String, failure: ToolFailure },

    // Rebuilds.
    #[error("job {0} names no source: cancel it")]
    NoSource(OperationId),
    #[error("Cassandra has not answered the last probe")]
    NoView,
    #[error("{datacenter} has no replicas of keyspace {keyspace}: cancel, and choose another source")]
    NotInSource { datacenter: String, keyspace: String },
    #[error("{keyspace} is no user keyspace with replicas here: see `pilot doctor`, or cancel the rebuild")]
    NotHere { keyspace: String },
    #[error("the replication of keyspace {keyspace} has changed")]
    ReplicationChanged { keyspace: String },
    #[error("set `superuser`, or grant SELECT and MODIFY on system.available_ranges_v2: {0}")]
    RangesDenied(String),
    #[error("Cassandra did not answer within {} s", QUERY_TIMEOUT.as_secs())]
    Unanswered,
    #[error("cannot note the state of the rebuild on the volume: {0}")]
    Ledger(io::Error),
    #[error(
        "no file has arrived for {STALLED_AFTER_HOURS} hours. Unless the volume grows or an index is being built, \
         restart this pod: Cassandra cannot abort a stream"
    )]
    Stalled,
    #[error("stopped waiting for the stream")]
    Cancelled,
}
