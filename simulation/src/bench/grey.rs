//! The write gaps in faults that leave every server running, beside the same database without pilots.

use super::family::{Benchmark, Selection};
use super::figures::{Figure, Load};
use super::mesh::{BenchError, Mesh};
use super::sick_disks::{Peer, StartPeer, databases, primary_at_rest};
use super::voters::{MEMBERS, admin, figure};
use crate::chaos::Workload;
use crate::chaos::flow::longest_pause;
use crate::chaos::partition::{Firewall, PartitionError};
use crate::database::Entry;
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::sandbox::engine::Sandbox;
use crate::sandbox::process::Signal;
use crate::sandbox::routing::Routing;
use crate::scenario::rows::await_first;
use crate::scenario::sandbox::failed;
use crate::scenario::sandbox::voters::WITHIN;
use async_trait::async_trait;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

const LASTS: Duration = Duration::from_secs(15);
const CUT_LASTS: Duration = Duration::from_secs(8);
/// Writes are watched for at least this long from the start of a fault.
const WATCHED: Duration = Duration::from_secs(20);
const GIVEN_UP_AFTER: Duration = Duration::from_secs(120);
const STEADY_FOR: Duration = Duration::from_secs(3);
const SECOND: Duration = Duration::from_secs(1);

#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct Flags {
    /// Measure three pilots on this real database instead, while pilots fail or the network is cut. Needs root, loop devices and `nft`.
    #[arg(long, display_order = 19, value_name = "DATABASE", value_parser = databases())]
    #[arg(conflicts_with_all = ["pilots", "measure", "adopt", "serf", "sick_disks"])]
    grey: Option<(&'static Entry, StartPeer)>,
}

impl Flags {
    pub(super) fn select(&self) -> Option<Selection> {
        let (database, start_peer) = self.grey?;
        Some(Selection { database, benchmark: Some(Box::new(Plan(start_peer))) })
    }
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    CrashLoop,
    LostPilot,
    NoUdp,
    ShortCut,
}

/// Each fault with its name, and the seconds that the pilots may add. Only the last affects the cluster without pilots.
const FAULTS: [(Fault, &str, f64); 4] = [
    (Fault::CrashLoop, "all agents keep crashing", 2.0),
    (Fault::LostPilot, "the primary's pilot is lost", 10.0),
    (Fault::NoUdp, "no UDP", 2.0),
    (Fault::ShortCut, "cut of 8 s", 2.0),
];

struct Plan(StartPeer);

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
        let peer = (self.0)(mesh).await?;
        for (fault, name, aim) in FAULTS {
            let load = Load::begin();
            let mut gaps = Vec::new();
            for round in 1..=repeat {
                eprintln!("{name}, {round} of {repeat}");
                gaps.push(compare(mesh, &peer, fault).await?);
            }
            let load = load.end();
            let added = gaps.iter().map(|(ours, theirs)| ours - theirs).collect();
            let (ours, theirs) = gaps.into_iter().unzip();
            figures.push(figure(&format!("{name}: write gap"), "s", None, ours, load));
            figures.push(figure(&format!("{name}, {}: write gap", peer.name), "s", None, theirs, load));
            figures.push(figure(&format!("{name}: added by the pilots"), "s", Some(aim), added, load));
        }
        Ok(())
    }
}

/// Our gap and the peer's, at the same time.
async fn compare(mesh: &Mesh, peer: &Peer, fault: Fault) -> Result<(f64, f64), BenchError> {
    let sandbox = &mesh.sandbox;
    let workload = sandbox.database().chaos_workload().ok_or_else(|| failed("this database has no workload"))?;
    let port = workload.peer_port().ok_or_else(|| failed("network cuts need root"))?;
    let firewall = Firewall::open(sandbox.options().octet, port).map_err(failed)?;
    let primary = primary_at_rest(mesh).await?;
    let (_sender, contacts) = watch::channel(peer.contacts.clone());
    let mut ours = start_writer(mesh, sandbox.contacts()).await?;
    let mut theirs = start_writer(mesh, contacts).await?;
    let routing = Routing::of(sandbox);
    let (injected, our_gap, their_gap) = tokio::join!(
        inject(sandbox, workload.as_ref(), firewall, &primary, fault),
        gap(&ours, || !workload.has_write_service() || routing.endpoint().is_some()),
        gap(&theirs, || true),
    );
    tokio::join!(ours.stop(), theirs.stop());
    injected.map_err(failed)?;
    Ok((our_gap, their_gap))
}

async fn start_writer(mesh: &Mesh, contacts: watch::Receiver<Vec<SocketAddr>>) -> Result<RowWriter, BenchError> {
    let user = admin(mesh)?.named(&format!("grey_{:08x}", rand::random::<u32>()));
    let settings = WriterSettings { rows_per_second: 10, ..user };
    let writer = RowWriter::start(mesh.sandbox.database().entry(), contacts, settings);
    await_first(&writer, WITHIN).await?;
    Ok(writer)
}

async fn inject(
    sandbox: &Sandbox,
    workload: &dyn Workload,
    firewall: Firewall,
    primary: &str,
    fault: Fault,
) -> Result<(), PartitionError> {
    match fault {
        Fault::CrashLoop => {
            for _ in 0..LASTS.as_secs() {
                for pod in sandbox.pods() {
                    sandbox.signal_agent(&pod.name, Signal::Kill);
                }
                sleep(SECOND).await;
            }
        }
        Fault::LostPilot => {
            sandbox.hold_pod(primary);
            sandbox.signal(primary, "pilot", Signal::Kill);
            sleep(LASTS).await;
            sandbox.release_pod(primary);
        }
        Fault::NoUdp => {
            firewall.block_pilots(None, "udp")?;
            sleep(LASTS).await;
        }
        Fault::ShortCut => {
            firewall.block_spare_addresses()?;
            firewall.block_pilots(None, "tcp, udp")?;
            for pod in sandbox.pods() {
                firewall
                    .block_incoming(workload.peer_address(&pod.name, pod.address), workload.pod_group(&pod.name))?;
            }
            sleep(CUT_LASTS).await;
        }
    }
    firewall.heal()
}

/// The longest gap in seconds. A commit counts only while a new client would find the server too.
async fn gap(writer: &RowWriter, is_reachable: impl Fn() -> bool) -> f64 {
    let began = Instant::now();
    let mut acknowledged = writer.acknowledged();
    let mut commits = Vec::new();
    loop {
        sleep(Duration::from_millis(50)).await;
        let now = began.elapsed();
        let before = std::mem::replace(&mut acknowledged, writer.acknowledged());
        if acknowledged > before && is_reachable() {
            commits.push(now);
        }
        let has_ended = now >= WATCHED && longest_pause(&commits, now - STEADY_FOR..now) < SECOND;
        if has_ended || now >= GIVEN_UP_AFTER {
            return longest_pause(&commits, Duration::ZERO..now).as_secs_f64();
        }
    }
}
