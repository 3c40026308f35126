//! The write gap of one client while the primary's disk is sick. It includes the client's timeouts.

use super::{StartPeer, primary_at_rest};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::{admin, figure};
use crate::chaos::flow::Flow;
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::sandbox::disk::Sickness;
use crate::sandbox::routing::Routing;
use crate::scenario::rows::await_first;
use crate::scenario::sandbox::voters::WITHIN;
use crate::scenario::sandbox::{failed, must};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

const ROWS_PER_SECOND: u32 = 10;
/// Large enough that the tables soon need new blocks.
const ROW_BYTES: usize = 1500;
/// A gap that has lasted this much longer than the pilots' limit is given up.
const OVERTIME: Duration = Duration::from_secs(30);
/// A server may live on its buffers and preallocated files, so a fault without an effect is watched for this long.
const HARMLESS_AFTER: Duration = Duration::from_secs(75);
/// A shorter gap of a cluster without pilots may be noise that precedes the fault's effect.
const NOISE: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(250);

pub(super) async fn with_pilots(mesh: &Mesh, sickness: Sickness, repeat: usize) -> Result<Figure, BenchError> {
    let routing = Routing::of(&mesh.sandbox);
    let load = Load::begin();
    let mut flows = Vec::new();
    for round in 1..=repeat {
        eprintln!("{} disk, {round} of {repeat}", sickness.name());
        let primary = primary_at_rest(mesh).await?;
        let mut writer = start_writer(mesh, mesh.sandbox.contacts()).await?;
        let has_moved = |_| routing.primary().is_some_and(|pod| pod != primary);
        let watching = watch_writes(&writer, sickness, has_moved);
        flows.push(mesh.machines()?.while_sick(&mesh.sandbox, &primary, sickness, watching).await?);
        writer.stop().await;
        let missing = writer.read_back().await.map_err(failed)?.missing;
        must(missing.is_empty(), format!("{} acknowledged writes were lost", missing.len()))?;
    }
    let aim = sickness.longest_gap().as_secs_f64();
    Ok(gap_figure(&format!("{} disk: write gap", sickness.name()), Some(aim), &flows, load))
}

/// Each fault gets a new cluster, because nothing repairs the previous one.
pub(super) async fn of_peer(mesh: &Mesh, start: StartPeer, sickness: Sickness) -> Result<Figure, BenchError> {
    let peer = start(mesh).await?;
    let what = format!("{} disk, {}", sickness.name(), peer.name);
    eprintln!("{what}");
    mesh.formed().await;
    let load = Load::begin();
    let (_sender, contacts) = watch::channel(peer.contacts.clone());
    let writer = start_writer(mesh, contacts).await?;
    let sick = peer.disks[peer.primary].sicken(sickness)?;
    let flow = watch_writes(&writer, sickness, |gap| gap > NOISE).await;
    drop(sick);
    drop(peer.servers);
    Ok(gap_figure(&format!("{what}: write gap"), None, &[flow], load))
}

pub(super) async fn start_writer(
    mesh: &Mesh,
    contacts: watch::Receiver<Vec<SocketAddr>>,
) -> Result<RowWriter, BenchError> {
    let user = admin(mesh)?.named(&format!("disk_{:08x}", rand::random::<u32>()));
    let settings = WriterSettings { rows_per_second: ROWS_PER_SECOND, row_bytes: ROW_BYTES, ..user };
    let writer = RowWriter::start(mesh.sandbox.database().entry(), contacts, settings);
    await_first(&writer, WITHIN).await?;
    Ok(writer)
}

/// Watches until writes are steady after the cluster `has_reacted`, which is given the longest gap so far.
async fn watch_writes(writer: &RowWriter, sickness: Sickness, has_reacted: impl Fn(Duration) -> bool) -> Flow {
    let began = writer.elapsed();
    let cap = sickness.longest_gap() + OVERTIME;
    let mut reacted = None;
    loop {
        sleep(POLL).await;
        let commits: Vec<Duration> = writer.gaps(Duration::ZERO).iter().map(|gap| gap.from).collect();
        let now = writer.elapsed();
        let flow = Flow::of(&commits, began..now);
        if has_reacted(flow.longest_gap) || now - began > HARMLESS_AFTER {
            reacted.get_or_insert(now);
        }
        let has_resumed = flow.is_steady && reacted.is_some_and(|time| now - time > 2 * NOISE);
        if has_resumed || flow.longest_gap >= cap || now - began > HARMLESS_AFTER + cap {
            let end = if flow.is_steady { "resumed" } else { "given up" };
            eprintln!("  {end} after a gap of {:.1} s", flow.longest_gap.as_secs_f64());
            return flow;
        }
    }
}

/// The sample of a try that was given up is a lower bound.
fn gap_figure(what: &str, aim: Option<f64>, flows: &[Flow], load: Load) -> Figure {
    let samples = flows.iter().map(|flow| flow.longest_gap.as_secs_f64()).collect();
    let given_up = flows.iter().filter(|flow| !flow.is_steady).count();
    Figure { given_up, ..figure(what, "s", aim, samples, load.end()) }
}
