//! Tries every definition on an empty collection, with the commands of the copy and the opening.

use super::definition::{self, Definition};
use super::{expiry, search, verdict};
use crate::backup::catalog::{COLLECTION, Namespace, STAGED, VIEW};
use crate::container::stage::load::{has, lift_cap, restore_cap};
use crate::container::stage::switch::durable;
use crate::wire::{Client, WireError};
use bson::doc;
use driver_core::import::Outcome;
use driver_core::import::container::Call;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

const SCRATCH: &str = "pilotmesh-rehearsal";
const CACHE: &str = "rehearsal";
const OTHER_COLLATION_VERSION: i32 = 161;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Findings {
    pub(super) blockers: Vec<String>,
    pub(super) differences: Vec<String>,
}

/// The check repeats, so this writes only after a change of the schema or of the server.
pub(super) async fn run(call: &Call, source: &mut Client, target: &mut Client) -> Outcome<Findings> {
    let schema = definition::read_all(call, source).await?;
    let input = definition::digest(&schema) + &generation(target).await?;
    if let Some(findings) = call.recall(CACHE, &input) {
        return Ok(findings);
    }
    let tried = try_all(&schema, target).await;
    let dropped = clean_up(target).await;
    let mut findings = tried?;
    dropped?;
    findings.differences.extend(search::indexes(&schema, source).await?);
    call.remember(CACHE, &input, &findings)?;
    Ok(findings)
}

pub(super) async fn clean_up(target: &mut Client) -> Result<(), WireError> {
    target.run(SCRATCH, durable(doc! { "dropDatabase": 1 })).await.map(drop)
}

/// Changes with a restart, and with the feature compatibility version.
async fn generation(target: &mut Client) -> Result<String, WireError> {
    let hello = target.admin(doc! { "hello": 1 }).await?;
    let process = hello.get_document("topologyVersion")?.get_object_id("processId")?;
    let features = target.admin(doc! { "getParameter": 1, "featureCompatibilityVersion": 1 }).await?;
    Ok(format!("{process} {}", features.get_document("featureCompatibilityVersion")?))
}

/// Collections that differ only in their names are tried once.
async fn try_all(schema: &[Definition], target: &mut Client) -> Result<Findings, WireError> {
    let mut all = Findings::default();
    let mut tried = BTreeMap::new();
    for definition in schema {
        let parts = definition.indexes.iter().chain([&definition.options]);
        let shape: Vec<&[u8]> = parts.map(|part| part.as_bytes()).collect();
        let found: &Findings = match tried.entry(shape) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(try_one(definition, target).await?),
        };
        all.blockers.extend(found.blockers.iter().map(|text| definition.finding(text)));
        all.differences.extend(found.differences.iter().map(|text| definition.finding(text)));
    }
    Ok(all)
}

async fn try_one(definition: &Definition, target: &mut Client) -> Result<Findings, WireError> {
    let mut found = Findings::default();
    if ![COLLECTION, VIEW].contains(&definition.kind.as_str()) || has(&definition.options, "encryptedFields") {
        found
            .blockers
            .push("it is a time series or has encrypted fields: move this database with mongodump".to_owned());
        return Ok(found);
    }
    // Backups and restores do not take a collection of this name for users' data.
    let at = &Namespace::new(SCRATCH, &format!("{STAGED}rehearsal"));
    target.run(SCRATCH, durable(doc! { "drop": &at.name })).await?;
    if let Err(error) = verdict(create(definition, target, at).await)? {
        found.blockers.push(blocker("its definition", &error));
    }
    // After such a failure, the first index creates a plain collection.
    for index in definition.secondary_indexes()? {
        let what = format!("the index {:?}", index.get_str("name")?);
        if let Err(error) = verdict(definition::build(target, at, vec![index]).await)? {
            found.blockers.push(blocker(&what, &error));
        }
    }
    if !found.blockers.is_empty() {
        return Ok(found);
    }
    let Some(copy) = Definition::read(target, at).await? else {
        return Err(WireError::Unsafe(format!("{at} was dropped during the check")));
    };
    found.differences = definition.differences(&copy)?;
    for expiry in expiry::of(definition)? {
        if let Err(error) = verdict(expiry.set(target, at).await)? {
            found.differences.push(expiry.refused(&error.to_string()));
        }
    }
    Ok(found)
}

async fn create(definition: &Definition, target: &mut Client, at: &Namespace) -> Result<(), WireError> {
    definition.create(target, at).await?;
    lift_cap(target, at, &definition.options).await?;
    restore_cap(target, at, &definition.options).await
}

fn blocker(what: &str, error: &WireError) -> String {
    if error.has_code(OTHER_COLLATION_VERSION) {
        return format!("{what} has a collation of another ICU version: use the same vendor's image");
    }
    format!("this cluster refuses {what} ({error}): change or drop it on the source")
}
