//! Benchmarks the pilots on a real group, against Group Replication with its default timeouts and against `mysqldump`.

mod bulk;
mod dump;
mod gap;
mod group;
mod peer;
mod tables;
mod writer;

use super::ENTRY;
use super::pymysql::Connection;
use crate::bench::family::{Benchmark, Benchmarks, Selection};
use crate::bench::figures::Figure;
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::bulk::BulkLoad;
use crate::bench::voters::shape::ManyTables;
use crate::bench::voters::{MEMBERS, admin, archive, backup, memory, selected, share};
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::StoryError;
use async_trait::async_trait;
use clap::{ArgMatches, Args, FromArgMatches, ValueEnum};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

pub(super) const BENCHMARKS: Benchmarks =
    Benchmarks { add_flags: Flags::augment_args, select, start_peer: Some(|mesh| Box::pin(peer::start(mesh))) };

const OWN_STATE: &str =
    "SELECT member_state FROM performance_schema.replication_group_members WHERE member_id = @@server_uuid";

#[derive(Args)]
#[group(skip)]
struct Flags {
    /// Measure three pilots on real MySQL instead, with a backup and restore of this much data and of a tenth of it.
    #[arg(long, display_order = 13, value_name = "MEGABYTES", value_parser = clap::value_parser!(u32).range(10..=10_000))]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf"])]
    #[arg(conflicts_with_all = ["cassandra", "search", "backup", "restore", "etcd", "mongodb"])]
    mysql: Option<u32>,
    /// What to measure on MySQL. Default: everything.
    #[arg(long, display_order = 14, value_name = "PART,...", value_enum, value_delimiter = ',', requires = "mysql")]
    mysql_parts: Vec<Part>,
    /// Instead of the parts and their data, back up and restore this many empty tables, such as 5000. The servers have the
    /// settings of a 4Gi pod, and the destination is MinIO with 30 ms of latency.
    #[arg(long, display_order = 14, value_name = "N", requires = "mysql", conflicts_with = "mysql_parts")]
    mysql_tables: Option<u32>,
    /// Instead of the parts, load the megabytes at up to 23 MB/s, and switch over while the load goes on. The servers have the
    /// settings of a 4Gi pod.
    #[arg(long, display_order = 14, requires = "mysql", conflicts_with_all = ["mysql_parts", "mysql_tables"])]
    mysql_bulk_load: bool,
}

/// They are measured in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The memory of an idle pilot.
    Idle,
    /// From a killed primary to the next commit through the write Service, against a group with default timeouts.
    Failover,
    /// The longest write gap in a switchover.
    Switchover,
    /// The pilots' share of a join and of a restart. It is repeated only if it is the only part.
    Share,
    /// A backup and a restore, against `mysqldump` and loading a dump.
    Backup,
    /// The lag of the log archive under writes.
    Archive,
}

fn select(matches: &ArgMatches) -> Result<Option<Selection>, clap::Error> {
    let Flags { mysql, mysql_parts, mysql_tables, mysql_bulk_load } = Flags::from_arg_matches(matches)?;
    if let Some(count) = mysql_tables {
        let shape = ManyTables::<tables::Tables>::new(count);
        return Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(shape)) }));
    }
    if mysql_bulk_load && let Some(megabytes) = mysql {
        let shape = BulkLoad::<bulk::Rows>::new(megabytes);
        return Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(shape)) }));
    }
    Ok(mysql.map(|megabytes| {
        let plan = Plan { megabytes, parts: selected(&mysql_parts) };
        Selection { database: &ENTRY, benchmark: Some(Box::new(plan)) }
    }))
}

struct Plan {
    megabytes: u32,
    parts: Vec<Part>,
}

#[async_trait(?Send)]
impl Benchmark for Plan {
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
        let root = admin(mesh)?;
        let serves = async |address: IpAddr| is_online(address, &root).await;
        let rounds_of_share = if self.parts == [Part::Share] { repeat } else { 1 };
        for part in self.parts.iter().copied() {
            // Waiting for rest would add to the pilots' idle memory.
            if part != Part::Idle {
                mesh.rest().await?;
            }
            match part {
                Part::Idle => figures.push(memory::when_idle(mesh, idle).await?),
                Part::Failover => figures.extend(gap::of_failover(mesh, repeat).await?),
                Part::Switchover => figures.push(gap::of_switchover(mesh, repeat).await?),
                Part::Share => share::measure(mesh, &serves, rounds_of_share, figures).await?,
                Part::Backup => backup::compare(mesh, &dump::Tools(mesh), self.megabytes, figures).await?,
                Part::Archive => figures.push(archive::measure(mesh).await?),
            }
        }
        Ok(())
    }
}

/// The superuser's client of whichever of the present members is the primary.
fn to_primary(mesh: &Mesh) -> Result<Connection, StoryError> {
    let members = mesh.sandbox.contacts().borrow().clone();
    Ok(Connection::to_primary(&members, &admin(mesh)?))
}

async fn is_online(address: IpAddr, root: &WriterSettings) -> bool {
    let member = Connection::to_member(SocketAddr::new(address, ENTRY.client_port), root);
    member.run(OWN_STATE, share::ANSWER_WITHIN).await.is_ok_and(|rows| rows[0][0] == "ONLINE")
}
