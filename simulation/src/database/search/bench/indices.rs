//! The pilots' memory and CPU in a cluster with many indices.

use super::{ask, await_green, figure};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process::{self, Used};
use crate::sandbox::process::agent_in;
use http::Method;
use serde_json::json;
use std::time::{Duration, Instant};

/// The most megabytes that a pilot should have resident.
const MEMORY_AIM: f64 = 20.0;

/// Measures the idle pilots before and after creating `count` indices, each with one primary and one replica.
pub(super) async fn measure(
    mesh: &Mesh,
    count: u32,
    window: Duration,
    figures: &mut Vec<Figure>,
) -> Result<(), BenchError> {
    figures.extend(idle(mesh, "1 index", window).await?);
    let limit = json!({ "persistent": { "cluster.max_shards_per_node": count.max(1_000) } });
    ask(mesh, Method::PUT, "/_cluster/settings", limit).await?;
    for number in 1..=count {
        let settings = json!({ "settings": { "number_of_shards": 1, "number_of_replicas": 1 } });
        ask(mesh, Method::PUT, &format!("/logs-application-{number:06}?wait_for_active_shards=0"), settings).await?;
        if number % 100 == 0 {
            eprintln!("created {number} of {count} indices");
        }
    }
    figures.extend(idle(mesh, &format!("{count} indices"), window).await?);
    Ok(())
}

async fn idle(mesh: &Mesh, with: &str, window: Duration) -> Result<[Figure; 4], BenchError> {
    await_green(mesh).await?;
    // Gossip and probes slow down a few seconds after the last change.
    tokio::time::sleep(Duration::from_secs(10)).await;
    eprintln!("{with}: idle for {} s", window.as_secs());
    let pids: Vec<u32> =
        mesh.sandbox.pods().iter().filter_map(|pod| pod.processes.get("pilot").copied().map(agent_in)).collect();
    let look = || -> Result<Vec<Used>, BenchError> {
        let all: Option<Vec<Used>> = pids.iter().map(|pid| process::look(*pid)).collect();
        all.ok_or_else(|| BenchError::Ended("a pilot exited while it was measured".to_owned()))
    };
    let (load, begun, before) = (Load::begin(), Instant::now(), look()?);
    tokio::time::sleep(window).await;
    let (after, seconds, load) = (look()?, begun.elapsed().as_secs_f64(), load.end());
    let cpu = before.iter().zip(&after).map(|(before, after)| (after.cpu - before.cpu) / seconds * 100.0).collect();
    let memory = |what: &str, aim: Option<f64>, of: fn(&Used) -> f64| {
        figure(format!("{with}: {what}"), "MB", aim, after.iter().map(of).collect(), load)
    };
    Ok([
        memory("resident memory", Some(MEMORY_AIM), |used| used.resident),
        memory("peak resident memory", Some(MEMORY_AIM), |used| used.peak),
        memory("private memory", None, |used| used.own),
        figure(format!("{with}: idle CPU"), "% of a core", None, cpu, load),
    ])
}
