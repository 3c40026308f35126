//! The databases, collections and views of a server.

use crate::wire::{Client, WireError, documents};
use bson::{Bson, RawDocument, RawDocumentBuf, doc};
use derive_more::Display;
use serde::{Deserialize, Serialize};

/// The databases that MongoDB keeps for itself.
pub(crate) const INTERNAL: [&str; 3] = ["admin", "config", "local"];
/// Starts the names of the collections that a restore has loaded, and not yet renamed.
pub(crate) const STAGED: &str = "pilotmesh-staged.";
/// The [`Item::kind`] of an ordinary collection.
pub(crate) const COLLECTION: &str = "collection";
/// The [`Item::kind`] of a view.
pub(crate) const VIEW: &str = "view";

/// `DATABASE.COLLECTION`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[display("{database}.{name}")]
pub(crate) struct Namespace {
    pub(crate) database: String,
    pub(crate) name: String,
}

impl Namespace {
    pub(crate) fn new(database: &str, name: &str) -> Self {
        Self { database: database.to_owned(), name: name.to_owned() }
    }
}

/// A collection, view or time series.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) at: Namespace,
    /// Its `type` in `listCollections`.
    pub(crate) kind: String,
}

pub(crate) async fn databases(client: &mut Client) -> Result<Vec<String>, WireError> {
    let reply = client.admin(doc! { "listDatabases": 1, "nameOnly": true }).await?;
    let mut names = Vec::new();
    for database in documents(&reply, "databases") {
        names.push(database.get_str("name")?.to_owned());
    }
    Ok(names)
}

/// Everything outside MongoDB's own databases.
pub(crate) async fn items(client: &mut Client) -> Result<Vec<Item>, WireError> {
    let mut items = Vec::new();
    for database in databases(client).await? {
        if INTERNAL.contains(&database.as_str()) {
            continue;
        }
        for listed in client.all(&database, doc! { "listCollections": 1, "nameOnly": true }).await? {
            let at = Namespace::new(&database, listed.get_str("name")?);
            items.push(Item { at, kind: listed.get_str("type")?.to_owned() });
        }
    }
    Ok(items)
}

/// The [`items`] that users have made.
pub(crate) async fn user_items(client: &mut Client) -> Result<Vec<Item>, WireError> {
    let mut items = items(client).await?;
    items.retain(|item| is_made_by_users(&item.at.name));
    Ok(items)
}

pub(crate) fn is_made_by_users(name: &str) -> bool {
    name == "system.js" || !(name.starts_with("system.") || name.starts_with(STAGED))
}

/// The entry of `listCollections` for one name, if that exists.
pub(crate) async fn describe(client: &mut Client, at: &Namespace) -> Result<Option<RawDocumentBuf>, WireError> {
    let list = doc! { "listCollections": 1, "filter": { "name": at.name.as_str() } };
    Ok(client.all_raw(&at.database, list).await?.pop())
}

/// The UUID in an entry of `listCollections`. It stays through a rename within a database. A view has none.
pub(crate) fn uuid(listed: &RawDocument) -> Option<String> {
    Some(hex::encode(listed.get_document("info").ok()?.get_binary("uuid").ok()?.bytes))
}

pub(crate) fn uuid_text(value: &Bson) -> Option<String> {
    let Bson::Binary(binary) = value else { return None };
    Some(hex::encode(&binary.bytes))
}
