//! Compares what the source's users may do in the imported databases, there and here.

use super::verdict;
use crate::wire::{Client, WireError, documents};
use bson::{Bson, Document, doc};
use driver_core::import::container::Call;
use std::collections::BTreeSet;

/// Those on data and schema. Each version adds others to the built-in roles.
const ACTIONS: [&str; 10] = [
    "find",
    "insert",
    "update",
    "remove",
    "createCollection",
    "dropCollection",
    "createIndex",
    "dropIndex",
    "collMod",
    "dropDatabase",
];
/// A role, and the `access` that grants exactly that.
const LEVELS: [(&str, &str); 3] = [("dbOwner", "owner"), ("readWrite", "readWrite"), ("read", "readOnly")];
/// Keeps a reply with all their privileges small.
const USERS_AT_ONCE: usize = 100;
const AUTH_SOURCE: &str = "its clients must log in with `authSource=admin`";
const UNSEEN: &str = "the source does not show its users, and none is copied: grant viewUser on the cluster and on all \
    databases, or compare them yourself. If one has less than a whole database, create it with its roles, and \
    declare it with `access: keep`";

pub(super) async fn differences(
    call: &Call,
    source: &mut Client,
    target: &mut Client,
) -> Result<Vec<String>, WireError> {
    let Ok(originals) = verdict(users(source).await)? else { return Ok(vec![UNSEEN.to_owned()]) };
    let present = users(target).await?;
    let databases = &call.import.source.databases;
    let own = format!("admin.{}", call.source.username);
    let mut found = Vec::new();
    for user in &originals {
        let id = user.get_str("_id")?;
        let needs_access = id != own && !effective(user, databases).is_empty();
        if let Some(same) = named(&present, id) {
            let Some(how) = mismatch(user, same, databases) else { continue };
            found.push(format!("the user {id:?} has {how} here than on the source ({}): correct it", roles(user)));
        } else if needs_access {
            found.push(absence(user, &present, databases)?);
        }
    }
    found.sort();
    Ok(found)
}

fn named<'a>(users: &'a [Document], id: &str) -> Option<&'a Document> {
    users.iter().find(|user| user.get_str("_id").is_ok_and(|found| found == id))
}

/// What `copy` has in comparison. The addresses in restrictions change with a move, so only their presence counts.
fn mismatch(original: &Document, copy: &Document, databases: &[String]) -> Option<&'static str> {
    let there = effective(original, databases);
    let here = effective(copy, databases);
    if here.difference(&there).any(|&[database, _, action]| !there.contains(&[database, "", action])) {
        return Some("further privileges");
    }
    if here != there {
        return Some("fewer privileges");
    }
    let is_opened = !here.is_empty() && is_restricted(original) && !is_restricted(copy);
    is_opened.then_some("fewer authentication restrictions")
}

/// The finding for a user that this cluster lacks. Only one in `admin` can be declared, so that may take its place.
fn absence(user: &Document, present: &[Document], databases: &[String]) -> Result<String, WireError> {
    let id = user.get_str("_id")?;
    let roles = roles(user);
    let missing = format!("the user {id:?} ({roles}) is not copied: {}", remedy(user));
    if ["admin", "$external"].contains(&user.get_str("db")?) {
        return Ok(missing);
    }
    let successor = format!("admin.{}", user.get_str("user")?);
    let Some(copy) = named(present, &successor) else {
        return Ok(format!("{missing}. A declared user is in `admin`, so {AUTH_SOURCE}"));
    };
    Ok(match mismatch(user, copy, databases) {
        Some(how) => format!(
            "the user {successor:?} has {how} here than {id:?} on the source ({roles}): correct it if it replaces that \
             user, or else create that user here"
        ),
        None => format!("the user {id:?} is in `admin` here: {AUTH_SOURCE}"),
    })
}

/// The server shows privileges only for users that are named.
async fn users(client: &mut Client) -> Result<Vec<Document>, WireError> {
    let all = client.admin(doc! { "usersInfo": { "forAllDBs": true } }).await?;
    let mut names = Vec::new();
    for user in documents(&all, "users") {
        names.push(doc! { "user": user.get_str("user")?, "db": user.get_str("db")? });
    }
    let mut found = Vec::new();
    for names in names.chunks(USERS_AT_ONCE) {
        let ask = doc! { "usersInfo": names.to_vec(), "showPrivileges": true, "showAuthenticationRestrictions": true };
        found.extend(documents(&client.admin(ask).await?, "users").cloned());
    }
    Ok(found)
}

/// Each database, collection and action. The collection is empty if the action covers all.
fn effective<'a>(user: &'a Document, databases: &'a [String]) -> BTreeSet<[&'a str; 3]> {
    let mut held = BTreeSet::new();
    for privilege in documents(user, "inheritedPrivileges") {
        let Some((scope, collection)) = resource(privilege) else { continue };
        let granted: Vec<&str> =
            privilege.get_array("actions").into_iter().flatten().filter_map(Bson::as_str).collect();
        for action in ACTIONS.into_iter().filter(|action| granted.contains(action) || granted.contains(&"anyAction")) {
            let covered = databases.iter().filter(|name| scope.is_empty() || *name == scope);
            held.extend(covered.map(|database| [database.as_str(), collection, action]));
        }
    }
    let all = held.clone();
    held.retain(|&[database, collection, action]| collection.is_empty() || !all.contains(&[database, "", action]));
    held
}

/// The database and the collection, if the privilege is on users' collections.
fn resource(privilege: &Document) -> Option<(&str, &str)> {
    let resource = privilege.get_document("resource").ok()?;
    if resource.contains_key("anyResource") {
        return Some(("", ""));
    }
    let collection = resource.get_str("collection").ok().filter(|name| !name.starts_with("system."))?;
    Some((resource.get_str("db").ok()?, collection))
}

/// Sorted, because an approval covers a finding only while its text stays the same.
fn roles(user: &Document) -> String {
    let name = |role: &Document| Some(format!("{}@{}", role.get_str("role").ok()?, role.get_str("db").ok()?));
    let mut names: Vec<String> = documents(user, "roles").filter_map(name).collect();
    names.sort();
    names.join(", ")
}

fn is_restricted(user: &Document) -> bool {
    let fields = ["authenticationRestrictions", "inheritedAuthenticationRestrictions"];
    fields.iter().any(|field| user.get_array(field).is_ok_and(|list| !list.is_empty()))
}

/// It never advises an `access` that is wider than the user's roles.
fn remedy(user: &Document) -> String {
    let is_restricted = is_restricted(user);
    if let [only] = documents(user, "roles").collect::<Vec<_>>()[..]
        && let Some((_, access)) = LEVELS.iter().find(|(role, _)| only.get_str("role").is_ok_and(|name| name == *role))
        && !is_restricted
    {
        return format!("have it in `users` with `access: {access}`");
    }
    let what = if is_restricted { "these roles and its authentication restrictions" } else { "these roles" };
    format!("create it here with {what}, and declare it only with `access: keep`")
}
