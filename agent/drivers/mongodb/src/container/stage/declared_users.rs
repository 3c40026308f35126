//! Makes the staged users fit the declared ones.

use super::switch::{self, durable};
use crate::backup::staging::Staging;
use crate::container::error::{TaskError, failed};
use crate::declared::{MARK, PASSWORD_ONLY, is_declared, recorded_grant};
use crate::launch::Launch;
use crate::wire::{Client, WireError, documents};
use bootstrap::access::declared::AccessLevel;
use bson::{Bson, Document, doc};
use driver_core::accounts::Grant;
use driver_core::backup::restored_users;
use driver_core::backup::restored_users::{Entries, may_exceed, withheld_note};

/// The actions that `readWrite` has, and `readOnly` must not.
const WRITES: [&str; 4] = ["insert", "update", "remove", "dropCollection"];
/// Those that only an owner has.
const OWNERS_ACTIONS: [&str; 3] = ["dropDatabase", "grantRole", "anyAction"];

/// For a restore of everything. Returns the note.
pub(super) async fn enforce(
    launch: &Launch,
    staging: &Staging<'_>,
    saved: &mut Client,
) -> Result<Option<String>, TaskError> {
    let directory = staging.directory();
    let Some(declared) = restored_users::declared(staging).map_err(failed("read from", &directory))? else {
        return Ok(None);
    };
    let reply = saved.admin(doc! { "usersInfo": 1 }).await?;
    let names = documents(&reply, "users").filter_map(|user| user.get_str("user").ok());
    restored_users::record_accounts(staging, &declared, names).map_err(failed("write to", &directory))?;
    let mut withheld = Vec::new();
    for (name, grant) in managed(launch, declared).await? {
        let Some(user) = find(&reply, &name) else { continue };
        let mut custom = custom_data(user);
        let mut update = doc! { "updateUser": &name, "pwd": hex::encode(rand::random::<[u8; 24]>()) };
        if let Some(grant) = grant.filter(|grant| may_exceed(recorded_grant(&custom).as_ref(), grant)) {
            update.insert("roles", harmless_roles(saved, user, &grant).await?);
            withheld.push(name.clone());
        }
        if !is_declared(&custom) {
            custom.insert(MARK, PASSWORD_ONLY);
            update.insert("customData", custom);
        }
        saved.admin(durable(update)).await?;
    }
    Ok(withheld_note(&withheld))
}

/// The user's roles of other databases, except those that allow more than its access in its own, as `root` does.
async fn harmless_roles(saved: &mut Client, user: &Document, grant: &Grant) -> Result<Vec<Document>, WireError> {
    let mut kept = Vec::new();
    for role in documents(user, "roles") {
        if role.get_str("db")? == grant.database {
            continue;
        }
        let reply = saved.admin(doc! { "rolesInfo": role, "showPrivileges": true }).await?;
        let mut privileges = documents(&reply, "roles").flat_map(|found| documents(found, "inheritedPrivileges"));
        if !privileges.any(|privilege| exceeds(privilege, grant)) {
            kept.push(role.clone());
        }
    }
    Ok(kept)
}

fn exceeds(privilege: &Document, grant: &Grant) -> bool {
    let Ok(resource) = privilege.get_document("resource") else { return false };
    // An empty name stands for every database.
    let is_in_database = resource.get_str("db").is_ok_and(|name| name.is_empty() || name == grant.database);
    let is_beyond = |action: &str| {
        OWNERS_ACTIONS.contains(&action) || (grant.access == AccessLevel::ReadOnly && WRITES.contains(&action))
    };
    let mut actions = privilege.get_array("actions").into_iter().flatten().filter_map(Bson::as_str);
    (is_in_database || resource.contains_key("anyResource")) && actions.any(is_beyond)
}

/// Leaves out the entries whose live user the pilots have refused to take over.
async fn managed(launch: &Launch, mut declared: Entries) -> Result<Entries, WireError> {
    if !declared.is_empty() {
        let live = switch::primary(launch).await?.admin(doc! { "usersInfo": 1 }).await?;
        declared.retain(|name, _| find(&live, name).is_none_or(|user| is_declared(&custom_data(user))));
    }
    Ok(declared)
}

/// Reads a reply to `usersInfo`.
fn find<'a>(reply: &'a Document, name: &str) -> Option<&'a Document> {
    documents(reply, "users").find(|user| user.get_str("user").is_ok_and(|found| found == name))
}

fn custom_data(user: &Document) -> Document {
    user.get_document("customData").cloned().unwrap_or_default()
}
