//! What a backup needs from the primary: a recent checkpoint, and proof that its WAL is committed.

use crate::access::Access;
use crate::sql::{Connection, SqlError};
use election::{Position, Term};
use std::net::IpAddr;
use std::time::Duration;

/// A checkpoint may have to write all of `shared_buffers`.
const CHECKPOINT_WITHIN: Duration = Duration::from_secs(900);
const COMMIT_WITHIN: Duration = Duration::from_secs(30);

const UPSTREAM: &str = "SELECT pg_is_in_recovery(), \
                        (SELECT coalesce(substring(conninfo FROM 'hostaddr=([^ ]+)'), sender_host) FROM pg_stat_wal_receiver)";
/// A transaction that writes WAL, and therefore waits for the synchronous standbys.
const COMMIT: &str = "SELECT lsn, ('x' || left(pg_walfile_name(lsn), 8))::bit(32)::bigint \
                      FROM pg_logical_emit_message(true, 'pilotmesh-backup', '') AS lsn";

/// The address of the primary that this server streams from. `None` if it is the primary itself.
pub(crate) async fn upstream(local: &Connection) -> Result<Option<IpAddr>, SqlError> {
    let row = local.row(UPSTREAM).await?;
    if !row.flag(0) {
        return Ok(None);
    }
    match row.text(1).parse() {
        Ok(address) => Ok(Some(address)),
        Err(_) => Err(SqlError::Unreachable("this member streams from no primary".to_owned())),
    }
}

/// A session on the primary. Each use opens its own, because a copy may take hours.
pub(super) struct Primary(Connection);

impl Primary {
    /// Connects to the primary of the server at `local`.
    pub(super) async fn connect(access: &Access, local: &Connection) -> Result<Self, SqlError> {
        match upstream(local).await? {
            Some(address) => access.member(address).await.map(Self),
            None => access.local().await.map(Self),
        }
    }

    /// A standby's backup starts at the primary's last checkpoint, so a new one shortens the WAL to store and to replay.
    pub(super) async fn checkpoint(&mut self) -> Result<(), SqlError> {
        self.0.set_deadline(CHECKPOINT_WITHIN);
        self.0.execute("CHECKPOINT").await
    }

    /// Commits a transaction, and returns a position inside it. No failover can undo the WAL before that.
    pub(super) async fn commit(&mut self) -> Result<Position, SqlError> {
        self.0.set_deadline(COMMIT_WITHIN);
        let row = self.0.committed_row(COMMIT).await?;
        match (row.number(1), row.lsn(0)) {
            (Some(timeline), Some(lsn)) => Ok(Position { timeline: Term(timeline), lsn }),
            _ => Err(SqlError::Unexpected("a commit has no position".to_owned())),
        }
    }
}
