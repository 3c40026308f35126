//! Benchmarks the pilots on a real replica set, against MongoDB and its tools without pilots on the same machine.

mod backup;
mod bulk;
mod collections;
mod dump;
mod gap;
mod peer;
mod transaction;

use super::ENTRY;
use super::pymongo::Connection;
use crate::bench::family::{Benchmark, Benchmarks, Selection};
use crate::bench::figures::Figure;
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::bulk::BulkLoad;
use crate::bench::voters::shape::ManyTables;
use crate::bench::voters::{MEMBERS, archive, memory, selected, share};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use clap::{ArgMatches, Args, FromArgMatches, ValueEnum};
use driver_mongodb::bson::doc;
use driver_mongodb::wire::{Client, Endpoint, within};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

pub(super) const BENCHMARKS: Benchmarks =
    Benchmarks { add_flags: Flags::augment_args, select, start_peer: Some(|mesh| Box::pin(peer::start(mesh))) };

#[derive(Args)]
#[group(skip)]
struct Flags {
    /// Measure three pilots on real MongoDB instead, with a backup and restore of this much data and of a tenth of it.
    #[arg(long, display_order = 11, value_name = "MEGABYTES", value_parser = clap::value_parser!(u32).range(10..=10_000))]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf", "cassandra", "search", "backup", "restore", "etcd"])]
    mongodb: Option<u32>,
    /// What to measure on MongoDB. Default: everything.
    #[arg(long, display_order = 12, value_name = "PART,...", value_enum, value_delimiter = ',', requires = "mongodb")]
    mongodb_parts: Vec<Part>,
    /// Instead of the parts and their data, back up and restore this many empty collections, such as 5000. The servers have the
    /// settings of a 4Gi pod, and the destination is MinIO with 30 ms of latency.
    #[arg(long, display_order = 12, value_name = "N", requires = "mongodb", conflicts_with = "mongodb_parts")]
    mongodb_collections: Option<u32>,
    /// Instead of the parts, load the megabytes at up to 23 MB/s, and switch over while the load goes on. The servers have the
    /// settings of a 4Gi pod.
    #[arg(long, display_order = 12, requires = "mongodb")]
    #[arg(conflicts_with_all = ["mongodb_parts", "mongodb_collections"])]
    mongodb_bulk_load: bool,
}

/// They are measured in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The memory of an idle pilot.
    Idle,
    /// From a killed primary to the next majority write, with pilots and without.
    Failover,
    /// The longest write gap in a rolling restart.
    Restart,
    /// The pilots' share of a join and of a restart.
    Share,
    /// A backup and a restore, against `mongodump` and `mongorestore`.
    Backup,
    /// The lag of the log archive under writes.
    Archive,
    /// The pilots' memory with transactions of 70 MB.
    Transaction,
}

fn select(matches: &ArgMatches) -> Result<Option<Selection>, clap::Error> {
    let flags = Flags::from_arg_matches(matches)?;
    if let Some(count) = flags.mongodb_collections {
        let shape = ManyTables::<collections::Collections>::new(count);
        return Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(shape)) }));
    }
    let Some(megabytes) = flags.mongodb else { return Ok(None) };
    if flags.mongodb_bulk_load {
        let shape = BulkLoad::<bulk::Documents>::new(megabytes);
        return Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(shape)) }));
    }
    let parts = selected(&flags.mongodb_parts);
    Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(Comparison { megabytes, parts })) }))
}

struct Comparison {
    megabytes: u32,
    parts: Vec<Part>,
}

#[async_trait(?Send)]
impl Benchmark for Comparison {
    fn members(&self) -> usize {
        MEMBERS
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        repeat: usize,
        idle: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        for part in &self.parts {
            // Waiting for rest queries the pilots, which would add to their idle memory.
            if *part != Part::Idle {
                mesh.rest().await?;
            }
            match part {
                Part::Idle => figures.push(memory::when_idle(mesh, idle).await?),
                Part::Failover => gap::of_failover(mesh, repeat, figures).await?,
                Part::Restart => figures.push(gap::of_restart(mesh, repeat).await?),
                Part::Share => share::measure(mesh, &serves, repeat, figures).await?,
                Part::Backup => backup::measure(mesh, self.megabytes, figures).await?,
                Part::Transaction => figures.push(transaction::measure(mesh).await?),
                Part::Archive => figures.push(archive::measure(mesh).await?),
            }
        }
        Ok(())
    }
}

/// A client of whichever of the present members is the primary.
fn to_primary(mesh: &Mesh) -> Connection {
    let members = mesh.sandbox.contacts().borrow().clone();
    Connection::to_primary(&members, &WriterSettings::default())
}

/// Whether a member is the primary or a secondary. It is sampled too often for pymongo.
async fn serves(address: IpAddr) -> bool {
    let endpoint = Endpoint::Tcp(SocketAddr::new(address, ENTRY.client_port));
    let request = async { Client::open(&endpoint, None).await?.admin(doc! { "hello": 1 }).await };
    let Ok(hello) = within(share::ANSWER_WITHIN, request).await else { return false };
    ["isWritablePrimary", "secondary"].into_iter().any(|role| hello.get_bool(role).unwrap_or(false))
}
