//! Backups: a local clone of one member, which its pilot uploads.
//!
//! A restore downloads it, and lets a private server recover it and replay the binary log. The coordinator then reseeds the
//! cluster from the result. A restore of a part copies tables from that server into the live group instead.

pub(crate) mod catalog;
mod damage;
mod description;
mod drills;
pub(crate) mod files;
pub(crate) mod handover;
pub(crate) mod notes;
mod offline;
mod redaction;
mod restore;
pub(crate) mod selection;
pub(crate) mod server;
mod snapshot;
mod standby;
mod unlogged;

pub(crate) use offline::Offline;

use crate::Mysql;
use crate::archive::Source;
use driver_core::backup::format::Marker;
use driver_core::backup::log::LogSource;
use driver_core::backup::single::{self, Snapshots};
use driver_core::backup::{BackupSettings, Meter, Repository, Result, Workspace, drill};
use driver_core::standby::StandbyDriver;
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::Summary;
use protocol::restore::RestoreStep;
use std::net::IpAddr;
use steps::backup::StepRun;

/// The backup driver of one member.
pub(crate) struct Backups {
    mysql: Mysql,
    settings: BackupSettings,
}

/// What every step works with.
type Task<'a> = single::Task<'a, Mysql>;

impl Backups {
    pub(crate) fn new(mysql: Mysql, settings: BackupSettings) -> Self {
        Self { mysql, settings }
    }
}

impl Snapshots for Mysql {
    async fn take(task: &Task<'_>) -> Result<Summary> {
        snapshot::take(task).await
    }

    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        snapshot::upload(task, repository).await
    }

    fn require_own(marker: &Marker) -> Result<()> {
        description::require_own(marker)
    }
}

impl BackupDriver for Backups {
    fn standby(&self) -> Option<&dyn StandbyDriver> {
        Some(&self.mysql)
    }

    fn settings(&self) -> &BackupSettings {
        &self.settings
    }

    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { Task::new(&self.mysql, &self.settings, run, context, meter).step().await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { restore::step(&Task::new(&self.mysql, &self.settings, run, context, meter), step).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { drill::run(&Task::new(&self.mysql, &self.settings, run, context, meter), queries).await })
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            drill::discard(&self.mysql).await?;
            snapshot::remove_copy(&self.mysql).await?;
            restore::clean_up(&self.mysql, context).await?;
            Workspace(&self.settings.workspace).remove()
        })
    }

    fn log_source(&self, _address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        Some(Box::new(Source::new(&self.mysql)))
    }
}
