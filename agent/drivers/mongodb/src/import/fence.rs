//! Blocks the users' writes in the source's whole replica set.

use super::{check, oplog, sides, verdict};
use crate::launch::Launch;
use crate::wire::{Client, WireError, documents, integer};
use bson::{Document, doc};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome};

const BY_HAND: &str = "stop all clients and pass --writers-stopped";
/// The value of `userWriteBlockMode` while writes are blocked.
const BLOCKED: i64 = 2;
/// The fence waits for open transactions, and all other writers wait behind it.
const SET_WITHIN_MILLIS: i32 = 5000;
const TIME_LIMIT_EXPIRED: i32 = 50;
const UNAUTHORIZED: i32 = 13;
/// The actions that set the fence and show who could pass it, each with what grants it.
const NEEDED: [(&str, &str); 5] = [
    ("setUserWriteBlockMode", "the action setUserWriteBlockMode"),
    ("serverStatus", "the role clusterMonitor"),
    ("inprog", "the role clusterMonitor"),
    ("listDatabases", "the role clusterMonitor"),
    ("viewUser", "the action viewUser on all databases"),
];

async fn mode(source: &mut Client) -> Result<Option<i64>, WireError> {
    let status = source.admin(doc! { "serverStatus": 1 }).await?;
    Ok(status.get_document("repl").ok().and_then(|replication| integer(replication, "userWriteBlockMode")))
}

pub(crate) async fn is_set(source: &mut Client) -> Result<bool, WireError> {
    Ok(mode(source).await? == Some(BLOCKED))
}

/// Why the fence would not hold.
pub(super) async fn obstacle(call: &Call, source: &mut Client) -> Result<Option<String>, WireError> {
    if verdict(mode(source).await)? == Ok(None) {
        return Ok(Some(format!("only a replica set of 6.0 or later can be fenced: {BY_HAND}")));
    }
    let held = check::own_actions(source).await?;
    if let Some((_, grant)) = NEEDED.iter().find(|(action, _)| !held.contains(*action)) {
        return Ok(Some(format!("the account lacks {grant}: grant it, or {BY_HAND}")));
    }
    if oplog::searchable_position(call, source).await?.is_none() {
        return Ok(Some(format!("a write past the fence would go unseen: grant `read` on `local`, or {BY_HAND}")));
    }
    let client = verdict(busy_client(source, &call.source.host).await)?;
    Ok(client.unwrap_or_else(|error| Some(format!("the source does not show its clients ({error}): {BY_HAND}"))))
}

/// A client that the fence would disturb, or that would pass it.
pub(crate) async fn busy_client(source: &mut Client, host: &str) -> Result<Option<String>, WireError> {
    let builds = source.admin(doc! { "currentOp": 1, "command.createIndexes": { "$exists": true } }).await?;
    if let Some(build) = documents(&builds, "inprog").next() {
        let collection = build.get_document("command")?.get_str("createIndexes")?;
        return Ok(Some(format!("the fence would abort an index build on {collection:?}: promote after it")));
    }

    let pipeline = [
        doc! { "$currentOp": { "allUsers": true, "idleConnections": true } },
        // The pilots' connections name no driver.
        doc! { "$match": { "clientMetadata": { "$exists": true } } },
        doc! { "$unwind": "$effectiveUsers" },
        doc! { "$group": { "_id": "$effectiveUsers" } },
        doc! { "$match": { "_id.db": { "$ne": "local" } } },
    ];
    for connected in source.all("admin", doc! { "aggregate": 1, "pipeline": pipeline.to_vec(), "cursor": {} }).await? {
        let user = connected.get_document("_id")?;
        let name = user.get_str("user")?;
        if !checks_privileges(source).await? {
            return Ok(Some(format!(
                "a client of {host} is connected as {name:?}, and without authorization every user can pass the fence: stop \
                 it, or have it connect without a user"
            )));
        }
        let reply = source.admin(doc! { "usersInfo": user, "showPrivileges": true }).await?;
        // An identity provider gives it its roles.
        if user.get_str("db")? == "$external" && documents(&reply, "users").next().is_none() {
            return Ok(Some(format!(
                "a client of {host} is connected as {name:?}, whose roles are unknown and may pass the fence: stop it"
            )));
        }
        let passes =
            |found: &Document| check::actions(found, "inheritedPrivileges").contains("bypassWriteBlockingMode");
        if documents(&reply, "users").any(passes) {
            return Ok(Some(format!(
                "a client of {host} is connected as {name:?}, which can pass the fence: stop it, or give it an ordinary user"
            )));
        }
    }
    Ok(None)
}

async fn checks_privileges(source: &mut Client) -> Result<bool, WireError> {
    match source.admin(doc! { "getCmdLineOpts": 1 }).await {
        Ok(reply) => Ok(reply.get_document("parsed")?.get_document("security").is_ok_and(enables_authorization)),
        Err(error) if error.has_code(UNAUTHORIZED) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Authentication between members implies it.
fn enables_authorization(security: &Document) -> bool {
    let is_asked = security.get_str("authorization").is_ok_and(|mode| mode == "enabled");
    let is_implied = security.contains_key("keyFile") || security.contains_key("clusterAuthMode");
    (is_asked || is_implied) && !security.get_bool("transitionToAuth").unwrap_or(false)
}

/// Returns the command that lifts the fence, as a user would type it. There is none if the pilots do not set the fence.
pub(super) async fn prepare(call: &Call, source: &mut Client) -> Outcome<Vec<String>> {
    if !call.import.fences() {
        return Ok(Vec::new());
    }
    if let Some(why) = obstacle(call, source).await? {
        return Err(Failure::Refused(why));
    }
    let lift = "db.adminCommand({setUserWriteBlockMode: 1, global: false})".to_owned();
    Ok(if is_set(source).await? { Vec::new() } else { vec![lift] })
}

pub(super) async fn set(launch: &Launch, call: &Call, is_blocked: bool) -> Outcome {
    let mut source = sides::source(call).await?;
    sides::await_majority(launch).await?;
    let limit = if is_blocked { SET_WITHIN_MILLIS } else { 0 };
    match source.admin(doc! { "setUserWriteBlockMode": 1, "global": is_blocked, "maxTimeMS": limit }).await {
        Err(error) if error.has_code(TIME_LIMIT_EXPIRED) => Err(Failure::Refused(
            "a long transaction or a lagging member of the source holds up the fence: promote after it".to_owned(),
        )),
        result => Ok(result.map(drop)?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_file_enables_authorization_except_in_the_transition() {
        assert!(enables_authorization(&doc! { "authorization": "enabled" }));
        assert!(enables_authorization(&doc! { "keyFile": "key" }));
        assert!(!enables_authorization(&doc! { "keyFile": "key", "transitionToAuth": true }));
        assert!(!enables_authorization(&doc! { "authorization": "disabled" }));
    }
}
