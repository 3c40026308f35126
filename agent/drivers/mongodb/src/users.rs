//! The pilot's role and user, and the superuser.

use crate::access::{Access, read_user};
use crate::role::{MONITOR, ROLE, is_named, privileges};
use crate::wire::{Client, Endpoint, WireError, code, documents};
use bson::{Document, doc};
use driver_core::credentials::Credentials;
use std::path::Path;

/// In staged data, gives the pilot's user and the superuser the passwords in their Secrets. They keep any further roles. Safe to repeat.
pub(crate) async fn set_up(client: &mut Client, pilot: &Path, superuser: Option<&Path>) -> Result<(), WireError> {
    let pilot = read_user(pilot)?;
    let superuser = superuser.map(read_user).transpose()?;
    if superuser.as_ref().is_some_and(|other| other.username == pilot.username && *other != pilot) {
        return Err(WireError::Unsafe("two Secrets give one user different passwords: rename the pilot's".to_owned()));
    }
    set_role(client).await?;
    if let Some(superuser) = &superuser {
        set_user(client, superuser, "root").await?;
    }
    set_user(client, &pilot, ROLE).await
}

/// On a live primary, makes the pilot's Secret work. It changes no more than that takes, and never the password or the
/// restrictions of a user that others may depend on.
pub(crate) async fn repair(access: &Access, superuser: Option<&Path>, primary: &Endpoint) -> Result<(), WireError> {
    let Some(secret) = &access.credentials else { return Ok(()) };
    let pilot = read_user(secret)?;
    let name = pilot.username.as_str();
    let mut client = access.connect_as_member(primary).await?;
    if access.optional_passwords
        && let Some(secret) = superuser
    {
        // Every client has full access, so this takes nothing from anyone. The pilot's own user follows it.
        set_user(&mut client, &read_user(secret)?, "root").await?;
    }
    set_role(&mut client).await?;
    if can_log_in(access, primary).await? {
        return client.admin(durable(doc! { "grantRolesToUser": name, "roles": [ROLE] })).await.map(drop);
    }
    if has_other_roles(&client.admin(doc! { "usersInfo": name }).await?) {
        return Err(WireError::Unsafe(format!(
            "the user `{name}` refuses the password in the pilot's Secret, and is left as it is because it has roles of your \
             own: correct the password there, or put a new username there, which the pilot then creates"
        )));
    }
    set_user(&mut client, &pilot, ROLE).await?;
    // The server answers a login from an address that is not allowed as it answers a wrong password.
    for (command, subject) in [("updateUser", name), ("updateRole", ROLE)] {
        if can_log_in(access, primary).await? {
            return Ok(());
        }
        client.admin(durable(doc! { command: subject, "authenticationRestrictions": [] })).await?;
    }
    access.connect(primary).await.map(drop)
}

async fn can_log_in(access: &Access, primary: &Endpoint) -> Result<bool, WireError> {
    match access.connect(primary).await {
        Ok(_) => Ok(true),
        Err(WireError::Denied(_) | WireError::Server { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Reads a reply to `usersInfo`.
fn has_other_roles(reply: &Document) -> bool {
    documents(reply, "users").any(|user| documents(user, "roles").any(|role| !is_named(role, ROLE)))
}

/// An existing role keeps what an administrator has added to it.
async fn set_role(client: &mut Client) -> Result<(), WireError> {
    match client.admin(durable(doc! { "createRole": ROLE, "privileges": privileges(), "roles": [MONITOR] })).await {
        Err(error) if error.has_code(code::ROLE_EXISTS) => {}
        result => return result.map(drop),
    }
    client.admin(durable(doc! { "grantRolesToRole": ROLE, "roles": [MONITOR] })).await?;
    client.admin(durable(doc! { "grantPrivilegesToRole": ROLE, "privileges": privileges() })).await.map(drop)
}

async fn set_user(client: &mut Client, user: &Credentials, role: &str) -> Result<(), WireError> {
    let name = user.username.as_str();
    let password = user.password.as_str();
    match client.admin(durable(doc! { "createUser": name, "pwd": password, "roles": [role] })).await {
        Err(error) if error.has_code(code::USER_EXISTS) => {}
        result => return result.map(drop),
    }
    // The password comes last, because a working login counts as done.
    client.admin(durable(doc! { "grantRolesToUser": name, "roles": [role] })).await?;
    client.admin(durable(doc! { "updateUser": name, "pwd": password })).await.map(drop)
}

pub(crate) fn durable(mut command: Document) -> Document {
    command.insert("writeConcern", doc! { "w": "majority", "wtimeout": 15_000 });
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    fn roles(names: &[&str]) -> Vec<Document> {
        names.iter().map(|name| doc! { "role": *name, "db": "admin" }).collect()
    }

    #[test]
    fn only_a_user_without_other_roles_gets_a_new_password() {
        let is_shared = |names: &[&str]| has_other_roles(&doc! { "users": [{ "roles": roles(names) }] });
        assert!(is_shared(&["root"]));
        assert!(is_shared(&[ROLE, "clusterMonitor"]));
        assert!(!is_shared(&[ROLE]));
        assert!(!has_other_roles(&doc! { "users": [] }));
    }
}
