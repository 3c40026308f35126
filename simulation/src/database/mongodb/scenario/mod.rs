//! Scenarios for MongoDB. Results are checked with pymongo, not only against the pilots' reports.

mod accounts;
mod adoption;
mod archive;
mod backup;
mod drill;
mod drops;
pub mod lines;
mod locks;
mod new_cluster;
pub(super) mod operations;
mod recovery;
mod security;
mod streams;
mod sync;
mod upgrade;

use super::ENTRY;
use super::pymongo::{Connection, PATIENT};
use crate::scenario::sandbox::voters::scale_in::SlowReads;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, admin, contacts, eventually, files, items};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use policies::database::mongodb::MOST_VOTERS;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// The database and the collection of the markers.
const MARKERS: &str = "markers";

/// MongoDB in the shared scenarios.
pub(super) struct Mongo;

impl Inspector for Mongo {
    /// The configuration lists exactly the pods, as many as possible vote, and all of them acknowledge a write.
    async fn await_clean(stage: &Stage) -> Result<Snapshot, StoryError> {
        let is_settled = |seen: &Snapshot| seen.is_settled(seen.replicas as usize);
        let seen = stage.until("a stable cluster", WITHIN, is_settled).await?;
        let pods: BTreeSet<String> = seen.pods.iter().filter_map(|pod| seen.identity(&pod.name)).collect();
        eventually(async || {
            let primary = primary(stage)?;
            let members = configured_members(&primary).await?;
            let ids: BTreeSet<String> = members.iter().map(|member| member["_id"].to_string()).collect();
            must(ids == pods, format!("the pods have the IDs {pods:?}, and the members are {members:?}"))?;
            let voters = members.iter().filter(|member| member["votes"] == 1).count();
            must(voters == pods.len().min(MOST_VOTERS), format!("{voters} of {} members vote", pods.len()))?;
            let body = json!({ "insert": MARKERS, "documents": [{}], "writeConcern": { "w": pods.len() } });
            primary.command(MARKERS, "insert", body, PATIENT).await.map_err(failed)
        })
        .await?;
        Ok(stage.seen())
    }

    async fn leader(stage: &Stage) -> Result<String, StoryError> {
        let status = primary(stage)?.admin("replSetGetStatus").await.map_err(failed)?;
        let own = items(&status["members"]).iter().find(|member| member["self"] == true);
        let id = own.map(|member| member["_id"].to_string());
        let seen = stage.seen();
        let pod = seen.pods.iter().find(|pod| id.is_some() && seen.identity(&pod.name) == id);
        pod.map(|pod| pod.name.clone()).ok_or_else(|| failed(format!("no pod has the primary's ID {id:?}")))
    }

    async fn mark(stage: &Stage, name: &str) -> Result<(), StoryError> {
        primary(stage)?.insert(MARKERS, MARKERS, vec![json!({ "_id": name })], PATIENT).await.map_err(failed)
    }

    async fn is_marked(stage: &Stage, name: &str) -> Result<bool, StoryError> {
        let found = primary(stage)?.find_one(MARKERS, MARKERS, json!({ "_id": name }), PATIENT).await;
        Ok(found.map_err(failed)?.is_object())
    }
}

impl SlowReads for Mongo {
    type Client = Connection;

    async fn connect(stage: &Stage, pod: &str) -> Result<Connection, StoryError> {
        member(stage, pod)
    }

    async fn read(client: &Connection, seconds: u32) -> Result<(), StoryError> {
        let filter = json!({ "$where": format!("sleep({seconds} * 1000) || true") });
        let body = json!({ "find": MARKERS, "filter": filter, "limit": 1 });
        let reply = client.command(MARKERS, "find", body, PATIENT).await.map_err(failed)?;
        must(reply["cursor"]["firstBatch"][0].is_object(), "the read found no marker")
    }
}

/// The administrator's client of the primary.
fn primary(stage: &Stage) -> Result<Connection, StoryError> {
    Ok(Connection::to_primary(&contacts(stage), &admin(stage)?))
}

/// The administrator's client of this pod.
fn member(stage: &Stage, pod: &str) -> Result<Connection, StoryError> {
    let address = SocketAddr::new(stage.pod(pod)?.address, ENTRY.client_port);
    Ok(Connection::to_member(address, &admin(stage)?))
}

async fn configured_members(connection: &Connection) -> Result<Vec<Value>, StoryError> {
    let reply = connection.admin("replSetGetConfig").await.map_err(failed)?;
    Ok(items(&reply["config"]["members"]).to_vec())
}

/// Inserts this many documents, one at a time, each with about this many KiB of random text.
async fn fill(stage: &Stage, documents: usize, kibibytes: usize) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    for _ in 0..documents {
        let words: Vec<String> = (0..32 * kibibytes).map(|_| format!("{:032x}", rand::random::<u128>())).collect();
        let document = json!({ "text": words.concat() });
        primary.insert("filler", "filler", vec![document], PATIENT).await.map_err(failed)?;
    }
    Ok(())
}

/// A data directory of `mongod` in or below this directory.
fn find_data(directory: &Path) -> Option<PathBuf> {
    let marker = files(directory).into_iter().find(|file| file.ends_with("WiredTiger"))?;
    marker.parent().map(Path::to_owned)
}
