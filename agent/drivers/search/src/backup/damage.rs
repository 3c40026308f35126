//! Recognizes lost or corrupt files of a repository, and records that in the cluster settings for every member.

use super::api::Api;
use super::repository::Repository;
use driver_core::backup::Result;
use hyper::Method;
use protocol::backup::Failure;
use protocol::cause::bad_object;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The repository's name follows. The value is a JSON list of the indices that could not be restored.
const SETTING: &str = "cluster.metadata.pilotmesh.damaged";
/// Above this many indices, the list is `*`.
const MOST_LISTED: usize = 50;
/// The servers' words for a file that is gone or fails its checksum. An outage of the storage has none of them.
const SIGNS: [&str; 11] = [
    "NoSuchFileException",
    "CorruptIndexException",
    "CorruptStateException",
    "] is missing",
    "checksum failed",
    "checksums do not match",
    "should have consumed all but",
    "unexpected footer",
    "codec footer",
    "codec header",
    "verification failed (hardware problem?)",
];

pub(super) fn is_damage(failure: &Failure) -> bool {
    // For the lost metadata of an index, the server's reason is only the name of the file.
    let is_lost_metadata = failure.server_text.contains("/meta-") && failure.server_text.trim_end().ends_with(".dat");
    failure.permanent && (is_lost_metadata || SIGNS.iter().any(|sign| failure.server_text.contains(sign)))
}

/// The indices with damage in this repository. `None` if the repository is not marked as damaged.
pub(super) async fn marked(api: &mut Api, repository: Repository) -> Result<Option<BTreeSet<String>>> {
    if repository.is_source {
        return Ok(None);
    }
    let settings = api.send(Method::GET, "/_cluster/settings?flat_settings=true", None).await?;
    let list = settings["persistent"][setting(repository)].as_str();
    Ok(list.map(|list| serde_json::from_str(list).unwrap_or_else(|_| every_index())))
}

/// Keeps later backups out of this repository.
pub(super) async fn mark(api: &mut Api, repository: Repository, indices: &[String]) -> Result<()> {
    if repository.is_source {
        return Ok(());
    }
    let mut all = marked(api, repository).await?.unwrap_or_default();
    all.extend(indices.iter().cloned());
    if all.len() > MOST_LISTED {
        all = every_index();
    }
    tracing::warn!("the snapshot repository {} is damaged, so the next backup is a full copy", repository.name());
    set(api, repository, json!(json!(all).to_string())).await
}

pub(super) async fn clear(api: &mut Api, repository: Repository) -> Result<()> {
    set(api, repository, Value::Null).await
}

/// Passes a result on. If it shows damage, this marks the repository, and the failure marks the backup.
pub(super) async fn check<T>(api: &mut Api, repository: Repository, result: Result<T>) -> Result<T> {
    match result {
        Err(failure) if is_damage(&failure) => {
            mark(api, repository, &[]).await?;
            Err(bad_object(format!("the snapshot is damaged, so take another backup: {failure}")))
        }
        other => other,
    }
}

/// One damaged shard hides the sizes of all. A restore does without them, and finds that shard when it stages.
pub(super) fn or_null(sizes: Result<Value>) -> Result<Value> {
    match sizes {
        Err(failure) if is_damage(&failure) => Ok(Value::Null),
        other => other,
    }
}

fn every_index() -> BTreeSet<String> {
    BTreeSet::from(["*".to_owned()])
}

fn setting(repository: Repository) -> String {
    format!("{SETTING}.{}", repository.name())
}

async fn set(api: &mut Api, repository: Repository, value: Value) -> Result<()> {
    // The server rejects every update that leaves an archived setting in place.
    let persistent = json!({ setting(repository): value, "archived.*": null });
    let body = json!({ "persistent": persistent, "transient": { "archived.*": null } });
    api.send(Method::PUT, "/_cluster/settings", Some(body)).await.map(drop)
}
