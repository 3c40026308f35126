//! Operations, open transactions and the busiest collections, for `pilot top`.

mod slow_log;
mod totals;

use crate::Mongo;
use crate::access::read_user;
use crate::wire::{Client, WireError, code, documents, integer};
use bson::{Bson, Document, doc};
use driver_core::BoxFuture;
use driver_core::top::locks::Lock;
use driver_core::top::samples::{Running, Samples};
use driver_core::top::totals::Totals;
use driver_core::top::{Session, Snapshot, Table, TopDriver, TopResult, locks, shortened};
use serde_json::json;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

const MAX_MILLIS: i32 = 3000;
const BORROW_WITHIN: Duration = Duration::from_millis(500);
/// What drivers add to every command.
const ENVELOPE: [&str; 7] =
    ["lsid", "$clusterTime", "$db", "$readPreference", "txnNumber", "autocommit", "startTransaction"];
/// The start of the driver names with which members connect to each other.
pub(crate) const MEMBER_DRIVERS: [&str; 2] = ["NetworkInterface", "MongoDB Internal Client"];

impl TopDriver for Mongo {
    fn snapshot(&self, address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>> {
        Box::pin(async move {
            let pilot = self.access.credentials.as_deref().map(read_user).transpose()?.map(|user| user.username);
            let mut client = self.borrow_client(address).await?;
            let snapshot = read(&mut client, pilot.as_deref()).await?;
            self.return_client(client).await;
            Ok(snapshot)
        })
    }

    fn sessions(&self, address: IpAddr) -> Option<BoxFuture<'_, TopResult<Vec<Session>>>> {
        Some(Box::pin(async move {
            let pilot = self.access.credentials.as_deref().map(read_user).transpose()?.map(|user| user.username);
            let mut client = self.borrow_client(address).await?;
            let operations = operations(&mut client).await?;
            self.return_client(client).await;
            Ok(operations.iter().map(|operation| session(operation, pilot.as_deref())).collect())
        }))
    }

    fn totals(&self, address: IpAddr, with_labels: bool) -> BoxFuture<'_, TopResult<Vec<Totals>>> {
        Box::pin(async move {
            let mut client = self.borrow_client(address).await?;
            let totals = totals::read(&mut client, with_labels).await;
            self.return_client(client).await;
            totals
        })
    }

    fn end<'a>(&'a self, address: IpAddr, session: &'a Session) -> BoxFuture<'a, TopResult<()>> {
        Box::pin(async move {
            if session.idle {
                return Err("the server ends only operations and transactions, and this connection has neither".into());
            }
            let mut client = self.borrow_client(address).await?;
            let is_meant = |found: &Document| id(found) == session.id && incarnation(found) == session.incarnation;
            let operation = operations(&mut client).await?.into_iter().find(is_meant);
            let operation = operation.ok_or("the operation has already ended")?;
            let command = match operation.get("opid") {
                Some(id) => doc! { "killOp": 1, "op": id.clone() },
                None => doc! { "killAllSessionsByPattern": [{ "lsid": operation.get_document("lsid")?.clone() }] },
            };
            match client.admin(command.clone()).await {
                // The pilot's role may only watch, and a full server takes no second connection.
                Err(error) if error.has_code(code::UNAUTHORIZED) && self.access.key_file.is_some() => {
                    client.admin(doc! { "logout": 1 }).await?;
                    self.access.log_in_as_member(&mut client).await?;
                    client.admin(command).await?
                }
                result => result?,
            };
            self.return_client(client).await;
            Ok(())
        })
    }
}

impl Mongo {
    /// The server reserves no connection, so that of the check for commits is used. The check never waits for it.
    async fn borrow_client(&self, address: IpAddr) -> Result<Client, WireError> {
        let kept = timeout(BORROW_WITHIN, self.commits.lock()).await.ok().and_then(|mut commits| commits.client.take());
        match kept {
            Some(client) => Ok(client),
            None => self.connect(address).await,
        }
    }

    async fn return_client(&self, client: Client) {
        if client.is_usable()
            && let Ok(mut commits) = timeout(BORROW_WITHIN, self.commits.lock()).await
        {
            commits.client.get_or_insert(client);
        }
    }
}

async fn read(client: &mut Client, pilot: Option<&str>) -> TopResult<Snapshot> {
    let mut snapshot = Snapshot::default();
    let mut owners = BTreeMap::new();
    for operation in operations(client).await? {
        owners.extend(logical_session(&operation).map(|uuid| (uuid, id(&operation))));
        snapshot.sessions.push(session(&operation, pilot));
    }
    if snapshot.sessions.iter().any(|session| session.wait == "lock") {
        let linked = link(client, &mut snapshot.sessions, &owners).await;
        snapshot.optional("who blocks whom", linked);
    }
    if snapshot.sessions.iter().any(|session| !session.protected) {
        snapshot.add_samples(sample(client, pilot).await);
    }
    let slow = slow_log::read(client).await;
    let table = snapshot.optional("slow operations", slow);
    snapshot.tables.extend(table.filter(|table| !table.rows.is_empty()));
    let collections = collections(client).await;
    let table = snapshot.optional("the busiest collections", collections);
    snapshot.tables.extend(table);
    Ok(snapshot)
}

/// The log has only the operations above `slowOpThresholdMs`.
async fn sample(client: &mut Client, pilot: Option<&str>) -> TopResult<Table> {
    let mut samples = Samples::begin();
    while samples.is_due().await {
        let mut running = Vec::new();
        for operation in current(client, false).await? {
            let Session { database, wait, statement, idle, protected, .. } = session(&operation, pilot);
            if !idle && !protected && !statement.is_empty() {
                let wait = if wait.is_empty() { text(&operation, "planSummary").to_owned() } else { wait };
                running.push(Running { database, wait, statement });
            }
        }
        samples.add(running);
    }
    Ok(samples.into_table("Operations by sampled sessions, with their wait or plan"))
}

async fn operations(client: &mut Client) -> Result<Vec<Document>, WireError> {
    current(client, true).await
}

async fn current(client: &mut Client, with_idle: bool) -> Result<Vec<Document>, WireError> {
    let pipeline = vec![
        doc! { "$currentOp": { "allUsers": true, "idleConnections": with_idle, "truncateOps": true } },
        doc! { "$match": { "$or": [{ "active": true }, { "client": { "$exists": true } }] } },
        doc! { "$project": {
            "opid": 1, "connectionId": 1, "lsid": 1, "client": 1, "appName": 1, "clientMetadata.driver.name": 1,
            "effectiveUsers.user": 1, "active": 1, "desc": 1, "ns": 1, "command": 1, "planSummary": 1, "msg": 1,
            "microsecs_running": 1, "waitingForLock": 1, "waitingForFlowControl": 1, "writeConflicts": 1,
            "waitForWriteConcernDurationMillis": 1, "currentQueue.name": 1,
            "transaction.timeOpenMicros": 1, "transaction.startWallClockTime": 1,
        } },
    ];
    client.all("admin", doc! { "aggregate": 1, "pipeline": pipeline, "cursor": {}, "maxTimeMS": MAX_MILLIS }).await
}

fn at<'a>(document: &'a Document, path: &str) -> Option<&'a Bson> {
    match path.split_once('.') {
        Some((section, rest)) => at(document.get_document(section).ok()?, rest),
        None => document.get(path),
    }
}

fn text<'a>(document: &'a Document, path: &str) -> &'a str {
    at(document, path).and_then(Bson::as_str).unwrap_or_default()
}

fn logical_session(operation: &Document) -> Option<String> {
    let Bson::Binary(uuid) = at(operation, "lsid.id")? else { return None };
    Some(uuid.to_uuid().ok()?.to_string())
}

fn id(operation: &Document) -> String {
    match (integer(operation, "opid"), logical_session(operation)) {
        (Some(id), _) => id.to_string(),
        (None, Some(uuid)) => format!("txn-{uuid:.8}"),
        (None, None) => text(operation, "desc").to_owned(),
    }
}

fn incarnation(operation: &Document) -> String {
    let session = logical_session(operation).unwrap_or_default();
    format!("{}/{session}/{}", text(operation, "client"), text(operation, "transaction.startWallClockTime"))
}

fn session(operation: &Document, pilot: Option<&str>) -> Session {
    let flag = |name: &str| operation.get_bool(name).unwrap_or(false);
    let seconds = |path: &str| at(operation, path).and_then(Bson::as_i64).map(|micros| micros as f64 / 1e6);
    let user = documents(operation, "effectiveUsers").next().map_or("", |user| text(user, "user"));
    // Every driver names itself. The pilots and the server's own threads do not.
    let driver = text(operation, "clientMetadata.driver.name");
    let is_member = user == "__system" || MEMBER_DRIVERS.iter().any(|name| driver.starts_with(name));
    let is_internal = driver.is_empty() || is_member || Some(user) == pilot;
    let mut command = operation.get_document("command").cloned().unwrap_or_default();
    for field in ENVELOPE {
        command.remove(field);
    }
    let transaction_seconds = seconds("transaction.timeOpenMicros");
    // A driver's monitor always has a `hello` waiting.
    let is_active = flag("active") && !command.contains_key("maxAwaitTimeMS");
    let state = match (is_active, transaction_seconds) {
        (true, _) if text(operation, "planSummary") == "COLLSCAN" => "active (COLLSCAN)",
        (true, _) => "active",
        (false, Some(_)) => "idle in transaction",
        (false, None) => "idle",
    };
    let wait = match integer(operation, "writeConflicts") {
        _ if flag("waitingForLock") => "lock".to_owned(),
        _ if flag("waitingForFlowControl") => "flow control".to_owned(),
        _ if operation.contains_key("waitForWriteConcernDurationMillis") => "write concern".to_owned(),
        _ if at(operation, "currentQueue.name").is_some() => "ticket".to_owned(),
        Some(conflicts @ 1..) => format!("{conflicts} write conflicts"),
        Some(_) | None => text(operation, "msg").to_owned(),
    };
    let has_conflicts = wait.ends_with("write conflicts");
    let wait_object = if has_conflicts { format!("a document of {}", text(operation, "ns")) } else { String::new() };
    // The pilots' commands may hold passwords.
    let hides_command = command.is_empty() || (is_internal && !command.contains_key("createIndexes"));
    let host = text(operation, "client").rsplit_once(':').map_or(text(operation, "desc"), |(host, _port)| host);
    Session {
        id: id(operation),
        incarnation: incarnation(operation),
        user: user.to_owned(),
        database: text(operation, "ns").to_owned(),
        client: format!("{host} {}", text(operation, "appName")).trim().to_owned(),
        state: state.to_owned(),
        idle: state == "idle" || (is_internal && wait.is_empty()),
        // The age of a monitor's `hello` would make its connection look as if it had just been used.
        seconds: seconds("microsecs_running").filter(|_| is_active),
        transaction_seconds,
        wait,
        wait_object,
        blocked_by: Vec::new(),
        statement: if hides_command { String::new() } else { shortened(&command.to_string()) },
        protected: is_internal,
    }
}

/// `owners` has the ID for each logical session, by which alone the locks of an idle transaction are known.
async fn link(client: &mut Client, sessions: &mut [Session], owners: &BTreeMap<String, String>) -> TopResult<()> {
    let reply = client.admin(doc! { "lockInfo": 1, "maxTimeMS": MAX_MILLIS }).await?;
    let owner = |request: &Document| {
        let running = request.get_document("clientInfo").ok().and_then(|client| integer(client, "opid"));
        let idle = || text(request, "debugInfo").split(['"', ' ', ',']).find_map(|part| owners.get(part)).cloned();
        running.map(|id| id.to_string()).or_else(idle)
    };
    let mut requests = Vec::new();
    for resource in documents(&reply, "lockInfo").filter(|resource| documents(resource, "pending").next().is_some()) {
        for list in ["granted", "pending"] {
            for request in documents(resource, list) {
                requests
                    .extend(owner(request).map(|id| (text(resource, "resourceId"), id, text(request, "mode"), list)));
            }
        }
    }
    let mut listed = Vec::new();
    for (resource, session, mode, list) in &requests {
        listed.push(Lock { resource, session, mode, is_granted: *list == "granted" });
    }
    locks::link(sessions, &listed, |a, b| matches!((a, b), ("X", _) | (_, "X") | ("S", "IX") | ("IX", "S")));
    locks::name_objects(sessions, &listed, describe);
    Ok(())
}

/// `collection shop.items` for `{HASH: Collection, NUMBER, shop.items}`.
fn describe(resource: &str) -> String {
    let inner = resource.strip_suffix('}').and_then(|rest| rest.split_once(": ")).map_or(resource, |(_, inner)| inner);
    let parts: Vec<&str> = inner.splitn(3, ", ").collect();
    match parts[..] {
        [kind, _, name] => format!("{} {name}", kind.to_lowercase()),
        [kind, _] => format!("a {} lock", kind.to_lowercase()),
        _ => resource.to_owned(),
    }
}

async fn collections(client: &mut Client) -> TopResult<Table> {
    let reply = client.admin(doc! { "top": 1, "maxTimeMS": MAX_MILLIS }).await?;
    let mut rows = Vec::new();
    for (name, usage) in reply.get_document("totals")? {
        let Some(usage) = usage.as_document().filter(|_| is_users(name)) else { continue };
        let number = |kind: &str, field: &str| integer(usage.get_document(kind).ok()?, field);
        let seconds = number("total", "time").map(|micros| micros as f64 / 1e6);
        rows.push(json!([seconds, number("readLock", "count"), number("writeLock", "count"), name]));
    }
    let columns = ["totalSeconds", "reads", "writes", "collection"];
    let table = Table::new("collections", "Busiest collections, since the server started", &columns, rows);
    Ok(table.ranked_by(&["totalSeconds"]).wide_only())
}

fn is_users(namespace: &str) -> bool {
    namespace.split_once('.').is_some_and(|(database, _)| !["admin", "config", "local"].contains(&database))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_resource_names_its_object() {
        assert_eq!(describe("{6917529027641081857: Collection, 1, shop.items}"), "collection shop.items");
        assert_eq!(describe("{1152921504606846979: Global, 3}"), "a global lock");
    }

    #[test]
    fn monitor_of_a_driver_is_idle_and_has_no_age() {
        let operation = doc! {
            "active": true,
            "microsecs_running": 200_000_i64,
            "clientMetadata": { "driver": { "name": "PyMongo" } },
            "command": { "hello": 1, "maxAwaitTimeMS": 500 },
        };
        let monitor = session(&operation, None);
        assert!(monitor.idle && monitor.seconds.is_none());
    }
}
