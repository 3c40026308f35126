//! The part of a driver that runs the steps of backups and restores.

use crate::JobContext;
use crate::backup::log::LogSource;
use crate::backup::{BackupSettings, Meter, Result, preload};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{Failure, StepResult};
use protocol::restore::RestoreStep;
use std::net::IpAddr;
use steps::backup::StepRun;

/// Runs backup steps. The calls may block: they have a thread of their own.
pub trait BackupDriver {
    /// The destination and the cluster's names.
    fn settings(&self) -> &BackupSettings;

    /// Runs this member's part of a step. Must be safe to interrupt and to repeat.
    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>>;

    /// Runs this member's part of a restore's step. Must be safe to interrupt and to repeat.
    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>>;

    /// Rehearses the restore of the task's backup and its log on this member, runs the read-only `queries` on the copy, and
    /// discards it. Returns the backup's summary. Must be safe to interrupt and to repeat.
    fn drill<'a>(
        &'a self,
        _run: &'a StepRun,
        _queries: &'a [String],
        _context: JobContext<'a>,
        _meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async { Err(Failure::permanent("this database has no restore drills: use `pilot backup verify`")) })
    }

    /// The log of the member at `address`, for a database that restores to a point in time. Must not block.
    ///
    /// The primary's pilot archives it. Without one, the pilot refuses a restore that has a target time.
    fn log_source(&self, _address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        None
    }

    /// Follows another cluster's log archive.
    fn standby(&self) -> Option<&dyn crate::standby::StandbyDriver> {
        None
    }

    /// `None` if the members always clone the first one after a restore. Must not block.
    fn preload_layout(&self) -> Option<preload::Layout<'_>> {
        None
    }

    /// Removes what the last task left on this member, however it ended.
    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>>;
}
