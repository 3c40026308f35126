//! Measurements for any database whose members vote for a leader, and each have all data.

pub(crate) mod archive;
pub(crate) mod backup;
pub(crate) mod bulk;
pub(crate) mod gap;
pub(crate) mod large_manifest;
pub(crate) mod long_archive;
pub(crate) mod memory;
pub(crate) mod shape;
pub(crate) mod share;

use super::figures::{Figure, Load, Subject};
use super::mesh::{BenchError, Mesh};
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::{StoryError, failed};
use clap::ValueEnum;
use std::time::Duration;

/// The size of the cluster between the steps.
pub(crate) const MEMBERS: usize = 3;

pub(crate) fn figure(what: &str, unit: &'static str, aim: Option<f64>, samples: Vec<f64>, load: Load) -> Figure {
    Figure { subject: Subject::Pilots, pilots: MEMBERS, what: what.to_owned(), unit, samples, given_up: 0, aim, load }
}

/// The wanted parts in the order of their declaration, or all if none is named.
pub(crate) fn selected<Part: ValueEnum + PartialEq>(wanted: &[Part]) -> Vec<Part> {
    let mut parts = Part::value_variants().to_vec();
    parts.retain(|part| wanted.is_empty() || wanted.contains(part));
    parts
}

/// The settings of a client that may do everything.
pub(crate) fn admin(mesh: &Mesh) -> Result<WriterSettings, StoryError> {
    mesh.sandbox.database().writer_settings(&mesh.sandbox.options().layout).map_err(failed)
}

/// Each of our samples, divided by the other one of the same round.
pub(crate) fn ratios(ours: &[f64], others: &[f64]) -> Vec<f64> {
    ours.iter().zip(others).map(|(ours, other)| ours / other).collect()
}

/// Changes the pod template, and waits until every member has been restarted.
pub(crate) async fn roll(mesh: &Mesh) -> Result<(), BenchError> {
    let before = mesh.sandbox.pods();
    mesh.sandbox.set_database_env("BENCH_ROUND", &rand::random::<u64>().to_string())?;
    let has_old_pod = || mesh.sandbox.pods().iter().any(|pod| before.iter().any(|old| old.uid == pod.uid));
    while has_old_pod() || !mesh.has_members(MEMBERS) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
