//! Lets running transactions finish before a hand-over, and closes each session before its next one writes.
//!
//! The timeout of `group_replication_set_as_primary` cannot do that. In a session with `autocommit=0`, it also refuses the
//! statements of a running transaction and its rollback, but not the commit that `SET autocommit=1` implies.

use super::clients::{self, IS_REMOTE};
use super::write_gate::WriteGate;
use crate::sql::{Connection, SqlError};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CHECK_EVERY: Duration = Duration::from_millis(2);
const RUNNING: &str = "performance_schema.events_transactions_current WHERE STATE = 'ACTIVE'";
const LOCKS: &str = "SELECT OWNER_THREAD_ID FROM performance_schema.metadata_locks";
const WAITS_AT_GATE: &str = "PROCESSLIST_STATE = 'Waiting for global read lock'";
/// A reader that is seen in more transactions than this never pauses long enough to be closed. The drain stops waiting for it.
const MOST_TRANSACTIONS: usize = 3;
/// More would leave the last of them time to begin a transaction. Without the gate, that could write, so it is one.
const CLOSED_AT_ONCE: usize = 8;

/// Returns once no transaction is left that is younger than `limit` and worth waiting for. It names those that remain.
pub(super) async fn finish_transactions(
    config: &Path,
    primary: &mut Connection,
    limit: Duration,
) -> Result<(), SqlError> {
    let gate = WriteGate::close(config, primary, limit).await.inspect_err(warn_of_gate).ok();
    let mut drain = Drain { primary, limit, gate, seen: BTreeMap::new(), closed: BTreeSet::new() };
    let drained = drain.run().await;
    if let Some(gate) = drain.gate {
        gate.remove(primary).await?;
    }
    drained
}

fn warn_of_gate(error: &SqlError) {
    tracing::warn!(%error, "cannot hold writes back, so a session that never pauses may lose a transaction");
}

struct Drain<'a> {
    primary: &'a mut Connection,
    limit: Duration,
    gate: Option<WriteGate>,
    /// The IDs of each thread's transactions so far.
    seen: BTreeMap<u64, BTreeSet<u64>>,
    /// A session stays listed for a moment after it is closed.
    closed: BTreeSet<u64>,
}

impl Drain<'_> {
    async fn run(&mut self) -> Result<(), SqlError> {
        let has_transaction = format!("THREAD_ID IN (SELECT THREAD_ID FROM {RUNNING})");
        let is_between = format!("PROCESSLIST_COMMAND = 'Sleep' AND NOT {has_transaction}");
        let deadline = Instant::now() + self.limit;
        while Instant::now() < deadline {
            let awaits_transaction = self.awaits_transaction().await?;
            let has_closed = self.close(&is_between).await? || self.close(&self.waits_to_begin()).await?;
            if has_closed && !self.gate.as_ref().is_some_and(WriteGate::needs_renewal) {
                continue;
            }
            if !has_closed && self.list(WAITS_AT_GATE).await?.is_empty() {
                if !awaits_transaction {
                    break;
                }
                sleep(CHECK_EVERY).await;
                // A session that has reached the gate meanwhile must be looked at first.
                if !self.list(WAITS_AT_GATE).await?.is_empty() {
                    continue;
                }
            }
            if let Some(gate) = self.gate.take() {
                self.gate = gate.let_through(self.primary).await.inspect_err(warn_of_gate).ok();
            }
        }
        for client in self.list(&has_transaction).await? {
            tracing::warn!(
                session = client.id,
                user = client.user,
                client = client.host,
                database = client.database,
                "ending a transaction that exceeds the policy's `restart.transactionTimeout`, or one of a reader that never pauses"
            );
        }
        Ok(())
    }

    /// The condition for a session at the gate whose transaction has touched no table, outside a stored program.
    ///
    /// One that always reads first would never meet it. So from its second transaction on, only writes count.
    fn waits_to_begin(&self) -> String {
        let repeaters = self.seen.iter().filter(|(_, transactions)| transactions.len() > 1);
        let repeaters: String = repeaters.map(|(thread, _)| format!(", {thread}")).collect();
        format!(
            "THREAD_ID IN ({LOCKS} WHERE OBJECT_TYPE = 'GLOBAL' AND LOCK_STATUS = 'PENDING') \
             AND THREAD_ID NOT IN (SELECT THREAD_ID FROM performance_schema.events_statements_current \
             WHERE NESTING_EVENT_LEVEL > 0) \
             AND THREAD_ID NOT IN ({LOCKS} WHERE OBJECT_TYPE = 'TABLE' AND LOCK_STATUS = 'GRANTED' \
             AND (LOCK_TYPE <> 'SHARED_READ' OR OWNER_THREAD_ID NOT IN (0{repeaters})))"
        )
    }

    async fn list(&mut self, condition: &str) -> Result<Vec<clients::Client>, SqlError> {
        let mut clients = clients::list(self.primary, &format!("{IS_REMOTE} AND {condition}")).await?;
        clients.retain(|client| !self.closed.contains(&client.id));
        Ok(clients)
    }

    /// Returns whether any session has met the condition.
    async fn close(&mut self, condition: &str) -> Result<bool, SqlError> {
        let clients = self.list(condition).await?;
        for client in clients.iter().take(if self.gate.is_some() { CLOSED_AT_ONCE } else { 1 }) {
            clients::kill(self.primary, client).await?;
            self.closed.insert(client.id);
        }
        Ok(!clients.is_empty())
    }

    async fn awaits_transaction(&mut self) -> Result<bool, SqlError> {
        let query = format!(
            "SELECT THREAD_ID, EVENT_ID, THREAD_ID IN ({LOCKS} WHERE LOCK_TYPE = 'SHARED_WRITE') \
             FROM {RUNNING} AND TIMER_WAIT < {} \
             AND THREAD_ID IN (SELECT THREAD_ID FROM performance_schema.threads WHERE {IS_REMOTE})",
            self.limit.as_nanos() * 1000
        );
        let mut awaits = false;
        for row in self.primary.rows(&query).await? {
            let transactions = self.seen.entry(row.number(0).unwrap_or_default()).or_default();
            transactions.extend(row.number(1));
            awaits |= row.flag(2) || transactions.len() <= MOST_TRANSACTIONS;
        }
        Ok(awaits)
    }
}
