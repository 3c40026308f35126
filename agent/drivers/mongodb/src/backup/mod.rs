//! Backups: the files of one locked member, which its pilot uploads.
//!
//! A restore downloads them, and lets a private server replay the oplog. The coordinator then reseeds the cluster from the
//! result. A restore of a part copies collections from that server into the live replica set instead.

pub(crate) mod catalog;
mod damage;
mod drills;
pub(crate) mod files;
mod followers;
pub(crate) mod handover;
pub(crate) mod lock;
pub(crate) mod need;
mod offline;
pub(crate) mod query;
mod restore;
pub(crate) mod selection;
pub(crate) mod server;
mod snapshot;
pub(crate) mod staging;
mod standby;

pub(crate) use offline::Offline;

use crate::Mongo;
use crate::archive::Oplog;
use crate::wire::{Client, WireError, within};
use driver_core::backup::format::{Marker, MemberSummary};
use driver_core::backup::log::LogSource;
use driver_core::backup::single::{self, Snapshots};
use driver_core::backup::{BackupSettings, Meter, Repository, Result, Workspace, drill, io_failure};
use driver_core::standby::StandbyDriver;
use driver_core::{BackupDriver, JobContext};
use files::Moment;
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, Summary};
use protocol::restore::RestoreStep;
use staging::BACKUP;
use std::net::IpAddr;
use std::time::Duration;
use steps::backup::StepRun;

/// The limit for a question to a live server.
const ANSWER_WITHIN: Duration = Duration::from_secs(120);

/// The backup driver of one member.
pub(crate) struct Backups {
    mongo: Mongo,
    settings: BackupSettings,
    copied: snapshot::Copied,
}

/// What every step works with.
type Task<'a> = single::Task<'a, Backups>;

/// The one member of a MongoDB backup.
struct Contents<'a> {
    host: &'a str,
    summary: &'a MemberSummary,
    moment: Moment,
}

impl<'a> Contents<'a> {
    fn of(marker: &'a Marker) -> Result<Self> {
        let contents = marker.members.first_key_value().and_then(|(host, summary)| {
            let moment = Moment::parse(&summary.member.schema_version)?;
            Some(Self { host, summary, moment })
        });
        contents.ok_or_else(|| Failure::permanent(format!("backup {} is not of MongoDB: name another", marker.name)))
    }
}

/// Gives a question to a live server its time limit.
async fn ask<T>(question: impl Future<Output = std::result::Result<T, WireError>>) -> Result<T> {
    within(ANSWER_WITHIN, question).await.map_err(Failure::transient)
}

impl Backups {
    pub(crate) fn new(mongo: Mongo, settings: BackupSettings) -> Self {
        Self { mongo, settings, copied: snapshot::Copied::default() }
    }

    /// Runs a task of `pilot mongodb` in the database's container.
    async fn in_container(&self, context: JobContext<'_>, arguments: &[&str]) -> Result<()> {
        let launch = self.mongo.launch(context.address).map_err(Failure::transient)?;
        let program = self.mongo.command(arguments, &launch).map_err(Failure::permanent)?;
        single::in_container(context, &program).await.map(drop)
    }

    /// Removes the copy of a backup. A task that is still making it fails, and unlocks the server.
    async fn remove_copy(&self) -> Result<()> {
        self.copied.forget();
        let staging = self.mongo.files.staging(BACKUP);
        let directory = staging.directory();
        staging.remove().map_err(io_failure("remove", &directory))?;
        let _turn = staging.take_turn().await.map_err(io_failure("lock", &directory))?;
        staging.remove().map_err(io_failure("remove", &directory))
    }
}

impl BackupDriver for Backups {
    fn standby(&self) -> Option<&dyn StandbyDriver> {
        Some(self)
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
        let task = Task::new(self, &self.settings, run, context, meter);
        Box::pin(async move { task.step().await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        let task = Task::new(self, &self.settings, run, context, meter);
        Box::pin(async move { restore::step(&task, step).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move {
            for query in drill::Query::all(queries) {
                query::Search::parse(&query).map_err(Failure::permanent)?;
            }
            drill::run(&Task::new(self, &self.settings, run, context, meter), queries).await
        })
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            drill::discard(self).await?;
            self.remove_copy().await?;
            restore::clean_up(self, context).await?;
            Workspace(&self.settings.workspace).remove()
        })
    }

    fn log_source(&self, address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        Some(Box::new(Oplog::new(&self.mongo, address)))
    }
}

impl Snapshots for Backups {
    async fn take(task: &Task<'_>) -> Result<Summary> {
        snapshot::take(task).await
    }

    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        snapshot::upload(task, repository).await
    }

    fn require_own(marker: &Marker) -> Result<()> {
        Contents::of(marker).map(drop)
    }
}

async fn in_container(task: &Task<'_>, arguments: &[&str]) -> Result<()> {
    task.driver.in_container(task.context, arguments).await
}

async fn local(task: &Task<'_>) -> Result<Client> {
    ask(task.driver.mongo.connect(task.context.address)).await
}

async fn primary(task: &Task<'_>) -> Result<Client> {
    let access = &task.driver.mongo.access;
    let endpoint = ask(server::primary(access, task.context.address)).await?;
    ask(access.connect_as_either(&endpoint)).await
}
