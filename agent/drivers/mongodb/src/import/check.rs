//! Finds all that would not arrive, and changes nothing on the source.

use super::marks::MARK;
use super::{fence, oplog, privileges, rehearsal, settings, sides, verdict};
use crate::backup::catalog::{self, INTERNAL};
use crate::probe::binary_version;
use crate::wire::{Client, WireError, code, documents, integer};
use bson::{Bson, Document, doc};
use driver_core::import::container::Call;
use driver_core::import::{Outcome, Survey, name_is_taken, not_on_source};
use std::collections::BTreeSet;

const INVALID_NAMESPACE: i32 = 73;
const NO_OPLOG: &str = "the account cannot search an oplog on the source, so a write during or after the comparison is \
    noticed only if the data grows: take write access from all users before you promote";
const SHARDED: &str =
    "the source is a sharded cluster, or a part of one: use mongodump on its mongos, and mongorestore";
const SHARDING_UNSEEN: &str = "the account cannot see whether the source is a part of a sharded cluster, which would \
    have only some of the documents: grant the role clusterMonitor";

/// The actions in a list of privileges.
pub(super) fn actions(holder: &Document, field: &str) -> BTreeSet<String> {
    let lists = documents(holder, field).filter_map(|privilege| privilege.get_array("actions").ok());
    lists.flatten().filter_map(Bson::as_str).map(str::to_owned).collect()
}

pub(super) async fn own_actions(source: &mut Client) -> Result<BTreeSet<String>, WireError> {
    let status = source.admin(doc! { "connectionStatus": 1, "showPrivileges": true }).await?;
    Ok(actions(status.get_document("authInfo")?, "authenticatedUserPrivileges"))
}

/// The number of the imported documents, and their bytes.
pub(super) async fn size(call: &Call, source: &mut Client) -> Result<[i64; 2], WireError> {
    let mut size = [0, 0];
    for database in &call.import.source.databases {
        let statistics = source.run(database, doc! { "dbStats": 1 }).await?;
        for (sum, field) in size.iter_mut().zip(["objects", "dataSize"]) {
            *sum +=
                integer(&statistics, field).ok_or_else(|| WireError::Unreadable(format!("dbStats lacks {field}")))?;
        }
    }
    Ok(size)
}

/// A shard looks like a replica set, but has only a part of each sharded collection.
async fn sharding_blocker(source: &mut Client, hello: &Document) -> Result<Option<&'static str>, WireError> {
    if hello.get_str("msg").is_ok_and(|kind| kind == "isdbgrid") || hello.contains_key("configsvr") {
        return Ok(Some(SHARDED));
    }
    if !hello.contains_key("setName") {
        return Ok(None);
    }
    match verdict(source.admin(doc! { "shardingState": 1 }).await)? {
        Ok(state) => Ok(state.get_bool("enabled").unwrap_or(false).then_some(SHARDED)),
        Err(error) if error.has_code(code::UNAUTHORIZED) => Ok(Some(SHARDING_UNSEEN)),
        // Atlas's Free and Flex tiers have neither shards nor the command.
        Err(_) => Ok(None),
    }
}

pub(super) async fn run(call: &Call, source: &mut Client, target: &mut Client) -> Outcome<Survey> {
    let hello = source.admin(doc! { "isMaster": 1 }).await?;
    let mut survey = Survey {
        identity: sides::identity(&hello).to_owned(),
        version: binary_version(source).await?,
        ..Survey::default()
    };
    let major = |version: &str| version.split('.').next()?.parse::<u32>().ok();
    if major(&survey.version) > major(&binary_version(target).await?) {
        survey.blockers.push("the source's version is newer than this cluster's: use a newer image".to_owned());
    }
    survey.blockers.extend(sharding_blocker(source, &hello).await?.map(str::to_owned));
    let wanted = &call.import.source.databases;
    for database in wanted {
        // Only a privilege on the whole database covers a collection that does not exist.
        if let Err(error) = verdict(source.all(database, doc! { "find": MARK, "limit": 1 }).await)? {
            let is_misspelled = error.has_code(INVALID_NAMESPACE);
            let remedy =
                if is_misspelled { "correct `follow.server.databases`" } else { "grant the role readAnyDatabase" };
            survey.blockers.push(format!("cannot read {database:?} ({error}): {remedy}"));
        }
    }
    if !survey.blockers.is_empty() {
        return Ok(survey);
    }

    let mut found = catalog::databases(source).await?;
    found.retain(|name| !INTERNAL.contains(&name.as_str()));
    let taken = catalog::databases(target).await?;
    survey.blockers.extend(wanted.iter().filter(|name| !found.contains(name)).map(|name| not_on_source(name)));
    // The server refuses two names that differ only in case.
    let taken = taken.iter().filter(|name| wanted.iter().any(|other| other.eq_ignore_ascii_case(name)));
    survey.blockers.extend(taken.map(|name| name_is_taken(name)));
    survey.bytes = size(call, source).await?[1].try_into().unwrap_or(0);

    let rehearsed = rehearsal::run(call, source, target).await?;
    survey.blockers.extend(rehearsed.blockers);
    call.list_differences(rehearsed.differences);
    call.list_differences(privileges::differences(call, source, target).await?);
    call.list_differences(settings::differences(source, target).await?);

    if oplog::searchable_position(call, source).await?.is_none() {
        survey.warnings.push(NO_OPLOG.to_owned());
    }
    for other in found.iter().filter(|name| !wanted.contains(name)) {
        survey.warnings.push(format!(
            "the fence also stops the writes to {other:?}: import it too, or promote with --writers-stopped"
        ));
    }
    survey
        .warnings
        .extend(fence::obstacle(call, source).await?.map(|why| format!("`pilot promote` would refuse, because {why}")));
    Ok(survey)
}
