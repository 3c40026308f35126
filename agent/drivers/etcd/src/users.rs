//! Creates the users, enables authentication, and repairs the pilot's user.

use crate::gateway::Gateway;
use crate::http::ApiError;
use driver_core::credentials::Credentials;
use serde::Deserialize;
use serde_json::json;
use std::path::Path;

/// The user and the role that etcd requires. Only that role may change members or take snapshots, so the pilot has it too.
pub(crate) const ROOT: &str = "root";

/// The users in the cluster's Secrets.
pub(crate) struct Users {
    pilot: Credentials,
    superuser: Option<Credentials>,
}

/// What happens to an administrator that exists already.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Existing {
    Overwrite,
    Keep,
}

#[derive(Deserialize)]
struct User {
    #[serde(default)]
    roles: Vec<String>,
}

impl Users {
    pub(crate) fn read(pilot: &Path, superuser: Option<&Path>) -> Result<Self, ApiError> {
        let read = |secret: &Path| Credentials::read(secret).map_err(|error| ApiError::Denied(error.to_string()));
        Ok(Self { pilot: read(pilot)?, superuser: superuser.map(read).transpose()? })
    }

    /// In new or restored data, gives `root`, the superuser and the pilot's user the passwords in their Secrets. Safe to repeat.
    ///
    /// Without a superuser, an existing `root` keeps its password, and a new one gets a password that nobody knows.
    pub(crate) async fn set_up(&self, gateway: &mut Gateway) -> Result<(), ApiError> {
        self.set_up_with(gateway, Existing::Overwrite).await
    }

    /// Enables authentication in a live cluster. If it has been set up before, the administrators keep their passwords.
    pub(crate) async fn enable(&self, gateway: &mut Gateway) -> Result<(), ApiError> {
        // The pilot's user is created last.
        let was_set_up = find(gateway, &self.pilot.username).await?.is_some();
        self.set_up_with(gateway, if was_set_up { Existing::Keep } else { Existing::Overwrite }).await
    }

    async fn set_up_with(&self, gateway: &mut Gateway, existing: Existing) -> Result<(), ApiError> {
        create(gateway, "auth/role/add", json!({ "name": ROOT })).await?;
        match &self.superuser {
            Some(superuser) => {
                set_user(gateway, ROOT, &superuser.password, existing).await?;
                if superuser.username != ROOT {
                    set_user(gateway, &superuser.username, &superuser.password, existing).await?;
                }
            }
            None => set_user(gateway, ROOT, &hex::encode(rand::random::<[u8; 24]>()), Existing::Keep).await?,
        }
        grant(gateway, ROOT).await?;
        set_user(gateway, &self.pilot.username, &self.pilot.password, Existing::Overwrite).await?;
        gateway.command("auth/enable", json!({})).await
    }

    /// Makes the pilot's Secret work, through a client with the role `root`. `own` logs in as the pilot.
    pub(crate) async fn repair(&self, root: &mut Gateway, own: &mut Gateway, is_adopted: bool) -> Result<(), ApiError> {
        let name = self.pilot.username.as_str();
        match own.log_in().await {
            Ok(()) if own.lacks_authentication() => return Ok(()),
            Ok(()) => return grant(root, name).await,
            Err(ApiError::Denied(_)) => {}
            Err(error) => return Err(error),
        }
        if let Some(user) = find(root, name).await? {
            if self.may_be_shared(&user, is_adopted) {
                return Err(ApiError::Unsafe(format!(
                    "the user `{name}` refuses the password in the pilot's Secret, and is left as it is because others may \
                     use it: correct the password there, or put a new username there, which the pilot then creates"
                )));
            }
            // A user that was added without a password cannot be given one.
            root.command("auth/user/delete", json!({ "name": name })).await?;
        }
        set_user(root, name, &self.pilot.password, Existing::Overwrite).await
    }

    /// Whether the pilot's user may also be a person's or an application's.
    fn may_be_shared(&self, user: &User, is_adopted: bool) -> bool {
        let name = self.pilot.username.as_str();
        let is_administrator = name == ROOT || self.superuser.as_ref().is_some_and(|other| other.username == name);
        is_adopted || is_administrator || user.roles.iter().any(|role| role != ROOT)
    }
}

async fn find(gateway: &mut Gateway, name: &str) -> Result<Option<User>, ApiError> {
    match gateway.call("auth/user/get", json!({ "name": name })).await {
        Ok(user) => Ok(Some(user)),
        Err(error) if error.says("not found") => Ok(None),
        Err(error) => Err(error),
    }
}

async fn set_user(gateway: &mut Gateway, name: &str, password: &str, existing: Existing) -> Result<(), ApiError> {
    let user = json!({ "name": name, "password": password });
    if !create(gateway, "auth/user/add", user.clone()).await? {
        if existing == Existing::Keep {
            return Ok(());
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn is_shared(name: &str, roles: &[&str], is_adopted: bool) -> bool {
        let named = |name: &str| Credentials { username: name.to_owned(), password: String::new() };
        let users = Users { pilot: named(name), superuser: Some(named("admin")) };
        users.may_be_shared(&User { roles: roles.iter().map(|role| (*role).to_owned()).collect() }, is_adopted)
    }

    #[test]
    fn only_a_user_that_is_the_pilots_alone_gets_a_new_password() {
        assert!(!is_shared("pilot", &[ROOT], false));
        assert!(!is_shared("pilot", &[], false));
        assert!(is_shared("pilot", &[ROOT], true));
        assert!(is_shared("pilot", &[ROOT, "shop"], false));
        assert!(is_shared("admin", &[ROOT], false));
        assert!(is_shared(ROOT, &[ROOT], false));
    }
}
