//! Reads every row, register and account once more, after the cluster has converged.

use super::clients::connect;
use super::history::{Call, Caller, Connection, History, Operation, Outcome};
use super::workload::Workload;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const READERS_PER_MEMBER: usize = 3;
const ROWS_PER_BATCH: usize = 50;
/// A reader gives up after this many errors in a row.
const MOST_ERRORS: u32 = 20;

/// Adds the final reads to the history, and returns how many could not be made.
///
/// Every member reads everything, because a database may answer from one copy.
pub(super) async fn read_back(workload: &Arc<dyn Workload>, history: &Arc<History>, members: &[SocketAddr]) -> usize {
    let calls = final_reads(&history.operations());
    let mut tasks = JoinSet::new();
    for member in members {
        for index in 0..READERS_PER_MEMBER {
            let share = calls.iter().copied().skip(index).step_by(READERS_PER_MEMBER).collect();
            tasks.spawn(read(Arc::clone(workload), Arc::clone(history), *member, share));
        }
    }
    tasks.join_all().await.into_iter().sum()
}

fn final_reads(operations: &[Operation]) -> Vec<Call> {
    let mut rows = BTreeSet::new();
    let mut registers = BTreeSet::new();
    let mut has_accounts = false;
    for operation in operations {
        match operation.call {
            Call::Write { key } | Call::Delete { key } | Call::Read { key } => {
                rows.insert(key);
            }
            Call::ReadRegister { key } | Call::CompareAndSet { key, .. } => {
                registers.insert(key);
            }
            Call::Transfer { .. } | Call::ReadTotal => has_accounts = true,
        }
    }
    let mut calls: Vec<Call> = rows.into_iter().map(|key| Call::Read { key }).collect();
    calls.extend(registers.into_iter().map(|key| Call::ReadRegister { key }));
    if has_accounts {
        calls.push(Call::ReadTotal);
    }
    calls
}

/// Returns the number of calls that it gave up on.
async fn read(workload: Arc<dyn Workload>, history: Arc<History>, member: SocketAddr, mut calls: Vec<Call>) -> usize {
    if let Some(connection) = connect(workload.as_ref(), member).await {
        calls = read_in_batches(&history, &connection, calls).await;
    }
    let mut errors = 0;
    while errors < MOST_ERRORS {
        if let Some(connection) = connect(workload.as_ref(), member).await {
            while let Some(call) = calls.last() {
                let Outcome::Ok(_) = history.call(Caller::ReadBack, &connection, *call).await else { break };
                calls.pop();
                errors = 0;
            }
        }
        if calls.is_empty() {
            break;
        }
        errors += 1;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    calls.len()
}

/// Reads the rows among `calls`. Returns the other calls, and the reads of the batches that failed.
async fn read_in_batches(history: &History, connection: &Connection, calls: Vec<Call>) -> Vec<Call> {
    let mut rows = Vec::new();
    let mut left = Vec::new();
    for call in calls {
        if let Call::Read { key } = call {
            rows.push(key);
        } else {
            left.push(call);
        }
    }
    let mut errors = 0;
    for batch in rows.chunks(ROWS_PER_BATCH) {
        if errors < MOST_ERRORS {
            let Err(error) = history.read_many(connection, batch).await else { continue };
            tracing::warn!(%error, "a batch of final reads failed, so its rows are read one by one");
            errors += 1;
        }
        left.extend(batch.iter().map(|&key| Call::Read { key }));
    }
    left
}
