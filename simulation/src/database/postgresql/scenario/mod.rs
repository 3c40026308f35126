//! Scenarios for PostgreSQL. Results are checked with SQL, `psql` and `pgbench`, not only against the pilots' reports.

mod adoption;
pub(super) mod application;
mod archive;
pub(super) mod autoscale;
mod backup;
mod clients;
pub(super) mod debian;
pub(super) mod django;
mod drill;
mod drops;
mod encodings;
mod extensions;
pub(super) mod failover;
mod jdbc;
pub mod lines;
mod many_files;
mod operations;
mod outage;
mod restarts;
mod roles;
mod security;
mod settings;
mod slots;
mod subscriptions;
mod switchover;
mod unlogged;
mod upgrade;
mod upgrade_faults;

use super::ENTRY;
use super::client::FENCE;
use super::sql::{Connection, PATIENT, Session, Target};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::secrets;
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::voters::scale_in::SlowReads;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, admin, contacts, eventually};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The slot that keeps WAL until it is archived.
const ARCHIVE_SLOT: &str = "pilotmesh_archive";
/// The table of the markers.
const MARKERS: &str = "public.markers";
const QUORUM: &str = "SELECT coalesce(substring(current_setting('synchronous_standby_names') FROM 'ANY (\\d+)'), '0')";
const VOTING_STANDBYS: &str = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'";

/// PostgreSQL in the shared scenarios.
pub(super) struct Postgres;

impl Inspector for Postgres {
    /// The primary waits for a majority of exactly the pods, and every other pod is a standby that replays a new commit.
    async fn await_clean(stage: &Stage) -> Result<Snapshot, StoryError> {
        let is_stable = |seen: &Snapshot| seen.is_settled(seen.replicas as usize);
        stage.until("a stable cluster", WITHIN, is_stable).await?;
        eventually(async || {
            let marker = format!("check-{:016x}", rand::random::<u64>());
            Self::mark(stage, &marker).await?;
            check_members(stage, &marker).await?;
            let seen = stage.seen();
            must(is_stable(&seen), seen.describe())?;
            Ok(seen)
        })
        .await
    }

    async fn leader(stage: &Stage) -> Result<String, StoryError> {
        let address = primary(stage)?.text(&format!("{FENCE}; SELECT host(inet_server_addr())")).await?;
        let pod = stage.sandbox.pods().into_iter().find(|pod| pod.address.to_string() == address);
        pod.map(|pod| pod.name).ok_or_else(|| failed(format!("no pod has the primary's address {address}")))
    }

    async fn mark(stage: &Stage, name: &str) -> Result<(), StoryError> {
        let sql = format!("CREATE TABLE IF NOT EXISTS {MARKERS} (name text); {}", insert_marker(name));
        primary(stage)?.execute(&sql).await
    }

    async fn is_marked(stage: &Stage, name: &str) -> Result<bool, StoryError> {
        Ok(primary(stage)?.text(&has_marker(name)).await? == "t")
    }
}

impl SlowReads for Postgres {
    type Client = Session;

    async fn connect(stage: &Stage, pod: &str) -> Result<Session, StoryError> {
        session(stage, pod).await
    }

    async fn read(client: &Session, seconds: u32) -> Result<(), StoryError> {
        client.run(&format!("SELECT pg_sleep({seconds})"), PATIENT).await?;
        Ok(())
    }
}

fn insert_marker(name: &str) -> String {
    format!("INSERT INTO {MARKERS} VALUES ('{name}')")
}

fn has_marker(name: &str) -> String {
    format!("SELECT EXISTS (SELECT FROM {MARKERS} WHERE name = '{name}')")
}

async fn check_members(stage: &Stage, marker: &str) -> Result<(), StoryError> {
    let leader = Postgres::leader(stage).await?;
    let pods = stage.sandbox.pods();
    for pod in &pods {
        let server = member(stage, &pod.name)?;
        if pod.name == leader {
            server.must_return(QUORUM, &(pods.len() / 2).to_string()).await?;
            server.must_return(VOTING_STANDBYS, &(pods.len() - 1).to_string()).await?;
        } else {
            server.must_return("SELECT pg_is_in_recovery()", "t").await?;
        }
        server.must_return(&has_marker(marker), "t").await?;
    }
    Ok(())
}

/// The superuser's client of the primary.
fn primary(stage: &Stage) -> Result<Connection, StoryError> {
    Ok(Target::primary(&contacts(stage), &admin(stage)?).client())
}

/// The superuser's client of this pod.
fn member(stage: &Stage, pod: &str) -> Result<Connection, StoryError> {
    Ok(Target::member(address(stage, pod)?, &admin(stage)?).client())
}

/// One connection of the superuser to this pod, which is not replaced when it ends.
async fn session(stage: &Stage, pod: &str) -> Result<Session, StoryError> {
    Ok(Target::member(address(stage, pod)?, &admin(stage)?).open().await?)
}

fn address(stage: &Stage, pod: &str) -> Result<SocketAddr, StoryError> {
    Ok(SocketAddr::new(stage.pod(pod)?.address, ENTRY.client_port))
}

/// The settings of the user in this Secret.
fn user(stage: &Stage, secret: &str) -> Result<WriterSettings, StoryError> {
    secrets::log_in(&stage.sandbox.options().layout, secret, admin(stage)?).map_err(failed)
}

fn all_pods(stage: &Stage) -> Vec<String> {
    stage.sandbox.pods().into_iter().map(|pod| pod.name).collect()
}

/// Waits until a query returns this value on every member.
async fn await_on_all(stage: &Stage, sql: &str, expected: &str) -> Result<(), StoryError> {
    for pod in all_pods(stage) {
        eventually(async || member(stage, &pod)?.must_return(sql, expected).await).await?;
    }
    Ok(())
}

/// Waits until `pilot doctor` prints a line with this text, and returns the line.
async fn await_warning(stage: &Stage, text: &str) -> Result<String, StoryError> {
    eventually(async || {
        let printed = pilot(stage, "doctor").await.unwrap_or_else(|error| error.to_string());
        let line = printed.lines().find(|line| line.contains(text));
        line.map(str::to_owned).ok_or_else(|| failed(format!("`pilot doctor` lacks {text:?}: {printed}")))
    })
    .await
}

async fn major(stage: &Stage) -> Result<u32, StoryError> {
    primary(stage)?.text("SELECT current_setting('server_version_num')::int / 10000").await?.parse().map_err(failed)
}

/// The primary's timeline, which is its term.
async fn timeline(stage: &Stage) -> Result<u32, StoryError> {
    let digits = primary(stage)?.text("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)").await?;
    u32::from_str_radix(&digits, 16).map_err(failed)
}

/// When each pod's postmaster started. The pilots report only the supervisor's process, which outlives a restart of the server.
#[derive(Debug)]
struct Starts(BTreeMap<String, String>);

impl Starts {
    async fn read(stage: &Stage) -> Result<Self, StoryError> {
        let mut times = BTreeMap::new();
        for pod in all_pods(stage) {
            let time = member(stage, &pod)?.text("SELECT extract(epoch FROM pg_postmaster_start_time())").await?;
            times.insert(pod, time);
        }
        Ok(Self(times))
    }

    fn without(mut self, pod: &str) -> Self {
        self.0.remove(pod);
        self
    }

    async fn check_unchanged(&self, stage: &Stage, cause: &str) -> Result<(), StoryError> {
        let now = Self::read(stage).await?;
        for (pod, time) in &self.0 {
            must(now.0.get(pod) == Some(time), format!("the server of {pod} was restarted by {cause}"))?;
        }
        Ok(())
    }
}

/// Makes the primary begin this many new WAL segments, with a checkpoint in each.
async fn switch_segments(stage: &Stage, count: u32) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    for _ in 0..count {
        for sql in [FENCE, "SELECT pg_switch_wal()", "CHECKPOINT"] {
            primary.execute(sql).await?;
        }
    }
    Ok(())
}
