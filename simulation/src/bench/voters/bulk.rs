//! A switchover during a sustained bulk load, with the settings of a 4Gi pod and the log archive on.

use super::backup::MEMORY_AIM;
use super::memory::with_peak;
use super::{MEMBERS, figure};
use crate::bench::family::Benchmark;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::scenario::sandbox::{StoryError, must};
use async_trait::async_trait;
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::time::{Duration, Instant};
use tokio::time::{MissedTickBehavior, interval};

/// The longest gap that a switchover should cause, in seconds.
const GAP_AIM: f64 = 1.5;
/// The rows of a batch. Each has a kilobyte, so the load writes up to 23 MB a second.
pub(crate) const BATCH_ROWS: u32 = 2300;
const BATCH_EVERY: Duration = Duration::from_millis(100);

/// A client that loads numbered batches into one table of whichever member is the primary.
pub(crate) trait Loader: Sized {
    /// What the pilot derives from a memory limit of 4Gi.
    const SETTINGS: &'static str;

    /// Creates the table.
    async fn start(mesh: &Mesh) -> Result<Self, StoryError>;

    /// Inserts [`BATCH_ROWS`] rows, and returns once no failover can undo that.
    async fn insert(&self, batch: u32) -> Result<(), StoryError>;

    /// The batches of which the table has every row.
    async fn whole_batches(&self) -> Result<BTreeSet<u64>, StoryError>;

    /// Drops the table.
    async fn remove(self) -> Result<(), StoryError>;

    /// Switches over, and returns another client's longest gap in seconds. Fails if that client loses a commit.
    async fn gap_of_switchover(mesh: &Mesh) -> Result<f64, StoryError>;
}

pub(crate) struct BulkLoad<L> {
    /// What is loaded before the switchover.
    megabytes: u32,
    database: PhantomData<L>,
}

#[derive(Default)]
struct Samples {
    megabytes_per_second: Vec<f64>,
    gaps: Vec<f64>,
}

#[async_trait(?Send)]
impl<L: Loader> Benchmark for BulkLoad<L> {
    fn members(&self) -> usize {
        MEMBERS
    }

    fn database_settings(&self) -> Option<String> {
        Some(L::SETTINGS.to_owned())
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        repeat: usize,
        _: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        let mut samples = Samples::default();
        let mut peaks = Vec::new();
        let load = Load::begin();
        for round in 1..=repeat {
            eprintln!("switchover under a bulk load, {round} of {repeat}");
            mesh.rest().await?;
            let ((), peak) = with_peak(mesh, self.sample(mesh, &mut samples)).await?;
            peaks.push(peak);
        }
        for (what, unit, aim, samples) in [
            ("bulk load", "MB/s", None, samples.megabytes_per_second),
            ("switchover under the load: write gap", "s", Some(GAP_AIM), samples.gaps),
            ("peak memory of an agent, after the load", "MB", Some(MEMORY_AIM), peaks),
        ] {
            figures.push(figure(what, unit, aim, samples, load.end()));
        }
        Ok(())
    }
}

impl<L: Loader> BulkLoad<L> {
    pub(crate) fn new(megabytes: u32) -> Self {
        Self { megabytes, database: PhantomData }
    }

    /// Loads the data, measures the gap of the switchover while the load goes on, and checks every acknowledged batch.
    async fn sample(&self, mesh: &Mesh, samples: &mut Samples) -> Result<(), StoryError> {
        let loader = L::start(mesh).await?;
        let batches = (self.megabytes * 1000).div_ceil(BATCH_ROWS);
        let mut ticks = interval(BATCH_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let began = Instant::now();
        for batch in 0..batches {
            ticks.tick().await;
            loader.insert(batch).await?;
        }
        let rate = f64::from(batches * BATCH_ROWS) / 1000.0 / began.elapsed().as_secs_f64();
        eprintln!("loaded at {rate:.1} MB/s");
        samples.megabytes_per_second.push(rate);

        let mut acknowledged: BTreeSet<u64> = (0..u64::from(batches)).collect();
        let go_on = async {
            for batch in batches..=u32::MAX {
                ticks.tick().await;
                match loader.insert(batch).await {
                    Ok(()) => acknowledged.extend([u64::from(batch)]),
                    Err(error) => eprintln!("the load reconnects: {error}"),
                }
            }
        };
        tokio::select! {
            gap = L::gap_of_switchover(mesh) => samples.gaps.push(gap?),
            () = go_on => {}
        }
        let lost = acknowledged.difference(&loader.whole_batches().await?).count();
        must(lost == 0, format!("{lost} acknowledged batches of the load were lost"))?;
        loader.remove().await
    }
}
