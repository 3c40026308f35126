//! Copies collections from a private server into the live replica set, under temporary names.

use super::switch::{self, durable};
use super::{create, imports};
use crate::backup::catalog::{self, Namespace, STAGED, VIEW};
use crate::backup::files::{self, RESERVE};
use crate::backup::handover::{Loaded, Proof, Source};
use crate::backup::selection::{Move, Part, SelectionError};
use crate::container::error::{TaskError, refused};
use crate::launch::Launch;
use crate::wire::{Client, WireError, integer, join};
use bson::{Document, RawDocument, RawDocumentBuf, doc, rawdoc};

/// The most documents in one batch. The server also ends one at 16 MiB.
const BATCH: i32 = 20_000;
/// A loaded collection is on the volume as itself, and in the oplog.
const COPIES: u64 = 2;
/// Keeps the server from replacing a zero timestamp with the time.
const KEEP_TIMESTAMPS: &str = "bypassEmptyTsReplacement";
/// The code for a field that the server does not know.
const UNKNOWN_FIELD: i32 = 40415;
/// The code with which Atlas refuses what a tier lacks.
const ATLAS_ERROR: i32 = 8000;
/// The largest size of a capped collection.
const LARGEST_CAP: i64 = 1 << 50;

/// Loads what the user has named. No live collection changes.
pub(super) async fn part(launch: &Launch, saved: &mut Client, task: &str, part: &Part) -> Result<Proof, TaskError> {
    let (moves, import_note) = imports::select(saved, part).await?;
    let targets: Vec<&Namespace> = moves.iter().map(|one| &one.to).collect();
    let mut live = switch::primary(launch).await?;
    switch::drop_staged(&mut live, STAGED).await?;
    let items = catalog::user_items(&mut live).await?;
    part.check_room(&targets, &items).map_err(refused)?;
    require_space(launch, saved, &moves).await?;
    let mut loaded = Vec::new();
    let mut without_storage_options = 0;
    for (number, one) in moves.iter().enumerate() {
        let listed = require(saved, &one.from.at).await?;
        let source = if one.from.kind == VIEW {
            Source::View { options: hex::encode(options(&listed)?.as_bytes()) }
        } else {
            let at = Namespace::new(&one.to.database, &format!("{}{number}", switch::prefix(task)));
            without_storage_options += copy(saved, &one.from.at, &listed, &mut live, &at).await?;
            let uuid = catalog::uuid(&require(&mut live, &at).await?).unwrap_or_default();
            Source::Collection { at, uuid }
        };
        loaded.push(Loaded { to: one.to.clone(), source });
    }
    let surplus = part.surplus(&targets, &items);
    Ok(Proof { items: loaded.len(), loaded, surplus, import_note, without_storage_options, ..Proof::default() })
}

/// A full volume would stop the live server. The other members' volumes hold no backup, so this one has the least room.
async fn require_space(launch: &Launch, saved: &mut Client, moves: &[Move]) -> Result<(), TaskError> {
    let mut bytes = 0;
    for Move { from, .. } in moves.iter().filter(|one| one.from.kind != VIEW) {
        let pipeline = vec![doc! { "$collStats": { "storageStats": {} } }];
        let ask = doc! { "aggregate": from.at.name.as_str(), "pipeline": pipeline, "cursor": {} };
        for report in saved.all(&from.at.database, ask).await? {
            bytes += COPIES * used_bytes(&report).unwrap_or(0);
        }
    }
    if files::has_room(&launch.files, bytes) {
        return Ok(());
    }
    Err(TaskError::Refused(format!(
        "the collections need {} MiB of free space beside the downloaded backup: expand the volumes, or name fewer",
        bytes.saturating_add(RESERVE) >> 20
    )))
}

/// What a collection and its indexes take on disk, without the room that deleted documents have left.
fn used_bytes(report: &Document) -> Option<u64> {
    let sizes = report.get_document("storageStats").ok()?;
    u64::try_from(integer(sizes, "totalSize")? - integer(sizes, "freeStorageSize").unwrap_or(0)).ok()
}

async fn require(client: &mut Client, at: &Namespace) -> Result<RawDocumentBuf, TaskError> {
    let listed = catalog::describe(client, at).await?;
    listed.ok_or_else(|| TaskError::Refused(format!("{at} was dropped during the restore: start it again")))
}

pub(crate) fn options(listed: &RawDocument) -> Result<&RawDocument, WireError> {
    Ok(listed.get_document("options")?)
}

pub(crate) fn has(document: &RawDocument, field: &str) -> bool {
    matches!(document.get(field), Ok(Some(_)))
}

/// Returns how many of the collection and its indexes have lost their storage options.
async fn copy(
    saved: &mut Client,
    from: &Namespace,
    listed: &RawDocument,
    live: &mut Client,
    to: &Namespace,
) -> Result<usize, TaskError> {
    let options = options(listed)?;
    if has(options, "encryptedFields") {
        return Err(refused(SelectionError::Unsupported(from.clone())));
    }
    let definition = match listed.get_document("idIndex") {
        Ok(index) => join(&rawdoc! { "idIndex": index.to_owned() }, options)?,
        Err(_) => options.to_owned(),
    };
    let lacks_storage_options = create::collection(live, to, &definition).await?;

    lift_cap(live, to, options).await?;
    let sent = copy_documents(saved, from, live, to, drop).await?;
    restore_cap(live, to, options).await?;
    let found = integer(&live.run(&to.database, doc! { "count": to.name.as_str() }).await?, "n").unwrap_or(0);
    let deletes_by_itself = has(options, "expireAfterSeconds");
    if found != sent && !deletes_by_itself {
        return Err(TaskError::Refused(format!("{found} of {sent} documents of {from} have arrived: restore again")));
    }

    let list = doc! { "listIndexes": from.name.as_str(), "includeBuildUUIDs": true };
    let indexes = secondary_indexes(saved.all_raw(&from.database, list).await?, options)?;
    Ok(usize::from(lacks_storage_options) + create::indexes(live, to, indexes).await?)
}

/// A capped collection exceeds its limits if documents have grown or a limit was lowered. A load would drop the oldest.
pub(crate) async fn lift_cap(live: &mut Client, at: &Namespace, options: &RawDocument) -> Result<(), WireError> {
    let Some(mut limits) = limits(options)? else { return Ok(()) };
    limits.insert("cappedSize", LARGEST_CAP);
    if limits.contains_key("cappedMax") {
        limits.insert("cappedMax", 0);
    }
    live.run_verbatim(&at.database, &rawdoc! { "collMod": at.name.as_str() }, durable(limits)).await.map(drop)
}

/// This deletes nothing before the next insert.
pub(crate) async fn restore_cap(live: &mut Client, at: &Namespace, options: &RawDocument) -> Result<(), WireError> {
    let Some(limits) = limits(options)? else { return Ok(()) };
    live.run_verbatim(&at.database, &rawdoc! { "collMod": at.name.as_str() }, durable(limits)).await.map(drop)
}

/// Those of a capped collection, as `collMod` names them.
fn limits(options: &RawDocument) -> Result<Option<Document>, WireError> {
    if !has(options, "capped") {
        return Ok(None);
    }
    let options = Document::try_from(options)?;
    let Some(size) = integer(&options, "size") else { return Ok(None) };
    let mut limits = doc! { "cappedSize": size };
    if let Some(most) = integer(&options, "max") {
        limits.insert("cappedMax", most);
    }
    Ok(Some(limits))
}

/// Copies every document unchanged and in its order, and returns their number. `progress` gets the bytes of each batch.
pub(crate) async fn copy_documents(
    saved: &mut Client,
    from: &Namespace,
    live: &mut Client,
    to: &Namespace,
    mut progress: impl FnMut(u64),
) -> Result<i64, WireError> {
    let name = from.name.as_str();
    let mut find = doc! { "find": name, "hint": { "$natural": 1 }, "batchSize": BATCH, "noCursorTimeout": true };
    let mut cursor = match saved.cursor(&from.database, find.clone()).await {
        Err(error) if error.has_code(ATLAS_ERROR) => {
            find.remove("noCursorTimeout");
            saved.cursor(&from.database, find).await?
        }
        result => result?,
    };
    let mut insert = durable(doc! { "insert": to.name.as_str(), "bypassDocumentValidation": true });
    insert.insert(KEEP_TIMESTAMPS, true);
    let mut sent = 0;
    while let Some(batch) = cursor.next_with(saved, doc! { "batchSize": BATCH }).await? {
        let documents: Vec<&RawDocument> = batch.documents()?;
        if documents.is_empty() {
            continue;
        }
        match live.run_with(&to.database, insert.clone(), "documents", &documents).await {
            // Early releases of 7.0 lack the option.
            Err(error) if error.has_code(UNKNOWN_FIELD) => {
                insert.remove(KEEP_TIMESTAMPS);
                live.run_with(&to.database, insert.clone(), "documents", &documents).await?
            }
            result => result?,
        };
        sent += documents.len() as i64;
        progress(documents.iter().map(|document| document.as_bytes().len() as u64).sum());
    }
    Ok(sent)
}

/// What `createIndexes` needs for the indexes that `create` has not made.
pub(crate) fn secondary_indexes(
    mut indexes: Vec<RawDocumentBuf>,
    options: &RawDocument,
) -> Result<Vec<RawDocumentBuf>, WireError> {
    // A build that had not ended may have been bound to fail, as a unique one over duplicates is.
    indexes.retain(|index| !has(index, "buildUUID"));
    indexes.retain(|index| !has(index, "clustered") && !index.get_str("name").is_ok_and(|name| name == "_id_"));
    for index in &mut indexes {
        // It would inherit the collection's.
        if has(options, "collation") && !has(index, "collation") {
            *index = join(index, &rawdoc! { "collation": { "locale": "simple" } })?;
        }
    }
    Ok(indexes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_without_a_collation_does_not_get_the_collections() {
        let clustered = rawdoc! { "name": "key", "clustered": true };
        let listed = vec![rawdoc! { "name": "_id_" }, clustered, rawdoc! { "name": "a" }];
        assert_eq!(secondary_indexes(listed.clone(), &RawDocumentBuf::new()).unwrap(), [rawdoc! { "name": "a" }]);
        let indexes = secondary_indexes(listed, &rawdoc! { "collation": { "locale": "fr" } }).unwrap();
        assert_eq!(indexes, [rawdoc! { "name": "a", "collation": { "locale": "simple" } }]);
    }

    #[test]
    fn index_that_was_still_being_built_is_left_out() {
        let building = rawdoc! { "buildUUID": "1", "spec": { "name": "b", "unique": true } };
        let listed = vec![building, rawdoc! { "name": "a" }];
        assert_eq!(secondary_indexes(listed, &RawDocumentBuf::new()).unwrap(), [rawdoc! { "name": "a" }]);
    }

    #[test]
    fn filter_that_names_a_field_twice_keeps_both_conditions() {
        let listed = vec![rawdoc! { "name": "a", "partialFilterExpression": { "a": { "$gt": 1 }, "a": { "$lt": 9 } } }];
        assert_eq!(secondary_indexes(listed.clone(), &RawDocumentBuf::new()).unwrap(), listed);
    }

    #[test]
    fn space_of_deleted_documents_is_not_asked_for() {
        assert_eq!(used_bytes(&doc! { "storageStats": { "totalSize": 900, "freeStorageSize": 600 } }), Some(300));
    }
}
