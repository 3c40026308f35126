//! Finds all that would not arrive, and changes nothing.

use super::{copy, fence, sides};
use crate::backup::catalog::{self, COLLECTION, INTERNAL, VIEW};
use crate::container::stage::load::{has, options};
use crate::wire::{Client, WireError, documents, integer};
use bson::{Bson, Document, RawDocumentBuf, doc};
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Outcome, Survey, name_is_taken, not_on_source};
use std::collections::BTreeSet;

const OTHER_COLLATION_VERSION: i32 = 161;
/// An action that is needed, and what grants it.
const NEEDED: [(&str, &str); 3] = [
    ("dbHash", "the role readAnyDatabase"),
    ("inprog", "the role clusterMonitor"),
    ("viewUser", "the action viewUser on all databases"),
];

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
        size[0] += integer(&statistics, "objects").unwrap_or(0);
        size[1] += integer(&statistics, "dataSize").unwrap_or(0);
    }
    Ok(size)
}

async fn version(client: &mut Client) -> Result<String, WireError> {
    Ok(client.admin(doc! { "buildInfo": 1 }).await?.get_str("version")?.to_owned())
}

async fn has_collations(target: &mut Client, definitions: &[RawDocumentBuf]) -> Result<bool, WireError> {
    for collation in definitions.iter().filter_map(|definition| definition.get_document("collation").ok()) {
        match target.admin(doc! { "count": "system.version", "collation": Document::try_from(collation)? }).await {
            Err(error) if error.has_code(OTHER_COLLATION_VERSION) => return Ok(false),
            result => result?,
        };
    }
    Ok(true)
}

pub(super) async fn run(call: &Call, source: &mut Client, target: &mut Client) -> Outcome<Survey> {
    let hello = source.admin(doc! { "isMaster": 1 }).await?;
    let mut survey =
        Survey { identity: sides::identity(&hello).to_owned(), version: version(source).await?, ..Survey::default() };
    let major = |version: &str| version.split('.').next()?.parse::<u32>().ok();
    if major(&survey.version) > major(&version(target).await?) {
        survey.blockers.push("the source's version is newer than this cluster's: use a newer image".to_owned());
    }
    if hello.get_str("msg").is_ok_and(|kind| kind == "isdbgrid") {
        survey.blockers.push("the source is a sharded cluster: use mongodump and mongorestore".to_owned());
    }
    let held = own_actions(source).await?;
    // Only the fence needs to look at users, and managed services grant neither.
    let needed = if held.contains("setUserWriteBlockMode") { &NEEDED[..] } else { &NEEDED[..2] };
    for (_, grant) in needed.iter().filter(|(action, _)| !held.contains(*action)) {
        survey.blockers.push(format!("the account lacks {grant}: grant it"));
    }
    if !survey.blockers.is_empty() {
        return Ok(survey);
    }

    let wanted = &call.import.source.databases;
    let mut found = catalog::databases(source).await?;
    found.retain(|name| !INTERNAL.contains(&name.as_str()));
    let taken = catalog::databases(target).await?;
    survey.blockers.extend(wanted.iter().filter(|name| !found.contains(name)).map(|name| not_on_source(name)));
    survey.blockers.extend(wanted.iter().filter(|name| taken.contains(name)).map(|name| name_is_taken(name)));
    survey.bytes = size(call, source).await?[1].try_into().unwrap_or(0);
    for (item, listed) in copy::collections(call, source).await? {
        let mut definitions = copy::indexes(source, &item).await?;
        definitions.push(options(&listed)?.to_owned());
        if !has_collations(target, &definitions).await? {
            survey
                .blockers
                .push(format!("{} has a collation of another ICU version: use the same vendor's image", item.at));
        }
        if ![COLLECTION, VIEW].contains(&item.kind.as_str()) || has(options(&listed)?, "encryptedFields") {
            survey.blockers.push(format!(
                "{} is a time series or has encrypted fields: move this database with mongodump",
                item.at
            ));
        }
    }
    survey
        .warnings
        .push("users and roles are not copied: declare them in `users`, or create them after the cut-over".to_owned());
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
