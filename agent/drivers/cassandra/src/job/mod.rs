//! Cassandra's jobs. Each piece is one `nodetool` command.
//!
//! Killing `nodetool` does not stop the work it started, so the virtual tables are checked for running work before each piece.

mod cleanup;
pub(crate) mod error;
pub(crate) mod full_repair;
mod limits;
pub(crate) mod ranges;
pub(crate) mod rebuild;
pub(crate) mod repair;
mod segments;
pub(crate) mod server;
mod sstables;
pub(crate) mod topology;

use super::Cassandra;
use driver_core::{BoxFuture, JobContext, JobDriver};
use error::JobError;
use limits::QUERY_TIMEOUT;
use protocol::job::{Job, JobKind, Piece};
use protocol::rebuild::RebuildStage;
use server::{Server, words};

fn unsupported(job: &Job) -> JobError {
    JobError::UnknownKind(job.id.clone())
}

impl Cassandra {
    async fn cancel_job(&self, job: &Job, server: Server<'_>) -> Result<(), JobError> {
        let compaction_type = match job.kind {
            JobKind::Cleanup => "CLEANUP",
            JobKind::UpgradeSstables => "UPGRADE_SSTABLES",
            JobKind::FullRepair => return full_repair::terminate(server).await,
            // nodetool cannot stop a repair that has reached its streaming phase.
            JobKind::Repair => "VALIDATION",
            JobKind::Rebuild => {
                self.rebuilds.cancel();
                return Ok(());
            }
            JobKind::Unknown => return Err(unsupported(job)),
        };
        server.nodetool(&words(["stop", compaction_type]), QUERY_TIMEOUT).await.map(drop)
    }
}

impl JobDriver for Cassandra {
    fn kinds(&self) -> Vec<JobKind> {
        vec![JobKind::Cleanup, JobKind::Repair, JobKind::FullRepair, JobKind::UpgradeSstables]
    }

    fn plan<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<Vec<Piece>, String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move {
            let result = match job.kind {
                JobKind::Cleanup => cleanup::plan(server).await,
                JobKind::Repair => repair::plan(server, &job.lost).await,
                JobKind::FullRepair => full_repair::plan(server, job, &self.repair_timeouts).await,
                JobKind::UpgradeSstables => sstables::plan(server).await,
                JobKind::Rebuild => rebuild::plan(self, job),
                JobKind::Unknown => Err(unsupported(job)),
            };
            result.map_err(|error| error.to_string())
        })
    }

    fn is_busy<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<bool, String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move {
            let result = match job.kind {
                JobKind::Cleanup => server.runs_task("cleanup").await,
                JobKind::UpgradeSstables => server.runs_task("upgrade sstables").await,
                JobKind::FullRepair => repair::is_running(server, job.repair.segment_timeout).await,
                JobKind::Repair => repair::is_running(server, repair::PIECE_TIMEOUT).await,
                // A piece waits for an earlier stream itself, and takes over its result.
                JobKind::Rebuild => Ok(false),
                JobKind::Unknown => Err(unsupported(job)),
            };
            result.map_err(|error| error.to_string())
        })
    }

    fn run<'a>(&'a self, job: &'a Job, piece: &'a Piece, context: JobContext<'a>) -> BoxFuture<'a, Result<(), String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move {
            let result = match job.kind {
                JobKind::Cleanup => cleanup::run(server, piece).await,
                JobKind::Repair => repair::run(server, piece).await,
                JobKind::FullRepair => full_repair::run(server, job, piece, &self.repair_timeouts).await,
                JobKind::UpgradeSstables => sstables::run(server, piece).await,
                JobKind::Rebuild => rebuild::run(self, job, piece, context).await,
                JobKind::Unknown => Err(unsupported(job)),
            };
            result.map_err(|error| error.to_string())
        })
    }

    fn cancel<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<(), String>> {
        let server = Server { settings: &self.settings, context };
        Box::pin(async move { self.cancel_job(job, server).await.map_err(|error| error.to_string()) })
    }

    fn rebuild_stage(&self) -> Option<RebuildStage> {
        self.rebuilds.stage()
    }

    fn note_rebuild_stage(&self, stage: RebuildStage) {
        self.rebuilds.raise(stage);
    }
}
