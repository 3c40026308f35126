//! Backups: the files of a running standby, with the WAL that makes them consistent.
//!
//! A restore downloads them, and lets a private server recover them. The coordinator then reseeds the cluster from the result.
//! A restore of a part copies databases from that server into the live cluster instead.

mod damage;
mod description;
mod drills;
pub(crate) mod files;
pub(crate) mod handover;
mod offline;
mod pages;
pub(crate) mod part;
pub(crate) mod primary;
mod reseed;
mod restore;
mod snapshot;
mod standby;

pub(crate) use description::wal_of;
pub(crate) use offline::Offline;
pub(crate) use primary::upstream;

use crate::Postgresql;
use crate::archive::Source;
use driver_core::backup::format::Marker;
use driver_core::backup::log::LogSource;
use driver_core::backup::single::{self, Snapshots};
use driver_core::backup::{BackupSettings, Meter, Repository, Result, drill};
use driver_core::standby::StandbyDriver;
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, Step, Summary};
use protocol::restore::{RestoreStep, with_notes};
use std::net::IpAddr;
use steps::backup::StepRun;

type Task<'a> = single::Task<'a, Postgresql>;

/// Runs one member's steps of backups and restores.
pub(crate) struct Backups {
    driver: Postgresql,
    destination: BackupSettings,
}

impl Backups {
    pub(crate) fn new(driver: Postgresql, destination: BackupSettings) -> Self {
        Self { driver, destination }
    }

    fn task<'a>(&'a self, run: &'a StepRun, context: JobContext<'a>, meter: &'a Meter) -> Task<'a> {
        Task::new(&self.driver, &self.destination, run, context, meter)
    }
}

impl BackupDriver for Backups {
    fn standby(&self) -> Option<&dyn StandbyDriver> {
        Some(&self.driver)
    }

    fn settings(&self) -> &BackupSettings {
        &self.destination
    }

    fn log_source(&self, _address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        Some(Box::new(Source::new(&self.driver)))
    }

    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { step(&self.task(run, context, meter)).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { drill::run(&self.task(run, context, meter), queries).await })
    }

    /// A backup leaves nothing, because its slot ends with its session.
    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            drill::discard(&self.driver).await?;
            restore::clean_up(&self.driver, &self.destination, context).await
        })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { restore::step(&self.task(run, context, meter), step).await })
    }
}

/// Runs a shared step, and adds what the page checksums have shown. A damaged backup displaces no other.
async fn step(task: &Task<'_>) -> Result<Summary> {
    let mut summary = task.step().await?;
    let step = task.run.task.step;
    let corruption: Option<String> = task.workspace().load(snapshot::CORRUPTION)?;
    if step == Step::Upload {
        summary = with_notes(summary, corruption);
    } else if step == Step::Commit {
        summary.damaged = corruption.is_some();
    } else if step == Step::Verify {
        let repository = task.repository()?;
        let saved = description::Description::read(&repository, &task.backup(&repository).await?).await?;
        if let Some(corruption) = saved.corruption {
            return Err(Failure::permanent(corruption));
        }
    }
    Ok(summary)
}

impl Snapshots for Postgresql {
    fn require_own(marker: &Marker) -> Result<()> {
        description::require_own(marker)
    }

    /// The files are read during the upload, so this step only finds what would prevent that.
    async fn take(task: &Task<'_>) -> Result<Summary> {
        snapshot::check(task.driver).map(|()| Summary::default())
    }

    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        snapshot::upload(task, repository).await
    }
}
