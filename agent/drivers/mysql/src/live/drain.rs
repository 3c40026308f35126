//! Lets running transactions finish before a hand-over, and closes each session that is seen without one.
//!
//! The timeout of `group_replication_set_as_primary` cannot do that. In a session with `autocommit=0`, it also refuses the
//! statements of a running transaction and its rollback, but not the commit that `SET autocommit=1` implies.

use super::clients::{self, IS_REMOTE};
use crate::sql::{Connection, SqlError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CHECK_EVERY: Duration = Duration::from_millis(2);
const RUNNING: &str = "performance_schema.events_transactions_current WHERE STATE = 'ACTIVE'";
/// A session that is seen in more transactions than this never pauses long enough to be closed. The drain stops waiting for it.
const MOST_TRANSACTIONS: usize = 2;

/// Returns once no transaction is left that is younger than `limit` and worth waiting for. It names those that remain.
pub(super) async fn finish_transactions(primary: &mut Connection, limit: Duration) -> Result<(), SqlError> {
    let has_transaction = format!("THREAD_ID IN (SELECT THREAD_ID FROM {RUNNING})");
    let is_between = format!("{IS_REMOTE} AND PROCESSLIST_COMMAND = 'Sleep' AND NOT {has_transaction}");
    let deadline = Instant::now() + limit;
    let mut seen = BTreeMap::new();
    let mut closed = BTreeSet::new();
    while Instant::now() < deadline {
        // One at a time, because the others may have begun a transaction meanwhile.
        let between = clients::list(primary, &is_between).await?;
        if let Some(client) = between.iter().find(|client| !closed.contains(&client.id)) {
            clients::kill(primary, client).await?;
            closed.insert(client.id);
        } else if awaits_transaction(primary, limit, &mut seen).await? {
            sleep(CHECK_EVERY).await;
        } else {
            break;
        }
    }
    for client in clients::list(primary, &format!("{IS_REMOTE} AND {has_transaction}")).await? {
        tracing::warn!(
            session = client.id,
            user = client.user,
            client = client.host,
            database = client.database,
            "ending a transaction that exceeds the policy's `restart.transactionTimeout`, or whose session never pauses"
        );
    }
    Ok(())
}

/// `seen` has the IDs of each thread's transactions so far.
async fn awaits_transaction(
    primary: &mut Connection,
    limit: Duration,
    seen: &mut BTreeMap<String, BTreeSet<String>>,
) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT THREAD_ID, EVENT_ID FROM {RUNNING} AND TIMER_WAIT < {} \
         AND THREAD_ID IN (SELECT THREAD_ID FROM performance_schema.threads WHERE {IS_REMOTE})",
        limit.as_nanos() * 1000
    );
    let mut awaits = false;
    for row in primary.rows(&query).await? {
        let transactions = seen.entry(row.text(0).to_owned()).or_default();
        transactions.insert(row.text(1).to_owned());
        awaits |= transactions.len() <= MOST_TRANSACTIONS;
    }
    Ok(awaits)
}
