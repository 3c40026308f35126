//! What the pilot's role allows, and whether a connection has all of it.

use crate::wire::{Client, WireError, documents};
use bson::{Bson, Document, doc};

/// The pilot's role in the database `admin`.
pub(crate) const ROLE: &str = "pilotmesh";
/// The built-in role that it includes.
pub(crate) const MONITOR: &str = "clusterMonitor";

/// What the pilot needs beyond [`MONITOR`]. The oplog is the only data that it can read.
pub(crate) fn privileges() -> Vec<Document> {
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

/// Whether the user of this connection may do all that the pilot does.
pub(crate) async fn is_held(client: &mut Client) -> Result<bool, WireError> {
    let status = client.admin(doc! { "connectionStatus": 1, "showPrivileges": true }).await?;
    Ok(suffices(status.get_document("authInfo")?))
}

/// Whether this entry of a list of roles names that role of the database `admin`.
pub(crate) fn is_named(role: &Document, name: &str) -> bool {
    role.get_str("role").is_ok_and(|own| own == name) && role.get_str("db").is_ok_and(|database| database == "admin")
}

/// The role's name alone proves nothing, because an administrator or a dump can change what it allows.
fn suffices(login: &Document) -> bool {
    let has = |name: &str| documents(login, "authenticatedUserRoles").any(|role| is_named(role, name));
    has("root") || (has(MONITOR) && privileges().iter().all(|needed| allows(login, needed)))
}

fn allows(login: &Document, needed: &Document) -> bool {
    let held = documents(login, "authenticatedUserPrivileges");
    let on_resource = held.filter(|privilege| privilege.get("resource") == needed.get("resource"));
    let allowed: Vec<&Bson> = on_resource.flat_map(actions).collect();
    actions(needed).iter().all(|action| allowed.contains(&action))
}

fn actions(privilege: &Document) -> &[Bson] {
    privilege.get_array("actions").map(Vec::as_slice).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(names: &[&str], privileges: Vec<Document>) -> Document {
        let roles: Vec<Document> = names.iter().map(|name| doc! { "role": *name, "db": "admin" }).collect();
        doc! { "authenticatedUserRoles": roles, "authenticatedUserPrivileges": privileges }
    }

    #[test]
    fn monitoring_user_needs_the_role() {
        assert!(!suffices(&login(&[MONITOR], Vec::new())));
        assert!(suffices(&login(&["root"], Vec::new())));
        assert!(suffices(&login(&[ROLE, MONITOR], privileges())));
    }

    #[test]
    fn role_that_has_lost_anything_does_not_suffice() {
        assert!(!suffices(&login(&[ROLE], privileges())));
        let mut fewer = privileges();
        fewer[0].get_array_mut("actions").unwrap().pop();
        assert!(!suffices(&login(&[ROLE, MONITOR], fewer)));
    }
}
