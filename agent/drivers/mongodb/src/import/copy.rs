//! Creates, compares, opens and drops the copies.

use super::marks::MARK;
use crate::backup::catalog::{self, Item, Namespace, VIEW, is_made_by_users};
use crate::container::stage::load::{copy_documents, options, secondary_indexes};
use crate::container::stage::switch::durable;
use crate::wire::{Client, WireError, integer, join};
use bson::{Document, RawArrayBuf, RawDocument, RawDocumentBuf, doc, rawdoc};
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Failure, Outcome, name_is_taken, rows_differ, schema_changed};
use ring::digest::{Context, SHA256, digest};
use serde::{Deserialize, Serialize};

const EXPIRY: &str = "expireAfterSeconds";

/// The time to live of an index, or of a clustered collection.
#[derive(Serialize, Deserialize)]
pub(super) struct Expiry {
    at: Namespace,
    index: Option<String>,
    seconds: i64,
}

/// The users' collections and views in the imported databases, each with its entry of `listCollections`.
pub(super) async fn collections(call: &Call, client: &mut Client) -> Result<Vec<(Item, RawDocumentBuf)>, WireError> {
    let mut all = Vec::new();
    for database in &call.import.source.databases {
        for listed in client.all_raw(database, doc! { "listCollections": 1 }).await? {
            let name = listed.get_str("name")?;
            if is_made_by_users(name) && name != MARK {
                all.push((
                    Item { at: Namespace::new(database, name), kind: listed.get_str("type")?.to_owned() },
                    listed,
                ));
            }
        }
    }
    all.sort_by_key(|(item, _)| item.at.clone());
    Ok(all)
}

pub(super) async fn indexes(source: &mut Client, item: &Item) -> Result<Vec<RawDocumentBuf>, WireError> {
    if item.kind == VIEW {
        return Ok(Vec::new());
    }
    source.all_raw(&item.at.database, doc! { "listIndexes": &item.at.name }).await
}

pub(super) async fn schema_digest(call: &Call, source: &mut Client) -> Result<String, WireError> {
    let mut digest = Context::new(&SHA256);
    for (item, listed) in collections(call, source).await? {
        digest.update(listed.as_bytes());
        indexes(source, &item).await?.iter().for_each(|index| digest.update(index.as_bytes()));
    }
    Ok(hex::encode(digest.finish()))
}

/// Moves the time to live from a definition to `expiries`.
fn without_expiry(
    definition: &RawDocument,
    at: &Namespace,
    expiries: &mut Vec<Expiry>,
) -> Result<RawDocumentBuf, WireError> {
    let mut rest = RawDocumentBuf::new();
    for field in definition {
        let (name, value) = field?;
        if name.as_str() != EXPIRY {
            rest.append(name, value);
        }
    }
    if let Some(seconds) = integer(&Document::try_from(definition)?, EXPIRY) {
        expiries.push(Expiry { at: at.clone(), index: definition.get_str("name").ok().map(str::to_owned), seconds });
    }
    Ok(rest)
}

pub(super) async fn load(call: &Call, source: &mut Client, target: &mut Client) -> Outcome<Vec<Expiry>> {
    let taken = catalog::databases(target).await?;
    for database in &call.import.source.databases {
        if taken.contains(database) {
            return Err(Failure::Refused(name_is_taken(database)));
        }
        target.run(database, durable(doc! { "create": MARK })).await?;
    }
    let mut expiries = Vec::new();
    let mut done = 0;
    for (item, listed) in collections(call, source).await? {
        let progress = |bytes: u64| {
            done += bytes;
            call.progress(done);
        };
        match load_one(source, target, &item, &listed, progress).await.map_err(Failure::from) {
            Err(Failure::Refused(why)) => {
                return Err(Failure::Refused(format!("cannot copy {} ({why}): correct it on the source", item.at)));
            }
            result => expiries.extend(result?),
        }
    }
    Ok(expiries)
}

async fn load_one(
    source: &mut Client,
    target: &mut Client,
    item: &Item,
    listed: &RawDocument,
    progress: impl FnMut(u64),
) -> Result<Vec<Expiry>, WireError> {
    let at = &item.at;
    let mut expiries = Vec::new();
    let options = without_expiry(options(listed)?, at, &mut expiries)?;
    let create = join(&rawdoc! { "create": at.name.as_str() }, &options)?;
    target.run_verbatim(&at.database, &create, durable(Document::new())).await?;
    if item.kind != VIEW {
        copy_documents(source, at, target, at, progress).await?;
    }
    let mut definitions = Vec::new();
    for index in secondary_indexes(indexes(source, item).await?, &options)? {
        definitions.push(without_expiry(&index, at, &mut expiries)?);
    }
    if !definitions.is_empty() {
        let build = rawdoc! { "createIndexes": at.name.as_str(), "indexes": RawArrayBuf::from_iter(definitions) };
        target.run_verbatim(&at.database, &build, durable(doc! { "commitQuorum": "majority" })).await?;
    }
    Ok(expiries)
}

/// A collection's documents, in any order.
#[derive(Default, PartialEq)]
struct Measure {
    count: u64,
    bytes: u64,
    sum: u128,
}

/// `dbHash` would lock the database.
async fn measure(client: &mut Client, at: &Namespace) -> Result<Measure, WireError> {
    let mut measure = Measure::default();
    let mut cursor = client.cursor(&at.database, doc! { "find": &at.name, "hint": { "$natural": 1 } }).await?;
    while let Some(batch) = cursor.next(client).await? {
        for document in batch.documents()? {
            let hash = digest(&SHA256, document.as_bytes());
            measure.count += 1;
            measure.bytes += document.as_bytes().len() as u64;
            measure.sum = measure.sum.wrapping_add(hash.as_ref().first_chunk().copied().map_or(0, u128::from_le_bytes));
        }
    }
    Ok(measure)
}

pub(super) async fn compare(call: &Call, source: &mut Client, target: &mut Client, schema: &str) -> Outcome {
    let mut done = 0;
    for (item, _) in collections(call, source).await? {
        if catalog::describe(target, &item.at).await?.is_none() {
            return Err(Failure::Diverged(format!(
                "the copy lacks {}: change neither side during the cut-over",
                item.at
            )));
        }
        if item.kind == VIEW {
            continue;
        }
        let (expected, found) = tokio::try_join!(measure(source, &item.at), measure(target, &item.at))?;
        if expected != found {
            return Err(rows_differ(&item.at, expected.count, found.count));
        }
        done += found.bytes;
        call.progress(done);
    }
    if schema_digest(call, source).await? != schema {
        return Err(schema_changed(&call.import.source.databases.join(", ")));
    }
    Ok(())
}

pub(super) async fn open(call: &Call, target: &mut Client, expiries: &[Expiry]) -> Outcome {
    for Expiry { at, index, seconds } in expiries {
        let change = match index {
            Some(name) => doc! { "collMod": &at.name, "index": { "name": name, EXPIRY: seconds } },
            None => doc! { "collMod": &at.name, EXPIRY: seconds },
        };
        target.run(&at.database, durable(change)).await?;
    }
    for database in &call.import.source.databases {
        target.run(database, durable(doc! { "drop": MARK })).await?;
    }
    Ok(())
}

/// The mark goes last, because a database is dropped one collection at a time.
pub(super) async fn drop_marked(call: &Call, target: &mut Client) -> Outcome {
    let all = collections(call, target).await?;
    for database in &call.import.source.databases {
        if catalog::describe(target, &Namespace::new(database, MARK)).await?.is_none() {
            continue;
        }
        for (item, _) in all.iter().filter(|(item, _)| item.at.database == *database && item.at.name != "system.js") {
            target.run(database, durable(doc! { "drop": &item.at.name })).await?;
        }
        target.run(database, durable(doc! { "dropDatabase": 1 })).await?;
    }
    Ok(())
}
