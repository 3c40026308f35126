//! Repairs the pilot's user and role in OpenSearch's security index, as the superuser.
//!
//! Elasticsearch needs none of this: its API cannot change the users in a file. Each pilot that is refused repairs without a
//! command, because every operation waits for it.

use crate::client::{ApiError, Client, Endpoint};
use crate::probe::Contact;
use crate::security::{PRIVILEGES, ROLE, Security, SecurityError, User};
use crate::{Product, Search};
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::Duration;
use tokio::task::{JoinError, JoinHandle};
use tokio::time::{Instant, sleep, timeout};

const API: &str = "/_plugins/_security/api";
const REPAIR_WITHIN: Duration = Duration::from_secs(30);
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// A changed Secret reaches the pods at different times. Until then, the pilots would set the old and the new password in turns.
const ROTATED_AFTER: Duration = Duration::from_secs(180);

/// What one probe leaves for the next.
#[derive(Default)]
pub(super) struct Repair {
    refused_since: Option<Instant>,
    /// It ends when the next one may start.
    task: Option<JoinHandle<()>>,
}

#[derive(Debug, thiserror::Error)]
enum RepairError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Secret(#[from] SecurityError),
    #[error(transparent)]
    Thread(#[from] JoinError),
    #[error(
        "the user `{0}` has roles of your own, and is left as it is: correct the password in the pilot's Secret, or put a new \
         username there, which the pilot then creates"
    )]
    Shared(String),
}

impl Search {
    /// Starts a repair if the server has refused the pilot. The users of an adopted cluster are not the pilots' to change.
    pub(super) fn repair_account(&self, repair: &mut Repair, contact: Contact, address: IpAddr) {
        if contact != Contact::Denied || self.product != Product::OpenSearch || self.member.adopted {
            repair.refused_since = None;
            return;
        }
        let is_rotated = repair.refused_since.get_or_insert_with(Instant::now).elapsed() >= ROTATED_AFTER;
        if repair.task.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        let Some(security) = Security::of(&self.settings) else { return };
        let superuser = Endpoint { credentials: self.settings.superuser.clone(), ..self.endpoint(address) };
        repair.task = Some(tokio::spawn(async move {
            let result = timeout(REPAIR_WITHIN, set_up(Client::new(superuser), security, is_rotated)).await;
            if let Err(error) = result.unwrap_or(Err(ApiError::TimedOut.into())) {
                tracing::warn!(%error, "cannot repair the pilot's user with the superuser's Secret");
            }
            sleep(RETRY_AFTER).await;
        }));
    }
}

async fn set_up(mut client: Client, security: Security, is_rotated: bool) -> Result<(), RepairError> {
    let hashed = tokio::task::spawn_blocking(move || security.pilot_user(Product::OpenSearch)).await?;
    let User { name, hash } = hashed?;
    include(&mut client, "roles", "cluster_permissions", &PRIVILEGES).await?;
    include(&mut client, "rolesmapping", "users", &[name.as_str()]).await?;
    if let Some(user) = find(&mut client, "internalusers", &name).await? {
        if !is_rotated {
            return Ok(());
        }
        let mappings: Value = client.get(&format!("{API}/rolesmapping")).await?;
        if has_other_roles(&name, &user, &mappings) {
            return Err(RepairError::Shared(name));
        }
    }
    client.send(Method::PUT, &format!("{API}/internalusers/{name}"), Some(&json!({ "hash": hash }))).await?;
    tracing::info!("set up the pilot's user from its Secret");
    Ok(())
}

/// Adds what is missing to a list of the pilot's role or of its mapping, and removes nothing.
async fn include(client: &mut Client, kind: &str, list: &str, wanted: &[&str]) -> Result<(), ApiError> {
    let path = format!("{API}/{kind}/{ROLE}");
    let Some(found) = find(client, kind, ROLE).await? else {
        return client.send(Method::PUT, &path, Some(&json!({ list: wanted }))).await.map(drop);
    };
    let missing = wanted.iter().filter(|item| !contains(&found[list], item));
    let patch: Vec<Value> =
        missing.map(|item| json!({ "op": "add", "path": format!("/{list}/-"), "value": item })).collect();
    if patch.is_empty() {
        return Ok(());
    }
    client.send(Method::PATCH, &path, Some(&Value::Array(patch))).await.map(drop)
}

async fn find(client: &mut Client, kind: &str, name: &str) -> Result<Option<Value>, ApiError> {
    match client.get::<Value>(&format!("{API}/{kind}/{name}")).await {
        Ok(found) => Ok(found.get(name).cloned()),
        Err(ApiError::Status { status: StatusCode::NOT_FOUND, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

pub(crate) fn contains(list: &Value, item: &str) -> bool {
    list.as_array().is_some_and(|items| items.iter().any(|own| own == item))
}

fn has_other_roles(name: &str, user: &Value, mappings: &Value) -> bool {
    let has_any = |field: &str| user[field].as_array().is_some_and(|roles| !roles.is_empty());
    let mut mappings = mappings.as_object().into_iter().flatten();
    let is_mapped = mappings.any(|(role, mapping)| role != ROLE && contains(&mapping["users"], name));
    is_mapped || has_any("backend_roles") || has_any("opendistro_security_roles")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_user_without_other_roles_gets_a_new_password() {
        let plain = json!({ "backend_roles": [] });
        let own = json!({ "pilotmesh": { "users": ["pilot"] }, "all_access": { "users": ["admin"] } });
        assert!(!has_other_roles("pilot", &plain, &own));
        assert!(has_other_roles("admin", &plain, &own));
        assert!(has_other_roles("pilot", &json!({ "backend_roles": ["shop"] }), &own));
    }
}
