//! Who waits for whose metadata locks, row locks and open tables.

use super::detached_id;
use crate::sql::{Connection, literal};
use driver_core::top::locks::{Lock, MOST_BLOCKERS};
use driver_core::top::{Session, Snapshot, TopResult, locks};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const METADATA_LOCKS: &str = "SELECT resource, PROCESSLIST_ID, LOCK_TYPE, LOCK_STATUS = 'GRANTED' FROM ( \
    SELECT CONCAT_WS(0x00, OBJECT_TYPE, OBJECT_SCHEMA, OBJECT_NAME) AS resource, OWNER_THREAD_ID, LOCK_TYPE, LOCK_STATUS, \
    MAX(LOCK_STATUS = 'PENDING') OVER (PARTITION BY OBJECT_TYPE, OBJECT_SCHEMA, OBJECT_NAME) AS contested \
    FROM performance_schema.metadata_locks WHERE LOCK_STATUS IN ('GRANTED', 'PENDING')) l \
    JOIN performance_schema.threads ON THREAD_ID = OWNER_THREAD_ID WHERE contested ORDER BY PROCESSLIST_TIME DESC";
const USED_TABLES: &str = "SELECT PROCESSLIST_ID, CONCAT_WS(0x00, OBJECT_SCHEMA, OBJECT_NAME) \
    FROM performance_schema.metadata_locks JOIN performance_schema.threads ON THREAD_ID = OWNER_THREAD_ID \
    WHERE OBJECT_TYPE = 'TABLE' AND LOCK_STATUS = 'GRANTED'";
const TABLE_FLUSH: &str = "Waiting for table flush";
/// The ID of a row lock ends with the tablespace, the page, the record and the lock's address.
const TRANSACTIONS: &str = "SELECT trx_id, trx_mysql_thread_id, \
    SUBSTRING_INDEX(SUBSTRING_INDEX(trx_requested_lock_id, ':', -4), ':', 3), trx_requested_lock_id \
    FROM information_schema.INNODB_TRX ORDER BY trx_wait_started";
/// Its thread IDs are of no use, because the lock on an inserted row carries that of its first waiter.
const WAITS: &str =
    "SELECT REQUESTING_ENGINE_TRANSACTION_ID, BLOCKING_ENGINE_TRANSACTION_ID FROM performance_schema.data_lock_waits";
/// That table pairs all waiters of a row. Beyond so many pairs, only the first waiter of the longest queues is looked up.
const MOST_PAIRS: usize = 5000;
const MOST_QUEUES: usize = 50;
/// The tables of so many of the longest queues are named, each with one query.
const MOST_NAMED: usize = 10;
/// Each type of metadata lock, and an `x` for each type of this list that it conflicts with.
const MODES: [(&str, &[u8; 11]); 11] = [
    ("INTENTION_EXCLUSIVE", b".x........x"),
    ("SHARED", b"x.........x"),
    ("SHARED_HIGH_PRIO", b"..........x"),
    ("SHARED_READ", b".........xx"),
    ("SHARED_WRITE", b".......xxxx"),
    ("SHARED_WRITE_LOW_PRIO", b".......xxxx"),
    ("SHARED_UPGRADABLE", b"......x.xxx"),
    ("SHARED_READ_ONLY", b"....xx...xx"),
    ("SHARED_NO_WRITE", b"....xxx.xxx"),
    ("SHARED_NO_READ_WRITE", b"...xxxxxxxx"),
    ("EXCLUSIVE", b"xxxxxxxxxxx"),
];

fn conflicts(wanted: &str, other: &str) -> bool {
    let index = |mode: &str| MODES.iter().position(|(name, _)| *name == mode);
    index(wanted).zip(index(other)).is_some_and(|(wanted, other)| MODES[wanted].1[other] == b'x')
}

pub(super) async fn link_metadata_locks(connection: &mut Connection, sessions: &mut [Session]) -> TopResult<()> {
    if !sessions.iter().any(|session| session.wait.ends_with(" lock")) {
        return Ok(());
    }
    let rows = connection.rows(METADATA_LOCKS).await?;
    let mut listed = Vec::new();
    for row in &rows {
        listed.push(Lock { resource: row.text(0), session: row.text(1), mode: row.text(2), is_granted: row.flag(3) });
    }
    locks::link(sessions, &listed, conflicts);
    locks::name_objects(sessions, &listed, describe);
    Ok(())
}

/// `table shop.items` for a resource of [`METADATA_LOCKS`].
fn describe(resource: &str) -> String {
    match resource.split_once('\0') {
        Some((kind, name)) => format!("{} {}", kind.to_lowercase(), name.replace('\0', ".")),
        None => format!("the server's {} lock", resource.to_lowercase().trim_end_matches(" lock")),
    }
}

/// A flush waits until every statement that began before it has closed the table, and later statements wait with it.
pub(super) async fn link_flushes(connection: &mut Connection, sessions: &mut [Session]) -> TopResult<()> {
    let waiters = sessions.iter().filter(|session| session.wait == TABLE_FLUSH);
    let Some(longest_wait) = waiters.filter_map(|session| session.seconds).reduce(f64::max) else { return Ok(()) };
    let rows = connection.rows(USED_TABLES).await?;
    let mut tables: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for row in &rows {
        tables.entry(row.text(0)).or_default().insert(row.text(1));
    }
    let mut holders = Vec::new();
    for session in sessions.iter().filter(|session| session.state == "active" && session.wait != TABLE_FLUSH) {
        if session.seconds.is_some_and(|seconds| seconds >= longest_wait) {
            holders.extend(tables.get(session.id.as_str()).map(|open| (session.id.clone(), open)));
        }
    }
    for session in sessions.iter_mut().filter(|session| session.wait == TABLE_FLUSH) {
        // A flush of all tables names none.
        let wanted = tables.get(session.id.as_str());
        session.wait_object = match wanted.and_then(BTreeSet::first) {
            Some(table) => format!("table {}", table.replace('\0', ".")),
            None => "all open tables".to_owned(),
        };
        let blockers = holders.iter().filter(|(_, open)| wanted.is_none_or(|wanted| !wanted.is_disjoint(open)));
        session.blocked_by = blockers.take(MOST_BLOCKERS).map(|(id, _)| id.clone()).collect();
    }
    Ok(())
}

pub(super) async fn link_row_locks(connection: &mut Connection, snapshot: &mut Snapshot) -> TopResult<()> {
    let transactions = connection.rows(TRANSACTIONS).await?;
    let mut owners: BTreeMap<u64, String> = BTreeMap::new();
    let mut requests: BTreeMap<u64, &str> = BTreeMap::new();
    let mut queues: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for row in &transactions {
        let Some(transaction) = row.number(0) else { continue };
        let owner = if row.text(1) == "0" { detached_id(row.text(0)) } else { row.text(1).to_owned() };
        owners.insert(transaction, owner);
        if let Some(record) = row.get(2) {
            queues.entry(record).or_default().push(transaction);
            requests.insert(transaction, row.text(3));
        }
    }
    if queues.is_empty() {
        return Ok(());
    }
    let mut queues: Vec<Vec<u64>> = queues.into_values().collect();
    queues.sort_by_key(|queue| Reverse(queue.len()));
    let waits = read_waits(connection, &queues, &mut snapshot.notes).await?;

    let mut objects = Vec::new();
    for queue in queues.iter().take(MOST_NAMED) {
        // The last waiter is the most likely to be waiting still.
        let request = queue.last().and_then(|waiter| requests.get(waiter)).copied().unwrap_or_default();
        objects.push(locked_object(connection, request).await?);
    }

    let mut blockers: BTreeMap<&str, (Vec<String>, String)> = BTreeMap::new();
    for (index, queue) in queues.iter().enumerate() {
        let object = objects.get(index).cloned().unwrap_or_default();
        let ahead: BTreeSet<&u64> = queue.iter().filter_map(|waiter| waits.get(waiter)).flatten().collect();
        let holders = ahead.into_iter().filter(|other| !queue.contains(other)).filter_map(|holder| owners.get(holder));
        let holders: Vec<String> = holders.take(MOST_BLOCKERS).cloned().collect();
        for waiter in queue.iter().filter_map(|waiter| owners.get(waiter)) {
            blockers.insert(waiter.as_str(), (holders.clone(), object.clone()));
        }
    }
    for session in &mut snapshot.sessions {
        if let Some((holders, object)) = blockers.remove(session.id.as_str()) {
            session.wait = "row lock".to_owned();
            session.wait_object = object;
            session.blocked_by = holders;
        }
    }
    Ok(())
}

/// Empty if the request has ended. Without its whole key, `data_locks` would list every locked row of the server.
async fn locked_object(connection: &mut Connection, request: &str) -> TopResult<String> {
    let query = format!(
        "SELECT CONCAT(IF(LOCK_TYPE = 'RECORD', 'a row of ', ''), 'table ', OBJECT_SCHEMA, '.', OBJECT_NAME) \
         FROM performance_schema.data_locks WHERE ENGINE = 'INNODB' AND ENGINE_LOCK_ID = {}",
        literal(request)
    );
    Ok(connection.rows(&query).await?.first().map(|row| row.text(0).to_owned()).unwrap_or_default())
}

/// The transactions that are ahead of a waiting one.
async fn read_waits(
    connection: &mut Connection,
    queues: &[Vec<u64>],
    notes: &mut Vec<String>,
) -> TopResult<BTreeMap<u64, Vec<u64>>> {
    let pairs: usize = queues.iter().map(|queue| queue.len() * (queue.len() + 1) / 2).sum();
    let mut queries = vec![format!("{WAITS} LIMIT {}", 4 * MOST_PAIRS)];
    if pairs > MOST_PAIRS {
        let firsts = queues.iter().take(MOST_QUEUES).filter_map(|queue| queue.first());
        queries = firsts.map(|first| format!("{WAITS} WHERE REQUESTING_ENGINE_TRANSACTION_ID = {first}")).collect();
        if queues.len() > MOST_QUEUES {
            notes.push(format!("blockers are shown only for the {MOST_QUEUES} rows with the most waiters"));
        }
    }
    let mut waits: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    for query in queries {
        for row in connection.rows(&query).await? {
            if let (Some(waiter), Some(blocker)) = (row.number(0), row.number(1)) {
                waits.entry(waiter).or_default().push(blocker);
            }
        }
    }
    Ok(waits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_lock_names_its_object() {
        assert_eq!(describe("TABLE\0shop\0items"), "table shop.items");
        assert_eq!(describe("USER LEVEL LOCK\0nightly"), "user level lock nightly");
        assert_eq!(describe("GLOBAL"), "the server's global lock");
        assert_eq!(describe("BACKUP LOCK"), "the server's backup lock");
    }
}
