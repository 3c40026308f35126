//! The pilot's role and user, and the superuser.

use crate::access::read_user;
use crate::wire::{Client, WireError, code};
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

/// Gives the pilot's user and the superuser the passwords in their Secrets. They keep any further roles. Safe to repeat.
pub(crate) async fn set_up(client: &mut Client, pilot: &Path, superuser: Option<&Path>) -> Result<(), WireError> {
    let pilot = read_user(pilot)?;
    let superuser = superuser.map(read_user).transpose()?;
    if superuser.as_ref().is_some_and(|other| other.username == pilot.username && *other != pilot) {
        return Err(WireError::Unsafe("two Secrets give one user different passwords: rename the pilot's".to_owned()));
    }
    let role = |command: &str| doc! { command: ROLE, "privileges": privileges(), "roles": ["clusterMonitor"] };
    match client.admin(durable(role("createRole"))).await {
        Err(error) if error.has_code(code::ROLE_EXISTS) => client.admin(durable(role("updateRole"))).await?,
        result => result?,
    };
    if let Some(superuser) = &superuser {
        set_user(client, superuser, "root").await?;
    }
    set_user(client, &pilot, ROLE).await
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
