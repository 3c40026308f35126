//! The pilot's role and user, and the superuser.

use crate::access::{Access, read_user};
use crate::wire::{Client, Endpoint, WireError, code, documents};
use bson::{Document, doc};
use driver_core::credentials::Credentials;
use std::path::Path;

/// The pilot's role in the database `admin`.
const ROLE: &str = "pilotmesh";

/// What the pilot needs beyond `clusterMonitor`. The oplog is the only data that it can read.
fn privileges() -> Vec<Document> {
    let on_cluster = [
        "replSetConfigure",
        "replSetStateChange",
        "setFeatureCompatibilityVersion",
        "rotateCertificates",
        "fsync",
        "unlock",
        "appendOplogNote",
    ];
    vec![
        doc! { "resource": { "cluster": true }, "actions": on_cluster.to_vec() },
        doc! { "resource": { "db": "local", "collection": "oplog.rs" }, "actions": ["find"] },
        doc! { "resource": { "db": "", "collection": "" }, "actions": ["listCollections"] },
    ]
}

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

/// On a live primary, makes the pilot's Secret work. It never changes the password of a user that others may depend on.
pub(crate) async fn repair(access: &Access, primary: &Endpoint) -> Result<(), WireError> {
    let Some(secret) = &access.credentials else { return Ok(()) };
    let pilot = read_user(secret)?;
    let name = pilot.username.as_str();
    let mut client = access.connect_as_member(primary).await?;
    set_role(&mut client).await?;
    match access.connect(primary).await {
        Ok(_) => return client.admin(durable(doc! { "grantRolesToUser": name, "roles": [ROLE] })).await.map(drop),
        Err(WireError::Denied(_) | WireError::Server { .. }) => {}
        Err(error) => return Err(error),
    }
    if has_other_roles(&client.admin(doc! { "usersInfo": name }).await?) {
        return Err(WireError::Unsafe(format!(
            "the user `{name}` refuses the password in the pilot's Secret, and is left as it is because it has roles of your \
             own: correct the password there, or put a new username there, which the pilot then creates"
        )));
    }
    set_user(&mut client, &pilot, ROLE).await
}

/// Whether the user of this connection may do all that the pilot does.
pub(crate) async fn has_role(client: &mut Client) -> Result<bool, WireError> {
    let status = client.admin(doc! { "connectionStatus": 1 }).await?;
    Ok(suffices(status.get_document("authInfo")?))
}

fn suffices(login: &Document) -> bool {
    documents(login, "authenticatedUserRoles").any(|role| is_role(role, ROLE) || is_role(role, "root"))
}

/// Reads a reply to `usersInfo`.
fn has_other_roles(reply: &Document) -> bool {
    documents(reply, "users").any(|user| documents(user, "roles").any(|role| !is_role(role, ROLE)))
}

fn is_role(role: &Document, name: &str) -> bool {
    role.get_str("role").is_ok_and(|own| own == name) && role.get_str("db").is_ok_and(|database| database == "admin")
}

async fn set_role(client: &mut Client) -> Result<(), WireError> {
    let role = |command: &str| doc! { command: ROLE, "privileges": privileges(), "roles": ["clusterMonitor"] };
    match client.admin(durable(role("createRole"))).await {
        Err(error) if error.has_code(code::ROLE_EXISTS) => client.admin(durable(role("updateRole"))).await.map(drop),
        result => result.map(drop),
    }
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

fn durable(mut command: Document) -> Document {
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

    #[test]
    fn monitoring_user_needs_the_role() {
        for (name, expected) in [("clusterMonitor", false), ("root", true), (ROLE, true)] {
            assert_eq!(suffices(&doc! { "authenticatedUserRoles": roles(&[name]) }), expected, "{name}");
        }
    }
}
