//! Benchmarks the pilots on a real etcd cluster, against etcd without pilots on the same machine.

mod backup;
mod gap;
mod memory;
mod share;

use super::ENTRY;
use crate::bench::family::{Benchmark, Benchmarks, Selection};
use crate::bench::figures::{Figure, Load, Subject};
use crate::bench::mesh::{BenchError, Mesh};
use async_trait::async_trait;
use clap::{ArgMatches, Args, FromArgMatches};
use std::time::Duration;

pub(super) const BENCHMARKS: Benchmarks = Benchmarks { add_flags: Flags::augment_args, select };

/// The size of the cluster between the steps.
const MEMBERS: usize = 3;

#[derive(Args)]
#[group(skip)]
struct Flags {
    /// Measure three pilots on real etcd instead: their idle memory, the write gap in a rolling restart, their share of a join and a
    /// restart, and a backup and restore of this much data and of a tenth of it. Needs `rclone` in PATH.
    #[arg(long, display_order = 10, value_name = "MEGABYTES", value_parser = clap::value_parser!(u32).range(10..=1000))]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf", "cassandra", "search", "backup", "restore"])]
    etcd: Option<u32>,
}

fn select(matches: &ArgMatches) -> Result<Option<Selection>, clap::Error> {
    let Some(megabytes) = Flags::from_arg_matches(matches)?.etcd else { return Ok(None) };
    Ok(Some(Selection { database: &ENTRY, benchmark: Some(Box::new(Comparison { megabytes })) }))
}

struct Comparison {
    megabytes: u32,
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
        backup::check_prerequisites().await?;
        figures.push(memory::when_idle(mesh, idle).await?);
        mesh.rest().await?;
        gap::measure(mesh, repeat, figures).await?;
        share::measure(mesh, repeat, figures).await?;
        backup::measure(mesh, self.megabytes, figures).await
    }
}

fn figure(what: &str, unit: &'static str, aim: Option<f64>, samples: Vec<f64>, load: Load) -> Figure {
    Figure { subject: Subject::Pilots, pilots: MEMBERS, what: what.to_owned(), unit, samples, given_up: 0, aim, load }
}

/// Each of our samples, divided by the other one of the same round.
fn ratios(ours: &[f64], others: &[f64]) -> Vec<f64> {
    ours.iter().zip(others).map(|(ours, other)| ours / other).collect()
}

/// Changes the pod template, and waits until every member has been restarted.
async fn roll(mesh: &Mesh) -> Result<(), BenchError> {
    let before = mesh.sandbox.pods();
    mesh.sandbox.set_database_env("BENCH_ROUND", &rand::random::<u64>().to_string())?;
    let has_old_pod = || mesh.sandbox.pods().iter().any(|pod| before.iter().any(|old| old.uid == pod.uid));
    while has_old_pod() || !mesh.has_members(MEMBERS) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
