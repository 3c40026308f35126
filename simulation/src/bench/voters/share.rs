//! Divides the duration of a join or a restart between the database and the pilots.
//!
//! Time counts as the database's while one of its processes runs and does not serve. The rest counts as the pilots', including the
//! sandbox's handling of pods.

use super::{MEMBERS, figure, roll};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process::Tree;
use std::net::IpAddr;
use std::time::{Duration, Instant};

const SAMPLE_EVERY: Duration = Duration::from_millis(50);
/// A server that takes longer to answer does not serve.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_millis(200);
/// The most seconds that the pilots should add to a step.
const AIM: f64 = 1.0;

/// `serves` queries the server in the pod with this address.
pub(crate) async fn measure(
    mesh: &Mesh,
    serves: &impl AsyncFn(IpAddr) -> bool,
    repeat: usize,
    figures: &mut Vec<Figure>,
) -> Result<(), BenchError> {
    let (mut joins, mut restarts, load) = (Vec::new(), Vec::new(), Load::begin());
    for round in 1..=repeat {
        eprintln!("join and restart, {round} of {repeat}");
        joins.push(divide(mesh, serves, resize(mesh, MEMBERS + 1)).await?);
        resize(mesh, MEMBERS).await?;
        mesh.rest().await?;
        let (pilots, server) = divide(mesh, serves, roll(mesh)).await?;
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

/// Runs the step, and returns the pilots' and the database's seconds.
async fn divide(
    mesh: &Mesh,
    serves: &impl AsyncFn(IpAddr) -> bool,
    step: impl Future<Output = Result<(), BenchError>>,
) -> Result<(f64, f64), BenchError> {
    let (begun, mut server) = (Instant::now(), Duration::ZERO);
    tokio::select! {
        result = step => result?,
        () = add_server_time(mesh, serves, &mut server) => {}
    }
    Ok((begun.elapsed().saturating_sub(server).as_secs_f64(), server.as_secs_f64()))
}

/// Never returns.
async fn add_server_time(mesh: &Mesh, serves: &impl AsyncFn(IpAddr) -> bool, total: &mut Duration) {
    loop {
        let begun = Instant::now();
        tokio::time::sleep(SAMPLE_EVERY).await;
        if is_any_server_working(mesh, serves).await {
            *total += begun.elapsed();
        }
    }
}

async fn is_any_server_working(mesh: &Mesh, serves: &impl AsyncFn(IpAddr) -> bool) -> bool {
    let processes = Tree::read();
    for pod in mesh.sandbox.pods() {
        let has_server = pod.processes.get("database").is_some_and(|pid| processes.runs_other(*pid));
        if has_server && !serves(pod.address).await {
            return true;
        }
    }
    false
}
