//! Cassandra's flags of `bench`.

mod backup;

use super::ENTRY;
use super::datacenters::rebuild_benchmark;
use crate::bench::family::{Benchmark, Benchmarks, Selection};
use crate::bench::figures::Figure;
use crate::bench::mesh::{BenchError, Mesh};
use async_trait::async_trait;
use backup::RestoreCase;
use clap::{ArgMatches, Args, FromArgMatches};
use std::path::PathBuf;
use std::time::Duration;

pub(super) const BENCHMARKS: Benchmarks = Benchmarks { add_flags: Flags::augment_args, select, start_peer: None };

#[derive(Args)]
#[group(skip)]
struct Flags {
    /// Run the pilots beside real Cassandra servers.
    #[arg(long, display_order = 2, conflicts_with_all = ["search", "backup", "restore", "serf", "adopt"])]
    cassandra: bool,
    /// Measure a backup and a restore of this much data on one real Cassandra member instead. Needs `minio` in PATH.
    #[arg(long, display_order = 6, value_name = "MEGABYTES", value_parser = clap::value_parser!(u32).range(1..=20_000))]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf", "search"])]
    backup: Option<u32>,
    /// Measure this restore on real Cassandra instead. Needs `minio` in PATH.
    #[arg(long, display_order = 7, value_enum, value_name = "CASE")]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf", "search", "backup"])]
    restore: Option<RestoreCase>,
    /// The `medusa` program to compare `--backup` against (PyPI package `cassandra-medusa`).
    #[arg(long, display_order = 8, value_name = "PATH", requires = "backup")]
    medusa: Option<PathBuf>,
    /// Measure the rebuild of a second datacenter with this much data instead, against `nodetool rebuild` on real Cassandra.
    #[arg(long, display_order = 8, value_name = "MEGABYTES", value_parser = clap::value_parser!(u32).range(1..=20_000))]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf", "search", "backup", "restore"])]
    #[arg(conflicts_with_all = ["etcd", "mongodb", "mysql"])]
    rebuild: Option<u32>,
}

fn select(matches: &ArgMatches) -> Result<Option<Selection>, clap::Error> {
    let flags = Flags::from_arg_matches(matches)?;
    if let Some(megabytes) = flags.rebuild {
        return Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(Rebuild { megabytes })) }));
    }
    let benchmark: Option<Box<dyn Benchmark>> = match (flags.backup, flags.restore) {
        (Some(megabytes), _) => Some(Box::new(Backup { megabytes, medusa: flags.medusa })),
        (None, Some(case)) => Some(Box::new(Restore(case))),
        (None, None) if flags.cassandra => None,
        (None, None) => return Ok(None),
    };
    Ok(Some(Selection { database: &ENTRY, benchmark }))
}

struct Backup {
    megabytes: u32,
    medusa: Option<PathBuf>,
}

#[async_trait(?Send)]
impl Benchmark for Backup {
    fn members(&self) -> usize {
        1
    }

    async fn measure(&self, mesh: &Mesh, _: usize, _: Duration, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
        let measured = backup::measure(mesh, self.megabytes, self.medusa.as_deref(), figures).await;
        measured.map_err(|error| BenchError::Ended(error.to_string()))
    }
}

struct Restore(RestoreCase);

#[async_trait(?Send)]
impl Benchmark for Restore {
    fn members(&self) -> usize {
        self.0.members()
    }

    async fn measure(&self, mesh: &Mesh, _: usize, _: Duration, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
        self.0.measure(mesh, figures).await.map_err(|error| BenchError::Ended(error.to_string()))
    }
}

struct Rebuild {
    megabytes: u32,
}

#[async_trait(?Send)]
impl Benchmark for Rebuild {
    /// The source. The benchmark starts the datacenter that is rebuilt.
    fn members(&self) -> usize {
        1
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        repeat: usize,
        _: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        let measured = rebuild_benchmark::measure(mesh, self.megabytes, repeat, figures).await;
        measured.map_err(|error| BenchError::Ended(error.to_string()))
    }
}
