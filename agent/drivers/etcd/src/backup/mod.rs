//! Backups: one member's snapshot, which its pilot uploads. A restore stages it, and the coordinator reseeds the cluster from that.

mod drills;
mod offline;
mod restore;
mod snapshot;

pub(crate) use offline::Offline;

use crate::Etcd;
use crate::http::ApiError;
use driver_core::backup::format::{Marker, MemberSummary};
use driver_core::backup::single::{self, Snapshots};
use driver_core::backup::{BackupSettings, Meter, Repository, Result, Workspace, drill, io_failure};
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, Summary};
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
type Task<'a> = single::Task<'a, Etcd>;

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
        Box::pin(async move { Task::new(&self.etcd, &self.settings, run, context, meter).step().await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        let task = Task::new(&self.etcd, &self.settings, run, context, meter);
        Box::pin(async move { restore::step(&task, step).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { drill::run(&Task::new(&self.etcd, &self.settings, run, context, meter), queries).await })
    }

    fn clean_up<'a>(&'a self, _context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            drill::discard(&self.etcd).await?;
            let files = &self.etcd.files;
            let staging = files.staging_dir(Reseed::Restore.word());
            files.volume().remove_all(&staging).map_err(io_failure("remove", &staging))?;
            Workspace(&self.settings.workspace).remove()
        })
    }
}

impl Snapshots for Etcd {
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
