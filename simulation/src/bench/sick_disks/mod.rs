//! How long a sick disk on the primary stops writes, with pilots and without, and what must not cause a failover.

mod calm;
mod gap;

use super::family::{Benchmark, Selection};
use super::figures::Figure;
use super::mesh::{BenchError, Mesh};
use super::voters::{MEMBERS, selected};
use crate::database::{self, Entry};
use crate::sandbox::disk::{Disk, Sickness};
use crate::sandbox::routing::Routing;
use crate::scenario::sandbox::voters::eventually;
use crate::scenario::sandbox::{StoryError, failed};
use async_trait::async_trait;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use std::any::Any;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

/// Starts a new cluster without pilots beside this mesh.
pub(crate) type StartPeer = for<'a> fn(&'a Mesh) -> Pin<Box<dyn Future<Output = Result<Peer, BenchError>> + 'a>>;

/// The same database without pilots, with each member on a disk of its own.
pub(crate) struct Peer {
    /// What the figures call it, such as "without pilots".
    pub(crate) name: &'static str,
    pub(crate) contacts: Vec<SocketAddr>,
    /// The index of the primary's disk.
    pub(crate) primary: usize,
    /// Dropping it kills the servers.
    pub(crate) servers: Box<dyn Any>,
    pub(crate) disks: Vec<Disk>,
}

impl Peer {
    /// Mounts a new disk as each of these volumes.
    pub(crate) fn disks(mesh: &Mesh, volumes: &[String]) -> Result<Vec<Disk>, BenchError> {
        let layout = &mesh.sandbox.options().layout;
        volumes.iter().map(|volume| Ok(Disk::create(layout, volume)?)).collect()
    }
}

#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Flags {
    /// Measure three pilots on this real database instead, while the primary's disk is sick. Needs root and loop devices.
    #[arg(long, display_order = 17, value_name = "DATABASE", value_parser = databases())]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf"])]
    sick_disks: Option<(&'static Entry, StartPeer)>,
    /// What to measure with --sick-disks. Default: everything.
    #[arg(long, display_order = 18, value_name = "PART,...", value_enum, value_delimiter = ',')]
    #[arg(requires = "sick_disks")]
    sick_disks_parts: Vec<Part>,
    /// The faults of the parts `pilots` and `peer`. Default: all.
    #[arg(long, display_order = 18, value_name = "FAULT,...", value_enum, value_delimiter = ',')]
    #[arg(requires = "sick_disks")]
    sick_disks_faults: Vec<Sickness>,
    /// How long the part `load` lasts.
    #[arg(long, display_order = 19, value_name = "MINUTES", default_value_t = 10, requires = "sick_disks")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=60))]
    load_minutes: u64,
}

fn with_peer(entry: &'static Entry) -> Option<(&'static Entry, StartPeer)> {
    Some((entry, entry.benchmarks?.start_peer?))
}

pub(super) fn databases() -> impl TypedValueParser<Value = (&'static Entry, StartPeer)> {
    let names = database::ALL.iter().copied().filter_map(with_peer).map(|(entry, _)| entry.name);
    PossibleValuesParser::new(names)
        .try_map(|name| database::named(&name).and_then(with_peer).ok_or("it has no primary"))
}

/// They are measured in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The failovers after a freeze of 4 s, as for a volume snapshot.
    Snapshot,
    /// The write gap for each fault.
    Pilots,
    /// The same without pilots, once for each fault.
    Peer,
    /// The failovers under saturating load.
    Load,
}

impl Flags {
    pub(super) fn select(&self) -> Option<Selection> {
        let (database, start_peer) = self.sick_disks?;
        let plan = Plan {
            start_peer,
            parts: selected(&self.sick_disks_parts),
            faults: selected(&self.sick_disks_faults),
            load: Duration::from_secs(60 * self.load_minutes),
        };
        Some(Selection { database, benchmark: Some(Box::new(plan)) })
    }
}

struct Plan {
    start_peer: StartPeer,
    parts: Vec<Part>,
    faults: Vec<Sickness>,
    load: Duration,
}

#[async_trait(?Send)]
impl Benchmark for Plan {
    fn members(&self) -> usize {
        MEMBERS
    }

    fn needs_disks(&self) -> bool {
        true
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        repeat: usize,
        _idle: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        for part in &self.parts {
            match part {
                Part::Snapshot => figures.push(calm::after_snapshot(mesh, repeat).await?),
                Part::Pilots => {
                    for sickness in &self.faults {
                        figures.push(gap::with_pilots(mesh, *sickness, repeat).await?);
                    }
                }
                Part::Peer => {
                    for sickness in &self.faults {
                        figures.push(gap::of_peer(mesh, self.start_peer, *sickness).await?);
                    }
                }
                Part::Load => figures.extend(calm::under_load(mesh, self.load).await?),
            }
        }
        Ok(())
    }
}

/// Waits until the cluster is at rest, and returns the primary's pod.
pub(super) async fn primary_at_rest(mesh: &Mesh) -> Result<String, BenchError> {
    mesh.rest().await?;
    let routing = Routing::of(&mesh.sandbox);
    let labelled = async || -> Result<String, StoryError> {
        routing.primary().ok_or_else(|| failed("no pod has the primary's label"))
    };
    Ok(eventually(labelled).await?)
}
