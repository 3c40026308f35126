//! Backups: one member's snapshot, which its pilot uploads. A restore stages it, and the coordinator reseeds the cluster from that.

mod offline;
mod restore;
mod snapshot;

pub(crate) use offline::Offline;

use crate::Etcd;
use crate::http::ApiError;
use driver_core::backup::download::Reader;
use driver_core::backup::format::{Marker, MemberSummary};
use driver_core::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace, io_failure};
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, Step, Summary};
use protocol::reseed::Reseed;
use protocol::restore::RestoreStep;
use steps::backup::StepRun;

/// The format has no field for a revision, so a member's `schemaVersion` is this text followed by it.
const REVISION_PREFIX: &str = "etcd-revision-";

/// The backup driver of one member.
pub(crate) struct Backups {
    /// A driver of its own, which shares no state with the probes.
    pub(crate) etcd: Etcd,
    pub(crate) settings: BackupSettings,
}

/// What every step works with.
struct Task<'a> {
    etcd: &'a Etcd,
    settings: &'a BackupSettings,
    run: &'a StepRun,
    context: JobContext<'a>,
    meter: &'a Meter,
}

/// The one member of an etcd backup.
struct Contents<'a> {
    host: &'a str,
    summary: &'a MemberSummary,
    /// The snapshot has this revision, or a later one.
    revision: u64,
}

impl<'a> Contents<'a> {
    fn of(marker: &'a Marker) -> Result<Self> {
        let contents = marker.members.first_key_value().and_then(|(host, summary)| {
            let revision = summary.member.schema_version.strip_prefix(REVISION_PREFIX)?.parse().ok()?;
            Some(Self { host, summary, revision })
        });
        contents.ok_or_else(|| Failure::permanent(format!("backup {} is not of etcd: name another", marker.name)))
    }
}

fn api_failure(error: ApiError) -> Failure {
    Failure::transient(error)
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
        Box::pin(async move { Task { etcd: &self.etcd, settings: &self.settings, run, context, meter }.step().await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        let task = Task { etcd: &self.etcd, settings: &self.settings, run, context, meter };
        Box::pin(async move { restore::step(&task, step).await })
    }

    fn clean_up<'a>(&'a self, _context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let files = &self.etcd.files;
            let staging = files.staging_dir(Reseed::Restore.word());
            files.volume().remove_all(&staging).map_err(io_failure("remove", &staging))?;
            Workspace(&self.settings.workspace).remove()
        })
    }
}

impl Task<'_> {
    async fn step(&self) -> Result<Summary> {
        let task = &self.run.task;
        let name = &task.work.backup;
        let repository = self.repository()?;
        match task.step {
            Step::Snapshot => return snapshot::take(self).await,
            Step::Upload => snapshot::upload(self, &repository).await?,
            Step::Commit => {
                let home = self.home();
                let marker = repository.commit(&home, &self.settings.namespace, name, task.started, task.members);
                return Ok(marker.await?.summary());
            }
            Step::Check => return Ok(self.backup(&repository).await?.marker.summary()),
            Step::Verify => self.verify(&repository).await?,
            Step::Delete => repository.delete(&self.home(), name).await?,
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

    /// This cluster's folder in the destination.
    fn home(&self) -> String {
        format!("{}/{}", self.settings.cluster, self.run.task.cluster)
    }

    fn workspace(&self) -> Workspace<'_> {
        Workspace(&self.settings.workspace)
    }

    fn repository(&self) -> Result<Repository> {
        Repository::open(&self.settings.storage)
    }

    async fn backup(&self, repository: &Repository) -> Result<Backup> {
        repository.find_for(&self.settings.cluster, &self.run.task).await
    }

    async fn verify(&self, repository: &Repository) -> Result<()> {
        let backup = self.backup(repository).await?;
        let Contents { host, summary, .. } = Contents::of(&backup.marker)?;
        self.meter.set(0, summary.bytes);
        let reader = Reader { repository, backup: &backup, host, meter: self.meter };
        reader.verify(&repository.manifest(&backup, host).await?.files).await
    }
}
