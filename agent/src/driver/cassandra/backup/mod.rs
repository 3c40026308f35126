//! Cassandra's backups: snapshots that the pilot uploads, and restores through CQL and `nodetool import`.
//!
//! No database is stopped and no system table is copied, so members keep their host IDs and the pilots their passwords.

mod load;
mod placement;
mod plan;
mod prepare;
mod roles;
mod schema;
mod session;
mod snapshot;
mod tokens;

use super::settings::Settings;
use crate::backup::download::Reader;
use crate::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace};
use crate::driver::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, LATEST, Step, Summary};
use session::Server;
use steps::backup::StepRun;

/// The backup driver of one member.
pub(super) struct Backups {
    pub(super) database: Settings,
    pub(super) settings: BackupSettings,
}

/// What every step works with.
struct Task<'a> {
    run: &'a StepRun,
    settings: &'a BackupSettings,
    server: Server<'a>,
    repository: Repository,
    /// This cluster's folder in the destination.
    home: String,
    workspace: Workspace<'a>,
    meter: &'a Meter,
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
        Box::pin(async move {
            let settings = &self.settings;
            let task = Task {
                run,
                settings,
                server: Server { settings: &self.database, context },
                repository: Repository::open(&settings.storage)?,
                home: format!("{}/{}", settings.cluster, run.task.cluster),
                workspace: Workspace(&settings.workspace),
                meter,
            };
            task.step().await
        })
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let workspace = Workspace(&self.settings.workspace);
            snapshot::clear(&self.database)?;
            prepare::release_tombstones(Server { settings: &self.database, context }, workspace).await?;
            workspace.remove()
        })
    }
}

impl Task<'_> {
    async fn step(&self) -> Result<Summary> {
        let task = &self.run.task;
        let name = &task.work.backup;
        match task.step {
            Step::Snapshot => snapshot::take(self).await?,
            Step::Upload => snapshot::upload(self).await?,
            Step::Commit => {
                let marker =
                    self.repository.commit(&self.home, &self.settings.namespace, name, task.started, task.members);
                return Ok(marker.await?.summary());
            }
            Step::Check => return Ok(self.backup().await?.marker.summary()),
            Step::Verify => self.verify().await?,
            Step::Delete => self.repository.delete(&self.home, name).await?,
            Step::Download => load::download(self).await?,
            Step::Prepare => prepare::run(self).await?,
            Step::Load => load::import(self).await?,
            Step::Repair => load::repair(self).await?,
            Step::Confirm => load::confirm(self).await?,
            Step::Queued | Step::Approval | Step::Unknown => {
                return Err(Failure::permanent("members do not run this step"));
            }
        }
        Ok(Summary::default())
    }

    /// The task's backup, if its key is configured. A name may be that of an earlier cluster with this cluster's name.
    async fn backup(&self) -> Result<Backup> {
        let work = &self.run.task.work;
        let homes = match &work.from {
            None if work.backup == LATEST => vec![self.home.clone()],
            from => self.repository.homes(from.as_ref().unwrap_or(&self.settings.cluster)).await?,
        };
        let backup = self.repository.find(&homes, &work.backup).await?;
        self.repository.check_key(&backup).map(|()| backup)
    }

    fn reader<'a>(&'a self, backup: &'a Backup, host: &'a str) -> Reader<'a> {
        Reader { repository: &self.repository, backup, host, meter: self.meter }
    }

    /// This member's place in the sorted ring, if it sees the members that the coordinator does.
    fn rank(&self) -> Result<usize> {
        let StepRun { ring, host, task, .. } = self.run;
        let rank = ring.iter().position(|member| member == host).filter(|_| ring.len() == task.members);
        rank.ok_or_else(|| Failure::transient(format!("Cassandra reports {} of {} members", ring.len(), task.members)))
    }

    /// The members of a backup whose files this member checks.
    fn share<'a>(&self, backup: &'a Backup) -> Result<Vec<&'a String>> {
        Ok(backup.marker.members.keys().skip(self.rank()?).step_by(self.run.task.members).collect())
    }

    async fn verify(&self) -> Result<()> {
        let backup = self.backup().await?;
        let share = self.share(&backup)?;
        self.meter.set(0, share.iter().map(|host| backup.marker.members[*host].bytes).sum());
        for host in share {
            self.reader(&backup, host).verify(&self.repository.manifest(&backup, host).await?.files).await?;
        }
        Ok(())
    }
}
