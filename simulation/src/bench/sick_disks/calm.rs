//! Counts the failovers in situations that call for none.

use super::gap::start_writer;
use super::primary_at_rest;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::{admin, figure};
use crate::database::Client;
use crate::sandbox::disk::Sickness;
use crate::sandbox::routing::Routing;
use crate::scenario::sandbox::failed;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::sleep;

const SNAPSHOT: Duration = Duration::from_secs(4);
/// A failover that the freeze has caused shows within this time after it.
const AFTERMATH: Duration = Duration::from_secs(12);
const CLIENTS: u64 = 32;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(200);

pub(super) async fn after_snapshot(mesh: &Mesh, repeat: usize) -> Result<Figure, BenchError> {
    let what = format!("disk frozen for {} s", SNAPSHOT.as_secs());
    let load = Load::begin();
    let mut samples = Vec::new();
    for round in 1..=repeat {
        eprintln!("{what}, {round} of {repeat}");
        let primary = primary_at_rest(mesh).await?;
        let _writer = start_writer(mesh, mesh.sandbox.contacts()).await?;
        // The timer must not start before the freeze has taken effect.
        let frozen = async { sleep(SNAPSHOT).await };
        mesh.machines()?.while_sick(&mesh.sandbox, &primary, Sickness::Hung, frozen).await?;
        samples.push(count_failovers(mesh, primary, AFTERMATH).await);
    }
    Ok(figure(&what, "failovers", Some(0.0), samples, load.end()))
}

#[derive(Default)]
struct Counts {
    committed: AtomicU64,
    failed: AtomicU64,
}

pub(super) async fn under_load(mesh: &Mesh, duration: Duration) -> Result<[Figure; 3], BenchError> {
    let what = format!("{CLIENTS} writers for {} min", duration.as_secs() / 60);
    eprintln!("{what}");
    let primary = primary_at_rest(mesh).await?;
    let contacts = mesh.sandbox.contacts().borrow().clone();
    let settings = admin(mesh)?.named("saturation");
    let connect = mesh.sandbox.database().entry().connect;
    let mut clients = Vec::new();
    for _ in 0..CLIENTS {
        clients.push(connect(&contacts, &settings, REQUEST_TIMEOUT).await.map_err(failed)?);
    }

    let load = Load::begin();
    let counts = Arc::new(Counts::default());
    let mut writers = JoinSet::new();
    for (client, first_row) in clients.into_iter().zip(0..) {
        writers.spawn(write(client, first_row, Arc::clone(&counts)));
    }
    let failovers = count_failovers(mesh, primary, duration).await;
    writers.shutdown().await;
    let load = load.end();
    let rate = counts.committed.load(Ordering::Relaxed) as f64 / duration.as_secs_f64();
    let errors = counts.failed.load(Ordering::Relaxed) as f64;
    Ok([
        figure(&what, "failovers", Some(0.0), vec![failovers], load),
        figure(&format!("{what}: commits"), "/s", None, vec![rate], load),
        figure(&format!("{what}: errors"), "writes", None, vec![errors], load),
    ])
}

/// Writes without a pause, until its task is aborted.
async fn write(client: Box<dyn Client>, mut row: u64, counts: Arc<Counts>) {
    loop {
        if client.write(row).await.is_ok() {
            counts.committed.fetch_add(1, Ordering::Relaxed);
        } else {
            counts.failed.fetch_add(1, Ordering::Relaxed);
            sleep(POLL).await;
        }
        row += CLIENTS;
    }
}

/// How often a pod loses the primary's label in this time, even if it gets the label back.
async fn count_failovers(mesh: &Mesh, primary: String, duration: Duration) -> f64 {
    let routing = Routing::of(&mesh.sandbox);
    let began = Instant::now();
    let mut previous = Some(primary);
    let mut failovers = 0.0;
    while began.elapsed() < duration {
        let current = routing.primary();
        if current != previous {
            eprintln!(
                "  after {} s, the primary is {}",
                began.elapsed().as_secs(),
                current.as_deref().unwrap_or("unknown")
            );
            if previous.is_some() {
                failovers += 1.0;
            }
        }
        previous = current;
        sleep(POLL).await;
    }
    failovers
}
