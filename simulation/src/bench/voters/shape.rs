//! Backups of data of a real shape, in a cluster with the settings of a 4Gi pod and a distant bucket.

use super::backup::{MEMORY_AIM, create, delete_all, restore_latest};
use super::memory::with_peak;
use super::{MEMBERS, archive, figure};
use crate::bench::family::Benchmark;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process::cpu_of_tree;
use crate::scenario::sandbox::{StoryError, failed, must};
use async_trait::async_trait;
use std::marker::PhantomData;
use std::ops::Range;
use std::time::{Duration, Instant};

/// The most objects that a backup of many small files should add.
pub(crate) const OBJECTS_AIM: f64 = 1000.0;
/// The most CPU that an idle pod with many tables should use, as a multiple of that without.
const IDLE_AIM: f64 = 1.2;
const TABLES_PER_SCHEMA: u32 = 50;

/// The name of each schema, with the numbers of its tables.
pub(crate) fn schemas(tables: u32) -> impl Iterator<Item = (String, Range<u32>)> {
    let starts = (0..tables).step_by(TABLES_PER_SCHEMA as usize);
    starts.map(move |first| (format!("tenant{first}"), first..tables.min(first + TABLES_PER_SCHEMA)))
}

/// The mean CPU use of the pods, in percent of a core, over a window in which no client works.
pub(crate) async fn idle_cpu(mesh: &Mesh, window: Duration) -> f64 {
    eprintln!("idle for {} s", window.as_secs());
    let used =
        || mesh.sandbox.pods().into_iter().flat_map(|pod| pod.processes.into_values()).map(cpu_of_tree).sum::<f64>();
    let before = used();
    let begun = Instant::now();
    tokio::time::sleep(window).await;
    (used() - before) / begun.elapsed().as_secs_f64() / mesh.size as f64 * 100.0
}

/// Measures the idle pods again, and compares them with their use `without` the tables.
pub(crate) async fn compare_idle(mesh: &Mesh, shape: &str, window: Duration, without: f64) -> [Figure; 3] {
    let load = Load::begin();
    let with = idle_cpu(mesh, window).await;
    [
        ("idle CPU of a pod", "% of a core", None, with),
        ("idle CPU of a pod without the tables", "% of a core", None, without),
        ("idle CPU, against that without the tables", "x", Some(IDLE_AIM), with / without),
    ]
    .map(|(what, unit, aim, value)| figure(&format!("{shape}: {what}"), unit, aim, vec![value], load.end()))
}

/// Measures a backup and one of the unchanged data, and returns the seconds of the first.
pub(crate) async fn back_up_twice(
    mesh: &Mesh,
    shape: &str,
    objects_aim: Option<f64>,
    figures: &mut Vec<Figure>,
) -> Result<f64, BenchError> {
    eprintln!("two backups of {shape}");
    let bucket = mesh.bucket()?;
    let objects = || bucket.chunks(mesh.sandbox.set_name()).map(|count| count as f64).map_err(failed);
    let load = Load::begin();
    let before = objects()?;
    let (first, in_first) = with_peak(mesh, create(mesh)).await?;
    let between = objects()?;
    let (second, in_second) = with_peak(mesh, create(mesh)).await?;
    for (what, unit, aim, value) in [
        ("backup", "s", None, first),
        ("added by the backup", "objects", objects_aim, between - before),
        ("backup of the unchanged data", "s", None, second),
        ("added by that backup", "objects", None, objects()? - between),
        ("peak memory of an agent, after the backups", "MB", Some(MEMORY_AIM), in_first.max(in_second)),
    ] {
        figures.push(figure(&format!("{shape}: {what}"), unit, aim, vec![value], load.end()));
    }
    Ok(first)
}

/// How a database gets many tables.
pub(crate) trait Schemas {
    /// What the pilot derives from a memory limit of 4Gi.
    const SETTINGS: &'static str;

    /// Creates a schema with these empty tables.
    async fn create(mesh: &Mesh, schema: &str, tables: Range<u32>) -> Result<(), StoryError>;

    /// The number of tables in a schema.
    async fn count(mesh: &Mesh, schema: &str) -> Result<usize, StoryError>;
}

/// Two backups and a restore of many empty tables.
pub(crate) struct ManyTables<S> {
    tables: u32,
    database: PhantomData<S>,
}

impl<S> ManyTables<S> {
    pub(crate) fn new(tables: u32) -> Self {
        Self { tables, database: PhantomData }
    }
}

#[async_trait(?Send)]
impl<S: Schemas> Benchmark for ManyTables<S> {
    fn members(&self) -> usize {
        MEMBERS
    }

    fn database_settings(&self) -> Option<String> {
        Some(S::SETTINGS.to_owned())
    }

    fn needs_bucket(&self) -> bool {
        true
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        _: usize,
        idle: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        let shape = format!("{} tables", self.tables);
        mesh.rest().await?;
        let without = idle_cpu(mesh, idle).await;
        eprintln!("creating {shape}");
        for (schema, tables) in schemas(self.tables) {
            S::create(mesh, &schema, tables).await?;
        }
        mesh.rest().await?;
        archive::catch_up(mesh).await?;
        figures.extend(compare_idle(mesh, &shape, idle, without).await);
        back_up_twice(mesh, &shape, Some(OBJECTS_AIM), figures).await?;

        // Only a restore into an empty cluster needs no approval.
        delete_all(mesh).await?;
        eprintln!("restore of {shape}");
        let load = Load::begin();
        let (seconds, peak) = with_peak(mesh, restore_latest(mesh)).await?;
        for (what, unit, aim, value) in [
            ("restore, until all members are back", "s", None, seconds),
            ("peak memory of an agent, after the restore", "MB", Some(MEMORY_AIM), peak),
        ] {
            figures.push(figure(&format!("{shape}: {what}"), unit, aim, vec![value], load.end()));
        }
        for (schema, tables) in schemas(self.tables) {
            let found = S::count(mesh, &schema).await?;
            must(found == tables.len(), format!("{schema} has {found} of {} tables", tables.len()))?;
        }
        Ok(())
    }
}
