//! Cassandra's backups: snapshots that the pilot uploads, and restores through CQL and SSTable imports.
//!
//! No database is stopped and no system table is copied, so members keep their host IDs and the pilots their passwords.

mod coverage;
mod cql;
mod datacenters;
mod declared_factors;
mod digests;
mod excluded;
mod gate;
mod losses;
mod restore;
mod roles;
mod schema;
mod session;
mod snapshot;
mod task;
mod tokens;

pub(super) use losses::describe as describe_losses;

use super::settings::Settings;
use declared_factors::DeclaredFactors;
use driver_core::accounts::Grant;
use driver_core::backup::download::Reader;
use driver_core::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace};
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, Step, StepResult};
use protocol::restore::RestoreStep;
use session::Server;
use std::collections::BTreeMap;
use std::sync::Mutex;
use steps::backup::StepRun;
use task::Task;

/// The backup driver of one member.
pub(super) struct Backups {
    pub(super) database: Settings,
    pub(super) settings: BackupSettings,
    /// By name.
    pub(super) declared_users: Mutex<BTreeMap<String, Grant>>,
    pub(super) declared_factors: Mutex<DeclaredFactors>,
}

impl Backups {
    fn task<'a>(&'a self, run: &'a StepRun, context: JobContext<'a>, meter: &'a Meter) -> Task<'a> {
        let settings = &self.settings;
        Task {
            run,
            settings,
            server: Server { settings: &self.database, context },
            home: format!("{}/{}", settings.cluster, run.task.cluster),
            workspace: Workspace(&settings.workspace),
            meter,
            declared_users: &self.declared_users,
            declared_factors: &self.declared_factors,
        }
    }
}

impl BackupDriver for Backups {
    fn settings(&self) -> &BackupSettings {
        &self.settings
    }

    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { self.task(run, context, meter).step().await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { restore::step(&self.task(run, context, meter), step).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { restore::drill(&self.task(run, context, meter), queries).await })
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let workspace = Workspace(&self.settings.workspace);
            snapshot::clear(&self.database)?;
            restore::clean_up(Server { settings: &self.database, context }, workspace).await?;
            workspace.remove()
        })
    }
}

impl Task<'_> {
    async fn step(&self) -> Result<StepResult> {
        let task = &self.run.task;
        let name = task.work.backup();
        let repository = self.repository()?;
        match task.step {
            Step::Snapshot => return Ok(StepResult::of_notes(snapshot::take(self).await?)),
            Step::Upload => return Ok(StepResult::of_notes(snapshot::upload(self).await?)),
            Step::Commit => {
                let marker = repository.commit(&self.home, &self.settings.namespace, name, task.started, task.members);
                return Ok(marker.await?.summary().into());
            }
            Step::Check => return Ok(self.backup(&repository).await?.marker.summary().into()),
            Step::Verify => self.verify(&repository).await?,
            Step::Delete => repository.delete(&self.home, name).await?,
            Step::Queued
            | Step::Download
            | Step::Approval
            | Step::Prepare
            | Step::Load
            | Step::Repair
            | Step::Confirm
            | Step::Unknown => return Err(Failure::permanent("a backup task has no such step")),
        }
        Ok(StepResult::default())
    }

    /// The members of a backup whose files this member checks.
    fn share<'a>(&self, backup: &'a Backup) -> Result<Vec<&'a String>> {
        let workers = self.run.task.members;
        let rank = if workers == 1 { 0 } else { self.rank()? };
        Ok(backup.marker.members.keys().skip(rank).step_by(workers).collect())
    }

    async fn verify(&self, repository: &Repository) -> Result<()> {
        let backup = self.backup(repository).await?;
        let share = self.share(&backup)?;
        self.meter.set(0, share.iter().map(|host| backup.marker.members[*host].bytes).sum());
        let mut result = Ok(());
        for host in share {
            let reader = Reader { repository, backup: &backup, host, meter: self.meter };
            let verified = async { reader.verify(&repository.manifest(&backup, host).await?.files).await };
            match verified.await {
                // The other parts are still read, so that their bad chunks are marked too.
                Err(error) if error.permanent => result = result.and(Err(restore::in_part(reader, error))),
                other => other?,
            }
        }
        result
    }
}
