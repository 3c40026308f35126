//! Starts the oplog again when a restore or a recovery goes live, so that no change stream resumes across it.
//!
//! MongoDB resumes a stream from any time that its oplog covers, whatever history that time belongs to. The old members hand
//! out resume tokens until they stop, which may be days after the staging. So the staging only leaves a [`Seal`] in the data,
//! and the first start on that data replaces the oplog with one entry that is later than all those tokens.

use super::error::{TaskError, failed};
use super::private::PrivateServer;
use crate::archive::timestamp_at;
use crate::backup::server::{self, CONFIGURATION, ELECTION, OPLOG};
use crate::backup::staging::Staging;
use crate::launch::Launch;
use crate::volume::SEAL;
use crate::wire::{Client, WireError, integer};
use bson::{DateTime, Document, Timestamp, doc};
use driver_core::volume::{ORDINARY, if_found};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use std::time::Duration;

const LONGEST_SEAL: u64 = 1 << 20;
const CHECKPOINT_ATTEMPTS: u32 = 75;
/// The message of the new oplog's first entry.
const FIRST_MESSAGE: &str = "restored or recovered";
/// The database that holds the users' collections of `local` while that is dropped.
const PARKING: &str = "pilotmesh-local";
/// How the names of the server's own collections in `local` begin.
const SERVERS_OWN: [&str; 4] = ["system.", "replset.", "oplog.", "startup_log"];

/// Says that the data's checkpoint has every write, and so needs no oplog entry. It has all that `local` is rebuilt from.
#[derive(Serialize, Deserialize)]
pub(super) struct Seal {
    /// The private server's term. A server that takes writes on the data later has a higher one.
    term: i64,
    /// The seconds of its last entry.
    seconds: u32,
    oplog_bytes: i64,
    /// The replica set's configuration, as BSON in hex.
    configuration: String,
}

/// Checkpoints all that a private primary has written, and asks the first start for a new oplog.
pub(super) async fn seal(launch: &Launch, staging: &Staging<'_>, client: &mut Client) -> Result<(), TaskError> {
    checkpoint(client).await?;
    let seal = Seal::read_from(client).await?;
    let path = staging.data().join(SEAL);
    let write = || launch.files.volume().replace(&path, &serde_json::to_vec(&seal)?, ORDINARY);
    write().map_err(failed("write", &path))
}

async fn checkpoint(client: &mut Client) -> Result<(), WireError> {
    let note = doc! { "appendOplogNote": 1, "data": { "msg": "staged" }, "writeConcern": { "w": "majority" } };
    let written = client.admin(note).await?.get_timestamp("operationTime")?;
    // A checkpoint ends at the stable timestamp, which can trail the acknowledgement.
    for _ in 0..CHECKPOINT_ATTEMPTS {
        client.admin(doc! { "fsync": 1 }).await?;
        let status = client.admin(doc! { "replSetGetStatus": 1 }).await?;
        if status.get_timestamp("lastStableRecoveryTimestamp")? >= written {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Err(WireError::Unsafe("MongoDB has not checkpointed the staged data: try again".to_owned()))
}

/// Replaces the oplog if the member's data is sealed. Safe to repeat.
pub(super) async fn replace_if_sealed(launch: &Launch) -> Result<(), TaskError> {
    let volume = launch.files.volume();
    let path = launch.files.data_dir.join(SEAL);
    let Some(seal) = Seal::load(launch, &launch.files.data_dir)? else { return Ok(()) };
    let mut server = PrivateServer::start_for_new_oplog(launch, &launch.files.data_dir).await?;
    if seal.is_broken(&mut server.client).await? {
        // The data needs its oplog now, and a clean stop would mark that as applied.
        drop(server);
    } else {
        seal.rebuild_local(&mut server.client, seal.first_entry(DateTime::now()), seal.configuration()?).await?;
        server.stop().await?;
    }
    volume.remove_file(&path).map_err(failed("remove", &path))?;
    volume.sync_directory(&launch.files.data_dir).map_err(failed("sync", &launch.files.data_dir))
}

impl Seal {
    /// The seal in this `dbPath`, if it has one.
    pub(super) fn load(launch: &Launch, data: &Path) -> Result<Option<Self>, TaskError> {
        let path = data.join(SEAL);
        let text = if_found(launch.files.volume().read(&path, LONGEST_SEAL)).map_err(failed("read", &path))?;
        let Some(text) = text else { return Ok(None) };
        serde_json::from_slice(&text).map(Some).map_err(io::Error::from).map_err(failed("read", &path))
    }

    /// The configuration that lists only the first member.
    pub(super) fn configuration(&self) -> Result<Document, WireError> {
        let bytes = hex::decode(&self.configuration).map_err(|error| WireError::Unreadable(error.to_string()))?;
        Ok(Document::from_reader(bytes.as_slice())?)
    }

    /// Whether this is a [`Self::first_entry`]. Every election on the data has a higher term.
    pub(super) fn is_first_entry(&self, entry: &Document) -> bool {
        let message = entry.get_document("o").and_then(|content| content.get_str("msg"));
        integer(entry, "t") == Some(self.term) && message.is_ok_and(|message| message == FIRST_MESSAGE)
    }

    async fn read_from(client: &mut Client) -> Result<Self, WireError> {
        let missing = |what: &str| WireError::Unreadable(format!("the staged data has no {what}"));
        let last = server::last_entry(client).await?;
        let statistics = client.run("local", doc! { "collStats": OPLOG }).await?;
        let configuration = client.all_raw("local", doc! { "find": CONFIGURATION }).await?.pop();
        Ok(Self {
            term: server::seniority(client).await?.term,
            seconds: timestamp_at(last.position).time,
            oplog_bytes: integer(&statistics, "maxSize").ok_or_else(|| missing("oplog size"))?,
            configuration: hex::encode(configuration.ok_or_else(|| missing("configuration"))?.as_bytes()),
        })
    }

    /// Whether a launcher before 0.4.0, which knows no seal, has served the data.
    async fn is_broken(&self, client: &mut Client) -> Result<bool, WireError> {
        let find = doc! { "find": OPLOG, "sort": { "$natural": -1 }, "projection": { "t": 1 }, "limit": 1 };
        let last = client.all("local", find).await?.pop();
        Ok(last.and_then(|entry| integer(&entry, "t")).is_some_and(|term| term > self.term))
    }

    /// The server drops its oplog only with the whole database, and deletes no entry from it.
    pub(super) async fn rebuild_local(
        &self,
        client: &mut Client,
        first_entry: Document,
        configuration: Document,
    ) -> Result<(), WireError> {
        move_users_collections(client, "local", PARKING).await?;
        client.run("local", doc! { "dropDatabase": 1 }).await?;
        client.run("local", doc! { "create": OPLOG, "capped": true, "size": self.oplog_bytes }).await?;
        let documents = [
            (OPLOG, first_entry),
            (CONFIGURATION, configuration),
            (ELECTION, doc! { "term": self.term, "candidateIndex": 0_i64 }),
        ];
        for (collection, document) in documents {
            client.run("local", doc! { "insert": collection, "documents": [document] }).await?;
        }
        move_users_collections(client, PARKING, "local").await
    }

    /// Its message is not that of `replSetInitiate`, before which MongoDB takes nothing to have happened.
    pub(super) fn first_entry(&self, now: DateTime) -> Document {
        let seconds = u32::try_from(now.timestamp_millis() / 1000).unwrap_or(0);
        doc! {
            "op": "n",
            "ns": "",
            "o": { "msg": FIRST_MESSAGE },
            "ts": Timestamp { time: seconds.max(self.seconds).saturating_add(1), increment: 1 },
            "t": self.term,
            "v": 2_i64,
            "wall": now,
        }
    }
}

async fn move_users_collections(client: &mut Client, from: &str, to: &str) -> Result<(), WireError> {
    let list = doc! { "listCollections": 1, "nameOnly": true, "filter": { "type": "collection" } };
    for listed in client.all(from, list).await? {
        let name = listed.get_str("name")?;
        if !SERVERS_OWN.iter().any(|prefix| name.starts_with(prefix)) {
            // An interrupted move has left a whole copy on both sides.
            let source = format!("{from}.{name}");
            client.admin(doc! { "renameCollection": source, "to": format!("{to}.{name}"), "dropTarget": true }).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
impl Seal {
    pub(super) fn example(term: i64, configuration: &Document) -> Self {
        Self { term, seconds: 0, oplog_bytes: 0, configuration: hex::encode(configuration.to_vec().unwrap()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_entry_is_later_than_the_clock_and_the_old_oplog() {
        let time = |seconds: u32| {
            let seal = Seal { term: 3, seconds, oplog_bytes: 0, configuration: String::new() };
            seal.first_entry(DateTime::from_millis(500_900)).get_timestamp("ts").unwrap().time
        };
        assert_eq!(time(100), 501);
        assert_eq!(time(700), 701);
    }
}
