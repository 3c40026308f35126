//! The steps that are the same for every database whose backup is one member's files.

use super::download::Reader;
use super::format::{Marker, MemberSummary};
use super::target::Target;
use super::{Backup, BackupSettings, Meter, Repository, Result, Workspace};
use crate::JobContext;
use protocol::backup::{Failure, Step, StepResult};
use protocol::launcher::Program;
use std::path::Path;
use steps::backup::StepRun;

/// A step that this member has been assigned, with the database's own `driver`.
pub struct Task<'a, D> {
    /// The database's part.
    pub driver: &'a D,
    /// The destination and the cluster's names.
    pub settings: &'a BackupSettings,
    /// The assignment.
    pub run: &'a StepRun,
    /// The way to the local database.
    pub context: JobContext<'a>,
    /// Counts and limits the bytes.
    pub meter: &'a Meter,
}

/// The database's part of taking a backup.
pub trait Snapshots: Sized {
    /// Runs [`Step::Snapshot`].
    fn take(task: &Task<'_, Self>) -> impl Future<Output = Result<StepResult>>;

    /// Runs [`Step::Upload`].
    fn upload(task: &Task<'_, Self>, repository: &Repository) -> impl Future<Output = Result<()>>;

    /// Fails if another database wrote the backup.
    fn require_own(marker: &Marker) -> Result<()>;
}

/// The host ID and the summary of a backup's one member.
pub fn only_member(marker: &Marker) -> Result<(&str, &MemberSummary)> {
    match marker.members.first_key_value() {
        Some((host, summary)) => Ok((host, summary)),
        None => Err(Failure::permanent(format!("backup {} has no member: name another", marker.name))),
    }
}

/// Runs a task in the database's container, and returns what it has printed. Only a refusal is a permanent failure.
pub async fn in_container(context: JobContext<'_>, program: &Program) -> Result<String> {
    let output = crate::task::run(context.tools, program).await.map_err(Failure::transient)?;
    crate::task_failure::refusal(&output).map_or(Ok(output), Err)
}

/// Exports the one member's files into `target`, which is `folder` or a directory in it.
pub async fn export(
    repository: &Repository,
    backup: &Backup,
    folder: &Path,
    target: &Path,
    meter: &Meter,
) -> Result<()> {
    let (host, _) = only_member(&backup.marker)?;
    repository.begin_export(backup, folder, meter)?;
    Reader { repository, backup, host, meter }.export(target).await
}

impl<'a, D> Task<'a, D> {
    /// The task for one call of a [`crate::BackupDriver`].
    pub fn new(
        driver: &'a D,
        settings: &'a BackupSettings,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> Self {
        Self { driver, settings, run, context, meter }
    }

    /// This cluster's folder in the destination.
    pub fn home(&self) -> String {
        format!("{}/{}", self.settings.cluster, self.run.task.cluster)
    }

    /// Where this member uploads to. `home` is [`Self::home`].
    pub fn target<'b>(&'b self, home: &'b str) -> Target<'b> {
        Target { home, name: self.run.task.work.backup(), host: self.run.host.as_str() }
    }

    /// The directory that the task's steps share.
    pub fn workspace(&self) -> Workspace<'a> {
        Workspace(&self.settings.workspace)
    }

    /// Opens the destination.
    pub fn repository(&self) -> Result<Repository> {
        Repository::open(self.settings.storage_for(&self.run.task.work))
    }

    /// The backup that the task names.
    pub async fn backup(&self, repository: &Repository) -> Result<Backup> {
        repository.find_for(&self.settings.cluster, &self.run.task).await
    }

    /// The result of [`protocol::restore::RestoreStep::Pin`].
    pub async fn pin(&self) -> Result<StepResult> {
        let backup = self.backup(&self.repository()?).await?;
        Ok(StepResult::pinned(backup.marker.summary(), backup.cluster_id()))
    }
}

impl<D: Snapshots> Task<'_, D> {
    /// Runs the assigned step of a backup, a verification or a deletion.
    pub async fn step(&self) -> Result<StepResult> {
        let task = &self.run.task;
        let name = task.work.backup();
        let repository = self.repository()?;
        match task.step {
            Step::Snapshot if !task.work.scope().exclude.is_empty() => {
                let ignored = "`backup.exclude` has no effect, because this database is backed up as a whole";
                return Ok(D::take(self).await?.with_notes([ignored]));
            }
            Step::Snapshot => return D::take(self).await,
            Step::Upload => D::upload(self, &repository).await?,
            Step::Commit => {
                let home = self.home();
                let namespace = &self.settings.namespace;
                return Ok(repository
                    .commit(&home, namespace, name, task.started, task.members)
                    .await?
                    .summary()
                    .into());
            }
            Step::Check => return Ok(self.backup(&repository).await?.marker.summary().into()),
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
        Ok(StepResult::default())
    }

    async fn verify(&self, repository: &Repository) -> Result<()> {
        let backup = self.backup(repository).await?;
        D::require_own(&backup.marker)?;
        let (host, summary) = only_member(&backup.marker)?;
        self.meter.set(0, summary.bytes);
        let reader = Reader { repository, backup: &backup, host, meter: self.meter };
        let result = reader.verify_all().await;
        repository.note_verification(&backup, &result).await;
        result?;
        repository.verify_log(&backup, self.meter).await
    }
}
