//! The part of a driver that runs jobs.

use super::{BoxFuture, ToolRunner};
use protocol::job::{Job, JobKind, Piece};
use protocol::rebuild::RebuildStage;
use std::net::IpAddr;

/// How a job reaches its own database.
#[derive(Clone, Copy)]
pub struct JobContext<'a> {
    /// Where the database listens.
    pub address: IpAddr,
    /// Runs tools in the database's container.
    pub tools: &'a dyn ToolRunner,
}

/// Plans, runs, polls and cancels the pieces of jobs. When to do which is the step machine's decision.
///
/// Errors are messages for the user: they appear in `pilot status`.
pub trait JobDriver: Send + Sync {
    /// The kinds of job that this database needs.
    fn kinds(&self) -> Vec<JobKind>;

    /// All pieces of this member's share. The list must be complete: an empty one means that there is nothing to do.
    fn plan<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<Vec<Piece>, String>>;

    /// Whether the database is still running a piece of this kind, for example one that an earlier agent process started.
    fn is_busy<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<bool, String>>;

    /// Runs one piece to its end. Succeeds only if all of it was done. Must be safe to interrupt and to repeat.
    fn run<'a>(&'a self, job: &'a Job, piece: &'a Piece, context: JobContext<'a>) -> BoxFuture<'a, Result<(), String>>;

    /// Asks the database to stop the running piece.
    fn cancel<'a>(&'a self, job: &'a Job, context: JobContext<'a>) -> BoxFuture<'a, Result<(), String>>;

    /// Whether this datacenter has its data, as noted on the volume. It must not block.
    fn rebuild_stage(&self) -> Option<RebuildStage> {
        None
    }

    /// Raises that stage, so that it holds after a restart without the API or a peer. It must not block.
    fn note_rebuild_stage(&self, _stage: RebuildStage) {}
}
