//! Times the pilots' backups and restores.

use super::memory::with_peak;
use super::{archive, figure};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::sandbox::backups::{folder, open};
use crate::scenario::sandbox::backup::run_pilot;
use crate::scenario::sandbox::{StoryError, failed};
use std::fs;
use std::path::Path;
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
    while !mesh.has_members(mesh.size) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(begun.elapsed().as_secs_f64())
}

/// A database's own programs for logical dumps.
pub(crate) trait DumpTools {
    /// How the figures name the two steps.
    const DUMP: &'static str;
    const LOAD: &'static str;
    /// The most that a backup and a restore should take, as multiples of those steps.
    const BACKUP_AIM: Option<f64>;
    const RESTORE_AIM: f64;

    /// Loads a new dump of this size into the empty cluster, and returns the seconds that this took.
    async fn load(&self, megabytes: u32) -> Result<f64, StoryError>;

    /// Dumps that data, and returns the seconds that this took.
    async fn dump(&self) -> Result<f64, StoryError>;

    /// Checks that the cluster has all data and indexes of a dump of this size.
    async fn check(&self, megabytes: u32) -> Result<(), StoryError>;
}

/// Measures two sizes once each, and compares the larger with the tools.
pub(crate) async fn compare<T: DumpTools>(
    mesh: &Mesh,
    tools: &T,
    megabytes: u32,
    figures: &mut Vec<Figure>,
) -> Result<(), BenchError> {
    let load = Load::begin();
    let loading = refill(mesh, tools, megabytes).await?;
    eprintln!("{}", T::DUMP);
    let dumping = tools.dump().await?;
    let large = with_pilots(mesh, tools, megabytes, figures).await?;
    for (what, unit, aim, value) in [
        (T::DUMP.to_owned(), "s", None, dumping),
        (T::LOAD.to_owned(), "s", None, loading),
        (format!("backup, against {}", T::DUMP), "x", T::BACKUP_AIM, large.backup / dumping),
        (format!("restore, against {}", T::LOAD), "x", Some(T::RESTORE_AIM), large.restore / loading),
    ] {
        figures.push(figure(&format!("{megabytes} MB: {what}"), unit, aim, vec![value], load.end()));
    }

    refill(mesh, tools, megabytes / GROWTH).await?;
    let small = with_pilots(mesh, tools, megabytes / GROWTH, figures).await?;
    figures.extend(growth(&small, &large, load.end()));
    Ok(())
}

/// Replaces all data with a new dump of this size, and returns the seconds that loading it took.
async fn refill<T: DumpTools>(mesh: &Mesh, tools: &T, megabytes: u32) -> Result<f64, BenchError> {
    eprintln!("{} of {megabytes} MB", T::LOAD);
    delete_all(mesh).await?;
    let seconds = tools.load(megabytes).await?;
    tools.check(megabytes).await?;
    mesh.rest().await?;
    archive::catch_up(mesh).await?;
    Ok(seconds)
}

async fn with_pilots(
    mesh: &Mesh,
    tools: &impl DumpTools,
    megabytes: u32,
    figures: &mut Vec<Figure>,
) -> Result<Seconds, BenchError> {
    eprintln!("backup and restore of {megabytes} MB");
    let load = Load::begin();
    let mut add = |what: &str, unit: &'static str, aim: Option<f64>, value: f64| {
        figures.push(figure(&format!("{megabytes} MB: {what}"), unit, aim, vec![value], load.end()));
    };

    let (backup, peak) = with_peak(mesh, create(mesh)).await?;
    add("backup", "s", None, backup);
    add("peak memory of an agent, after the backup", "MB", Some(MEMORY_AIM), peak);
    add("backup of the unchanged data", "s", None, create(mesh).await?);

    // Only a restore into an empty cluster needs no approval.
    delete_all(mesh).await?;
    let (restore, peak) = with_peak(mesh, restore_latest(mesh)).await?;
    mesh.rest().await?;
    tools.check(megabytes).await?;
    add("restore, until all members are back", "s", None, restore);
    add("peak memory of an agent, after the restore", "MB", Some(MEMORY_AIM), peak);

    // The pilots take a backup after a restore. This one waits for it, so that it does not run beside the next measurement.
    create(mesh).await?;
    Ok(Seconds { backup, restore })
}

/// Deletes all data of the clients.
pub(crate) async fn delete_all(mesh: &Mesh) -> Result<(), StoryError> {
    let members = mesh.sandbox.contacts().borrow().clone();
    mesh.sandbox.database().delete_rows(&members, &mesh.sandbox.options().layout).await.map_err(failed)
}

/// The size of the files in and below a directory. Links are not followed.
pub(crate) fn bytes_below(directory: &Path) -> u64 {
    let mut bytes = 0;
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let Ok(metadata) = entry.metadata() else { continue };
        bytes += if metadata.is_dir() { bytes_below(&entry.path()) } else { metadata.len() };
    }
    bytes
}

/// The size of the chunks of all backups so far.
pub(crate) async fn stored_bytes(mesh: &Mesh) -> Result<u64, StoryError> {
    let destination = folder(&mesh.sandbox.options().layout);
    let homes = open(&destination).map_err(failed)?.homes(mesh.sandbox.set_name()).await.map_err(failed)?;
    Ok(homes.iter().map(|home| bytes_below(&destination.join(home).join("chunks"))).sum())
}
