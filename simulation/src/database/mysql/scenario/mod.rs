//! Scenarios for MySQL. Results are checked with PyMySQL and the `mysql` client, not only against the pilots' reports.

mod accounts;
mod adoption;
mod archive;
mod backup;
mod clone;
pub(super) mod django;
mod drill;
mod drops;
pub(super) mod failover;
pub mod lines;
mod mistakes;
mod operations;
mod outage;
mod parts;
mod rejoin;
mod replica;
mod security;
mod sessions;
mod torn;
mod upgrade;

use super::ENTRY;
use super::client::{ROWS, create_table};
use super::pymysql::Connection;
use super::servers::{APPLICATION, log_in};
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::voters::faults::{kill_servers, server_process};
use crate::scenario::sandbox::voters::scale_in::SlowReads;
use crate::scenario::sandbox::voters::writer::with_pause;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, admin, contacts, eventually, items};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use serde_json::json;
use std::collections::BTreeSet;
use std::net::SocketAddr;

const MARKERS: &str = "CREATE DATABASE IF NOT EXISTS markers; \
                       CREATE TABLE IF NOT EXISTS markers.markers (name VARCHAR(100) PRIMARY KEY)";
/// The database that [`fill`] writes to.
const FILLER: &str = "filler";

/// MySQL in the shared scenarios.
pub(super) struct MySql;

impl Inspector for MySql {
    /// Every member sees exactly the pods online in one group, accepts clients, and applies a new write.
    async fn await_clean(stage: &Stage) -> Result<Snapshot, StoryError> {
        stage.until("a stable cluster", WITHIN, |seen| seen.is_settled(seen.replicas as usize)).await?;
        eventually(async || {
            Self::mark(stage, &format!("check-{:016x}", rand::random::<u64>())).await?;
            let seen = stage.seen();
            must(seen.is_settled(seen.replicas as usize), seen.describe())?;
            let primary = primary(stage)?;
            for pod in &seen.pods {
                check_member(stage, &seen, &pod.name, &primary).await?;
            }
            Ok(seen)
        })
        .await
    }

    async fn leader(stage: &Stage) -> Result<String, StoryError> {
        let id = primary(stage)?.text("SELECT @@server_uuid").await?;
        let seen = stage.seen();
        let mut pods = seen.pods.iter().map(|pod| pod.name.clone());
        pods.find(|pod| seen.identity(pod).as_ref() == Some(&id)).ok_or_else(|| failed(format!("no pod is {id}")))
    }

    async fn mark(stage: &Stage, name: &str) -> Result<(), StoryError> {
        primary(stage)?.execute(&format!("{MARKERS}; INSERT INTO markers.markers VALUES ('{name}')")).await
    }

    async fn is_marked(stage: &Stage, name: &str) -> Result<bool, StoryError> {
        Ok(primary(stage)?.value(&format!("SELECT COUNT(*) FROM markers.markers WHERE name = '{name}'")).await? == 1)
    }
}

impl SlowReads for MySql {
    type Client = Connection;

    async fn connect(stage: &Stage, pod: &str) -> Result<Connection, StoryError> {
        application(stage, pod).await
    }

    async fn read(client: &Connection, seconds: u32) -> Result<(), StoryError> {
        let result = client.value(&format!("SELECT SLEEP({seconds})")).await?;
        must(result == 0, "the read was interrupted")
    }
}

async fn check_member(stage: &Stage, seen: &Snapshot, pod: &str, primary: &Connection) -> Result<(), StoryError> {
    let member = member(stage, pod)?;
    let view = member.rows("SELECT member_id, member_state FROM performance_schema.replication_group_members").await?;
    let online = items(&view).iter().filter(|row| row[1] == "ONLINE");
    let ids: BTreeSet<String> = online.filter_map(|row| row[0].as_str().map(str::to_owned)).collect();
    let pods: BTreeSet<String> = seen.pods.iter().filter_map(|pod| seen.identity(&pod.name)).collect();
    must(ids == pods && items(&view).len() == pods.len(), format!("the pods are {pods:?}, and {pod} sees {view}"))?;

    let executed = executed(primary).await?;
    let leader = primary.text("SELECT @@server_uuid").await?;
    let sql = format!(
        "SELECT WAIT_FOR_EXECUTED_GTID_SET('{executed}', 10), @@offline_mode, \
         @@super_read_only = (@@server_uuid = '{leader}')"
    );
    let faults = member.rows(&sql).await?;
    must(faults == json!([[0, 0, 0]]), format!("{pod} is [behind, in offline mode, in the wrong mode]: {faults}"))
}

/// The superuser's client of the primary.
fn primary(stage: &Stage) -> Result<Connection, StoryError> {
    Ok(Connection::to_primary(&contacts(stage), &admin(stage)?))
}

fn address(stage: &Stage, pod: &str) -> Result<SocketAddr, StoryError> {
    Ok(SocketAddr::new(stage.pod(pod)?.address, ENTRY.client_port))
}

/// The superuser's client of this pod.
fn member(stage: &Stage, pod: &str) -> Result<Connection, StoryError> {
    Ok(Connection::to_member(address(stage, pod)?, &admin(stage)?))
}

/// The settings of the user in this Secret.
fn user(stage: &Stage, secret: &str) -> Result<WriterSettings, StoryError> {
    log_in(&stage.sandbox.options().layout, secret, admin(stage)?).map_err(failed)
}

/// The application's client of this pod, with an open session.
async fn application(stage: &Stage, pod: &str) -> Result<Connection, StoryError> {
    let client = Connection::to_member(address(stage, pod)?, &user(stage, APPLICATION)?);
    eventually(async || client.execute("SELECT 1").await).await?;
    Ok(client)
}

async fn executed(server: &Connection) -> Result<String, StoryError> {
    server.text("SELECT @@gtid_executed").await
}

/// Every bootstrap has a name of its own.
async fn group_name(stage: &Stage) -> Result<String, StoryError> {
    primary(stage)?.text("SELECT @@group_replication_group_name").await
}

/// Inserts this many MiB of random bytes, one per transaction.
pub(super) async fn fill(stage: &Stage, mebibytes: u64) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    primary.execute(&create_table(FILLER, ROWS)).await?;
    let payload = ["RANDOM_BYTES(1024)"; 4].join(", ");
    for _ in 0..mebibytes {
        let sql = format!(
            "SELECT COALESCE(MAX(id), 0) INTO @last FROM {FILLER}.{ROWS}; \
             INSERT INTO {FILLER}.{ROWS} \
             WITH RECURSIVE counter (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM counter WHERE n < 256) \
             SELECT @last + n, CONCAT({payload}) FROM counter"
        );
        primary.execute(&sql).await?;
    }
    Ok(())
}
