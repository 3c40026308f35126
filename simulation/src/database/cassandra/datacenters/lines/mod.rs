//! The lines of scenarios. Each has its own ring, and clients that write at LOCAL_QUORUM.

/// A list of scenarios, each named after its function, and the check of all rows.
macro_rules! scenarios {
    ($($needs:ident $name:ident),+ $(,)?) => {
        &[
            $((super::Needs::$needs, stringify!($name), |ring| Box::pin(super::explained(ring, $name)))),+,
            super::READ_BACK,
        ]
    };
}

mod adoption;
mod backup;
mod cut_off;
mod migration;
mod mistakes;
mod two_meshes;

use super::Outcome;
use super::members::Installation;
use super::plain::CLUSTER_NAME;
use super::ring::{Ring, VMS, open_firewall};
use super::wait::PATIENCE;
use crate::database::ClientError;
use crate::database::cassandra::distribution::{CassandraHome, ensure_cassandra, ensure_cassandra_before};
use crate::sandbox::distribution::{FetchError, Progress};
use crate::scenario::runner::{self, Needs, Summary};
use driver_core::StartKind;
use serde_json::json;
use std::path::Path;
use std::time::Duration;

type Scenario = runner::Scenario<Ring, Outcome>;

/// Scenarios that share a ring.
pub struct Line {
    /// Its name in `PILOT_STORIES`.
    pub name: &'static str,
    scenarios: &'static [Scenario],
    /// The octet of its first piloted datacenter. JMX ports follow from the remainder by 16, which no two datacenters share.
    octet: u8,
    partitions: bool,
    cassandra: fn(Progress) -> Result<CassandraHome, FetchError>,
}

const fn line(name: &'static str, scenarios: &'static [Scenario], octet: u8) -> Line {
    Line { name, scenarios, octet, partitions: false, cassandra: ensure_cassandra }
}

/// All lines. They can run at the same time, in separate processes.
pub const LINES: &[Line] = &[
    line("datacenters-migration", migration::SCENARIOS, 208),
    Line { cassandra: ensure_cassandra_before, ..line("datacenters-migration-4", migration::SCENARIOS, 209) },
    Line { partitions: true, ..line("datacenters-partition", two_meshes::PARTITION, 210) },
    line("datacenters-removal", two_meshes::REMOVAL, 212),
    Line { partitions: true, ..line("datacenters-restart", cut_off::RESTART, 214) },
    Line { partitions: true, ..line("datacenters-replace", cut_off::REPLACE, 215) },
    line("datacenters-backup", backup::SCENARIOS, 216),
    line("datacenters-adopt", adoption::SCENARIOS, 218),
    line("datacenters-mistakes", mistakes::SCENARIOS, 219),
];

impl Line {
    /// The number of scenarios that [`Self::run`] runs for these texts. The empty text selects all.
    pub fn count(&self, texts: &[&str]) -> usize {
        runner::select(self.scenarios, texts).len()
    }

    /// Why it cannot run on this machine.
    pub fn obstacle(&self) -> Option<String> {
        if !self.partitions {
            return None;
        }
        if !rustix::process::geteuid().is_root() {
            return Some("a partition between datacenters needs root".to_owned());
        }
        open_firewall(self.octet).err().map(|error| error.to_string())
    }

    /// Runs the scenarios whose names contain one of these texts, and those that they need. Returns whether all passed.
    ///
    /// # Errors
    /// If Cassandra cannot be fetched.
    pub async fn run(&self, texts: &[&str], folder: &Path, summary: &mut Summary) -> Result<bool, ClientError> {
        let home = (self.cassandra)(Progress::Shown)?;
        let mut ring = Ring::new(folder.to_owned(), home, self.octet, self.partitions);
        let passed = runner::run(self.name, &mut ring, &runner::select(self.scenarios, texts), summary).await;
        println!("\n{}", ring.evidence.render());
        ring.shutdown().await;
        Ok(passed)
    }
}

/// The piloted datacenter beside [`VMS`].
const PILOTED: &str = "k8s";

/// Founds a piloted datacenter, which one plain node then joins as another.
///
/// Every node has the keyspaces `shop`, which a client in the piloted datacenter writes to, and `bulk`, which is empty.
async fn joined_by_vms(ring: &mut Ring, members: u32) -> Outcome {
    let section = json!({ "cluster_name": CLUSTER_NAME, "datacenters": [VMS] });
    ring.install(PILOTED, Installation { members, ring: section, ..Installation::default() }).await?;
    ring.add_vms()?;
    let own = &ring.piloted[0];
    own.await_members(members as usize).await?;
    own.until("the cleanup after the joins", PATIENCE, |seen| !seen.needs_cleanup()).await?;
    let cql = own.cql().await?;
    cql.prepare_system_keyspaces(PILOTED, members).await?;
    ring.plain[0].add(StartKind::Return, vec![own.stage.pod("cassandra-0")?.address]).await?;
    own.await_nodes_of(VMS, 1, 0).await?;
    let factors = [(PILOTED, members), (VMS, 1)];
    cql.create_numbered("shop", &factors).await?;
    cql.create_blobs("bulk", &factors, 0).await?;
    let contacts = own.contacts();
    ring.write("shop", None, contacts).await?;
    ring.writers[0].check_all(&ring.plain[0].contacts()).await
}

/// Runs a scenario, and adds the pilots' conditions and decisions to its error.
async fn explained(ring: &mut Ring, scenario: impl AsyncFnOnce(&mut Ring) -> Outcome) -> Outcome {
    let outcome = scenario(&mut *ring).await;
    match outcome {
        Ok(()) => Ok(()),
        Err(error) => Err(format!("{error}\n{}", ring.explain().await).into()),
    }
}

const READ_BACK: Scenario =
    (Needs::Check, "every_acknowledged_row_is_read_back", |ring| Box::pin(explained(ring, read_back)));

/// Reads each client's rows in the datacenter that it last wrote to.
async fn read_back(ring: &mut Ring) -> Outcome {
    for writer in &mut ring.writers {
        writer.stop().await;
        writer.check_all(&writer.datacenter()).await?;
        let acknowledged = writer.rows.acknowledged();
        let pauses = writer.rows.gaps(Duration::from_secs(5)).len();
        let seen = format!("{acknowledged} acknowledged, 0 missing; {pauses} pauses of 5 s or more");
        ring.evidence.fact(&format!("{}: {}", writer.keyspace(), writer.rows.what()), seen, true);
    }
    super::ensure(!ring.writers.is_empty(), "no client has written")
}
