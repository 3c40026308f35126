//! Locks the role of a removed user with `NOLOGIN`. Its comment tells that lock from an administrator's, which is never undone.

use super::users::{COMMENT, comment, recorded_grant};
use crate::sql::{Connection, SqlError, identifier, literal};
use driver_core::accounts::OpenAccount;
use serde_json::{Map, Value};

/// The field of the comment's JSON.
const LOCKED: &str = "locked";

pub(super) async fn open_accounts(session: &Connection) -> Result<Vec<OpenAccount>, SqlError> {
    let query = "SELECT rolname, shobj_description(oid, 'pg_authid') FROM pg_authid WHERE rolcanlogin";
    let mut accounts = Vec::new();
    for row in session.rows(query).await? {
        if mark(row.text(1)).is_some_and(|mark| !mark.contains_key(LOCKED)) {
            accounts
                .push(OpenAccount { name: row.text(0).to_owned(), has_grant: recorded_grant(row.text(1)).is_some() });
        }
    }
    Ok(accounts)
}

pub(super) async fn lock(session: &Connection, role: &str) -> Result<(), SqlError> {
    let Some(mut mark) = read_mark(session, role).await? else { return Ok(()) };
    mark.insert(LOCKED.to_owned(), Value::Bool(true));
    alter(session, role, "NOLOGIN", mark).await
}

/// Does nothing unless [`lock`] has locked the role.
pub(super) async fn unlock(session: &Connection, role: &str) -> Result<(), SqlError> {
    let Some(mut mark) = read_mark(session, role).await? else { return Ok(()) };
    if mark.remove(LOCKED).is_none() {
        return Ok(());
    }
    alter(session, role, "LOGIN", mark).await
}

/// The two statements are one transaction.
async fn alter(session: &Connection, role: &str, option: &str, mark: Map<String, Value>) -> Result<(), SqlError> {
    let comment = comment(role, &Value::Object(mark).to_string());
    session.execute(&format!("ALTER ROLE {} {option}; {comment}", identifier(role))).await
}

async fn read_mark(session: &Connection, role: &str) -> Result<Option<Map<String, Value>>, SqlError> {
    let query = format!("SELECT shobj_description(oid, 'pg_authid') FROM pg_authid WHERE rolname = {}", literal(role));
    Ok(session.rows(&query).await?.first().and_then(|row| mark(row.text(0))))
}

fn mark(comment: &str) -> Option<Map<String, Value>> {
    serde_json::from_str(comment.strip_prefix(COMMENT)?).ok()
}
