//! Cassandra's backups: snapshots that the pilot uploads, and restores through CQL and SSTable imports.
//!
//! No database is stopped and no system table is copied, so members keep their host IDs and the pilots their passwords.

mod coverage;
mod cql;
mod datacenters;
mod digests;
mod excluded;
mod losses;
mod restore;
mod roles;
mod schema;
mod session;
mod snapshot;
mod tokens;

pub(super) use losses::describe as describe_losses;

use super::settings::Settings;
use driver_core::accounts::Grant;
use driver_core::backup::download::Reader;
use driver_core::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace};
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, Step, Summary};
use protocol::restore::{RestoreStep, with_notes};
use restore::declared_factors::DeclaredFactors;
use session::Server;
use std::collections::BTreeMap;
use std::sync::Mutex;
use steps::backup::StepRun;

/// The backup driver of one member.
pub(super) struct Backups {
    pub(super) database: Settings,
    pub(super) settings: BackupSettings,
    /// By name.
    pub(super) declared_users: Mutex<BTreeMap<String, Grant>>,
    pub(super) declared_factors: Mutex<DeclaredFactors>,
}

/// What every step works with.
struct Task<'a> {
    run: &'a StepRun,
    settings: &'a BackupSettings,
    server: Server<'a>,
    /// This cluster's folder in the destination.
    home: String,
    workspace: Workspace<'a>,
    meter: &'a Meter,
    declared_users: &'a Mutex<BTreeMap<String, Grant>>,
    declared_factors: &'a Mutex<DeclaredFactors>,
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
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { self.task(run, context, meter).step().await })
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

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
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
    async fn step(&self) -> Result<Summary> {
        let task = &self.run.task;
        let name = &task.work.backup;
        let repository = self.repository()?;
        match task.step {
            Step::Snapshot => return Ok(with_notes(Summary::default(), snapshot::take(self).await?)),
            Step::Upload => return Ok(with_notes(Summary::default(), snapshot::upload(self).await?)),
            Step::Commit => {
                let marker = repository.commit(&self.home, &self.settings.namespace, name, task.started, task.members);
                return Ok(marker.await?.summary());
            }
            Step::Check => return Ok(self.backup(&repository).await?.marker.summary()),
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
        Ok(Summary::default())
    }

    /// Opens the destination. The switch of a restore never does.
    fn repository(&self) -> Result<Repository> {
        Repository::open(driver_core::backup::restore_source::storage_for(self.settings, &self.run.task.work))
    }

    /// The task's backup, if its key is configured.
    async fn backup(&self, repository: &Repository) -> Result<Backup> {
        repository.find_for(&self.settings.cluster, &self.run.task).await
    }

    /// This member's place in the sorted ring, if it sees the members that the coordinator does.
    fn rank(&self) -> Result<usize> {
        let StepRun { ring, host, task, .. } = self.run;
        let rank = ring.iter().position(|member| member == host).filter(|_| ring.len() == task.members);
        rank.ok_or_else(|| Failure::transient(format!("Cassandra reports {} of {} members", ring.len(), task.members)))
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
