//! Passwords and TLS.

use super::Mongo;
use crate::database::mongodb::pymongo::{Connection, PATIENT, PymongoError};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::secrets::{PILOT_USER, secret};
use crate::scenario::sandbox::voters::{Inspector, admin, contacts, security};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;

const PROBE_EVERY: Duration = Duration::from_millis(200);
const UNAUTHORIZED: i64 = 13;
const AUTHENTICATION_FAILED: i64 = 18;

async fn read(member: SocketAddr, settings: &WriterSettings, limit: Duration) -> Result<(), PymongoError> {
    let connection = Connection::to_member(member, settings);
    connection.command("orders", "find", json!({ "find": "orders" }), limit).await.map(drop)
}

pub(super) async fn form_closed(stage: &mut Stage) -> Result<(), StoryError> {
    security::form_closed::<Mongo>(stage, read_briefly, UNAUTHORIZED).await
}

async fn read_briefly(member: SocketAddr, settings: WriterSettings) -> Result<(), PymongoError> {
    read(member, &settings, PROBE_EVERY).await
}

/// Only the administrator reads an application's data, and only with TLS.
pub(super) async fn access_is_restricted(stage: &mut Stage) -> Result<(), StoryError> {
    Mongo::await_clean(stage).await?;
    let admin = admin(stage)?;
    let (name, _) = admin.role.clone().unwrap_or_default();
    let file = secret(&stage.sandbox.options().layout, PILOT_USER).join("password");
    let pilot = (PILOT_USER.to_owned(), std::fs::read_to_string(file).map_err(failed)?);
    let refused = [
        ("a client without a user", None, UNAUTHORIZED),
        ("a client with a wrong password", Some((name, "wrong".to_owned())), AUTHENTICATION_FAILED),
        ("the pilot's user", Some(pilot), UNAUTHORIZED),
    ];
    for member in contacts(stage) {
        read(member, &admin, PATIENT).await.map_err(failed)?;
        for (who, role, code) in &refused {
            let result = read(member, &WriterSettings { role: role.clone(), ..admin.clone() }, PATIENT).await;
            let is_refused = result.as_ref().is_err_and(|error| error.has_code(*code));
            must(is_refused, format!("{member} answered {who} with {result:?}"))?;
        }
        let result = read(member, &WriterSettings { tls: None, ..admin.clone() }, 5 * PROBE_EVERY).await;
        must(result.is_err(), format!("{member} answered a client without TLS"))?;
    }
    stage.evidence.fact("access", "only with TLS and a password; the pilot's user reads no collection", true);
    Ok(())
}
