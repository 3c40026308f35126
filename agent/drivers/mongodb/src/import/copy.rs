//! Creates, compares, opens and drops the copies.

use super::definition::{self, Definition};
use super::expiry::{self, Expiry};
use super::marks::MARK;
use super::verdict;
use crate::backup::catalog::{self, Namespace, VIEW};
use crate::container::stage::load::{copy_documents, lift_cap, restore_cap};
use crate::container::stage::switch::durable;
use crate::wire::{Client, WireError};
use bson::doc;
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome, name_is_taken, rows_differ, schema_changed};
use ring::digest::{SHA256, digest};
use std::collections::BTreeMap;

pub(super) async fn load(
    call: &Call,
    schema: &[Definition],
    source: &mut Client,
    target: &mut Client,
) -> Outcome<Vec<Expiry>> {
    let taken = catalog::databases(target).await?;
    for database in &call.import.source.databases {
        if taken.contains(database) {
            return Err(Failure::Refused(name_is_taken(database)));
        }
        target.run(database, durable(doc! { "create": MARK })).await?;
    }
    let mut expiries = Vec::new();
    let mut done = 0;
    for definition in schema {
        let progress = |bytes: u64| {
            done += bytes;
            call.progress(done);
        };
        if let Err(why) = verdict(load_one(source, target, definition, progress).await)? {
            return Err(Failure::Refused(format!("cannot copy {} ({why}): correct it on the source", definition.at)));
        }
        expiries.extend(expiry::of(definition)?);
    }
    Ok(expiries)
}

async fn load_one(
    source: &mut Client,
    target: &mut Client,
    definition: &Definition,
    progress: impl FnMut(u64),
) -> Result<(), WireError> {
    let at = &definition.at;
    definition.create(target, at).await?;
    if definition.kind == VIEW {
        return Ok(());
    }
    lift_cap(target, at, &definition.options).await?;
    copy_documents(source, at, target, at, progress).await?;
    restore_cap(target, at, &definition.options).await?;
    definition::build(target, at, definition.secondary_indexes()?).await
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

/// `digest` is that of the schema that was copied.
pub(super) async fn compare(call: &Call, source: &mut Client, target: &mut Client, digest: &str) -> Outcome {
    let schema = unchanged_schema(call, source, digest).await?;
    let mut done = 0;
    for definition in schema.iter().filter(|definition| definition.kind != VIEW) {
        let at = &definition.at;
        let (expected, found) = tokio::try_join!(measure(source, at), measure(target, at))?;
        if expected != found
            && (call.import.fences() || !expiry::explains_difference(definition, source, target).await?)
        {
            return Err(rows_differ(at, expected.count, found.count));
        }
        done += found.bytes;
        call.progress(done);
    }
    let mut unlisted = differences(&schema, &definition::read_all(call, target).await?)?;
    unlisted.retain(|difference| !call.import.differences.contains(difference));
    if let Some(difference) = unlisted.first() {
        return Err(Failure::Diverged(format!("{difference}: change neither side during the cut-over")));
    }
    unchanged_schema(call, source, digest).await.map(drop)
}

async fn unchanged_schema(call: &Call, source: &mut Client, digest: &str) -> Outcome<Vec<Definition>> {
    let schema = definition::read_all(call, source).await?;
    if definition::digest(&schema) != digest {
        return Err(schema_changed(&call.import.source.databases.join(", ")));
    }
    Ok(schema)
}

fn differences(schema: &[Definition], copies: &[Definition]) -> Result<Vec<String>, WireError> {
    let mut copies: BTreeMap<_, _> = copies.iter().map(|copy| (&copy.at, copy)).collect();
    let mut found = Vec::new();
    for definition in schema {
        match copies.remove(&definition.at) {
            Some(copy) => found.extend(definition.differences(copy)?.iter().map(|text| definition.finding(text))),
            None => found.push(format!("the copy lacks {}", definition.at)),
        }
    }
    found.extend(copies.keys().map(|at| format!("{at} is only in the copy")));
    Ok(found)
}

pub(super) async fn open(call: &Call, target: &mut Client, expiries: &[Expiry]) -> Outcome {
    for expiry in expiries {
        if let Err(error) = verdict(expiry.set(target, &expiry.at).await)? {
            call.leave_out(format!("{}: {}", expiry.at, expiry.refused(&error.to_string())));
        }
    }
    for database in &call.import.source.databases {
        target.run(database, durable(doc! { "drop": MARK })).await?;
    }
    Ok(())
}

/// The mark goes last, because a database is dropped one collection at a time.
pub(super) async fn drop_marked(call: &Call, target: &mut Client) -> Outcome {
    let all = definition::read_all(call, target).await?;
    for database in &call.import.source.databases {
        if catalog::describe(target, &Namespace::new(database, MARK)).await?.is_none() {
            continue;
        }
        for item in all.iter().filter(|item| item.at.database == *database && item.at.name != "system.js") {
            target.run(database, durable(doc! { "drop": &item.at.name })).await?;
        }
        target.run(database, durable(doc! { "dropDatabase": 1 })).await?;
    }
    Ok(())
}
