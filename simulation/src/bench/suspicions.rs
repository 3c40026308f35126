//! Counts how often a running pilot is taken for silent.

use super::figures::{Figure, Load};
use super::mesh::{BenchError, Mesh};
use super::watching::watch;
use crate::sandbox::process::Signal;
use protocol::view::Liveness;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// How long a starved pilot runs between two stalls.
const TIME_SLICE: Duration = Duration::from_millis(20);

/// Watches all pilots for `window`. With `stall`, every third one and the coordinator are stopped again and again for a random time
/// up to that, as a CPU limit does.
pub(super) async fn measure(mesh: &Mesh, window: Duration, stall: Option<Duration>) -> Result<Figure, BenchError> {
    let rest = mesh.rest().await?;
    let (load, count, mut watches) = (Load::begin(), Arc::new(AtomicU32::new(0)), JoinSet::new());
    for (_, pod) in &rest.pilots {
        let (count, mut silent) = (count.clone(), BTreeSet::new());
        watches.spawn(watch(pod.address, move |state| {
            for member in &state.members {
                if member.liveness == Liveness::Live {
                    silent.remove(&member.name);
                } else if silent.insert(member.name.clone()) {
                    count.fetch_add(1, Ordering::Relaxed);
                }
            }
            false
        }));
    }
    let starved: BTreeSet<&str> =
        rest.pilots.iter().step_by(3).map(|(id, _)| id).chain([&rest.coordinator]).map(|id| id.name.as_str()).collect();
    match stall {
        Some(stall) => starve(mesh, starved, window, stall).await?,
        None => tokio::time::sleep(window).await,
    }
    if watches.try_join_next().is_some() {
        return Err(BenchError::Ended("a pilot stopped answering /state/watch".to_owned()));
    }
    let stalls = stall.map(|stall| format!(", stalls up to {stall:?}")).unwrap_or_default();
    let per_minute = f64::from(count.load(Ordering::Relaxed)) * 60.0 / window.as_secs_f64();
    Ok(mesh.figure(&format!("false suspicions{stalls}"), "1/min", None, vec![per_minute], load.end()))
}

async fn starve(mesh: &Mesh, pods: BTreeSet<&str>, window: Duration, stall: Duration) -> Result<(), BenchError> {
    let end = Instant::now() + window;
    let mut pods: Vec<(&str, Option<Instant>)> = pods.into_iter().map(|pod| (pod, None)).collect();
    while Instant::now() < end || pods.iter().any(|(_, until)| until.is_some()) {
        let now = Instant::now();
        for (pod, until) in &mut pods {
            if until.take_if(|until| *until <= now).is_some() {
                mesh.signal(pod, Signal::Continue)?;
            } else if until.is_none() && now < end {
                mesh.signal(pod, Signal::Stop)?;
                *until = Some(now + stall.mul_f64(rand::random()));
            }
        }
        tokio::time::sleep(TIME_SLICE).await;
    }
    Ok(())
}
