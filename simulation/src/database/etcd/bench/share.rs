//! Divides the duration of a join or a restart between etcd and the pilots.
//!
//! Time counts as etcd's while one of its processes runs and does not answer a linearizable read. The rest counts as the pilots',
//! including the sandbox's handling of pods. A learner never answers, so its wait for the promotion counts as etcd's.

use super::{MEMBERS, figure, roll};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process::Tree;
use crate::database::etcd::ENTRY;
use crate::database::etcd::gateway::{Gateway, RANGE, only};
use crate::sandbox::client::WriterSettings;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const SAMPLE_EVERY: Duration = Duration::from_millis(50);
const ANSWER_WITHIN: Duration = Duration::from_millis(200);
/// The most seconds that the pilots should add to a step.
const AIM: f64 = 1.0;

pub(super) async fn measure(mesh: &Mesh, repeat: usize, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
    let (mut joins, mut restarts, load) = (Vec::new(), Vec::new(), Load::begin());
    for round in 1..=repeat {
        eprintln!("join and restart, {round} of {repeat}");
        joins.push(divide(mesh, resize(mesh, MEMBERS + 1)).await?);
        resize(mesh, MEMBERS).await?;
        mesh.rest().await?;
        let (pilots, server) = divide(mesh, roll(mesh)).await?;
        restarts.push((pilots / MEMBERS as f64, server / MEMBERS as f64));
        mesh.rest().await?;
    }
    let load = load.end();
    for (step, samples) in [("join", joins), ("restart", restarts)] {
        let (pilots, server) = samples.into_iter().unzip();
        figures.push(figure(&format!("{step}: the pilots' share"), "s", Some(AIM), pilots, load));
        figures.push(figure(&format!("{step}: the server's share"), "s", None, server, load));
    }
    Ok(())
}

async fn resize(mesh: &Mesh, members: usize) -> Result<(), BenchError> {
    mesh.sandbox.scale(u32::try_from(members).unwrap_or(u32::MAX))?;
    while !mesh.has_members(members) {
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
    Ok(())
}

/// Runs the step, and returns the pilots' and etcd's seconds.
async fn divide(mesh: &Mesh, step: impl Future<Output = Result<(), BenchError>>) -> Result<(f64, f64), BenchError> {
    let (begun, mut server) = (Instant::now(), Duration::ZERO);
    tokio::select! {
        result = step => result?,
        () = add_server_time(mesh, &mut server) => {}
    }
    Ok((begun.elapsed().saturating_sub(server).as_secs_f64(), server.as_secs_f64()))
}

/// Never returns.
async fn add_server_time(mesh: &Mesh, total: &mut Duration) {
    loop {
        let begun = Instant::now();
        tokio::time::sleep(SAMPLE_EVERY).await;
        if is_any_server_working(mesh).await {
            *total += begun.elapsed();
        }
    }
}

async fn is_any_server_working(mesh: &Mesh) -> bool {
    let processes = Tree::read();
    for pod in mesh.sandbox.pods() {
        let has_server = pod.processes.get("database").is_some_and(|pid| processes.runs_other(*pid));
        let gateway = Gateway::new(&[SocketAddr::new(pod.address, ENTRY.client_port)], &WriterSettings::default());
        if has_server && gateway.ask_once(RANGE, &only("any"), ANSWER_WITHIN).await.is_err() {
            return true;
        }
    }
    false
}
