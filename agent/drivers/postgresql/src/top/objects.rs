//! Names what each waiting session wants to lock. Only a session in an object's database can read its name.

use super::rows;
use crate::access::{Access, DATABASE};
use crate::sql::{Connection, Row, SqlError, name_column};
use driver_core::top::{Session, TopResult};
use std::collections::{BTreeMap, BTreeSet};

/// The first waiter for a row waits for a transaction, and meanwhile holds the row's `tuple` lock.
const WAITERS: &str = "WITH l AS MATERIALIZED (SELECT * FROM pg_locks WHERE NOT granted OR locktype = 'tuple') \
    SELECT w.pid, w.locktype, datname, \
    CASE WHEN w.locktype = 'object' THEN w.classid WHEN coalesce(w.relation, t.relation) IS NOT NULL THEN 1259 END, \
    CASE WHEN w.locktype = 'object' THEN w.objid ELSE coalesce(w.relation, t.relation) END, \
    CASE WHEN w.locktype <> 'advisory' THEN coalesce(w.transactionid::text, w.virtualxid) \
         WHEN w.objsubid = 1 THEN ((w.classid::int8 << 32) | w.objid::int8)::text \
         ELSE w.classid::int4 || ', ' || w.objid::int4 END \
    FROM l w LEFT JOIN l t ON t.pid = w.pid AND t.granted AND w.locktype = 'transactionid' \
    LEFT JOIN pg_database d ON d.oid = coalesce(w.database, t.database) WHERE NOT w.granted";
/// A commit with a notification locks the database with the OID 0.
const NOTIFY_QUEUE: Address = (1262, 0);
/// Each costs a connection.
const MOST_DATABASES: usize = 5;

/// The OIDs of a catalog and of its row.
type Address = (u32, u32);

/// A row of [`WAITERS`].
struct Waiter<'a> {
    pid: &'a str,
    kind: &'a str,
    /// `None` for a shared object.
    database: Option<&'a str>,
    address: Option<Address>,
    /// The transaction's ID, or the key of an advisory lock.
    key: &'a str,
}

impl<'a> Waiter<'a> {
    fn read(row: &'a Row) -> Self {
        let address = row.number::<u32>(3).zip(row.number::<u32>(4));
        Self { pid: row.text(0), kind: row.text(1), database: row.get(2), address, key: row.text(5) }
    }

    /// `name` is the server's description of the address.
    fn object(&self, name: Option<&str>) -> String {
        let place = self.database.map(|database| format!(" in {database}")).unwrap_or_default();
        let Some(address) = self.address else {
            return match self.kind {
                "advisory" => format!("advisory lock {}{place}", self.key),
                "transactionid" | "virtualxid" | "spectoken" => format!("the end of transaction {}", self.key),
                kind => format!("a lock of type {kind}{place}"),
            };
        };
        if address == NOTIFY_QUEUE {
            return "the NOTIFY queue, held by each commit that notifies".to_owned();
        }
        let part = match self.kind {
            "tuple" | "transactionid" => "a row of ",
            "page" => "a page of ",
            "extend" => "the growth of ",
            _ => "",
        };
        match name {
            Some(name) => format!("{part}{name}{place}"),
            None => format!("{part}the object with OID {}{place}", address.1),
        }
    }
}

pub(super) async fn name(access: &Access, connection: &Connection, sessions: &mut [Session]) -> TopResult<()> {
    let listed = rows(connection, WAITERS).await?;
    let waiters: Vec<Waiter<'_>> = listed.iter().map(Waiter::read).collect();
    let mut wanted: BTreeMap<&str, BTreeSet<Address>> = BTreeMap::new();
    for waiter in &waiters {
        if let Some(address) = waiter.address {
            wanted.entry(waiter.database.unwrap_or(DATABASE)).or_default().insert(address);
        }
    }
    let mut names = BTreeMap::new();
    for (database, addresses) in wanted.into_iter().take(MOST_DATABASES) {
        let found = if database == DATABASE {
            describe(connection, &addresses).await
        } else {
            describe_in(access, database, &addresses).await
        };
        match found {
            Ok(found) => {
                names.insert(database, found);
            }
            // The server may be full. The OID is still shown.
            Err(error) => tracing::debug!(%error, "cannot read the names of locked objects"),
        }
    }
    let by_pid: BTreeMap<&str, &Waiter<'_>> = waiters.iter().map(|waiter| (waiter.pid, waiter)).collect();
    // The sessions were read earlier, and one that was not waiting then shows another statement.
    for session in sessions.iter_mut().filter(|session| session.wait.starts_with("Lock:")) {
        let Some(waiter) = by_pid.get(session.id.as_str()) else { continue };
        let known = names.get(waiter.database.unwrap_or(DATABASE));
        let name = known.zip(waiter.address).and_then(|(known, address)| known.get(&address));
        session.wait_object = waiter.object(name.map(String::as_str));
    }
    Ok(())
}

/// It takes no lock on the objects.
async fn describe(
    connection: &Connection,
    addresses: &BTreeSet<Address>,
) -> Result<BTreeMap<Address, String>, SqlError> {
    let values: Vec<String> = addresses.iter().map(|(class, id)| format!("({class}::oid, {id}::oid)")).collect();
    let name = name_column!("pg_describe_object(class, id, 0)");
    let query = format!("SELECT class, id, {name} FROM (VALUES {}) v (class, id)", values.join(", "));
    let mut names = BTreeMap::new();
    for row in rows(connection, &query).await? {
        if let (Some(class), Some(id), Some(_)) = (row.number::<u32>(0), row.number::<u32>(1), row.get(2)) {
            names.insert((class, id), row.name(2).to_string());
        }
    }
    Ok(names)
}

async fn describe_in(
    access: &Access,
    database: &str,
    addresses: &BTreeSet<Address>,
) -> Result<BTreeMap<Address, String>, SqlError> {
    let connection = access.supervisor_in(database).await?;
    let names = describe(&connection, addresses).await;
    connection.close().await;
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_lock_names_its_object() {
        let items = Some((1259, 16400));
        for (kind, address, name, expected) in [
            ("relation", items, Some("table public.items"), "table public.items in shop"),
            ("transactionid", items, Some("table public.items"), "a row of table public.items in shop"),
            ("relation", items, None, "the object with OID 16400 in shop"),
            ("transactionid", None, None, "the end of transaction 7"),
            ("advisory", None, None, "advisory lock 7 in shop"),
            ("object", Some(NOTIFY_QUEUE), None, "the NOTIFY queue, held by each commit that notifies"),
        ] {
            let waiter = Waiter { pid: "1", kind, database: Some("shop"), address, key: "7" };
            assert_eq!(waiter.object(name), expected);
        }
    }
}
