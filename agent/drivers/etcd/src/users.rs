//! Creates the users, and enables authentication.

use crate::gateway::Gateway;
use crate::http::ApiError;
use driver_core::credentials::Credentials;
use serde_json::json;
use std::path::Path;

/// The user and the role that etcd requires. Only that role may change members or take snapshots, so the pilot has it too.
const ROOT: &str = "root";

/// Gives `root`, the superuser and the pilot's user the passwords in their Secrets. Safe to repeat.
///
/// Without a superuser, an existing `root` keeps its password, and a new one gets a password that nobody knows.
pub(crate) async fn set_up(gateway: &mut Gateway, pilot: &Path, superuser: Option<&Path>) -> Result<(), ApiError> {
    let read = |secret: &Path| Credentials::read(secret).map_err(|error| ApiError::Denied(error.to_string()));
    let (pilot, superuser) = (read(pilot)?, superuser.map(read).transpose()?);
    create(gateway, "auth/role/add", json!({ "name": ROOT })).await?;
    match &superuser {
        Some(superuser) => {
            set_user(gateway, ROOT, &superuser.password).await?;
            if superuser.username != ROOT {
                set_user(gateway, &superuser.username, &superuser.password).await?;
            }
        }
        None => {
            let password = hex::encode(rand::random::<[u8; 24]>());
            create(gateway, "auth/user/add", json!({ "name": ROOT, "password": password })).await?;
            grant(gateway, ROOT).await?;
        }
    }
    set_user(gateway, &pilot.username, &pilot.password).await?;
    gateway.command("auth/enable", json!({})).await
}

async fn set_user(gateway: &mut Gateway, name: &str, password: &str) -> Result<(), ApiError> {
    let user = json!({ "name": name, "password": password });
    if !create(gateway, "auth/user/add", user.clone()).await? {
        gateway.command("auth/user/changepw", user).await?;
    }
    grant(gateway, name).await
}

async fn grant(gateway: &mut Gateway, name: &str) -> Result<(), ApiError> {
    gateway.command("auth/user/grant", json!({ "user": name, "role": ROOT })).await
}

/// Returns false if it exists already.
async fn create(gateway: &mut Gateway, path: &'static str, body: serde_json::Value) -> Result<bool, ApiError> {
    match gateway.command(path, body).await {
        Ok(()) => Ok(true),
        Err(error) if error.says("already exists") => Ok(false),
        Err(error) => Err(error),
    }
}
