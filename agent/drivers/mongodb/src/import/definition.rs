//! The options and indexes of a collection or view: how they are read, created and compared.

use super::marks::MARK;
use crate::backup::catalog::{self, Namespace, VIEW, is_made_by_users};
use crate::container::stage::create;
use crate::container::stage::load::{options, secondary_indexes};
use crate::wire::{Client, WireError, code};
use bson::{RawBsonRef, RawDocument, RawDocumentBuf, doc};
use driver_core::import::container::Call;
use ring::digest::{Context, SHA256};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const EXPIRY: &str = "expireAfterSeconds";
/// The expiry is set only at the opening. Old servers have stored the others, which have no effect.
const NOT_COMPARED: [&str; 3] = [EXPIRY, "ns", "background"];
/// `collMod` spells these out.
const DEFAULTS: [(&str, &str); 2] = [("validationLevel", "strict"), ("validationAction", "error")];

pub(super) struct Definition {
    pub(super) at: Namespace,
    /// Its `type` in `listCollections`.
    pub(super) kind: String,
    /// Its whole entry there.
    listed: RawDocumentBuf,
    pub(super) options: RawDocumentBuf,
    pub(super) indexes: Vec<RawDocumentBuf>,
}

/// The users' collections and views in the imported databases.
pub(super) async fn read_all(call: &Call, client: &mut Client) -> Result<Vec<Definition>, WireError> {
    let mut all = Vec::new();
    for database in &call.import.source.databases {
        for listed in client.all_raw(database, doc! { "listCollections": 1 }).await? {
            let at = Namespace::new(database, listed.get_str("name")?);
            // A stage such as `$out` writes to one. Clients cannot create it, and the server drops it at its next start.
            let is_temporary = options(&listed).is_ok_and(|options| options.get_bool("temp").unwrap_or(false));
            if is_made_by_users(&at.name) && at.name != MARK && !is_temporary {
                all.extend(Definition::complete(client, at, listed).await?);
            }
        }
    }
    all.sort_by(|a, b| a.at.cmp(&b.at));
    Ok(all)
}

/// It also changes if a collection is dropped and created again.
pub(super) fn digest(schema: &[Definition]) -> String {
    let mut digest = Context::new(&SHA256);
    for definition in schema {
        digest.update(definition.listed.as_bytes());
        definition.indexes.iter().for_each(|index| digest.update(index.as_bytes()));
    }
    hex::encode(digest.finish())
}

impl Definition {
    pub(super) async fn read(client: &mut Client, at: &Namespace) -> Result<Option<Self>, WireError> {
        let Some(listed) = catalog::describe(client, at).await? else { return Ok(None) };
        Self::complete(client, at.clone(), listed).await
    }

    /// `None` if it has just been dropped.
    async fn complete(client: &mut Client, at: Namespace, listed: RawDocumentBuf) -> Result<Option<Self>, WireError> {
        let kind = listed.get_str("type")?.to_owned();
        let mut indexes = Vec::new();
        if kind != VIEW {
            indexes = match client.all_raw(&at.database, doc! { "listIndexes": &at.name }).await {
                Err(error) if error.has_code(code::NAMESPACE_NOT_FOUND) => return Ok(None),
                result => result?,
            };
        }
        Ok(Some(Self { at, kind, options: options(&listed)?.to_owned(), listed, indexes }))
    }

    /// Creates it without its expiry and its secondary indexes. Storage options that are refused show as a difference.
    pub(super) async fn create(&self, target: &mut Client, at: &Namespace) -> Result<(), WireError> {
        create::collection(target, at, &without_expiry(&self.options)?).await.map(drop)
    }

    /// The input of [`build`], without expiries.
    pub(super) fn secondary_indexes(&self) -> Result<Vec<RawDocumentBuf>, WireError> {
        secondary_indexes(self.indexes.clone(), &self.options)?.iter().map(|index| without_expiry(index)).collect()
    }

    /// Names the options and indexes that are not the same in the copy.
    pub(super) fn differences(&self, copy: &Self) -> Result<Vec<String>, WireError> {
        let mut found = Vec::new();
        for field in differing_fields(&self.options, &copy.options)? {
            found.push(format!("the option {field:?} differs in the copy"));
        }
        let mut copied = by_name(&copy.indexes)?;
        for (name, index) in by_name(&self.indexes)? {
            let Some(other) = copied.remove(name) else {
                found.push(format!("the index {name:?} is missing in the copy"));
                continue;
            };
            for field in differing_fields(index, other)? {
                found.push(format!("the option {field:?} of the index {name:?} differs in the copy"));
            }
        }
        found.extend(copied.keys().map(|name| format!("the index {name:?} is only in the copy")));
        Ok(found)
    }

    /// A finding as it is listed.
    pub(super) fn finding(&self, text: &str) -> String {
        format!("{}: {text}", self.at)
    }
}

pub(super) async fn build(target: &mut Client, at: &Namespace, indexes: Vec<RawDocumentBuf>) -> Result<(), WireError> {
    create::indexes(target, at, indexes).await.map(drop)
}

fn without_expiry(definition: &RawDocument) -> Result<RawDocumentBuf, WireError> {
    create::without(definition, &[EXPIRY])
}

fn by_name(indexes: &[RawDocumentBuf]) -> Result<BTreeMap<&str, &RawDocumentBuf>, WireError> {
    indexes.iter().map(|index| Ok((index.get_str("name")?, index))).collect()
}

/// Nested documents are compared byte by byte, because the order in a key or a sort matters.
fn differing_fields<'a>(one: &'a RawDocument, other: &'a RawDocument) -> Result<BTreeSet<&'a str>, WireError> {
    let one = compared_fields(one)?;
    let other = compared_fields(other)?;
    Ok(one.keys().chain(other.keys()).copied().filter(|name| one.get(name) != other.get(name)).collect())
}

/// Versions store one number or flag with different types, and some leave out a flag that is false.
fn compared_fields(definition: &RawDocument) -> Result<BTreeMap<&str, RawBsonRef<'_>>, WireError> {
    let mut fields = BTreeMap::new();
    for field in definition {
        let (name, value) = field?;
        let name = name.as_str();
        let is_default =
            value.as_bool() == Some(false) || value.as_str().is_some_and(|text| DEFAULTS.contains(&(name, text)));
        if is_default || NOT_COMPARED.contains(&name) {
            continue;
        }
        let whole = value.as_i64().or(value.as_i32().map(i64::from)).or(value.as_bool().map(i64::from));
        fields.insert(name, whole.map_or(value, |number| RawBsonRef::Double(number as f64)));
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bson::rawdoc;

    #[test]
    fn order_of_a_key_differs_but_the_spelling_of_an_option_does_not() {
        let old = rawdoc! { "key": { "a": 1, "b": 1 }, "unique": 1.0, "sparse": false, "ns": "a.b" };
        let new = rawdoc! { "unique": true, "key": { "b": 1, "a": 1 }, "hidden": true };
        assert_eq!(differing_fields(&old, &new).unwrap(), BTreeSet::from(["hidden", "key"]));
    }
}
