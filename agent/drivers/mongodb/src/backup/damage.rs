//! Records each collection's files, so that a private server can start without a damaged one.
//!
//! A file never changes its database, because a rename into another database copies the collection.

use super::catalog::VIEW;
use super::handover::INCOMPLETE;
use super::staging::Staging;
use crate::wire::{Client, WireError, within};
use bson::{Bson, doc};
use driver_core::backup::DatabaseFiles;
use driver_core::backup::format::{File, SchemaObject};
use driver_core::volume::Volume;
use std::io;
use std::time::Duration;

/// The files of the collections that are left after this time count as needed by every restore.
const RECORD_WITHIN: Duration = Duration::from_secs(10);

/// The collections of a backup. The `cql` of each has its files, one on a line.
pub(super) struct Collections<'a>(pub(super) &'a [SchemaObject]);

impl Collections<'_> {
    fn owner(&self, path: &str) -> Option<&SchemaObject> {
        self.0.iter().find(|collection| collection.cql.lines().any(|file| file == path))
    }
}

impl DatabaseFiles for Collections<'_> {
    /// The server would have to apply index builds and renames to a collection that is gone.
    const REPLAYS_AROUND_DAMAGE: bool = false;

    fn database(&self, path: &str) -> Option<String> {
        self.owner(path).map(|collection| collection.keyspace.clone())
    }

    /// The server drops a collection only with all its indexes.
    fn omit(&self, volume: Volume<'_>, staging: &Staging<'_>, file: &File) -> io::Result<()> {
        let paths = self.owner(&file.path).into_iter().flat_map(|collection| collection.cql.lines());
        for path in paths.filter(|path| path.split('/').all(|part| !["", ".", ".."].contains(&part))) {
            volume.remove_file(&staging.data().join(path))?;
        }
        staging.save(INCOMPLETE, &true)
    }
}

/// Adds the files to these collections. A backup is complete without them.
pub(super) async fn record_files(mut client: Client, collections: &mut [SchemaObject]) {
    let record = async {
        for collection in collections.iter_mut().filter(|item| item.kind != VIEW) {
            match files(&mut client, collection).await {
                // It may have been dropped since it was listed.
                Err(error @ WireError::Server { .. }) => tracing::warn!(%error, "cannot list a collection's files"),
                result => collection.cql = result?.join("\n"),
            }
        }
        Ok(())
    };
    if let Err(error) = within(RECORD_WITHIN, record).await {
        tracing::warn!(%error, "the backup does not record the files of every collection");
    }
}

async fn files(client: &mut Client, collection: &SchemaObject) -> Result<Vec<String>, WireError> {
    let indexes = doc! { "$objectToArray": { "$ifNull": ["$storageStats.indexDetails", {}] } };
    let pipeline = vec![
        doc! { "$collStats": { "storageStats": {} } },
        doc! { "$project": { "own": "$storageStats.wiredTiger.uri", "indexes": indexes } },
        doc! { "$project": { "uris": { "$concatArrays": [["$own"], "$indexes.v.uri"] } } },
    ];
    let command = doc! { "aggregate": collection.name.as_str(), "pipeline": pipeline, "cursor": {} };
    let reports = client.all(&collection.keyspace, command).await?;
    let uris = reports.iter().filter_map(|report| report.get_array("uris").ok()).flatten().filter_map(Bson::as_str);
    Ok(uris.filter_map(|uri| uri.strip_prefix("statistics:table:")).map(|table| format!("{table}.wt")).collect())
}
