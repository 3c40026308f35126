//! Turns a copy of a member's files into the primary of a new replica set, at a chosen oplog entry.
//!
//! A standalone server appends the archived entries to the oplog and replaces the configuration. The next start applies
//! them as after any crash, so transactions and index builds are left to MongoDB: what has not committed stays unapplied.

use super::switch::durable;
use crate::archive::{point_of, timestamp_at};
use crate::backup::catalog;
use crate::backup::files::Moment;
use crate::backup::handover::ENTRIES;
use crate::backup::server::{self, CONFIGURATION, ELECTION, OPLOG, Seniority};
use crate::backup::staging::Staging;
use crate::container::error::{TaskError, failed};
use crate::container::private::{HOST, Mode, PrivateServer};
use crate::launch::Launch;
use crate::wire::{Client, WireError, integer, join};
use bson::oid::ObjectId;
use bson::{Document, RawDocument, RawDocumentBuf, Timestamp, doc, rawdoc};
use driver_core::backup::log::Point;
use protocol::cause::bad_data;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::path::Path;

/// How far the new term and configuration version are above the highest known ones.
const LEAD: i64 = 1000;
/// The size of one `insert`, in bytes. It keeps the number of entries below the server's limit too.
const BATCH: usize = 4 << 20;
/// The largest entry that `insert` takes, after the server has added an `_id`.
const LARGEST_INSERT: usize = (16 << 20) - 64;
/// An entry holds the largest document, and a little more.
const LARGEST_ENTRY: usize = 17 << 20;
/// The code for a document with too many levels. An entry has up to three more than the document in it.
const TOO_DEEP: i32 = 15;

/// Starts a private primary that has applied everything up to `target`, and nothing else.
pub(super) async fn serve(
    launch: &Launch,
    staging: &Staging<'_>,
    member: u32,
    moment: &Moment,
    target: Point,
    live: Seniority,
) -> Result<PrivateServer, TaskError> {
    let mut standalone = PrivateServer::start(launch, staging, Mode::Standalone).await?;
    let extended = extend_oplog(&mut standalone.client, staging, moment, target).await;
    standalone.checked(extended).await?;
    found_set(&mut standalone.client, &launch.replica_set, member, target, live).await?;
    standalone.stop().await?;

    let mode = if target == moment.end { Mode::Member } else { Mode::Replay };
    let mut primary = PrivateServer::start(launch, staging, mode).await?;
    primary.await_primary().await?;
    if !server::has_entry(&mut primary.client, target, "local").await? {
        return Err(TaskError::Refused("MongoDB has dropped the last entries of the staged oplog".to_owned()));
    }
    Ok(primary)
}

async fn extend_oplog(
    client: &mut Client,
    staging: &Staging<'_>,
    moment: &Moment,
    target: Point,
) -> Result<(), TaskError> {
    require_end(client, moment.end, "the copied oplog does not end where it did under the lock").await?;
    if target != moment.end {
        let entries = staging.path(ENTRIES);
        append(client, &entries).await?;
        fs::remove_file(&entries).map_err(failed("remove", &entries))?;
        require_end(client, target, "the oplog does not end at the target after the archived entries").await?;
    }
    // The next start would cut the oplog there. It has no holes, because the server was locked.
    Ok(empty(client, "replset.oplogTruncateAfterPoint").await?)
}

async fn require_end(client: &mut Client, end: Point, problem: &str) -> Result<(), TaskError> {
    if server::last_entry(client).await? == end {
        return Ok(());
    }
    Err(bad_data(format!("{problem}: use another backup or member")).into())
}

async fn append(client: &mut Client, path: &Path) -> Result<(), TaskError> {
    let mut input = BufReader::new(File::open(path).map_err(failed("read", path))?);
    let mut batch = Vec::new();
    let mut bytes = 0;
    while let Some(entry) = read_entry(&mut input).map_err(failed("read", path))? {
        let length = entry.as_bytes().len();
        if bytes + length > BATCH {
            insert(client, &std::mem::take(&mut batch)).await?;
            bytes = 0;
        }
        if length > LARGEST_INSERT {
            apply(client, &entry).await?;
        } else {
            bytes += length;
            batch.push(entry);
        }
    }
    Ok(insert(client, &batch).await?)
}

fn read_entry(input: &mut impl BufRead) -> io::Result<Option<RawDocumentBuf>> {
    if input.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let damaged = || io::Error::new(ErrorKind::InvalidData, "an oplog entry is damaged");
    let mut prefix = [0; 4];
    input.read_exact(&mut prefix)?;
    let length = u32::from_le_bytes(prefix) as usize;
    if !(5..=LARGEST_ENTRY).contains(&length) {
        return Err(damaged());
    }
    let mut bytes = prefix.to_vec();
    bytes.resize(length, 0);
    input.read_exact(&mut bytes[prefix.len()..])?;
    RawDocumentBuf::from_bytes(bytes).map(Some).map_err(|_| damaged())
}

async fn insert(client: &mut Client, entries: &[RawDocumentBuf]) -> Result<(), WireError> {
    if entries.is_empty() {
        return Ok(());
    }
    let entries: Vec<&RawDocument> = entries.iter().map(|entry| &**entry).collect();
    match client.run_with("local", doc! { "insert": OPLOG }, "documents", &entries).await {
        Err(error) if error.has_code(TOO_DEEP) => {}
        result => return result.map(drop),
    }
    // The entries before the refused one are in the oplog.
    let last = server::last_entry(client).await?;
    for entry in entries {
        if point_of(entry).is_none_or(|point| point.position > last.position) {
            apply(client, entry).await?;
        }
    }
    Ok(())
}

/// `applyOps` takes an entry that is larger or deeper than a document may be, if it has an `_id`.
async fn apply(client: &mut Client, entry: &RawDocument) -> Result<(), WireError> {
    let command = apply_command(ObjectId::new(), entry)?;
    client.run_verbatim("admin", &command, Document::new()).await.map(drop)
}

fn apply_command(id: ObjectId, entry: &RawDocument) -> Result<RawDocumentBuf, WireError> {
    let entry = join(&rawdoc! { "_id": id }, entry)?;
    Ok(rawdoc! { "applyOps": [{ "op": "i", "ns": "local.oplog.rs", "o": entry }] })
}

async fn empty(client: &mut Client, collection: &str) -> Result<(), WireError> {
    client.run("local", doc! { "delete": collection, "deletes": [{ "q": {}, "limit": 0 }] }).await.map(drop)
}

async fn only_document(client: &mut Client, collection: &str) -> Result<Document, WireError> {
    Ok(client.all("local", doc! { "find": collection }).await?.pop().unwrap_or_default())
}

/// Replaces the configuration and the last vote. Connected drivers accept the new primary only if both count on.
async fn found_set(client: &mut Client, name: &str, member: u32, end: Point, live: Seniority) -> Result<(), WireError> {
    let old = only_document(client, CONFIGURATION).await?;
    let voted = integer(&only_document(client, ELECTION).await?, "term").unwrap_or(0);
    let term = live.term.max(voted).max(i64::try_from(end.term).unwrap_or(0)) + LEAD;
    empty(client, CONFIGURATION).await?;
    let new = configuration(&old, name, member, live);
    client.run("local", doc! { "insert": CONFIGURATION, "documents": [new] }).await?;
    let vote = doc! { "q": {}, "u": { "$set": { "term": term, "candidateIndex": 0_i64 } }, "upsert": true };
    client.run("local", doc! { "update": ELECTION, "updates": [vote] }).await.map(drop)
}

/// A set of one with a new ID, whose members therefore never mix with those of the old one.
fn configuration(old: &Document, name: &str, member: u32, live: Seniority) -> Document {
    let mut settings = old.get_document("settings").cloned().unwrap_or_default();
    // They need tags of members that are gone.
    settings.remove("getLastErrorModes");
    settings.insert("replicaSetId", ObjectId::new());
    let version = integer(old, "version").unwrap_or(0).max(live.version) + LEAD;
    let members = vec![doc! { "_id": i64::from(member), "host": HOST }];
    doc! { "_id": name, "version": version, "protocolVersion": 1_i64, "members": members, "settings": settings }
}

/// Replaces a default write concern that names a mode of the old set, under which every write would fail.
///
/// Returns whether there was one.
pub(super) async fn reset_write_mode(client: &mut Client) -> Result<bool, WireError> {
    let defaults = client.admin(doc! { "getDefaultRWConcern": 1 }).await?;
    let Some(concern) = without_mode(&defaults) else { return Ok(false) };
    client.admin(durable(doc! { "setDefaultRWConcern": 1, "defaultWriteConcern": concern })).await?;
    Ok(true)
}

fn without_mode(defaults: &Document) -> Option<Document> {
    let mut concern = defaults.get_document("defaultWriteConcern").ok()?.clone();
    if !concern.contains_key("w")
        || integer(&concern, "w").is_some()
        || concern.get_str("w").is_ok_and(|w| w == "majority")
    {
        return None;
    }
    concern.insert("w", "majority");
    Some(concern)
}

/// Corrects the counts that `estimatedDocumentCount` returns, which a replay does not keep up.
///
/// Returns the number of collections in which the server finds a fault on the way.
pub(super) async fn correct_counts(client: &mut Client, moment: &Moment, target: Point) -> Result<usize, WireError> {
    if moment.applied >= target.position {
        return Ok(0);
    }
    let written = written_since(client, moment.applied).await?;
    let mut invalid = 0;
    for database in catalog::databases(client).await? {
        for listed in client.all_raw(&database, doc! { "listCollections": 1 }).await? {
            let name = listed.get_str("name")?;
            let is_written = catalog::uuid(&listed).is_some_and(|uuid| written.contains(&uuid));
            if is_written && !is_count_right(client, &database, name).await? {
                let report = client.run_raw(&database, doc! { "validate": name }).await?;
                invalid += usize::from(!report.get_bool("valid")?);
            }
        }
    }
    Ok(invalid)
}

/// The UUIDs of the collections that the entries from this position on write to.
async fn written_since(client: &mut Client, position: u64) -> Result<BTreeSet<String>, WireError> {
    // A transaction's first entries come just before its last.
    let since = Timestamp { time: timestamp_at(position).time.saturating_sub(1), increment: 0 };
    let inner = doc! { "$cond": [{ "$isArray": "$o.applyOps.ui" }, "$o.applyOps.ui", []] };
    let pipeline = vec![
        doc! { "$match": { "ts": { "$gte": since } } },
        doc! { "$project": { "ui": { "$concatArrays": [["$ui"], inner] } } },
        doc! { "$unwind": "$ui" },
        doc! { "$group": { "_id": "$ui" } },
    ];
    let groups = client.all("local", doc! { "aggregate": OPLOG, "pipeline": pipeline, "cursor": {} }).await?;
    Ok(groups.iter().filter_map(|group| catalog::uuid_text(group.get("_id")?)).collect())
}

async fn is_count_right(client: &mut Client, database: &str, name: &str) -> Result<bool, WireError> {
    let stored = integer(&client.run(database, doc! { "count": name }).await?, "n");
    let pipeline = vec![doc! { "$group": { "_id": 1, "n": { "$sum": 1 } } }];
    let groups = client.all(database, doc! { "aggregate": name, "pipeline": pipeline, "cursor": {} }).await?;
    Ok(stored == groups.first().map_or(Some(0), |group| integer(group, "n")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_that_is_cut_off_is_not_the_end() {
        let entry = doc! { "op": "n" }.to_vec().unwrap();
        let two = [entry.as_slice(), entry.as_slice()].concat();
        let mut input = &two[..two.len() - 1];
        assert_eq!(read_entry(&mut input).unwrap().unwrap().as_bytes(), entry.as_slice());
        assert!(read_entry(&mut input).is_err());
        assert!(read_entry(&mut &two[..0]).unwrap().is_none());
    }

    #[test]
    fn applied_entry_keeps_a_repeated_name() {
        let id = ObjectId::new();
        let command = apply_command(id, &rawdoc! { "o": { "a": 1, "a": 2 } }).unwrap();
        let operation = command.get_array("applyOps").unwrap().get_document(0).unwrap();
        let expected = rawdoc! { "_id": id, "o": { "a": 1, "a": 2 } };
        assert_eq!(operation.get_document("o").unwrap().as_bytes(), expected.as_bytes());
    }

    #[test]
    fn new_set_keeps_the_timeouts_and_nothing_of_the_old_members() {
        let id = ObjectId::new();
        let settings = doc! { "replicaSetId": id, "electionTimeoutMillis": 5, "getLastErrorModes": { "zones": {} } };
        let old = doc! { "_id": "old", "version": 3, "members": [{ "host": "old:1" }], "settings": settings };
        let new = configuration(&old, "new", 7, Seniority { term: 1, version: 9 });
        let settings = new.get_document("settings").unwrap();
        assert_ne!(settings.get_object_id("replicaSetId").unwrap(), id);
        assert!(settings.contains_key("electionTimeoutMillis") && !settings.contains_key("getLastErrorModes"));
        assert_eq!(integer(&new, "version"), Some(9 + LEAD));
        assert!(!new.to_string().contains("old"));
    }

    #[test]
    fn default_write_concern_loses_only_a_mode() {
        let reset = |concern: Document| without_mode(&doc! { "defaultWriteConcern": concern });
        assert_eq!(reset(doc! { "w": "zones", "wtimeout": 5 }), Some(doc! { "w": "majority", "wtimeout": 5 }));
        assert_eq!(reset(doc! { "w": "majority" }), None);
        assert_eq!(reset(doc! { "w": 3 }), None);
        assert_eq!(without_mode(&doc! {}), None);
    }
}
