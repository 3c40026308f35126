//! The search servers' flags of `bench`.

use crate::bench::family::{Benchmark, Benchmarks, Selection};
use crate::bench::figures::Figure;
use crate::bench::mesh::{BenchError, Mesh};
use crate::database::search::{ELASTICSEARCH, OPENSEARCH};
use async_trait::async_trait;
use clap::{ArgMatches, Args, FromArgMatches, ValueEnum};
use std::time::Duration;

pub(crate) const BENCHMARKS: Benchmarks = Benchmarks { add_flags: Flags::augment_args, select, start_peer: None };

#[derive(Args)]
#[group(skip)]
struct Flags {
    /// Measure three pilots on this real server instead: their share of a join, a drain and a restart, and their memory with many
    /// indices.
    #[arg(long, display_order = 5, value_enum, value_name = "SERVER")]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf"])]
    search: Option<Product>,
    /// How many indices `--search` creates.
    #[arg(long, display_order = 9, value_name = "N", default_value_t = 1_000, requires = "search")]
    #[arg(value_parser = clap::value_parser!(u32).range(2..=2_000))]
    indices: u32,
}

#[derive(Clone, Copy, ValueEnum)]
enum Product {
    #[value(name = "opensearch")]
    OpenSearch,
    Elasticsearch,
}

fn select(matches: &ArgMatches) -> Result<Option<Selection>, clap::Error> {
    let flags = Flags::from_arg_matches(matches)?;
    let database = match flags.search {
        Some(Product::OpenSearch) => &OPENSEARCH,
        Some(Product::Elasticsearch) => &ELASTICSEARCH,
        None => return Ok(None),
    };
    Ok(Some(Selection { database, benchmark: Some(Box::new(flags)) }))
}

#[async_trait(?Send)]
impl Benchmark for Flags {
    fn members(&self) -> usize {
        super::MEMBERS
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        repeat: usize,
        idle: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        super::measure(mesh, repeat, self.indices, idle, figures).await
    }
}
