//! Times the pilots' backups and restores.

use super::{MEMBERS, figure};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::Mesh;
use crate::scenario::sandbox::StoryError;
use crate::scenario::sandbox::backup::run_pilot;
use std::time::{Duration, Instant};

/// The ratio of the two sizes, which is also the most that the times should grow.
pub(crate) const GROWTH: u32 = 10;
/// The most megabytes that an agent should have resident.
pub(crate) const MEMORY_AIM: f64 = 64.0;

/// The times at one size.
pub(crate) struct Seconds {
    pub(crate) backup: f64,
    pub(crate) restore: f64,
}

/// How the times grow with the data.
pub(crate) fn growth(small: &Seconds, large: &Seconds, load: Load) -> [Figure; 2] {
    [("backup", large.backup / small.backup), ("restore", large.restore / small.restore)].map(|(step, ratio)| {
        figure(&format!("{step} of {GROWTH} times the data"), "x", Some(f64::from(GROWTH)), vec![ratio], load)
    })
}

/// The seconds until a backup is complete.
pub(crate) async fn create(mesh: &Mesh) -> Result<f64, StoryError> {
    let begun = Instant::now();
    run_pilot(mesh.sandbox.options(), &["backup", "create", mesh.sandbox.set_name()]).await?;
    Ok(begun.elapsed().as_secs_f64())
}

/// The seconds until the cluster has all its members again.
pub(crate) async fn restore_latest(mesh: &Mesh) -> Result<f64, StoryError> {
    let begun = Instant::now();
    run_pilot(mesh.sandbox.options(), &["backup", "restore", mesh.sandbox.set_name(), "latest"]).await?;
    while !mesh.has_members(MEMBERS) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(begun.elapsed().as_secs_f64())
}
